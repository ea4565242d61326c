# SPDX-License-Identifier: Apache-2.0
"""Kafka's own command-line tools for share groups against a Kraft node."""
import json

import kafka
import kraft
import pytest

pytestmark = pytest.mark.extended
RECORDS = [f'job-{i}' for i in range(10)]


@pytest.fixture
def server(cluster):
    """The option that names a node. Its topic 'jobs' has RECORDS, and the group 'workers' starts at the first."""
    node = cluster.single()
    kraft.admin(node.address, 'topics', 'create', '--topic', 'jobs', '--partitions', '1')
    kraft.admin(node.address, 'produce', 'jobs', input='\n'.join(RECORDS) + '\n')
    option = ['--bootstrap-server', node.address]
    kafka.tool('ConfigCommand', *option, '--alter', '--group', 'workers', '--add-config', 'share.auto.offset.reset=earliest')
    return option


def share_groups(server, *args):
    """The words of each line that kafka-share-groups.sh prints."""
    return [line.split() for line in kafka.tool('consumer.group.ShareGroupCommand', *server, *args).splitlines() if line.strip()]


def console(server, count):
    return kafka.tool('consumer.ConsoleShareConsumer', *server, '--topic', 'jobs', '--group', 'workers',
                      '--max-messages', count, '--timeout-ms', 30000).split()


def test_a_group_is_worked_described_reset_and_deleted(server):
    group = ['--group', 'workers']
    assert console(server, 10) == RECORDS
    assert share_groups(server, '--list', '--state')[1:] == [['workers', 'Empty']]
    assert kafka.tool('GroupsCommand', *server, '--list', '--share').split()[-3:] == ['workers', 'Share', 'share']
    assert share_groups(server, '--describe', *group)[-1] == ['workers', 'jobs', '0', '10', '0']
    assert share_groups(server, '--describe', '--state', *group)[-1][-2:] == ['Empty', '0']
    share_groups(server, '--reset-offsets', '--topic', 'jobs', '--to-earliest', '--execute', *group)
    assert share_groups(server, '--describe', *group)[-1] == ['workers', 'jobs', '0', '0', '10']
    assert console(server, 10) == RECORDS
    assert share_groups(server, '--delete-offsets', '--topic', 'jobs', *group)[-1] == ['jobs', 'Successful']
    assert console(server, 10) == RECORDS
    assert 'successful.' in share_groups(server, '--delete', *group)[-1]
    assert share_groups(server, '--list') == []


def test_the_performance_tool_reads_every_record(server):
    out = kafka.tool('ShareConsumerPerformance', *server, '--topic', 'jobs', '--group', 'workers', '--num-records', 10, '--timeout', 30000)
    header, values = ([word.strip() for word in line.split(',')] for line in out.splitlines() if line.count(',') >= 5)
    assert dict(zip(header, values, strict=True))['data.consumed.in.nMsg'] == '10'


def test_the_verifiable_consumer_has_every_acknowledgement_confirmed(server):
    out = kafka.tool('VerifiableShareConsumer', *server, '--topic', 'jobs', '--group-id', 'workers', '--max-messages', 10,
                     '--acknowledgement-mode', 'sync')
    events = [json.loads(line) for line in out.splitlines() if line.startswith('{')]
    assert sum(e['count'] for e in events if e['name'] == 'offsets_acknowledged' and e['success']) == 10
