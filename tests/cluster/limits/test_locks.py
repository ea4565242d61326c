# SPDX-License-Identifier: Apache-2.0
"""Steady produce and fetch take no process-wide lock. With `pytest -s` the tests print the locks per request."""
import collections
import contextlib
import os
import time

import pytest

import kraft
import quorum
import replicated
import wire
from lock_counts import LIBRARY, LockCounts

pytestmark = pytest.mark.skipif(kraft.SANITIZED or not os.path.exists(LIBRARY), reason='needs lock_counter.so and no sanitizer')

LOOPS = 4
ROUNDS = 200
REPORT_SECONDS = 0.01  # between two reports of a follower's fetch session to the failure detector


def start(cluster, brokers, extra):
    """The first broker is counted and leads one partition for each loop."""
    controllers, nodes = quorum.build(cluster, 1, brokers, extra={**replicated.SETTINGS, 'kraft.network.loops': LOOPS, **extra})
    counts = LockCounts(nodes[0])
    for node in controllers + nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_answer()
    kraft.wait_for('complete list of brokers', lambda: len(kraft.live_brokers(nodes[0].port)) == brokers)
    running = replicated.Brokers(nodes, controllers)
    running.create_topic('t', [[n.id for n in nodes]] * LOOPS)
    for partition in range(LOOPS):
        running.produce('t', wire.batch(), partition)
    return nodes[0], counts


class Caller:
    """One connection with a partition of its own. Consecutive connections get different loops."""

    def __init__(self, client, partition):
        self.client, self.partition = client, partition
        self.session, self.epoch, self.offset = 0, 0, 0

    def produce(self):
        error, self.offset = self.client.produce('t', wire.batch(), self.partition, acks=-1)
        assert error == wire.NONE

    def fetch(self, session=0, epoch=-1):
        error, session, [(_, _, _, records)] = self.client.fetch('t', self.offset, self.partition, session=session, epoch=epoch)
        assert error == wire.NONE and records
        return session

    def fetch_in_session(self):
        self.session = self.fetch(self.session, self.epoch)
        self.epoch += self.session != 0


def shared_per_request(counts, callers, request, loops):
    """Acquisitions per request of the mutexes that at least so many loops took."""
    for caller in callers * 3:
        request(caller)
    before = counts.read()
    for caller in callers * ROUNDS:
        request(caller)
    locks, requests = counts.since(before, ROUNDS // 2), len(callers) * ROUNDS
    assert len([lock for lock in locks if lock.count >= ROUNDS]) >= LOOPS, 'the partition locks were not counted'
    shared = collections.Counter()
    for lock in locks:
        if lock.loops >= loops:
            shared[counts.describe(lock)] += lock.count / requests
    print(f'\n{request.__name__}: {sum(lock.count for lock in locks) / requests:.2f} locks a request, {shared.total():.2f} shared')
    for place, count in shared.most_common():
        print(f'  {count:.2f} {place}')
    return shared


@contextlib.contextmanager
def connect(node):
    with contextlib.ExitStack() as stack:
        yield [Caller(stack.enter_context(wire.Client(node.port)), partition) for partition in range(LOOPS)]


ACLS = {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'allow.everyone.if.no.acl.found': 'true'}


@pytest.mark.parametrize('extra', [kraft.UNSYNCED, {**kraft.UNSYNCED, **ACLS, 'max.incremental.fetch.session.cache.slots': 1}],
                         ids=['unsynced', 'acls_and_full_session_cache'])
def test_loops_that_serve_different_partitions_share_no_lock(cluster, extra):
    node, counts = start(cluster, 1, extra)
    with connect(node) as callers:
        shared = [shared_per_request(counts, callers, request, 2) for request in (Caller.produce, Caller.fetch, Caller.fetch_in_session)]
    assert not any(shared)


def test_a_synced_produce_shares_only_the_locks_that_start_the_sync(cluster):
    node, counts = start(cluster, 1, {})
    with connect(node) as callers:
        shared = shared_per_request(counts, callers, Caller.produce, 2)
    assert all(place.startswith(('enqueue (replica_group_sync.c', 'node_pool_run ')) for place in shared)
    assert shared.total() <= 2


def test_a_replicated_produce_takes_no_lock_that_all_loops_take(cluster):
    """With one follower, a lock is shared at most by the producer's loop and the follower's. Its fetch session would be
    shared by all producers, so it has more fetchers than partitions, of which two rarely meet in one."""
    node, counts = start(cluster, 2, {**kraft.UNSYNCED, 'num.replica.fetchers': 64})
    with connect(node) as callers:
        began = time.monotonic()
        shared = shared_per_request(counts, callers, Caller.produce, LOOPS)
        reports = 2 * LOOPS * ((time.monotonic() - began) / REPORT_SECONDS + 1)
    assert all('failure_detector' in place for place in shared)
    assert shared.total() * LOOPS * ROUNDS <= reports
