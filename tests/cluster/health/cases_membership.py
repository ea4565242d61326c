# SPDX-License-Identifier: Apache-2.0
"""Problems that keep a node out of the cluster, or the quorum from being what its operator meant."""
import json
import shutil
import socket

import disaster
import kraft
import node_logins
import quorum
import replicated
from node_logins import AUTHORIZER
from problem_cases import case

OPEN = {**AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true', 'broker.heartbeat.interval.ms': 100}


@case('node_login_lost', slow=False)
def forced_change_of_the_nodes_password(cluster, operator):
    node = node_logins.start(cluster, controllers=1, combined=True)[1]
    kraft.admin(node.address, 'users', 'set', 'node', '--force', input='another')
    assert 'credential of node is not known to match' in operator.sees(node)
    operator.follows()
    kraft.admin(node.address, 'users', 'set', 'node', input='node-secret')


@case('node_right_lost')
def forced_first_acl_on_the_cluster(cluster, operator, tmp_path):
    brokers = node_logins.start(cluster, OPEN, controllers=1, brokers=1)
    kraft.admin(brokers[11].address, 'acls', 'add', '--principal', 'User:ops', '--operation', 'alter', '--cluster', '--force')
    assert operator.sees(brokers[11], '--timeout', '2').startswith('node 11 lacks the ClusterAction right')
    operator.follows()
    node_logins.on_controller(brokers.controllers[0], tmp_path, 'acls', 'add', '--principal', 'User:alice', '--operation', 'cluster-action', '--cluster')


@case('broker_right_missing', slow=False)
def forced_acls_without_the_right_to_create(cluster, operator):
    broker = node_logins.start(cluster, OPEN, controllers=1, brokers=1)[11]
    allow = ('acls', 'add', '--principal', 'User:alice', '--cluster', '--operation')
    kraft.admin(broker.address, *allow, 'cluster-action', '--force')
    assert operator.sees(broker).endswith('User:alice lacks CREATE on the cluster')
    assert 'CLUSTER_ACTION' in operator.follows()
    kraft.admin(broker.address, *allow, 'create')


@case('no_administrator', slow=False)
def open_cluster_without_a_super_user(cluster, operator):
    node = cluster.single(extra={**OPEN, 'super.users': ''})
    assert operator.sees(node).startswith('no user can grant')
    operator.follows()
    node_logins.restart(node, AUTHORIZER)


@case('authorizer_missing', slow=False)
def broker_that_the_roll_has_left_out(cluster, operator):
    brokers = replicated.start(cluster, brokers=1, controllers=1)
    node_logins.restart(brokers.controllers[0], AUTHORIZER)
    assert operator.sees(brokers[11]).startswith('node 11 allows everybody everything')
    operator.follows()
    node_logins.restart(brokers[11], AUTHORIZER)


@case('node_allows_more', slow=False)
def broker_that_keeps_the_settings_of_the_transition(cluster, operator):
    brokers = node_logins.start(cluster, {**AUTHORIZER, 'super.users': 'User:node;User:alice; User:ANONYMOUS'}, controllers=1, brokers=2)
    node_logins.restart(brokers[11], {'allow.everyone.if.no.acl.found': 'true'})
    assert operator.sees(brokers[11]).startswith('node 11 lets in clients that other nodes deny, because its file has allow.everyone')
    node_logins.restart(brokers[11], {'allow.everyone.if.no.acl.found': None})
    everything = ('--principal', 'User:ANONYMOUS', '--operation', 'all', '--cluster', '--topic', '*', '--group', '*')
    kraft.admin(brokers[11].address, 'acls', 'add', *everything)  # for the test's own commands
    node_logins.restart(brokers[12], {'super.users': 'User:node;User:alice'})
    kraft.wait_for('the other setting', lambda: operator.sees(brokers[11]).endswith('has User:ANONYMOUS in super.users'))
    operator.follows()
    node_logins.restart(brokers[11], {'super.users': 'User:node;User:alice'})


@case('voter_not_super_user')
def voter_that_only_an_acl_admits(cluster, operator):
    brokers = node_logins.start(cluster, OPEN, controllers=3, combined=True)
    follower = next(node for node in brokers.nodes if node.id != quorum.wait_leader(brokers[1]))
    kraft.admin(follower.address, 'acls', 'add', '--principal', 'User:alice', '--operation', 'all', '--cluster')
    node_logins.restart(follower, node_logins.logins('alice', listeners=['controller']))
    assert operator.sees(follower).endswith('after a full restart: User:alice')
    operator.follows()
    for node in brokers.nodes:
        node_logins.restart(node, {'super.users': AUTHORIZER['super.users'] + ';User:alice'})


def shrunken_quorum(cluster, operator, by_hand=False):
    """A wiped voter is removed, but its successor cannot be dialed and then dies. Returns the broker and that node."""
    brokers = replicated.start(cluster, brokers=1, controllers=3, extra={} if by_hand else {'kraft.autopilot.interval.ms': 100})
    active = quorum.wait_leader(brokers[11])
    wiped = next(node for node in brokers.controllers if node.id != active)
    settings = wiped.extra
    wiped.kill()
    shutil.rmtree(wiped.data)
    with socket.socket() as refusing:
        refusing.bind((kraft.HOST, 0))
        wiped.extra = {**settings, 'listeners': f'CONTROLLER://{kraft.HOST}:{kraft.free_ports(1)[0]}',  # the leader also tries the old port
                       'advertised.listeners': f'CONTROLLER://{kraft.HOST}:{refusing.getsockname()[1]}'}
        wiped.format(cluster.cluster_id, '--no-initial-controllers')
        wiped.start(wait=False)
        if by_hand:
            done = kraft.admin(brokers[11].address, 'quorum', 'replace', str(wiped.id), '--timeout', '3', check=False)
            assert done.returncode != 0, done.stdout
        operator.sees(brokers[11])
        wiped.kill()
    wiped.extra = settings
    wiped.write_config()
    kraft.admin(brokers[11].address, 'autopilot', 'confirm')
    kraft.admin(brokers[11].address, 'quorum', 'transfer')
    assert operator.sees(brokers[11]) == f'voter {wiped.id} is missing from the quorum: it has 2 of 3 voters'
    operator.follows()
    return brokers[11], wiped


@case('quorum_shrunk')
def successor_of_a_voter_that_returns_late(cluster, operator):
    """The autopilot's last decision still names the voter when it has returned."""
    broker, wiped = shrunken_quorum(cluster, operator, by_hand=True)
    kraft.wait_for('the wait for the voter', lambda: 'has not joined' in kraft.admin(broker.address, 'autopilot', check=False).stdout, 60, 0.1)
    wiped.start(wait=False)
    assert 'autopilot_blocked' not in operator.wait('the voter', lambda found: not found.keys() & {'quorum_shrunk', 'no_controller'})


@case('quorum_shrunk')
def missing_voter_whose_place_another_node_takes(cluster, operator):
    broker, wiped = shrunken_quorum(cluster, operator)
    other = cluster.add(4, roles='controller', bootstrap=broker.bootstrap, extra=wiped.extra)
    other.format(cluster.cluster_id, '--no-initial-controllers')
    other.start(wait=False)
    kraft.admin(broker.address, 'quorum', 'add', '4')
    kraft.wait_for('the end of the replacement', lambda: not json.loads(kraft.admin(broker.address, 'autopilot', '-o', 'json').stdout)['waits'], 30, 0.1)


@case('quorum_shrunk')
def missing_voter_that_is_given_up(cluster, operator):
    broker, wiped = shrunken_quorum(cluster, operator)
    assert 'node 4 is not a voter' in kraft.admin(broker.address, 'quorum', 'remove', '4', check=False).stderr
    kraft.admin(broker.address, 'quorum', 'remove', str(wiped.id))


def cloned_voter(cluster, operator, of_the_leader):
    """The clone does not stop by itself: that is left to its broker, whose id nobody else has."""
    brokers = disaster.start(cluster, controllers=3, brokers=1)
    active = quorum.wait_leader(brokers[11])
    holder = next(node for node in brokers.controllers if (node.id == active) == of_the_leader)
    clone = cluster.add(99, roles='broker,controller', bootstrap=holder.bootstrap, extra=holder.extra)
    clone.id = holder.id
    clone.write_config()
    with kraft.frozen(holder):
        shutil.copytree(holder.data, clone.data)
    clone.start(wait=False)
    assert operator.sees(brokers[11]) == f'two processes connect as controller {holder.id}'
    operator.follows()
    clone.kill()


@case('cloned_controller')
def standby_controller_on_a_copied_disk(cluster, operator):
    cloned_voter(cluster, operator, of_the_leader=False)


@case('cloned_controller')
def active_controller_on_a_copied_disk(cluster, operator):
    cloned_voter(cluster, operator, of_the_leader=True)


@case('foreign_quorum')
def second_node_that_was_formatted_as_a_first_one(cluster, operator):
    first, second = cluster.add(1), cluster.add(2)
    second.bootstrap = first.bootstrap  # the first one lists nobody else
    for node in first, second:
        node.format(cluster.cluster_id, '--standalone')
    kraft.start_all([first, second])
    assert operator.sees(second).startswith("controller 1 has this cluster's id")
    assert operator.sees(first).startswith("controller 2 has this cluster's id")
    operator.follows()
    second.stop()
