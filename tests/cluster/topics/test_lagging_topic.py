# SPDX-License-Identifier: Apache-2.0
"""A topic gets more than a follower's link can copy."""
import contextlib

import pytest

import hosts
import kraft
import replicated
import slowness
import wire


@pytest.fixture
def brokers(cluster, tmp_path):
    with contextlib.closing(hosts.Hosts(['n1', 'n2'])) as network, contextlib.ExitStack() as stack:
        if not network.namespaces:
            pytest.skip(network.how)
        stack.enter_context(network.within('clients'))
        nodes = [hosts.Server(network, f'n{i}', str(tmp_path), i, roles, (9092, 9093), f'{network.addresses["n1"]}:9093',
                              {'replica.fetch.max.bytes': 256 << 10, 'min.insync.replicas': 2})
                 for i, roles in ((1, 'broker,controller'), (2, 'broker'))]
        for node, options in zip(nodes, (['--standalone'], []), strict=True):
            node.format(cluster.cluster_id, *options)
            stack.callback(node.start().kill)
        yield nodes


def connect(node):
    """None until the node lists both brokers."""
    with contextlib.suppress(OSError), wire.Client(node.port, host=node.host) as client:
        if client.call(wire.METADATA, 1, wire.array([])).i32() == 2:
            return wire.Client(node.port, host=node.host)
    return None


def test_writes_to_another_topic_do_not_wait_for_its_responses(brokers):
    """The backlog fills twenty responses. If each write waited for one, it would be gone long before the last write."""
    leader, follower = brokers
    with kraft.wait_for('both brokers', lambda: connect(leader)) as client:
        for topic in ('flood', 'steady'):
            hosts.run(kraft.tool('kraft-admin'), 'topics', 'create', topic, '--replica-assignment', '1:2', '-b', leader.address)
            kraft.wait_for('a first write', lambda t=topic: client.produce(t, wire.batch())[0] == wire.NONE)
        batch = wire.batch([bytes(60000)])
        with slowness.narrow_link(follower.hosts, follower.name, 400_000):
            for _ in range(80):
                client.send_produce('flood', batch, acks=0)
            for _ in range(25):
                assert client.produce('steady', wire.batch())[0] == wire.NONE
            assert len(replicated.log_bytes(follower.data, 'flood')) < 80 * len(batch)
        assert client.produce('flood', wire.batch())[0] == wire.NONE
        assert replicated.log_bytes(follower.data, 'flood') == replicated.log_bytes(leader.data, 'flood')
