# SPDX-License-Identifier: Apache-2.0
"""Brokers notice a silent peer: it leaves the ISR, a stranded leader hands over, and an isolated one lets its clients go."""
import itertools
import json
import re
import struct
import time

import pytest

import kraft
import replicated
import trial
import wire
from test_tls_cluster import SASL, Secured

NO_QUICK_FENCING = {'broker.session.timeout.ms': 600_000}
AWAIT_PROBE = 20011
REQUEST_TIMED_OUT, INVALID_REQUEST, STALE_BROKER_EPOCH, BROKER_ID_NOT_REGISTERED, INCONSISTENT_CLUSTER_ID = 7, 42, 77, 102, 104
CLOSING, ACCEPTING = 'closing connections so that clients', 'accepting connections again'
VERDICT_MS = 2500  # by then every quick path would have acted


def logged(node, text):
    return text in node.log_tail(10_000)


def wait_probing(nodes):
    """Until each broker's last word on each of the others is that it answers probes."""
    def answers(node, peer):
        return re.findall(rf'(answers probes|a broker does not respond) broker={peer.id}\b', node.log_tail(10_000))[-1:] == ['answers probes']
    kraft.wait_for('probes between all brokers', lambda: all(answers(*pair) for pair in itertools.permutations(nodes, 2)), step=0.05)


def start(cluster, topics, extra=None):
    brokers = replicated.start(cluster, extra=extra)
    for name, (replicas, min_isr) in topics.items():
        brokers.create_topic(name, [replicas], {'min.insync.replicas': min_isr})
        brokers.produce(name, wire.batch())
    wait_probing(brokers.nodes)
    return brokers


def produce(node, topic, timeout=15_000):
    with wire.Client(node.port) as client:
        return client.produce(topic, wire.batch(), timeout=timeout)[0]


def isr(node, topic):
    return replicated.partitions(node, topic)[0].isr


def wait_removal(leader, topic):
    """The leader acts on the controller's response, which can come before the metadata."""
    kraft.wait_for(f'ISR of {topic} without broker 13', lambda: isr(leader, topic) == [11, 12])


def test_a_frozen_follower_leaves_only_the_isrs_that_wait_for_it_and_can_spare_it(cluster):
    everybody = [11, 12, 13]
    brokers = start(cluster, {'busy': (everybody, 2), 'idle': (everybody, 2), 'strict': (everybody, 3), 'pair': ([11, 13], 1)}, NO_QUICK_FENCING)
    leader = brokers[11]
    with kraft.frozen(brokers[13]):
        assert produce(leader, 'busy') == wire.NONE
        wait_removal(leader, 'busy')
        assert [produce(leader, topic, 300) for topic in ('strict', 'pair')] == [REQUEST_TIMED_OUT] * 2
        assert [isr(leader, topic) for topic in ('busy', 'idle', 'strict', 'pair')] == [[11, 12], everybody, everybody, [11, 13]]
        kraft.wait_for('reason in the log', lambda: logged(leader, 'log=busy-0 isr=11,12 removed=13 reason=silent'))
        assert produce(leader, 'idle') == wire.NONE
    for topic in ('busy', 'idle'):
        brokers.wait_isr(topic, everybody)
        brokers.wait_equal(topic, everybody)


def test_a_leader_that_was_replaced_during_a_pause_acknowledges_nothing(cluster):
    brokers = start(cluster, {'t': ([11, 12, 13], 2)})
    with wire.Client(brokers[11].port) as client:
        assert [client.produce('t', wire.batch(), acks=1)[0] for _ in range(5)] == [wire.NONE] * 5
        with kraft.frozen(brokers[11]):
            kraft.wait_for('successor', lambda: replicated.partitions(brokers[12], 't')[0].leader == replicated.partitions(brokers[13], 't')[0].leader != 11)
            client.send_produce('t', wire.batch(), acks=1, timeout=30_000)
        assert client.produced()[0] in replicated.NOT_YET_LEADER


def test_a_leader_that_hears_no_follower_holds_acks_1_until_they_have_the_record(cluster):
    brokers = start(cluster, {'t': ([11, 12, 13], 2)})
    with wire.Client(brokers[11].port) as client:
        with kraft.frozen(brokers[12], brokers[13]):
            assert client.produce('t', wire.batch(), acks=1, timeout=1)[0] == REQUEST_TIMED_OUT
            client.send_produce('t', wire.batch(), acks=1, timeout=30_000)
        assert client.produced() == (wire.NONE, 2)


def test_a_flapping_follower_waits_longer_each_time(cluster):
    brokers = start(cluster, {'t': ([11, 12, 13], 2)}, NO_QUICK_FENCING)

    def flap():
        wait_probing(brokers.nodes)
        with kraft.frozen(brokers[13]):
            assert produce(brokers[11], 't') == wire.NONE
            wait_removal(brokers[11], 't')
            resumed = time.monotonic()
        brokers.wait_isr('t', [11, 12, 13])
        wait_ms = int(re.findall(r'rejoins the ISRs broker=13 wait_ms=(\d+)', brokers[11].log_tail(10_000))[-1])
        assert time.monotonic() - resumed >= wait_ms / 1000
        return wait_ms
    assert flap() == 250
    kraft.wait_for('a doubled wait', lambda: flap() == 500)  # a slow round is forgiven


def test_probes_work_over_sasl_ssl_with_acls_and_expiring_sessions(cluster):
    secured = Secured(cluster, 'SASL_SSL', SASL | NO_QUICK_FENCING | {'connections.max.reauth.ms': 500}, controllers=1, brokers=3)
    nodes = secured.brokers.nodes
    secured.admin('topics', 'create', '--topic', 'events', '--replication-factor', '3')
    secured.wait_in_sync()
    leader_id = json.loads(secured.admin('topics', 'describe', '--topic', 'events', '--output', 'json'))[0]['partitions'][0]['leader']
    follower = next(node for node in nodes[1:] if node.id != leader_id)
    wait_probing(nodes)
    time.sleep(0.5)  # the first sessions expire
    with kraft.frozen(follower):
        secured.admin('produce', '--topic', 'events', input='x\n')
        kraft.wait_for('quick removal', lambda: logged(secured.brokers[leader_id], f'removed={follower.id} reason=silent'))


def test_a_request_of_the_wrong_broker_or_cluster_is_refused(cluster):
    brokers = start(cluster, {})

    def error(cluster_id=cluster.cluster_id, broker=12, observer=11):
        with wire.Client(brokers[11].port) as client:
            r = client.call(AWAIT_PROBE, 0, bytes([0, len(cluster_id) + 1]) + cluster_id.encode() + struct.pack('>iqib', broker, 0, observer, 0))
        r.take('b')
        return r.i16()
    assert [error(cluster_id='other'), error(observer=13), error(broker=99), error()] == \
        [INCONSISTENT_CLUSTER_ID, INVALID_REQUEST, BROKER_ID_NOT_REGISTERED, STALE_BROKER_EPOCH]


def test_an_isolated_leader_closes_its_connections_and_then_serves_again(cluster):
    brokers = start(cluster, {'shared': ([11, 12, 13], 2), 'own': ([11], 1)})
    leader = brokers[11]
    with wire.Client(leader.port) as client, kraft.frozen(*brokers.controllers, brokers[12], brokers[13]):
        with pytest.raises(OSError, match='closed|reset'):
            client.produce('shared', wire.batch(), timeout=15_000)
        kraft.wait_for('end of the refusals', lambda: logged(leader, ACCEPTING))
        assert produce(leader, 'own') == wire.NONE
        with wire.Client(leader.port) as reader:
            assert reader.end_offset('shared') == 1
            assert reader.produce('shared', wire.batch(), timeout=1500)[0] == REQUEST_TIMED_OUT


@pytest.mark.slow
@pytest.mark.parametrize('case', ['only the quorum', 'only the followers', 'dead peers', 'no replicated partition', 'turned off'])
def test_a_leader_that_is_not_isolated_keeps_its_clients_and_its_partition(cluster, case):
    replicas = [11] if case == 'no replicated partition' else [11, 12, 13]
    brokers = start(cluster, {'t': (replicas, len(replicas))}, NO_QUICK_FENCING if case == 'turned off' else None)
    leader, followers = brokers[11], brokers.nodes[1:]
    silent = {'only the quorum': brokers.controllers, 'dead peers': brokers.controllers, 'only the followers': followers}
    with wire.Client(leader.port) as client, kraft.frozen(*silent.get(case, brokers.controllers + followers)):
        for node in followers if case == 'dead peers' else []:
            node.kill()
        client.fetch('t', 1, max_wait=VERDICT_MS)
        assert client.end_offset('t') == 1
        assert not logged(leader, CLOSING) and not logged(brokers.controllers[0], 'handed over')


@pytest.mark.slow
def test_a_raised_lag_limit_turns_the_quick_removal_off(cluster):
    brokers = start(cluster, {'t': ([11, 12, 13], 2)}, NO_QUICK_FENCING | {'replica.lag.time.max.ms': 60_000})
    with kraft.frozen(brokers[13]):
        kraft.wait_for('verdict', lambda: logged(brokers[11], 'a broker does not respond broker=13'))
        assert produce(brokers[11], 't', 1000) == REQUEST_TIMED_OUT


@pytest.mark.slow
def test_a_paused_leader_accuses_nobody(cluster):
    brokers = start(cluster, {'t': ([11, 12, 13], 2)}, NO_QUICK_FENCING | {'kraft.failover.silence.ms': 3000})
    with wire.Client(brokers[11].port) as client:
        with kraft.frozen(brokers[13]):
            client.send_produce('t', wire.batch(), timeout=30_000)
            time.sleep(0.7)  # a probe is on its way
            with kraft.frozen(brokers[11], brokers[12], *brokers.controllers):
                time.sleep(4)
        assert client.produced()[0] == wire.NONE
    assert not logged(brokers[11], 'a broker does not respond') and not logged(brokers.controllers[0], 'handed over')
    assert not logged(brokers[11], 'shrank the ISR')


@pytest.mark.slow
def test_a_leader_that_is_cut_from_its_live_followers_hands_over():
    with trial.World(clocks=False, disks=False) as world:
        if not world.hosts.nft:
            pytest.skip(world.hosts.how)
        for server in world.servers:
            server.extra = server.extra | {'replica.lag.time.max.ms': 30_000}
            server.write_config()
        world.start()

        def client(node):
            return wire.Client(node.port, host=node.host, connect=world.hosts.connect)

        def leader():
            for node in world.brokers:
                with client(node) as c:
                    if c.produce('t', wire.batch(), timeout=1000)[0] == wire.NONE:
                        return node
            return None

        with client(world.brokers[0]) as c:
            c.create_topics(['t'], configs=[('min.insync.replicas', '2')], replicas=3)
        old = kraft.wait_for('leader', leader)
        wait_probing(world.brokers)
        for follower in world.brokers:
            for source, at in itertools.permutations((old.name, follower.name)) if follower is not old else []:
                world.hosts.begin('cut', source, at)
        kraft.wait_for('new leader that commits writes', lambda: leader() not in (None, old))
        kraft.wait_for('reason in the log', lambda: any(logged(node, f'broker={old.id} reason=broken_link') for node in world.servers))
        assert not logged(old, CLOSING)
