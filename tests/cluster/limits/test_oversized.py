# SPDX-License-Identifier: Apache-2.0
"""Every served API, with oversized requests that are pipelined and never read, against a node with 512 MiB."""
from pathlib import Path

import guarded
import kraft
import oversized
import pytest
import wire

NAME = 'large'  # of a topic, a group and a transactional id
PARTITIONS = 400
REPEATS = 20000  # times what NAME stands for, far more than the node has
ELEMENTS = 150000  # about the most that this node decodes
LONG = b'x' * 32767
PROCESSOR_SECONDS_MAX = 60 if kraft.SANITIZED else 5  # for one connection's requests, in a build without optimization
VALUES = {'bytes': b'', 'records': wire.batch(), 'acks': 1, 'resourceType': 2, 'replicaId': -1, 'sessionEpoch': -1,
          'transactionTimeoutMs': 60000, 'sessionTimeoutMs': 6000, 'generationIdOrMemberEpoch': -1, 'memberId': b'',
          'resourceTypeFilter': 1, 'patternTypeFilter': 1, 'operation': 1, 'permissionType': 1, 'responsePartitionLimit': 2000}


class Node(guarded.Node):
    def __init__(self, cluster):
        self.server = oversized.capped_node(cluster, {**guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS'})
        self.ports = {'broker': self.server.port, 'controller': self.server.controller_port}


@pytest.fixture
def node(cluster):
    node = Node(cluster)
    with wire.Client(node.server.port) as client:
        client.create_topics([NAME], PARTITIONS)
        client.create_topics(['bystander'])
        for producer in range(PARTITIONS):
            assert client.produce(NAME, wire.batch(producer=(producer, 0, 0)))[0] == wire.NONE
    node.succeed('FindCoordinator', 3, {'key': NAME})
    node.succeed('OffsetCommit', 8, {'groupId': NAME, 'topics': [
        {'name': NAME, 'partitions': [{'partitionIndex': p, 'committedMetadata': 'm' * 100} for p in range(PARTITIONS)]}]})
    node.create_transactional_id(NAME)
    node.topic_id = node.create_topic(NAME)
    return node


def frames(api, version, topic_id):
    """Yields a description and a frame for each way to make the request large."""
    def request(text):
        return oversized.Request(api, version, {**VALUES, 'string': text, 'uuid': topic_id})
    yield 'long strings', request(LONG).frame()
    paths = list(request(b'').arrays())
    for path in paths:
        yield f'huge {path}', request(b'').filled(path, 1100000, 16 << 20)
        yield f'just below the limit {path}', request(b'').filled(path, ELEMENTS, 16 << 20)
        yield f'repeated {path}', request(NAME.encode()).frame({path: REPEATS})
        yield f'long strings in {path}', request(LONG).filled(path, REPEATS, 4 << 20)
        inner = {p: -1 for p in paths if p != path and p[:len(path)] == path}
        if inner:  # null often means all
            yield f'repeated {path} with null', request(NAME.encode()).frame({path: REPEATS, **inner})


def attack(node, listener, what, frame, bystander):
    before = oversized.processor_seconds(node.server)
    with oversized.send_unread(node.ports[listener], frame, 3) as s:
        assert bystander.produce('bystander', wire.batch())[0] == wire.NONE, what
        assert oversized.has_reacted(s, 60), what
        assert kraft.api_versions(node.ports[listener], 60), what
    assert node.server.running(), what
    spent = oversized.processor_seconds(node.server) - before
    assert spent < PROCESSOR_SECONDS_MAX, what


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_no_request_of_any_served_api_brings_the_node_down(node):
    broker, controller = node.served('broker'), node.served('controller')
    assert len(broker | controller) == Path(kraft.TOP, 'core/server/api/api_list.h').read_text().count('\nAPI(')
    memory_before = node.server.memory_kib()[1]
    with wire.Client(node.server.port, timeout=60) as bystander:
        for api in sorted(broker | controller, key=lambda name: ('Delete' in name, name)):
            for listener, served in ('broker', broker), ('controller', controller):
                if api in served and not (listener == 'controller' and api in broker and guarded.APIS[api].forwarded):
                    for shape, frame in frames(api, served[api][-1], node.topic_id):
                        attack(node, listener, f'{api} on the {listener}: {shape}', frame, bystander)
    kraft.wait_for('an idle budget', lambda: oversized.used(node.server, 'requests') < 4 << 20, 60, 0.25)
    if not kraft.SANITIZED:
        kraft.wait_for('the memory back', lambda: node.server.memory_kib()[1] < memory_before + (48 << 10), 60, 0.25)
    node.server.stop()


def test_a_refusal_names_the_limit_or_the_units(cluster):
    node = cluster.single(extra={'socket.request.max.bytes': 200000})
    kraft.admin(node.address, 'topics', 'create', 't')
    done = kraft.admin(node.address, 'produce', 't', input=('x' * 150000 + '\n') * 3 + 'x' * 300000 + '\n', check=False)
    assert done.returncode == 1 and 'line 4: ' in done.stderr and 'exceeds socket.request.max.bytes=200000' in done.stderr
    assert len(kraft.admin(node.address, 'consume', 't', '--from-beginning', '--exit-eof').stdout) == 3 * 150001
    for setting, advice in [('retention.bytes=10Gb', 'GB, TB and KiB to TiB'), ('retention.ms=7months', 'also take ms, s, '),
                            ('segment.bytes=10GB', 'the largest is 2147483647')]:
        assert advice in kraft.admin(node.address, 'configs', 'alter', 't', '--set', setting, check=False).stderr
