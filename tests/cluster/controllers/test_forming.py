# SPDX-License-Identifier: Apache-2.0
"""What a node decides from its log and its peers: where the voters are, which role its directory had, and why no quorum forms."""
import json
import pathlib
import shutil
import signal
import subprocess

import pytest

import certificates
import disaster
import image
import kraft
import quorum
import releases
import tls_node

COMBINED = 'broker,controller'
QUICK = {'broker.heartbeat.interval.ms': 200}


def address_of(node):
    return f'{node.host}:{node.controller_port}'


def join(cluster, node_id, roles, through, extra=None):
    node = cluster.add(node_id, roles=roles, bootstrap=address_of(through), extra={**QUICK, **(extra or {})})
    node.format(cluster.cluster_id, '--no-initial-controllers')
    return node.start()


def restart_as(node, roles, wait=True):
    node.stop()
    node.roles = roles
    node.write_config()
    node.start(wait=wait)


def log_of(node):
    return pathlib.Path(node.log_path).read_text()


def metadata_file(node, name):
    return pathlib.Path(node.data, '__cluster_metadata-0', name)


def warnings(node):
    return {w['problem'] for w in json.loads(kraft.admin(node.address, 'health', '-o', 'json').stdout)['warnings']}


@pytest.mark.slow
def test_every_kind_of_node_returns_after_the_only_listed_controller_has_gone(cluster):
    first = cluster.single(roles='controller')
    broker, combined, observer = (join(cluster, i, roles, first) for i, roles in ((11, 'broker'), (12, COMBINED), (13, 'controller')))
    successor = join(cluster, 2, 'controller', first)
    kraft.admin(broker.address, 'quorum', 'add', '2')
    kraft.admin(broker.address, 'quorum', 'remove', '1')
    for node in combined, observer:
        remembered = metadata_file(node, 'voter-addresses')
        kraft.wait_for('the new address on disk', lambda: remembered.exists() and remembered.read_text() == f'{successor.controller_port} {successor.host}\n')
    for node in broker, combined, observer, first:
        node.stop()
    with kraft.Cluster() as strangers:
        strangers.single(roles='controller', controller_port=observer.controller_port)  # the brokers know that address too
        kraft.start_all([broker, combined])
    observer.start()
    kraft.admin(broker.address, 'quorum', 'add', '13')


@pytest.mark.parametrize('snapshot_bytes', [20_000_000, pytest.param(500, marks=pytest.mark.slow)], ids=['log', 'snapshot'])
def test_a_broker_becomes_the_only_voter(cluster, snapshot_bytes):
    first = cluster.single(roles='controller')
    node = join(cluster, 2, 'broker', first, {'metadata.log.max.record.bytes.between.snapshots': snapshot_bytes})
    quorum.create_topic(node, 'kept', 10)
    kraft.admin(node.address, 'produce', 'kept', input='one\n')
    restart_as(node, COMBINED)
    assert ('snapshot written' in log_of(node)) == (snapshot_bytes == 500)
    kraft.admin(node.address, 'quorum', 'add', '2')
    kraft.admin(node.address, 'quorum', 'remove', '1')
    first.stop()
    restart_as(node, COMBINED)
    assert kraft.admin(node.address, 'consume', 'kept', '--from-beginning', '-e').stdout == 'one\n'


@pytest.mark.slow
def test_a_removed_voter_becomes_a_broker_and_then_a_voter_again(cluster):
    first = cluster.single(extra=QUICK)
    node = join(cluster, 2, COMBINED, first)
    kraft.admin(first.address, 'quorum', 'add', '2')
    kraft.admin(first.address, 'quorum', 'remove', '2')
    kraft.wait_for('the advice to add it', lambda: 'controller_without_vote' in warnings(first), step=0.1)
    restart_as(node, 'broker')
    kraft.wait_for('the end of that advice', lambda: not warnings(first), step=0.1)
    restart_as(node, COMBINED)
    kraft.admin(first.address, 'quorum', 'add', '2')
    kraft.admin(first.address, 'quorum', 'transfer', '--to', '2')
    quorum.create_topic(node, 'later')


@pytest.mark.slow
def test_a_voter_that_ran_as_a_broker_keeps_its_vote_and_drops_what_was_never_committed(cluster):
    nodes, _ = quorum.build(cluster, combined=True, extra=QUICK)
    kraft.start_all(nodes)
    leader = nodes[quorum.wait_leader(nodes[0]) - 1]
    others = [node for node in nodes if node is not leader]
    for node in others:
        node.signal(signal.SIGSTOP)
    quorum.create_topic(leader, 'uncommitted', timeout=1, check=False)
    for node in nodes:
        node.kill()
    kraft.start_all(others)
    vote = json.loads(metadata_file(leader, 'quorum-state').read_text())
    restart_as(leader, 'broker')
    assert 'never committed' in log_of(leader) and 'uncommitted' not in quorum.topics(leader)
    kept = json.loads(metadata_file(leader, 'quorum-state').read_text())
    assert (kept['leaderEpoch'], kept['votedId']) == (vote['leaderEpoch'], vote['votedId'])
    restart_as(leader, COMBINED)
    kraft.admin(leader.address, 'health', '--wait', '30')
    others[0].stop()
    quorum.create_topic(leader, 'later')


def test_the_only_voter_survives_starts_as_a_broker(cluster):
    node = cluster.single()
    for round_number in 1, 2:
        quorum.create_topic(node, f't{round_number}')
        restart_as(node, 'broker', wait=False)
        disaster.wait_logged(node, 'replayed the metadata log from disk', round_number)
        restart_as(node, COMBINED)
    assert {topic['topic'] for topic in json.loads(quorum.topics(node))} == {'t1', 't2'}


@pytest.mark.slow
def test_a_mistyped_or_repeated_command_keeps_the_size_of_the_quorum(cluster):
    first = cluster.single(extra=QUICK)
    for node_id in 2, 3, 4:
        join(cluster, node_id, 'controller', first)
    for node_id, words in ('2', 'is now a voter'), ('3', 'is now a voter'), ('3', 'is a voter already'):
        assert words in kraft.admin(first.address, 'quorum', 'add', node_id).stdout
    for old, new, words in ('2', '3', 'node 3 is a voter already'), ('22', '4', 'node 22 is not a voter'):
        done = kraft.admin(first.address, 'quorum', 'replace', old, '--with', new, check=False)
        assert done.returncode == 1 and words in done.stderr
    assert {row['node'] for row in quorum.describe(first)['replicas'] if row['role'] != 'observer'} == {1, 2, 3}


def test_a_voter_without_its_own_files_does_not_pass_for_a_broker(cluster):
    node = cluster.single()
    node.stop()
    for name in 'quorum-state', 'raft-mark', 'raft-last-known':
        metadata_file(node, name).unlink()
    node.start(wait=False)
    assert node.process.wait(20) != 0 and 'has forgotten its vote' in log_of(node)


@pytest.mark.slow
def test_controllers_that_made_their_own_lists_are_told_to_use_one(cluster):
    nodes = [cluster.add(i, roles='controller') for i in (1, 2, 3)]
    for node in nodes:
        node.format(cluster.cluster_id, '--initial-controllers', ','.join(f'{n.id}@{address_of(n)}:{kraft.random_uuid()}' for n in nodes))
    kraft.start_all(nodes)
    for node in nodes:
        kraft.wait_for('the advice', lambda: 'again with one --initial-controllers list' in log_of(node), step=0.1)
    done = kraft.admin(address_of(nodes[0]), 'quorum', 'describe', '--timeout', '1', check=False)
    assert done.returncode != 0 and 'again with one --initial-controllers list' in done.stderr
    for text in done.stdout + done.stderr, *map(log_of, nodes):
        assert 'quorum replace' not in text and 'recover' not in text


@pytest.fixture
def headless(cluster, tmp_path):
    """Three nodes behind the name `controllers`, and the prefix of a command that knows that name."""
    (tmp_path / 'hosts').write_text('127.0.0.1 localhost\n' + ''.join(f'127.0.0.1{i} controllers\n' for i in (1, 2, 3)))
    (tmp_path / 'host.conf').write_text('multi on\n')
    mounts = ' && '.join(f'mount --bind {tmp_path / name} /etc/{name}' for name in ('hosts', 'host.conf'))
    prefix = ('unshare', '-rm', 'sh', '-c', f'{mounts} && exec "$@"', 'sh')
    if subprocess.run([*prefix, 'true'], capture_output=True).returncode:
        pytest.skip('needs a mount namespace')
    port = kraft.free_ports(1)[0]
    nodes = [cluster.add(i, controller_port=port, bootstrap=f'controllers:{port}', extra=QUICK) for i in (1, 2, 3)]
    for node in nodes:
        node.host = f'127.0.0.1{node.id}'
    return nodes, prefix


def health_of(node):
    return kraft.admin(node.address, 'health', '--timeout', '2', check=False)


@pytest.mark.slow
def test_quorums_behind_one_name_find_each_other_and_a_new_node_finds_the_one_that_is_kept(cluster, headless):
    (joining, *leaders), prefix = headless
    for node in leaders:
        node.format(cluster.cluster_id, '--standalone')
        node.start(wait=False, prefix=prefix)
    for node in leaders:
        kraft.wait_for('the report', lambda: 'belongs to another quorum' in health_of(node).stdout, step=0.1)
    leaders[0].stop()
    joining.format(cluster.cluster_id, '--no-initial-controllers')
    joining.start(wait=False, prefix=prefix)  # the name's first address is its own
    kraft.admin(leaders[1].address, 'quorum', 'add', '1')


@pytest.mark.slow
def test_copies_of_a_single_node_that_have_each_run_alone_find_each_other(cluster, headless):
    (first, copy, _), prefix = headless
    copy.id = first.id
    first.format(cluster.cluster_id, '--standalone')
    copy.write_config()
    shutil.copytree(first.data, copy.data)
    copy.start(wait=False, prefix=prefix)
    disaster.wait_logged(copy, "updated this voter's endpoint")
    first.start(wait=False, prefix=prefix)
    for node in first, copy:
        kraft.wait_for('the report', lambda: 'belongs to another quorum' in health_of(node).stdout, step=0.2)


@pytest.mark.slow
def test_a_voter_that_no_file_lists_is_reported_when_it_founds_its_own_quorum(cluster):
    first = cluster.single(extra=QUICK)
    _, node = (join(cluster, i, COMBINED, first) for i in (2, 3))
    for i in '23':
        kraft.admin(first.address, 'quorum', 'add', i)
    node.stop()
    shutil.rmtree(node.data)
    node.bootstrap = address_of(node)
    node.format(cluster.cluster_id, '--standalone')
    node.start()
    for side in first, node:
        kraft.wait_for('the report', lambda: 'belongs to another quorum' in health_of(side).stdout, step=0.2)


@pytest.mark.slow
def test_a_static_voter_that_lists_only_itself_is_reported_on_both_sides(cluster):
    nodes, _ = quorum.build(cluster, combined=True, static=True, extra={'controller.quorum.election.timeout.ms': 500})
    nodes[0].extra = {**nodes[0].extra, 'controller.quorum.voters': f'1@{address_of(nodes[0])}'}
    nodes[0].write_config()
    kraft.start_all(nodes)
    for node in nodes[:2]:
        kraft.wait_for('the report', lambda: 'belongs to another quorum' in health_of(node).stdout, step=0.2)


def test_a_container_founds_no_cluster_behind_a_name_with_several_addresses(cluster, headless):
    (node, *_), prefix = headless
    image.launch(node, '--format-only', prefix=prefix, **image.variables(node, 'KAFKA_'))
    assert node.process.wait(60) == 0 and 'this controller joins the quorum at controllers' in log_of(node)


def explanation(node):
    """What `quorum describe` says at a controller without a quorum: the voters' states, and its advice."""
    done = kraft.admin(address_of(node), 'quorum', 'describe', '-o', 'json', check=False)
    assert done.returncode == 3, done.stderr
    return [row['state'] for row in json.loads(done.stdout)['replicas']], done.stderr


def no_quorum_line(node):
    return kraft.wait_for('the warning', lambda: next((line for line in log_of(node).splitlines() if 'no quorum:' in line), None), 60, 0.1)


@pytest.mark.slow
@pytest.mark.parametrize('static', [True, False])
def test_voters_with_different_cluster_ids_name_them_and_advise_no_recovery(cluster, static):
    nodes, _ = quorum.build(cluster, brokers=0, static=static)
    for node in nodes:
        meta = pathlib.Path(node.data, 'meta.properties')
        meta.write_text(meta.read_text().replace(cluster.cluster_id, f'own-{node.id}'))
    kraft.start_all(nodes)
    line = no_quorum_line(nodes[0])
    states, advice = explanation(nodes[0])
    assert states == ['refused'] * 3
    for text in line, advice:
        assert 'node 1 is formatted for cluster own-1, and node 2 for own-2' in text and 'recover' not in text


@pytest.mark.slow
def test_voters_with_a_longer_list_are_told_so_by_the_quorum(cluster):
    nodes, _ = quorum.build(cluster, controllers=5, brokers=0, static=True)
    for node in nodes[:3]:
        node.extra = {**node.extra, 'controller.quorum.voters': ','.join(f'{v.id}@{address_of(v)}' for v in nodes[:3])}
        node.write_config()
    kraft.start_all(nodes)
    line = no_quorum_line(nodes[4])
    assert "not in this node's controller.quorum.voters" in line and 'recover' not in line


@pytest.mark.slow
def test_voters_that_mistrust_each_other_advise_no_recovery(cluster, tmp_path):
    nodes, _ = quorum.build(cluster, combined=True, static=True)
    for node in nodes:
        identity = certificates.Authority(tmp_path).issue(f'node{node.id}')
        node.extra = {**node.extra, 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL', **identity.properties()}
        node.write_config()
        node.start(wait=False)
    line = no_quorum_line(nodes[0])
    assert 'the TLS or SASL settings differ' in line and 'recover' not in line
    client = tls_node.write_properties(tmp_path / 'client', {'security.protocol': 'SSL', **identity.authority.properties()})
    done = subprocess.run([kraft.tool('kraft-admin'), 'quorum', 'describe', '-b', address_of(nodes[2]), '-F', client],
                          capture_output=True, text=True, check=False)
    assert 'the TLS or SASL settings differ' in done.stderr and 'recover' not in done.stderr


@pytest.mark.slow
def test_a_list_with_one_address_three_times_is_warned_of(cluster):
    node = cluster.add(1, roles='controller')
    node.extra = {'controller.quorum.voters': ','.join(f'{i}@{address_of(node)}' for i in (1, 2, 3)), 'controller.quorum.bootstrap.servers': None}
    node.format(cluster.cluster_id)
    checked = subprocess.run([node.program, '--check-config', node.config], capture_output=True, text=True, check=False)
    assert 'for both 1 and 2' in checked.stderr + checked.stdout
    line = no_quorum_line(node.start())
    states, advice = explanation(node)
    assert states[1:] == ['refused'] * 2 and 'controller 1 listens at its address' in advice
    assert 'is node 1, not the one' in line and 'recover' not in line + advice


def registered_controllers(node):
    return [row['node'] for row in json.loads(kraft.admin(address_of(node), 'cluster', '--controllers', '-o', 'json').stdout)['nodes']]


@pytest.mark.slow
def test_a_retired_controller_of_an_older_release_is_forgotten_but_not_one_that_follows(cluster):
    first = cluster.single()
    older = [cluster.add(i, roles='controller', bootstrap=address_of(first)) for i in (2, 3)]
    for node in older:
        node.format(cluster.cluster_id, '--no-initial-controllers')
        node.program = releases.release_tools(releases.LAST.name) / 'kraft-server'
        node.start(wait=False)
    kraft.wait_for('their registrations', lambda: registered_controllers(first) == [1, 2, 3])
    older[0].stop()
    kraft.wait_for('the end of its registration', lambda: registered_controllers(first) == [1, 3], 60, 0.2)
    older[0].start(wait=False)  # it reads the record that has ended it
    kraft.wait_for('its return', lambda: registered_controllers(first) == [1, 2, 3], 60, 0.2)
    assert 'mixed_releases' in warnings(first) and log_of(first).count('neither votes nor follows') == 1
    for node in older:
        node.stop()
        kraft.admin(first.address, 'quorum', 'unregister', str(node.id))
    restart_as(first, COMBINED)
    assert registered_controllers(first) == [1] and 'mixed_releases' not in warnings(first)
