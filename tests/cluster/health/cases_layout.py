# SPDX-License-Identifier: Apache-2.0
"""Problems that show when the nodes' listeners, ids and racks are compared."""
import re

import kraft
import quorum
import replicated
from cases_nodes import add_broker
from problem_cases import case


def with_outside(node, bound, advertised=None, protocol='PLAINTEXT'):
    """Gives the node a second listener for clients."""
    inside = f'PLAINTEXT://{node.address}'
    controller = f',CONTROLLER://{kraft.HOST}:{node.controller_port}' if 'controller' in node.roles else ''
    node.extra |= {'listeners': f'{inside},OUTSIDE://{kraft.HOST}:{bound}{controller}',
                   'advertised.listeners': f'{inside},OUTSIDE://{kraft.HOST}:{advertised or bound}',
                   'listener.security.protocol.map': f'PLAINTEXT:PLAINTEXT,OUTSIDE:{protocol},CONTROLLER:PLAINTEXT'}
    node.write_config()
    return node


def first_with_outside(cluster, bound, advertised=None):
    first = with_outside(cluster.add(1, extra=dict(replicated.SETTINGS)), bound, advertised)
    first.format(cluster.cluster_id, '--standalone')
    return first.start()


def health_at(port):
    return kraft.admin(f'{kraft.HOST}:{port}', 'health', check=False)


@case('wrong_listeners', slow=False)
def copied_service_with_the_same_address(cluster, operator):
    ports = kraft.free_ports(2)
    first = first_with_outside(cluster, ports[0])
    second = with_outside(add_broker(cluster, first, 2), ports[1], advertised=ports[0]).start()
    message = f'listener OUTSIDE has the one address {kraft.HOST}:{ports[0]} on brokers 1, 2'
    assert operator.sees(first) == message
    outside = health_at(ports[0]).stdout
    assert message in outside and '1 of 2 brokers up' in outside
    operator.follows()
    second.stop()
    with_outside(second, ports[1]).start()


@case('broker_unreachable', slow=False)
def ports_that_are_published_crosswise(cluster, operator):
    ports = kraft.free_ports(2)
    first = first_with_outside(cluster, ports[0], advertised=ports[1])
    second = with_outside(add_broker(cluster, first, 2), ports[1], advertised=ports[0]).start()
    replicated.Brokers([first, second]).create_topic('t', [[1, 2]])
    outside = kraft.Node(cluster.root, 1, port=ports[0])
    assert 'another node answers there' in operator.sees(outside)
    assert kraft.admin(outside.address, 'partitions', 'verify', 't', check=False).returncode != 0
    operator.follows()
    for node, port in (second, ports[1]), (first, ports[0]):
        node.stop()
        with_outside(node, port).start()


@case('listeners_differ', slow=False)
def broker_without_the_clients_listener(cluster, operator):
    ports = kraft.free_ports(2)
    first = first_with_outside(cluster, ports[0])
    second = add_broker(cluster, first, 2).start()
    assert operator.sees(first) == 'broker 2 lacks the listener OUTSIDE, which broker 1 has'
    replicated.Brokers([first, second]).create_topic('t', [[2, 1]])
    outside = health_at(ports[0])
    assert outside.returncode == 1 and '1 partition has a leader without the listener' in outside.stdout
    assert not re.search(r'\bstart the broker', outside.stdout)
    operator.follows()
    second.stop()
    with_outside(second, ports[1]).start()


@case('listeners_differ')
def listener_with_two_protocols(cluster, operator):
    ports = kraft.free_ports(2)
    first = first_with_outside(cluster, ports[0])
    second = with_outside(add_broker(cluster, first, 2, replicated.SETTINGS | {'sasl.enabled.mechanisms': 'SCRAM-SHA-256'}),
                          ports[1], protocol='SASL_PLAINTEXT')
    second.start()
    assert operator.sees(first) == 'broker 2 has another security protocol on the listener OUTSIDE than broker 1'
    operator.follows()
    second.stop()
    with_outside(second, ports[1]).start()


def broker_with_the_controllers_id(cluster, operator, static):
    controller = cluster.add(1, roles='controller')
    if static:
        controller.extra = {'controller.quorum.voters': f'1@{controller.bootstrap}', 'controller.quorum.bootstrap.servers': None}
    controller.format(cluster.cluster_id, *([] if static else ['--standalone']))
    controller.start(wait=False)
    other, namesake = add_broker(cluster, controller, 2), cluster.add(9, roles='broker', bootstrap=controller.bootstrap)
    namesake.id = 1
    namesake.format(cluster.cluster_id)
    kraft.start_all([other, namesake])
    assert operator.sees(other) == 'a broker and a separate controller both have the id 1'
    roll = kraft.admin(other.address, 'brokers', 'rolling-restart', '--exec', 'true', '--dry-run', check=False)
    assert roll.returncode == 1 and 'both have the id 1' in roll.stderr
    operator.follows()
    namesake.stop()


@case('shared_node_id', slow=False)
def brokers_and_controllers_numbered_from_one(cluster, operator):
    broker_with_the_controllers_id(cluster, operator, static=False)


@case('shared_node_id')
def the_same_numbers_in_a_static_quorum(cluster, operator):
    broker_with_the_controllers_id(cluster, operator, static=True)


def start_in_racks(cluster, voter_racks, broker_racks):
    voters, nodes = quorum.build(cluster, len(voter_racks), len(broker_racks), extra=dict(replicated.SETTINGS))
    for node, rack in zip(voters + nodes, voter_racks + broker_racks, strict=True):
        node.extra = node.extra | {'broker.rack': rack}
        node.write_config()
    kraft.start_all(voters + nodes)
    kraft.admin(nodes[0].address, 'health', '--wait', '60', '--brokers', str(len(nodes)))
    return replicated.Brokers(nodes, voters)


@case('rack_loss')
def two_replicas_in_one_rack(cluster, operator):
    brokers = start_in_racks(cluster, 'abc', 'abbc')
    brokers.create_topic('spread', [[11, 12, 14]], {'min.insync.replicas': 2})
    brokers.create_topic('lenient', [[11, 12, 13]], {'min.insync.replicas': 1})
    assert 'rack_loss' not in kraft.admin(brokers[11].address, 'health', '-o', 'json').stdout
    brokers.create_topic('strict', [[11, 12, 13]], {'min.insync.replicas': 2})
    assert operator.sees(brokers[11]) == 'the loss of rack b would stop writes to 1 partition: strict-0'
    operator.follows()
    kraft.admin(brokers[11].address, 'rebalance', '--execute', '--wait')


@case('rack_loss')
def two_separate_voters_in_one_rack(cluster, operator):
    brokers = start_in_racks(cluster, 'abb', 'a')
    assert operator.sees(brokers[11]) == 'the loss of rack b would stop the quorum: it has 2 of 3 voters'
    operator.follows()
    moved = brokers.controllers[2]
    moved.stop()
    moved.extra |= {'broker.rack': 'c'}
    moved.write_config()
    moved.start(wait=False)


@case('two_voters', slow=False)
def quorum_of_two(cluster, operator):
    brokers = replicated.start(cluster, 1, controllers=2)
    operator.sees(brokers[11])
    operator.follows()
    third = cluster.add(3, roles='controller', bootstrap=brokers[11].bootstrap, extra={'controller.quorum.auto.join.enable': 'true'})
    third.format(cluster.cluster_id, '--no-initial-controllers')
    third.start()
