# SPDX-License-Identifier: Apache-2.0
"""Problems that hold up the clients of a topic."""
import base64

import consumers
import group_wire
import kraft
import monitoring
import replicated
import share_wire
import txn_wire
import wire
from problem_cases import case
from share_member import ShareMember

DEAD_LETTER_TOPIC = ('topics', 'create', 'dlq.jobs', '-p', '1', '--config', 'errors.deadletterqueue.group.enable=true')


@case('transaction_blocking', slow=False)
def forgotten_transaction(cluster, operator):
    node = monitoring.single(cluster, {'transaction.state.log.num.partitions': 1, 'kraft.http.transaction.warning.ms': 100})
    replicated.Brokers([node]).create_topic('orders', [[1]])
    producer = txn_wire.Producer([node], 'billing')
    assert producer.send('orders', 'undecided') == wire.NONE
    assert operator.sees(node).startswith('transaction billing has blocked readers of orders for ')
    operator.follows()
    assert producer.end() == wire.NONE


def fill_memory_for_ids(cluster, until_refused):
    """With ids that are reused, and so are not forgotten."""
    node = monitoring.single(cluster, {'transaction.state.log.num.partitions': 1, 'kraft.memory.budget.bytes': 16 << 20})
    txn_wire.Producer([node], 'first')
    with wire.Client(node.port) as client:
        errors = {client.call(txn_wire.INIT_PRODUCER_ID, 1, wire.string(f'{i // 3:03000}') + b'\0\0\1\0').take('4xh')
                  for i in range(3 * (200 if until_refused else 165))}
    assert errors == ({wire.NONE, wire.POLICY_VIOLATION} if until_refused else {wire.NONE})
    return node


def raise_budget(node):
    node.stop()
    node.extra['kraft.memory.budget.bytes'] = 64 << 20
    node.write_config()
    node.start()
    txn_wire.Producer([node], 'new')


@case('memory_low', slow=False)
def many_transactional_ids(cluster, operator):
    node = fill_memory_for_ids(cluster, until_refused=False)
    assert operator.sees(node).endswith('is filling up: transactions (64% used)')
    operator.follows()
    raise_budget(node)


@case('forgotten_early', slow=False)
def an_id_for_each_checkpoint(cluster, operator):
    node = monitoring.single(cluster, {'transaction.state.log.num.partitions': 1, 'kraft.memory.budget.bytes': 16 << 20})
    txn_wire.Producer([node], 'first')
    with wire.Client(node.port) as client:
        txn_wire.take_ids(client, (f'clicks-0-{checkpoint:03000}' for checkpoint in range(200)))
    assert 'transactional ids clicks-*-* last ' in operator.sees(node)
    operator.follows()
    raise_budget(node)


@case('memory_full', slow=False)
def too_many_transactional_ids(cluster, operator):
    node = fill_memory_for_ids(cluster, until_refused=True)
    assert 'clients are refused: transactions' in operator.sees(node)
    operator.follows()
    raise_budget(node)


@case('share_state_missing')
def lost_share_state(cluster, operator, stack):
    node = monitoring.single(cluster, {'share.coordinator.state.topic.num.partitions': 1})
    kraft.admin(node.address, 'topics', 'create', 'jobs', '-p', '1')
    kraft.admin(node.address, 'produce', 'jobs', input='done\njob\n')
    member = ShareMember(group_wire.coordinator([node], 'workers').port, 'workers')
    topic, = member.join('jobs')
    lose = {'groupId': 'workers', 'topics': [{'topicId': topic, 'partitions': [{}]}]}
    assert member.ask('DeleteShareGroupState', 0, lose)['results'][0]['partitions'][0]['errorCode'] == wire.NONE
    partition = base64.urlsafe_b64decode(topic + '=='), 0
    with share_wire.ShareSession(node.port, 'workers', [partition]) as session:
        monitoring.until('the problem', lambda: session.fetch(wait_ms=50) is not None
                         and 'no state' in kraft.admin(node.address, 'health', check=False).stdout)
    assert 'jobs-0 (group workers)' in operator.sees(node)
    operator.follows()
    member.leave()
    kraft.admin(node.address, 'groups', 'reset-offsets', 'workers', '--topic', 'jobs', '--to-offset', '1')
    with share_wire.ShareSession(node.port, 'workers', [partition]) as session:
        assert session.acquire() == {partition: [(1, 1, 1)]}


@case('share_record_stuck')
def job_that_always_fails(cluster, operator, stack):
    node = monitoring.single(cluster, {'share.coordinator.state.topic.num.partitions': 1})
    kraft.admin(node.address, 'topics', 'create', 'jobs', '-p', '1')
    kraft.admin(node.address, 'produce', 'jobs', input='done\npoison\n')
    kraft.admin(node.address, 'groups', 'reset-offsets', 'workers', '--share', '--topic', 'jobs', '--to-offset', '1')
    partition, = share_wire.join([node], 'workers', 'worker', ['jobs'])
    session = share_wire.ShareSession(node.port, 'workers', [partition], 'worker')
    stack.callback(session.close)

    def fail(count):
        assert session.acquire() == {partition: [(1, 1, count)]}
        assert session.acknowledge({partition: [(1, 1, share_wire.RELEASE)]})[partition].ack_error == wire.NONE
    for count in range(1, 11):
        fail(count)
    assert 'keeps failing' not in kraft.admin(node.address, 'health').stdout
    fail(11)
    assert 'jobs-0 at offset 1 (group workers, 11 deliveries)' in operator.sees(node)
    operator.follows()
    kraft.admin(node.address, *DEAD_LETTER_TOPIC)
    kraft.admin(node.address, 'groups', 'alter', 'workers', '--config', 'errors.deadletterqueue.topic.name=dlq.jobs',
                '--config', 'errors.deadletterqueue.copy.record.enable=true')
    fail(12)
    monitoring.until('the start offset', lambda: consumers.committed(node.address, 'workers') == [2])
    assert len(kraft.admin(node.address, 'consume', 'dlq.jobs', '--from-beginning', '-e').stdout.splitlines()) == 1


@case('dead_letters_blocked')
def deleted_dead_letter_topic(cluster, operator, stack):
    node = monitoring.single(cluster, {'share.coordinator.state.topic.num.partitions': 1})
    kraft.admin(node.address, 'topics', 'create', 'jobs', '-p', '1')
    kraft.admin(node.address, 'produce', 'jobs', input='job\n')
    kraft.admin(node.address, 'groups', 'reset-offsets', 'workers', '--share', '--topic', 'jobs', '--to-earliest')
    kraft.admin(node.address, *DEAD_LETTER_TOPIC)
    kraft.admin(node.address, 'groups', 'alter', 'workers', '--config', 'errors.deadletterqueue.topic.name=dlq.jobs')
    monitoring.until('the config', lambda: consumers.describe(node.address, 'workers')['configs'])
    kraft.admin(node.address, 'topics', 'delete', 'dlq.jobs', '--yes')
    monitoring.until('the deletion', lambda: 'dlq.jobs' not in kraft.admin(node.address, 'topics', 'list').stdout)
    partition, = share_wire.join([node], 'workers', 'worker', ['jobs'])
    session = share_wire.ShareSession(node.port, 'workers', [partition], 'worker')
    stack.callback(session.close)
    assert session.acquire()[partition][0][0] == 0
    assert session.acknowledge({partition: [(0, 0, share_wire.REJECT)]})[partition].ack_error == wire.NONE
    assert 'group workers' in operator.sees(node)
    operator.follows()
    kraft.admin(node.address, *DEAD_LETTER_TOPIC)
