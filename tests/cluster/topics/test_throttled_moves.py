# SPDX-License-Identifier: Apache-2.0
"""A plan's throttle holds the replicas that it adds, and kraft-admin sees the moves of other tools."""
import pytest

import kraft
import messages
import quorum
import replicated
import wire
from releases import LAST, release_tools, restart_as
from test_scaling import ask, assert_no_throttle, create_filled, in_background, refusal, run

LISTS = 'leader.replication.throttled.replicas', 'follower.replication.throttled.replicas'
RATES = 'configs alter --all-brokers --set leader.replication.throttled.rate={0} --set follower.replication.throttled.rate={0}'
FILLED_BYTES = 3_000_000


def copied(node):
    return len(replicated.log_bytes(node.data, 'events'))


def restart_behind(brokers, node_id, program=None):
    """The broker misses more than a throttle of 2 kB/s could copy within any wait of these tests."""
    brokers[node_id].stop()
    for _ in range(10):
        brokers.produce('events', wire.batch([b'x' * 100_000]))
    brokers[node_id].program = program or brokers[node_id].program
    brokers[node_id].start()


def assert_only_the_new_replica_is_held(brokers):
    brokers.wait_isr('events', [11, 12])
    assert copied(brokers[13]) < FILLED_BYTES
    run(brokers, 'rebalance --resume --throttle 0 --wait')
    brokers.wait_equal('events', [11, 12, 13])
    assert_no_throttle(brokers)


def begin_slow_move(brokers):
    create_filled(brokers, [[11, 12]])
    run(brokers, 'partitions move events 0 --to 11,12,13 --change-factor --throttle 2kB')
    kraft.wait_for('the first batch', lambda: copied(brokers[13]))


def tidy_topic(brokers):
    run(brokers, 'configs alter --topic events', *(word for key in LISTS for word in ('--delete', key)))


def test_a_plan_throttles_only_its_new_replica_whatever_happens_to_the_configs(cluster):
    brokers = replicated.start(cluster)
    begin_slow_move(brokers)
    tidy_topic(brokers)
    run(brokers, RATES.format(10 ** 9))
    restart_behind(brokers, 12)
    run(brokers, 'configs alter --all-brokers --delete leader.replication.throttled.rate --delete follower.replication.throttled.rate')
    assert_only_the_new_replica_is_held(brokers)


@pytest.mark.slow
def test_a_plan_of_the_last_release_keeps_its_throttle_through_an_upgrade(cluster):
    old, new = release_tools(LAST.name) / 'kraft-server', kraft.tool('kraft-server')
    voters, nodes = quorum.build(cluster, 1, 3, extra=replicated.SETTINGS)
    for node in voters + nodes:
        node.program = old
    kraft.start_all(voters + nodes)
    brokers = replicated.Brokers(nodes, voters)
    run(brokers, 'health --wait 60 --brokers 3')
    begin_slow_move(brokers)
    restart_as(voters[0], new)
    tidy_topic(brokers)
    restart_as(brokers[13], new)
    restart_as(brokers[11], new)
    brokers.wait_isr('events', [11, 12])
    restart_behind(brokers, 12, new)
    assert_only_the_new_replica_is_held(brokers)


def test_the_move_of_another_tool_is_listed_awaited_and_left_alone(cluster):
    brokers = replicated.start(cluster)
    create_filled(brokers, [[11, 12]], dict(zip(LISTS, ('0:11,0:12', '0:13'))))
    run(brokers, RATES.format(2000))
    connection = messages.Connection(brokers[11].port)
    move = {'partitionIndex': 0, 'replicas': [11, 13]}
    connection.call('AlterPartitionReassignments', 0, {'timeoutMs': 10000, 'topics': [{'name': 'events', 'partitions': [move]}]})
    connection.close()
    kraft.wait_for('the first batch', lambda: copied(brokers[13]))

    status = ask(brokers, 'rebalance --status')
    other, = status['other_moves']
    assert (status['state'], other['topic'], other['to'], other['throttle']) == ('none', 'events', [11, 13], 2000)
    assert '2.0 kB' in run(brokers, 'rebalance --status').stdout
    assert 'the moves go on' in refusal(brokers, 'rebalance --status --wait 1')
    for command in 'rebalance --resume --throttle 50MB', 'rebalance --cancel', 'brokers drain 12 --wait':
        assert "'kraft-admin partitions move --topic events --partition 0 --cancel'" in refusal(brokers, command)

    with in_background(brokers, 'rebalance --status --wait') as waiting:
        assert '0/1 partitions' in waiting.stderr.readline()
        run(brokers, RATES.format(10 ** 9))
        assert waiting.wait() == 0
    assert ask(brokers, 'rebalance --status')['other_moves'] == []
    brokers.wait_isr('events', [11, 13])
