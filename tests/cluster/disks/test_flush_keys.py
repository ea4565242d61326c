# SPDX-License-Identifier: Apache-2.0
"""Which writes wait for a sync: all of them by default, and otherwise as the flush keys say."""
import json

import kraft
import messages
import monitoring
import pytest
import quorum
import releases
import replicated
import txn_wire
import wire

NEVER = 2**63 - 1
HOUR = 3600000
WRITES = 40
BROKER_KEYS = [('log.flush.interval.messages', NEVER), ('log.flush.interval.messages', 1000), ('log.flush.interval.ms', HOUR)]


def syncs_each(node, write):
    """Whether the broker syncs once for each of several writes that follow each other. Its other syncs are far fewer."""
    def syncs():
        return sum(monitoring.Metrics(node).values('kraft_fsync_duration_seconds_count'))
    before = syncs()
    for _ in range(WRITES):
        write()
    return syncs() - before >= WRITES


def is_synced(node, topic):
    return syncs_each(node, lambda: replicated.Brokers([node]).produce(topic, wire.batch()))


def flush_count(node, topic):
    row, = json.loads(kraft.admin(node.address, 'configs', 'describe', topic, '--key', 'flush.messages', '--output', 'json').stdout)
    return int(row['value']), row['source']


def start(cluster, settings=None):
    node = monitoring.single(cluster, settings)
    replicated.Brokers([node]).create_topic('t', [[1]])
    return node


def test_a_node_without_a_flush_key_syncs_records_and_offsets(cluster):
    node = start(cluster, {'log.flush.offset.checkpoint.interval.ms': HOUR})
    assert is_synced(node, 't')
    assert syncs_each(node, lambda: monitoring.commit([node], 'g', 't', 1))
    assert flush_count(node, 't') == (1, 'default')
    assert 'flush' not in kraft.admin(node.address, 'export').stdout


def test_a_topics_key_wins_until_it_is_deleted(cluster):
    node = start(cluster)
    for key, value, count in ('flush.messages', 1000, (1000, 'topic')), ('flush.ms', HOUR, (NEVER, 'default')):
        replicated.Brokers([node]).create_topic(key, [[1]], {key: value})
        assert not is_synced(node, key) and is_synced(node, 't')
        assert flush_count(node, key) == count
        kraft.admin(node.address, 'configs', 'alter', key, '--delete', key)
        kraft.wait_for('the syncs', lambda topic=key: is_synced(node, topic))


def test_the_answer_to_a_creation_has_the_count_that_applies(cluster):
    node = start(cluster)
    topic = {'name': 'timed', 'numPartitions': 1, 'replicationFactor': 1, 'assignments': [], 'configs': [{'name': 'flush.ms', 'value': '5'}]}
    created, = messages.Connection(node.port).call('CreateTopics', 5, {'topics': [topic], 'timeoutMs': 30000, 'validateOnly': False})['topics']
    configs = {config['name']: (config['value'], config['configSource']) for config in created['configs']}
    assert (configs['flush.ms'], configs['flush.messages']) == (('5', 1), (str(NEVER), 5))


@pytest.mark.parametrize(('key', 'value'), [*BROKER_KEYS, ('log.flush.scheduler.interval.ms', HOUR)])
def test_a_key_of_the_file_wins_and_a_topic_can_still_sync(cluster, key, value):
    node = start(cluster, {key: value})
    replicated.Brokers([node]).create_topic('synced', [[1]], {'flush.messages': 1})
    assert not is_synced(node, 't') and is_synced(node, 'synced')


def test_a_dynamic_key_wins_without_a_restart(cluster):
    node = start(cluster)
    for key, value in BROKER_KEYS:
        kraft.admin(node.address, 'configs', 'alter', '--all-brokers', '--set', f'{key}={value}')
        kraft.wait_for('the end of the syncs', lambda: not is_synced(node, 't'))
        kraft.admin(node.address, 'configs', 'alter', '--all-brokers', '--delete', key)
        kraft.wait_for('the syncs', lambda: is_synced(node, 't'))


def test_the_offsets_keep_up_with_synced_topics_once_there_are_transactions(cluster):
    node = start(cluster, {'transaction.state.log.replication.factor': 1, 'transaction.state.log.min.isr': 1})

    def syncs_offsets():
        return syncs_each(node, lambda: monitoring.commit([node], 'g', 't', 1))
    assert syncs_offsets()
    kraft.admin(node.address, 'configs', 'alter', '__consumer_offsets', '--set', f'flush.ms={HOUR}')
    kraft.wait_for('the end of the syncs', lambda: not syncs_offsets())
    txn_wire.Producer([node])
    kraft.wait_for('the syncs', syncs_offsets)


@pytest.mark.slow
@pytest.mark.parametrize('order', ['controller first', 'broker first'])
@pytest.mark.parametrize('settings', [{}, {'log.flush.interval.messages': NEVER}, {'log.flush.interval.ms': NEVER}], ids=['unset', 'count', 'time'])
def test_an_upgrade_from_0_7_syncs_unless_the_files_state_kafkas_default(cluster, order, settings):
    """0.7.0 took such a line for no line, and did not store it."""
    (controller,), (broker,) = quorum.build(cluster, 1, 1, False, replicated.SETTINGS | settings)
    for node in controller, monitoring.enable(broker):
        node.program = releases.release_tools('0.7.0') / 'kraft-server'
    kraft.start_all([controller, broker])
    replicated.Brokers([broker]).create_topic('t', [[broker.id]])
    assert not is_synced(broker, 't')
    for node in (controller, broker) if order == 'controller first' else (broker, controller):
        releases.restart_as(node, kraft.tool('kraft-server'))
        assert is_synced(broker, 't') == (not settings and broker.program == kraft.tool('kraft-server'))
    kraft.wait_for('equal defaults', lambda: 'defaults_differ' not in kraft.admin(broker.address, 'health', '--output', 'json', check=False).stdout)
    releases.restart_as(broker, broker.program)
    assert is_synced(broker, 't') == (not settings)
