# SPDX-License-Identifier: Apache-2.0
"""The table of firewall rules that close one listener of one node, and a cluster that goes through them under load.

A rule applies between the nodes and to established connections too. Clients can still reach every broker.
"""
import contextlib
import itertools
import json
import time
from collections import namedtuple
from pathlib import Path

import hosts
import kraft
import replicated
from steady_load import Load

PORTS = {'broker': 9092, 'controller': 9093}
LAYOUTS = {'combined': {1: 'broker,controller', 2: 'broker,controller', 3: 'broker,controller'},
           'separate': {1: 'controller', 2: 'controller', 3: 'controller', 11: 'broker', 12: 'broker', 13: 'broker'}}
WAIT_SECONDS = 60


class Rule(namedtuple('Rule', 'layout role listener direction action')):
    """'in': no node can connect to that listener of the victim. 'out': the victim cannot connect to it on any node."""

    def __str__(self):
        return f'{self.role.replace("broker,controller", "combined")}-{self.listener}-{self.direction}-{self.action}'

    @property
    def deposes(self):
        return 'controller' in self.role and self.listener == 'controller'

    @property
    def stops_heartbeats(self):
        return 'broker' in self.role and (self.listener, self.direction) == ('controller', 'out')


RULES = [Rule(layout, role, listener, direction, action)
         for layout, roles in LAYOUTS.items()
         for role, listener, direction, action in itertools.product(dict.fromkeys(roles.values()), PORTS, ('in', 'out'), ('drop', 'refuse'))
         if direction == 'out' or listener in role]


class TimedLoad(Load):
    """Notes when each partition acknowledges."""

    def __init__(self, brokers):
        super().__init__(brokers)
        self.times = {partition: [] for partition in range(3)}

    def delivered(self, error, message):
        super().delivered(error, message)
        if not error:
            now = time.monotonic()
            self.times[message.partition()].append((now - message.latency(), now))

    def wait_for_every_partition(self):
        since = time.monotonic()
        kraft.wait_for('new acknowledgement from every partition',
                       lambda: all(acks and acks[-1][0] > since for acks in self.times.values()), WAIT_SECONDS, 0.02)

    def longest_pause(self, since):
        return max(b - a for acks in self.times.values() for (_, a), (_, b) in itertools.pairwise(list(acks)) if b > since)


class Cluster:
    """Three brokers, each of which leads one partition of 'events'. Use it on the clients' host."""

    def __init__(self, nodes, network):
        self.nodes, self.hosts = nodes, network
        self.brokers = replicated.Brokers([node for node in nodes if 'broker' in node.roles])
        self.turns = itertools.count()

    def admin(self, *words, at=None):
        done = kraft.admin(at.address if at else self.brokers.bootstrap, *words, '--output', 'json', check=False)
        return done.returncode == 0, json.loads(done.stdout or 'null')

    def insist(self, *words):
        kraft.wait_for(f'success of {" ".join(words)}', lambda: self.admin(*words)[0], WAIT_SECONDS, 0.2)

    def leaders(self, node):
        return [partition.leader for partition in replicated.partitions(node, 'events')]

    def settle(self):
        """Waits until all is well again, with every partition at its preferred leader."""
        preferred = [node.id for node in self.brokers.nodes]

        def settled():
            if not all(self.admin('health', '--brokers', '3', at=node)[0] for node in self.brokers.nodes):
                return False
            if all(self.leaders(node) == preferred for node in self.brokers.nodes):
                return True
            self.admin('topics', 'elect')
            return False
        kraft.wait_for('healthy cluster', settled, WAIT_SECONDS, 0.2)

    def cast(self, rule):
        """The next victim. It is made the active controller if it can be."""
        victim = [node for node in self.nodes if node.roles == rule.role][next(self.turns) % 3]
        if 'controller' in rule.role:
            self.insist('quorum', 'transfer', '--to', str(victim.id))
        return victim

    def witness(self, victim):
        return next(node for node in self.brokers.nodes if node is not victim)

    def activations(self, victim):
        """How often another controller has become active."""
        logs = (Path(node.log_path).read_text(errors='replace') for node in self.nodes if node is not victim)
        return sum(log.count('this node is the active controller') for log in logs)

    @contextlib.contextmanager
    def closed(self, rule, victim):
        """Yields once the cluster has got round the rule, with the seconds that a new controller took, or None."""
        activations, hand_over = self.activations(victim), None
        self.hosts.close_port(victim.name, PORTS[rule.listener], rule.direction, rule.action)
        begun = time.monotonic()
        try:
            if rule.deposes:
                kraft.wait_for('other active controller', lambda: self.activations(victim) > activations, WAIT_SECONDS, 0.02)
                hand_over = time.monotonic() - begun
            if rule.stops_heartbeats:
                kraft.wait_for('new leader', lambda: victim.id not in self.leaders(self.witness(victim)), WAIT_SECONDS, 0.05)
            yield hand_over
        finally:
            self.hosts.open_ports(victim.name)


def make_hosts(layout):
    return contextlib.closing(hosts.Hosts([f'n{node_id}' for node_id in LAYOUTS[layout]]))


@contextlib.contextmanager
def started(layout, network, settings=None):
    """A Cluster on `make_hosts(layout)`. The calling thread is on the clients' host meanwhile."""
    voters = ','.join(f'{i}@{network.addresses[f"n{i}"]}:{PORTS["controller"]}' for i in (1, 2, 3))
    extra = {'controller.quorum.bootstrap.servers': None, 'controller.quorum.voters': voters, 'min.insync.replicas': 2,
             'auto.create.topics.enable': 'false', **(settings or {})}
    with kraft.Cluster('kraft-closed-ports') as owner, network.within('clients'):
        for node_id, roles in LAYOUTS[layout].items():
            node = hosts.Server(network, f'n{node_id}', owner.root, node_id, roles, tuple(PORTS.values()), None, extra)
            owner.nodes.append(node)
            node.format(owner.cluster_id)
            node.start()
        cluster = Cluster(owner.nodes, network)
        cluster.insist('health', '--brokers', '3')
        ids = [str(node.id) for node in cluster.brokers.nodes]
        cluster.insist('topics', 'create', '--topic', 'events', '--if-not-exists', '--replica-assignment',
                       ','.join(':'.join(ids[i:] + ids[:i]) for i in range(3)))
        yield cluster
