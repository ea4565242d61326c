# SPDX-License-Identifier: Apache-2.0
"""Builds the situations that the manual's examples start from."""
import disaster
import examples
import kraft
import quorum
import replicated

SETTINGS = {'broker.heartbeat.interval.ms': 200, 'replica.fetch.backoff.ms': 100,
            'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1, 'group.initial.rebalance.delay.ms': 0,
            # The machine's disk may be nearly full, and a stall of the machine is no failure.
            'kraft.autopilot.disk.high.percent': 100, 'kraft.failover.silence.ms': 0}


def until(what, condition):
    return kraft.wait_for(what, condition, examples.PATIENCE, 0.05)


class ExampleCluster(replicated.Brokers):
    def __init__(self, cluster):
        super().__init__([])
        self.cluster = cluster

    def format(self, count=3, settings=None):
        """Combined nodes, with ids from 1."""
        extra = SETTINGS | (settings or {})
        self.nodes, _ = quorum.build(self.cluster, count, combined=True, extra=extra)

    def start(self, count=3, settings=None):
        self.format(count, settings)
        self.start_nodes(*self.nodes)

    def start_nodes(self, *nodes):
        kraft.start_all(nodes)
        disaster.wait_brokers(replicated.Brokers(self.running()))

    def add_broker(self, node_id):
        node = self.cluster.add(node_id, roles='broker', bootstrap=self[1].bootstrap, extra=self[1].extra)
        node.write_config()  # a new broker formats itself
        self.nodes.append(node)
        self.start_nodes(node)
        return node

    def page(self, name, names=None):
        return examples.Page(name, self.cluster, self[1].address, names)

    def admin(self, command, **options):
        return kraft.admin(self.running()[0].address, *command.split(), **options)

    def write(self, topic, count, options=''):
        self.admin(f'produce {topic} --batch-bytes 200 {options}', input=''.join(f'order {i}\n' for i in range(count)))

    def fill(self, topic, count, options=''):
        self.admin(f'topics create {topic} {options}')
        self.wait_topic(topic)
        self.write(topic, count)

    def wait_healthy(self):
        self.admin(f'health --wait {examples.PATIENCE} --brokers {len(self.running())}', timeout=2 * examples.PATIENCE)

    def wait_gone(self, broker):
        until(f'fencing of broker {broker}', lambda: broker not in kraft.live_brokers(self[1].port))

    def make_active(self, node_id):
        def is_active():
            self.admin(f'quorum transfer --to {node_id}', check=False)
            return quorum.wait_leader(self[node_id], examples.PATIENCE) == node_id
        until(f'node {node_id} as the active controller', is_active)

    def replicas_of(self, broker):
        """How many the broker has of `orders`; None while one of its partitions moves."""
        replicas = [partition.replicas for partition in replicated.partitions(self[1], 'orders')]
        return sum(broker in ids for ids in replicas) if {len(ids) for ids in replicas} == {3} else None
