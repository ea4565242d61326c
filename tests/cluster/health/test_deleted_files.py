# SPDX-License-Identifier: Apache-2.0
"""A node gets over files that were deleted under it, and the advice for those that it cannot replace keeps the records."""
import base64
import contextlib
import json
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

import kraft
import pytest
import quorum
import replicated
import test_losses
import verifying
import wire
from cases_nodes import add_broker, pair


def filled(cluster):
    node = cluster.single(extra=dict(replicated.SETTINGS))
    brokers = replicated.Brokers([node])
    verifying.fill(brokers, 't', [1])
    return node, brokers


def offsets(node):
    return [json.loads(line)['offset'] for line in
            kraft.admin(node.address, 'consume', 't', '--from-beginning', '--exit-eof', '--output', 'json').stdout.splitlines()]


def restart(node):
    node.stop()
    return node.start()


@contextlib.contextmanager
def frozen(node):
    """Or it may write files back into a directory that is being removed."""
    node.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.signal(signal.SIGCONT)


def delete_a_segment(node):
    verifying.segments(node, 't')[1].unlink()


def delete_the_directory(node):
    with frozen(node):
        shutil.rmtree(Path(node.data, 't-0'))


def replace_the_last_segment_by_a_copy(node):
    last = verifying.segments(node, 't')[-1]
    records = last.read_bytes()
    last.unlink()
    last.write_bytes(records[:-1])


@pytest.mark.parametrize('end', [kraft.Node.stop, kraft.Node.kill])
@pytest.mark.parametrize('mistake', [delete_a_segment, delete_the_directory, replace_the_last_segment_by_a_copy])
def test_verify_has_open_files_written_back(cluster, mistake, end):
    node, brokers = filled(cluster)
    mistake(node)
    assert verifying.verify(node).returncode == 0
    assert 'wrote back segments' in node.log_tail()
    brokers.produce('t', wire.batch())
    end(node)
    assert offsets(node.start()) == list(range(verifying.BATCHES + 1))
    assert verifying.verify(node).returncode == 0


@pytest.mark.slow
def test_a_broker_writes_a_directory_back_by_itself_while_a_producer_waits_to_roll(cluster):
    node, brokers = filled(cluster)
    delete_the_directory(node)
    for i in range(verifying.BATCHES):
        brokers.produce('t', verifying.batch(i))
    assert offsets(restart(node)) == list(range(2 * verifying.BATCHES))
    kraft.admin(node.address, 'health')


def test_a_topic_whose_directory_is_gone_can_be_deleted(cluster):
    node, brokers = filled(cluster)
    delete_the_directory(node)
    kraft.admin(node.address, 'topics', 'delete', 't')
    verifying.fill(brokers, 't', [1])
    kraft.admin(node.address, 'health')


@pytest.mark.slow
@pytest.mark.parametrize('is_loaded', [False, True])
def test_a_deleted_segment_that_was_closed_is_copied_from_another_replica(cluster, is_loaded):
    brokers = pair(cluster)
    verifying.fill(brokers, 't', [1, 2])
    restart(brokers[2])
    if is_loaded:
        brokers.produce('t', wire.batch())
    brokers.wait_isr('t', [1, 2])
    delete_a_segment(brokers[2])
    brokers.wait_equal('t', [1, 2])


@pytest.mark.slow
def test_a_deleted_segment_of_an_idle_only_replica_fails_health(cluster):
    node, _ = filled(cluster)
    delete_a_segment(restart(node))
    kraft.wait_for('the problem', lambda: 'has no good copy: t-0' in test_losses.health(node).stdout, step=0.1)


@pytest.mark.slow
@pytest.mark.parametrize('pattern', ['*.log', '*'])
def test_an_only_voter_writes_its_metadata_anew(cluster, pattern):
    node, _ = filled(cluster)
    directory = Path(node.data, '__cluster_metadata-0')
    with frozen(node):
        for path in directory.glob(pattern):
            path.unlink()
        if pattern == '*':
            directory.rmdir()
    kraft.wait_for('a snapshot', lambda: 'replaced the damaged metadata' in node.log_tail(), step=0.1)
    assert offsets(restart(node)) == list(range(verifying.BATCHES))
    kraft.admin(node.address, 'health')


def follow_the_advice_of_a_start(cluster, node):
    node.start(wait=False).process.wait(20)
    command, = re.findall(r'run kraft-format (identify .*?),', node.log_tail(1))
    words = [{'FILE': node.config, 'ID': cluster.cluster_id}.get(word, word) for word in shlex.split(command)]
    return subprocess.run([kraft.tool('kraft-format'), *words], check=True, capture_output=True, text=True).stdout


def mentions(directories):
    """How often the metadata log in the first directory has the id of each."""
    log = replicated.log_bytes(directories[0], '__cluster_metadata')
    ids = [re.findall(r'directory.id=(.*)', (path / 'meta.properties').read_text())[0] for path in directories]
    return [log.count(base64.urlsafe_b64decode(text + '==')) for text in ids]


@pytest.mark.parametrize('node_id', [1, 2])
def test_the_advice_for_a_lost_identity_restores_it(cluster, node_id):
    directories = [[Path(cluster.root, f'{name}{i}') for name in 'abc'] for i in (1, 2)]
    settings = [replicated.SETTINGS | {'log.dirs': ','.join(map(str, paths))} for paths in directories]
    first = cluster.single(extra=settings[0])
    brokers = replicated.Brokers([first, add_broker(cluster, first, 2, settings[1]).start()])
    own = directories[node_id - 1]
    before = mentions(own)
    brokers.create_topic('t', [[node_id]] * 2)
    for partition in 0, 1:
        brokers.produce('t', wire.batch(), partition)
    kraft.wait_for('the places in the metadata', lambda: sum(now > then for now, then in zip(mentions(own), before, strict=True)) == 2)
    brokers[node_id].stop()
    identities = {path / 'meta.properties': (path / 'meta.properties').read_text() for path in own}
    for path in identities:
        path.unlink()
    follow_the_advice_of_a_start(cluster, brokers[node_id])
    assert {path: path.read_text() for path in identities} == identities
    assert offsets(brokers[node_id].start()) == [0, 0]
    kraft.admin(first.address, 'health', '--wait', '20')


@pytest.mark.slow
def test_a_static_voter_that_gets_a_new_id_is_told_how_to_start(cluster):
    (voter, *_), (broker,) = quorum.build(cluster, static=True)
    kraft.start_all(cluster.nodes)
    kraft.admin(broker.address, 'health', '--wait', '20')
    voter.stop()
    Path(voter.data, 'meta.properties').unlink()
    voter.extra_arguments = re.findall(r'once with (--[a-z-]+)', follow_the_advice_of_a_start(cluster, voter))
    voter.start()
    kraft.admin(broker.address, 'health', '--wait', '20')


def test_losses_prints_the_replay_of_a_disk_that_was_left_out(cluster):
    first, second = Path(cluster.root, 'first'), Path(cluster.root, "other's disk")
    node = cluster.single(extra={'log.dirs': f'{first},{second}'})
    brokers = replicated.Brokers([node])
    second_id = base64.urlsafe_b64decode(re.search(r'directory\.id=(.*)', (second / 'meta.properties').read_text())[1] + '==')

    def mentions():
        return replicated.log_bytes(first, '__cluster_metadata').count(second_id)

    before = mentions()
    brokers.create_topic('t', [[1]])
    kraft.admin(node.address, 'partitions', 'move', 't', '0', '--broker', '1', '--directory', str(second), '--wait')
    kraft.wait_for("the controller's record of the move", lambda: mentions() > before)
    brokers.produce('t', wire.batch([b'old', b'older']))
    node.extra_arguments = ['--override', f'log.dirs={first}']
    restart(node)
    brokers.produce('t', wire.batch())
    kraft.wait_for('the loss', lambda: 'left out of log.dirs, bring it back' in kraft.admin(node.address, 'losses').stdout)

    node.extra_arguments = []
    restart(node)
    kraft.wait_for('the stray', lambda: '-stray' in kraft.admin(node.address, 'losses').stdout)
    shown = kraft.admin(node.address, 'losses').stdout
    arguments, = re.findall(r'^  kraft-admin (replay .*-stray.*)', shown, re.MULTILINE)
    subprocess.run(f'{shlex.quote(kraft.tool("kraft-admin"))} {arguments} -b {node.address}', shell=True, check=True)
    assert offsets(node) == [0, 1, 2]
