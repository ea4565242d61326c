# SPDX-License-Identifier: Apache-2.0
"""A disk that stops responding is noticed without a metadata change, and the node returns with its disk."""
import contextlib
import glob
import os
import pathlib
import select
import signal
import subprocess
import time

import kraft
import monitoring
import pytest
import quorum
import replicated
import wire

pytestmark = pytest.mark.skipif(kraft.SANITIZED, reason="a sanitizer's library must be the first that is loaded")
TIMEOUT = {'kraft.log.dir.stall.timeout.ms': 2000}


@pytest.fixture(scope='module')
def library(tmp_path_factory):
    built = tmp_path_factory.mktemp('hang') / 'hang_disk.so'
    subprocess.run(['cc', '-shared', '-fPIC', '-o', built, pathlib.Path(__file__).with_name('hang_disk.c')], check=True)
    return str(built)


def prepare(node, library, settings=None):
    node.env = {'LD_PRELOAD': library, 'HANG_LINK': f'{node.config}.hang'}
    return monitoring.enable(node, {**TIMEOUT, **(settings or {})})


def trio(cluster, library, combined, settings=None):
    controllers, nodes = quorum.build(cluster, 3 if combined else 1, 3, combined, replicated.SETTINGS)
    for node in cluster.nodes:
        prepare(node, library, settings).start(wait=False)
    for node in nodes:
        node.wait_answer()
    return replicated.Brokers(nodes, controllers)


def single(cluster, library, settings=None):
    node = prepare(cluster.add(1), library, settings)
    node.format(cluster.cluster_id, '--standalone')
    return replicated.Brokers([node.start()])


@contextlib.contextmanager
def hung(node, path):
    os.symlink(os.path.realpath(path), node.env['HANG_LINK'])
    yield
    os.unlink(node.env['HANG_LINK'])


def wait_probes(node, status):
    for path in ('/readyz', '/livez'):
        monitoring.until(f'{status} from {path}', lambda p=path: monitoring.status(node.http_port, p) == status)


def fail_over_and_return(brokers, victim, below):
    others = replicated.Brokers([node for node in brokers.nodes if node is not victim])
    ids = [victim.id, *(node.id for node in others.nodes)]
    brokers.create_topic('t', [ids])
    brokers.produce('t', wire.batch())
    with wire.Client(victim.port) as blocked, hung(victim, os.path.join(victim.data, below)):
        blocked.send_produce('t', wire.batch([b'never acknowledged']))
        others.wait_isr('t', sorted(ids[1:]))
        others.produce('t', wire.batch())
        wait_probes(victim, 503)
        assert monitoring.request(victim.http_port, '/readyz').text.count('stalled') == 1
        assert f'dir={victim.data}' in victim.log_tail(1000)
    wait_probes(victim, 200)
    brokers.wait_isr('t', sorted(ids))
    brokers.wait_equal('t', ids)
    assert b'never acknowledged' not in replicated.log_bytes(victim.data, 't')
    assert all(node.running() for node in brokers.nodes)


def test_a_leader_whose_write_hangs_is_fenced_until_it_returns(cluster, library):
    brokers = trio(cluster, library, combined=False)
    fail_over_and_return(brokers, brokers[11], 't-0')


@pytest.mark.slow
def test_the_active_controller_hands_over_when_its_only_disk_hangs(cluster, library):
    brokers = trio(cluster, library, combined=True)
    fail_over_and_return(brokers, brokers[quorum.wait_leader(brokers[1])], '')


@pytest.mark.slow
def test_a_broker_hands_over_when_its_only_disk_hangs(cluster, library):
    brokers = trio(cluster, library, combined=False)
    fail_over_and_return(brokers, brokers[11], '')


def test_a_lone_broker_fails_its_probes_and_waits_for_its_disk(cluster, library):
    brokers = single(cluster, library)
    node = brokers[1]
    brokers.create_topic('t', [[1]])
    brokers.produce('t', wire.batch())
    with wire.Client(node.port) as blocked:
        with hung(node, f'{node.data}/t-0'):
            blocked.send_produce('t', wire.batch(), timeout=60000)
            wait_probes(node, 503)
        assert blocked.produced() == (wire.NONE, 1)
    wait_probes(node, 200)
    assert 'asking to be fenced' not in node.log_tail(1000)


@pytest.mark.slow
def test_a_directory_that_hangs_in_the_background_goes_offline_alone_and_returns(cluster, library):
    root = pathlib.Path(cluster.root)
    brokers = single(cluster, library, {'log.dirs': f'{root}/a,{root}/b', 'metadata.log.dir': root / 'metadata',
                                        'replica.high.watermark.checkpoint.interval.ms': 500})
    node = brokers[1]
    for topic in ('stalled', 'healthy'):  # one in each directory
        brokers.create_topic(topic, [[1]])
        brokers.produce(topic, wire.batch())
    with hung(node, next(root.glob('*/stalled-0')).parent / 'replication-offset-checkpoint'):
        brokers.produce('stalled', wire.batch())
        monitoring.until('the partition offline', lambda: replicated.partitions(node, 'stalled')[0].leader == -1)
        brokers.produce('healthy', wire.batch())
        wait_probes(node, 200)
        assert 'broker=1 reason=log_dir_offline partitions=1' in node.log_tail(1000)
    monitoring.until('a restart', lambda: node.log_tail(1000).count('lifecycle: unfenced') == 2)
    node.wait_answer()
    assert brokers.produce('stalled', wire.batch()) == 2
    node.stop()


def two_disks_each(cluster, library):
    """Returns the brokers, and the checkpoint file beside each one's replica of `stalled`."""
    controllers, nodes = quorum.build(cluster, 1, 3, False, replicated.SETTINGS)
    for node in cluster.nodes:
        disks = {'log.dirs': f'{node.data}-a,{node.data}-b', 'metadata.log.dir': node.data, 'replica.high.watermark.checkpoint.interval.ms': 200}
        prepare(node, library, {**disks, 'kraft.log.dir.stall.timeout.ms': 3000} if node in nodes else None).start(wait=False)
    for node in nodes:
        node.wait_answer()
    brokers = replicated.Brokers(nodes, controllers)
    for topic in ('stalled', 'healthy'):
        brokers.create_topic(topic, [[11, 12, 13]])
        brokers.produce(topic, wire.batch())
    return brokers, {node.id: pathlib.Path(glob.glob(f'{node.data}-?/stalled-0')[0]).with_name('replication-offset-checkpoint') for node in nodes}


@pytest.mark.slow
def test_a_hung_directory_is_demoted_alone_unless_those_of_most_brokers_hang(cluster, library):
    brokers, checkpoints = two_disks_each(cluster, library)
    with hung(brokers[11], checkpoints[11]):
        with hung(brokers[12], checkpoints[12]), hung(brokers[13], checkpoints[13]):
            brokers.produce('stalled', wire.batch())
            monitoring.until('the verdict', lambda: 'because most brokers are slow' in kraft.admin(brokers[12].address, 'health', check=False).stdout)
            brokers.produce('stalled', wire.batch())
            assert 'broker demoted' not in brokers.controllers[0].log_tail(1000)
        brokers.wait_isr('stalled', [12, 13])
        brokers.wait_isr('healthy', [11, 12, 13])
        assert brokers.wait_leader('healthy').id == 11
    assert not any('offline' in node.log_tail(1000) for node in brokers.nodes)


@pytest.mark.slow
def test_a_pause_in_the_middle_of_a_write_is_no_alarm(cluster, library):
    brokers = single(cluster, library, {'kraft.log.dir.stall.timeout.ms': 4000})
    node = brokers[1]
    brokers.create_topic('t', [[1]])
    brokers.produce('t', wire.batch())
    with wire.Client(node.port) as blocked:
        with hung(node, f'{node.data}/t-0'):
            blocked.send_produce('t', wire.batch(), timeout=60000)
            time.sleep(0.2)
            node.signal(signal.SIGSTOP)
            time.sleep(5)
            node.signal(signal.SIGCONT)
            assert monitoring.status(node.http_port, '/livez')
            time.sleep(0.5)
        assert blocked.produced() == (wire.NONE, 1)
    assert 'does not respond' not in node.log_tail(1000)


@pytest.mark.slow
def test_a_stalled_broker_closes_the_connections_of_blocked_and_running_loops(cluster, library):
    brokers = trio(cluster, library, combined=False, settings={'kraft.network.loops': 2})
    node = brokers[11]
    brokers.create_topic('shared', [[12, 11, 13]])
    brokers.create_topic('t', [[11]])  # no follower, whose fetch would block the other loop too
    brokers.produce('t', wire.batch())
    with contextlib.ExitStack() as stack:
        blocked, *idle = (stack.enter_context(wire.Client(node.port)) for _ in range(9))
        for client in idle:
            client.end_offset('t')
        with hung(node, f'{node.data}/t-0'):
            blocked.send_produce('t', wire.batch())
            for client in blocked, *idle:
                assert select.select([client.socket], [], [], 20)[0] and client.socket.recv(1) == b''


@pytest.mark.slow
def test_a_demoted_leader_stays_until_a_follower_has_what_it_acknowledged(cluster, library):
    brokers = trio(cluster, library, combined=False, settings={'kraft.log.dir.stall.timeout.ms': 600000})
    brokers.create_topic('t', [[11, 12, 13]])
    brokers.produce('t', wire.batch())
    with hung(brokers[12], f'{brokers[12].data}/t-0'):
        with hung(brokers[13], f'{brokers[13].data}/t-0'):
            for _ in range(3):
                brokers.produce('t', wire.batch(), acks=1)
                time.sleep(0.7)  # until a heartbeat has told of it
            done = kraft.admin(brokers[11].address, 'brokers', 'demote', '11', '--timeout', '3', check=False)
            assert done.returncode == 1 and 'has yet to leave 1' in done.stderr
            assert replicated.partitions(brokers[11], 't')[0].leader == 11
        monitoring.until('the hand-over', lambda: replicated.partitions(brokers[11], 't')[0].leader == 13)
    assert brokers.produce('t', wire.batch()) == 4
