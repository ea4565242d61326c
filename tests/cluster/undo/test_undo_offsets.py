# SPDX-License-Identifier: Apache-2.0
"""Undoing a reset or a deletion of a group's offsets, and a group's positions in a topic that comes back."""
import contextlib
import json

import group_wire
import guarded
import kraft
import monitoring
import pytest
import quorum
import replicated
import viewing
import wire
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, TopicPartition
from confluent_kafka.admin import AdminClient
from group_wire import LOAD_IN_PROGRESS, Member, coordinator
from steady_load import Load

SETTINGS = {'group.initial.rebalance.delay.ms': 0, 'offsets.topic.num.partitions': 3}
TOPIC, GROUP, PARTITIONS = 'events', 'billing', 2
LEAVE_GROUP = 13


def start(cluster, count, controllers=1):
    brokers = replicated.start(cluster, count, controllers, SETTINGS)
    brokers.create_topic(TOPIC, [[n.id for n in brokers.nodes]] * PARTITIONS)
    return brokers


def admin(brokers, *args, **options):
    return kraft.admin(','.join(n.address for n in brokers.running()), *args, **options)


def history(brokers):
    """Without the files that a broker may set aside when it stops under a producer."""
    return [e for e in json.loads(admin(brokers, 'history', '-o', 'json').stdout) if e['type'] != 'set_aside']


def entry_of(brokers, subject):
    """The newest one."""
    return kraft.wait_for(f'entry of {subject}', lambda: next((e for e in history(brokers) if e['subject'] == subject), None), 30, 0.1)


class Application:
    """A consumer that would skip to the end if it had no position. `read` has the values of all its runs."""

    def __init__(self, brokers, **settings):
        self.read = []
        self.settings = {'bootstrap.servers': brokers.bootstrap, 'group.id': GROUP, 'log_level': 0, 'fetch.wait.max.ms': 20, **settings}

    @contextlib.contextmanager
    def running(self, topics=(TOPIC,), reset='latest'):
        with contextlib.closing(Consumer({**self.settings, 'auto.offset.reset': reset})) as consumer:
            consumer.subscribe(list(topics))
            yield consumer

    def catch_up(self, consumer, load):
        wanted = {value for _, _, value in list(load.acked)}

        def has_all():
            self.read += [m.value() for m in consumer.consume(1000, 0.05) if not m.error()]
            return wanted <= set(self.read)
        kraft.wait_for('every acknowledged record', has_all, 70)  # a member whose leave met a failover stays for 45 s

    def work(self, load, **options):
        load.wait_for_more()
        with self.running(**options) as consumer:
            self.catch_up(consumer, load)
        assert len(self.read) == len(set(self.read))


def offsets(client):
    listed = client.list_consumer_group_offsets([ConsumerGroupTopicPartitions(GROUP)])[GROUP].result(30)
    return sorted((p.topic, p.partition, p.offset, p.leader_epoch, p.metadata) for p in listed.topic_partitions)


def skip_to_the_end(client, load):
    ends = [TopicPartition(TOPIC, i, max(o for p, o, _ in list(load.acked) if p == i) + 1) for i in range(PARTITIONS)]
    client.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(GROUP, ends)])[GROUP].result(30)


def delete_group(client, _load):
    client.delete_consumer_groups([GROUP])[GROUP].result(30)


def test_each_mistake_is_one_entry_that_is_undone(cluster):
    brokers = start(cluster, 1)
    app, client = Application(brokers), AdminClient({'bootstrap.servers': brokers.bootstrap})
    mistakes = {'was reset': skip_to_the_end, 'was deleted': delete_group,
                'had its offsets deleted': lambda *_: admin(brokers, 'groups', 'delete-offsets', '--group', GROUP, '--topic', TOPIC, '--yes')}
    with Load(brokers) as load:
        app.work(load, reset='earliest')
        for count, (words, mistake) in enumerate(mistakes.items(), 1):
            load.wait_for_more()
            before = offsets(client)
            mistake(client, load)
            assert offsets(client) != before
            entries = kraft.wait_for('new entry', lambda count=count: (listed := history(brokers))[count - 1:] and listed)
            assert len(entries) == count and words in entries[0]['what'] and entries[0]['by'] == 'User:ANONYMOUS'
            admin(brokers, 'undo', entries[0]['id'])
            assert offsets(client) == before
            app.work(load)
    assert [e['state'] for e in history(brokers)] == ['undone'] * 3


def test_members_make_the_undo_fail_at_once(cluster):
    brokers = start(cluster, 1)
    node = coordinator(brokers.nodes, GROUP)
    with Member(node.port, GROUP) as outsider, Member(node.port, GROUP) as member:
        assert [outsider.commit(TOPIC, offset) for offset in (1, 9, 2)] == [0, 0, 0]
        member.join_alone()
        entry = entry_of(brokers, GROUP)['id']
        for options in ['--dry-run'], []:
            refused = admin(brokers, 'undo', entry, *options, check=False)
            assert refused.returncode != 0 and 'stop its consumers' in refused.stderr and 'go on waiting' not in refused.stderr
        assert [e['state'] for e in history(brokers)] == ['kept']
        assert member.committed(TOPIC) == (0, 2)


def test_the_undo_needs_the_rights_of_a_commit(cluster):
    node = guarded.Node(cluster, ['ann'])
    node.create_topic(TOPIC)
    node.create_group(GROUP, TOPIC)
    node.succeed('DeleteGroups', 2, {'groupsNames': [GROUP]})
    entry = int(entry_of(replicated.Brokers([node.server]), GROUP)['id'])
    errors = []
    with node.connect('ann') as ann:
        for right in (('describe', '--group', GROUP), ('read', '--group', GROUP), ('read', '--topic', TOPIC)):
            node.allow('ann', *right)
            errors.append(ann.ask('AlterHistory', 0, {'id': entry, 'action': 0, 'name': None})['errorCode'])
    assert errors == [30, 29, 0]


def test_a_reset_needs_no_controller_and_is_listed_when_one_is_back(cluster):
    brokers = start(cluster, 1)
    with Member(coordinator(brokers.nodes, GROUP).port, GROUP) as outsider:
        assert outsider.commit(TOPIC, 9) == 0
        brokers.controllers[0].kill()
        assert (outsider.commit(TOPIC, 2), outsider.committed(TOPIC)) == (0, (0, 2))
        brokers.controllers[0].start()
        admin(brokers, 'undo', entry_of(brokers, GROUP)['id'])
        assert outsider.committed(TOPIC) == (0, 9)


@pytest.mark.slow
@pytest.mark.parametrize('mistake', [skip_to_the_end, delete_group])
def test_an_undo_after_an_absence_a_restart_and_a_change_of_controller(cluster, mistake):
    brokers = start(cluster, 3, controllers=3)
    app, client = Application(brokers), AdminClient({'bootstrap.servers': brokers.bootstrap, 'log_level': 0})
    with Load(brokers, {'enable.idempotence': True}) as load:
        app.work(load, reset='earliest')
        absent = coordinator(brokers.nodes, GROUP)
        absent.stop()
        load.wait_for_more()
        mistake(client, load)
        entry = entry_of(brokers, GROUP)
        witness = coordinator(brokers.running(), GROUP)
        absent.start()
        for partition in range(SETTINGS['offsets.topic.num.partitions']):
            brokers.wait_isr(group_wire.OFFSETS_TOPIC, [11, 12, 13], partition)
        witness.stop()
        witness.start()
        active = quorum.wait_leader(absent)
        next(n for n in brokers.controllers if n.id == active).kill()
        admin(brokers, 'undo', entry['id'])
        app.work(load)
        coordinator(brokers.nodes, GROUP).stop()
        app.work(load)


@pytest.mark.parametrize('protocol', ['classic', pytest.param('consumer', marks=pytest.mark.slow)])
def test_a_running_consumer_goes_on_where_it_was_when_its_topic_comes_back(cluster, protocol):
    brokers = start(cluster, 1)
    app = Application(brokers, **{'group.protocol': protocol, 'topic.metadata.refresh.interval.ms': 100})
    client = AdminClient({'bootstrap.servers': brokers.bootstrap})
    with Load(brokers) as load:
        app.work(load, reset='earliest')
        with app.running() as consumer:
            load.wait_for_more()
            app.catch_up(consumer, load)
            consumer.commit(asynchronous=False)
            consumer.pause(consumer.assignment())
            load.wait_for_more()
            load.stop.set()
            load.thread.join()
            assert load.producer.flush(30) == 0
            client.delete_topics([TOPIC])[TOPIC].result(30)
            paused = consumer.assignment()
            kraft.wait_for('empty assignment', lambda: (consumer.poll(0.05), not consumer.assignment())[1], 40)
            consumer.resume(paused)
            assert offsets(client) == []
            admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'])
            app.catch_up(consumer, load)
    assert len(app.read) == len(set(app.read))


def test_a_topic_does_not_come_back_under_a_consumer_of_its_namesake(cluster):
    node = monitoring.single(cluster, viewing.ACTIONS_ON)
    brokers, viewer = replicated.Brokers([node]), viewing.Viewer(node)
    brokers.create_topic(TOPIC, [[1]])
    with Member(coordinator(brokers.nodes, GROUP).port, GROUP) as member:
        member.join_alone()
        for offset in 7, 500:
            kraft.wait_for('the commit', lambda offset=offset: member.commit(TOPIC, offset) == 0)
            member.delete_topics([TOPIC])
            kraft.wait_for('end of the offset', lambda: member.committed(TOPIC) == (0, -1))
            if offset == 7:
                brokers.create_topic(TOPIC, [[1]])
        first = history(brokers)[-1]['id']
        refused = kraft.wait_for('the refusal', lambda: admin(brokers, 'undo', first, '--dry-run', check=False).stderr)
        assert f'group {GROUP} has members' in refused and admin(brokers, 'undo', first, check=False).returncode == 1
        assert viewer.act('undo', id=first)['message'].removeprefix('Group').rstrip('.') in refused
        admin(brokers, 'undo', first, '--as', 'old', '--dry-run')
        viewer.do('undo', id=first, dry_run=True, **{'as': 'old'})
        assert member.call(LEAVE_GROUP, 0, wire.string(GROUP) + wire.string(member.id)).i16() == 0
        viewer.do('undo', id=first, dry_run=True)
        assert 'had this name meanwhile' in admin(brokers, 'undo', first).stdout
        assert member.committed(TOPIC) == (0, 7)


def test_positions_pass_a_namesake_and_a_coordinator_that_was_down(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS | {'offsets.topic.replication.factor': 1})
    away = coordinator(brokers.nodes, GROUP)
    other = next(n for n in brokers.nodes if n is not away)
    brokers.create_topic(TOPIC, [[other.id]])
    with Member(away.port, GROUP) as consumer:
        assert consumer.commit(TOPIC, 7) == 0
    away.stop()
    with wire.Client(other.port) as client:
        client.delete_topics([TOPIC])
    brokers.create_topic(TOPIC, [[other.id]])
    away.start()
    with Member(coordinator(brokers.nodes, GROUP).port, GROUP) as consumer:
        assert consumer.committed(TOPIC) == (0, -1)
        kraft.wait_for('commit in the namesake', lambda: consumer.commit(TOPIC, 1) == 0)
        assert consumer.committed('old') == (0, -1)
        admin(brokers, 'undo', entry_of(brokers, TOPIC)['id'], '--as', 'old')
        assert (consumer.committed('old'), consumer.committed(TOPIC)) == ((0, 7), (0, 1))


@pytest.mark.slow
def test_a_coordinator_that_may_have_missed_an_undo_does_not_deny_the_position(cluster):
    brokers = start(cluster, 1)
    with Member(coordinator(brokers.nodes, GROUP).port, GROUP) as consumer, Member(brokers[11].port, 'other') as stranger:
        assert consumer.commit(TOPIC, 7) == 0
        consumer.delete_topics([TOPIC])
        kraft.wait_for('end of the offset', lambda: consumer.committed(TOPIC) == (0, -1))
        with kraft.frozen(*brokers.controllers):
            assert (stranger.committed(TOPIC), consumer.committed(TOPIC)) == ((0, -1), (LOAD_IN_PROGRESS, -1))
