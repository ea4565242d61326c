# SPDX-License-Identifier: Apache-2.0
"""A transaction ends as its coordinator has decided, although a power cut has taken the end of a log."""
import glob
import json
import os

import kraft
import pytest
import replicated
import wire
from txn_wire import FENCED, STATE_TOPIC, Producer, read

SETTINGS = kraft.UNSYNCED | {'transaction.state.log.num.partitions': 2, 'offsets.topic.num.partitions': 1}
NOT_ENOUGH_REPLICAS = 19


def start_single(cluster):
    node = cluster.single(extra=SETTINGS)
    for topic in 't', 'u':
        replicated.Brokers([node]).create_topic(topic, [[node.id]])
    return node


def sizes(node, *topics):
    return {path: os.path.getsize(path) for topic in topics for path in glob.glob(f'{node.data}/{topic}-*/*.log')}


def cut_power(node, synced):
    node.kill()
    node.reboot()
    for path, size in synced.items():
        os.truncate(path, size)


def end(node, producer, commit):
    def is_complete():
        return 'Complete' in kraft.admin(node.address, 'txn', 'describe', producer.name).stdout
    assert producer.end(commit) == 0
    kraft.wait_for('the markers', is_complete, 60, 0.02)


def wait_no_blockers(node):
    kraft.wait_for('the end of all transactions', lambda: 'no blocking' in kraft.admin(node.address, 'txn', 'blockers', check=False).stdout, 60, 0.05)


def unknown_outcomes(node):
    rows = json.loads(kraft.admin(node.address, 'losses', '--output', 'json').stdout)
    return [(row['topic'], row['from_offset'], row['to_offset']) for row in rows if row['cause'] == 'unknown_outcome']


@pytest.mark.parametrize('version, commit', [(1, True), (1, False), (2, True), (2, False)])
def test_lost_markers_are_written_again_after_the_producer_has_moved_on(cluster, version, commit):
    node = start_single(cluster)
    p = Producer([node], version=version)
    assert (p.send('t', 'a'), p.send_offset('g', 't', 5)) == (0, 0)
    synced = sizes(node, 't', '__consumer_offsets')
    end(node, p, commit)
    for _ in range(2):
        assert p.send('u', 'elsewhere') == 0
        end(node, p, not commit)
    cut_power(node, synced)
    node.start()
    wait_no_blockers(node)
    assert (read(node, 't'), p.stable_offset('g', 't'), unknown_outcomes(node)) == ((['a'], 5, []) if commit else ([], -1, []))


@pytest.mark.parametrize('version, commit', [(1, True), (2, False)])
def test_a_marker_may_be_the_first_write_after_a_kill(cluster, version, commit):
    """It has to wait for the log's files, and so is checked more than once."""
    node = start_single(cluster)
    p = Producer([node], version=version)
    assert p.send('t', 'a') == 0
    node.kill()
    node.start()
    assert read(node, 't', 'read_uncommitted') == ['a']
    assert p.end(commit) == 0
    kraft.wait_for('the marker', lambda: 'Complete' in kraft.admin(node.address, 'txn', 'describe', p.name).stdout, 20, 0.05)
    assert (read(node, 't'), unknown_outcomes(node)) == (['a'] if commit else [], [])


@pytest.mark.slow
def test_a_marker_passes_although_every_answer_of_its_coordinator_is_slow(cluster):
    slow_commits = {'replica.fetch.min.bytes': 1 << 20, 'replica.fetch.wait.max.ms': 500}
    brokers = replicated.start(cluster, extra=SETTINGS | slow_commits | {'transaction.state.log.num.partitions': 1})
    p = Producer(brokers.nodes)
    kraft.wait_for(STATE_TOPIC, lambda: all(replicated.partitions(n, STATE_TOPIC) for n in brokers.nodes))
    coordinator = brokers.wait_leader(STATE_TOPIC)
    leader = next(n for n in brokers.nodes if n is not coordinator)
    brokers.create_topic('t', [[leader.id]])
    assert p.send('t', 'a') == 0
    leader.stop()
    assert p.end() == 0
    leader.start()
    kraft.wait_for('the marker', lambda: 'Complete' in kraft.admin(coordinator.address, 'txn', 'describe', p.name).stdout, 20, 0.05)
    assert (read(leader, 't'), unknown_outcomes(leader)) == (['a'], [])
    with wire.Client(coordinator.port) as client:
        assert client.end_offset(STATE_TOPIC) < 12  # the transaction has four records, and each question one


def test_a_transaction_that_its_coordinator_has_lost_is_aborted_and_listed(cluster):
    node = start_single(cluster)
    p = Producer([node], version=1)
    assert p.send('t', 'a') == 0
    end(node, p, True)
    synced = sizes(node, STATE_TOPIC)
    assert p.send('t', 'unfinished') == 0
    cut_power(node, synced)
    node.start()
    wait_no_blockers(node)
    assert kraft.wait_for('the loss', lambda: unknown_outcomes(node)) == [('t', 2, 3)]
    assert read(node, 't') == ['a']
    assert 'records_lost' in kraft.admin(node.address, 'health', '--output', 'json', check=False).stdout


@pytest.mark.parametrize('version', [1, 2])
def test_an_abort_that_the_coordinator_only_presumes_is_listed(cluster, version):
    node = start_single(cluster)
    p, aborting = Producer([node], version=version), Producer([node], 'aborting', version=version)
    assert (p.send('t', 'committed'), aborting.send('u', 'a')) == (0, 0)
    before = sizes(node, 't', STATE_TOPIC)
    end(node, p, True)
    node.stop()  # its checkpoints are the evidence of the loss
    for path, size in before.items():
        os.truncate(path, size)
    node.start()
    end(node, aborting, False)  # its producer knows the outcome
    kraft.wait_for('the loss of state', lambda: STATE_TOPIC in kraft.admin(node.address, 'losses').stdout)
    Producer([node], version=version)
    wait_no_blockers(node)
    assert kraft.wait_for('the loss', lambda: unknown_outcomes(node)) == [('t', 0, 1)]


def test_a_power_cut_that_took_nothing_lists_no_unknown_outcome(cluster):
    node = start_single(cluster)
    assert Producer([node]).send('t', 'unfinished') == 0
    cut_power(node, {})
    node.start()
    Producer([node])
    wait_no_blockers(node)
    assert (read(node, 't'), unknown_outcomes(node)) == ([], [])


def test_the_next_transaction_of_the_same_epoch_waits_for_the_coordinator(cluster):
    brokers = replicated.start(cluster, extra=SETTINGS | {'transaction.state.log.num.partitions': 1})
    p = Producer(brokers.nodes, version=1)
    kraft.wait_for(STATE_TOPIC, lambda: all(replicated.partitions(n, STATE_TOPIC) for n in brokers.nodes))
    coordinator = brokers.wait_leader(STATE_TOPIC)
    leader, other = (n for n in brokers.nodes if n is not coordinator)
    brokers.create_topic('t', [[leader.id]])
    assert p.send('t', 'aborted') == 0
    synced = sizes(leader, 't')
    end(coordinator, p, False)
    assert p.add('t') == 0
    cut_power(leader, synced)
    with kraft.frozen(coordinator, other):
        leader.start()
        request = p.produce_request('t', 'committed')

        def answer():
            with wire.Client(leader.port) as client:
                response = client.call(*request)
            response.at = 9
            return [error] if (error := response.i16()) not in (3, 5, 6) else None
        assert kraft.wait_for('a leader', answer, 60, 0.05) == [NOT_ENOUGH_REPLICAS]
    assert (p.call(*request, 9), p.end()) == (0, 0)
    wait_no_blockers(leader)
    assert (read(leader, 't'), unknown_outcomes(leader)) == (['committed'], [])


def test_the_offsets_of_a_transaction_are_synced_with_its_records(cluster):
    node = start_single(cluster)
    replicated.Brokers([node]).create_topic('synced', [[node.id]], {'flush.messages': 1})
    p = Producer([node])
    assert (p.send('synced', 'a'), p.send('t', 'a'), p.send_offset('g', 't', 5)) == (0, 0, 0)
    end(node, p, True)
    node.stop()
    node.start()  # it serves once its disk says which logs sync
    assert (p.send('synced', 'b'), p.send('t', 'b'), p.send_offset('g', 't', 6)) == (0, 0, 0)
    cut_power(node, {})
    node.start()
    assert p.stable_offset('g', 't') is None
    possible = json.loads(kraft.admin(node.address, 'losses', 'confirm', '--all', '--output', 'json').stdout)['losses']
    assert {row['topic'] for row in possible} - {'u'} == {'t'}


def test_the_next_commit_does_not_take_in_a_transaction_whose_abort_every_log_has_lost(cluster):
    node = start_single(cluster)
    p, healthy = Producer([node], version=1), Producer([node], 'healthy', version=1)
    assert (p.send('t', 'aborted'), healthy.send('u', 'a')) == (0, 0)
    synced = sizes(node, 't', STATE_TOPIC)
    end(node, p, False)
    cut_power(node, synced)
    node.start()
    assert (p.add('t'), healthy.produce('u', 'b'), healthy.end()) == (FENCED, 0, 0)
    p = Producer([node], version=1)
    assert p.send('t', 'committed') == 0
    node.stop()  # the possible loss is still listed, but this transaction is younger
    node.start()
    assert (p.send('u', 'c'), p.end()) == (0, 0)
    wait_no_blockers(node)
    assert (read(node, 't'), read(node, 'u')) == (['committed'], ['a', 'b', 'c'])
