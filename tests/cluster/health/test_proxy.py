# SPDX-License-Identifier: Apache-2.0
"""kraft-admin behind a proxy that passes Kafka's requests and closes the connection at Kraft's own."""
import json
import struct

import kraft
import pytest
from kafka_disguise import FIRST_OWN_API, Disguise, receive_frame


class Proxy(Disguise):
    def respond(self, server, request):
        if struct.unpack_from('>h', request)[0] > FIRST_OWN_API:
            raise OSError('an unknown API')
        server.sendall(struct.pack('>i', len(request)) + request)
        return receive_frame(server)


@pytest.fixture
def outside(cluster):
    port, = kraft.free_ports(1)
    address = f'{kraft.HOST}:{port}'
    node = cluster.single(extra={'advertised.listeners': f'PLAINTEXT://{address}'})
    with Proxy(port, node.port):
        kraft.admin(address, 'topics', 'create', 'orders')
        yield address


def test_health_says_what_the_proxy_hides_and_blames_no_node(outside):
    report = json.loads(kraft.admin(outside, 'health', '--output', 'json').stdout)
    assert (report['brokers_up'], report['controller'], report['problems'], report['complete']) == (1, 1, [], False)
    assert {row['check'] for row in report['not_checked'] if 'proxies' in row['message']} == {'broker_problems', 'controller_problems'}
    done = kraft.admin(outside, 'health')
    assert done.stdout.startswith('healthy as far as checked: 1 of 1 broker up') and done.stderr == ''
    assert kraft.admin(outside, 'health', '--brokers', '2', check=False).returncode == 1


@pytest.mark.parametrize('command', ['history', 'history --since 1h', 'losses', 'autopilot'])
def test_a_command_that_needs_its_own_requests_names_the_proxy(outside, command):
    done = kraft.admin(outside, *command.split(), check=False)
    assert done.returncode != 0 and 'name a listener without a proxy' in done.stderr
    assert 'SASL' not in done.stderr and 'no active controller' not in done.stderr
