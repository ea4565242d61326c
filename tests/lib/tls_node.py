# SPDX-License-Identifier: Apache-2.0
"""A node with TLS listeners beside its plaintext one, and wire clients for them."""
import pathlib
import socket

import kraft
import wire

AUTHORIZER = {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS'}
CREATE_ACLS, TOPIC_AUTHORIZATION_FAILED = 30, 29


def prepare(cluster, listeners, common=None):
    """Formats a node. `listeners` maps lower-case names to their keys; node.ports has their ports. Names that start with sasl use SASL_SSL."""
    node = cluster.add(1)
    node.ports = dict(zip(listeners, kraft.free_ports(len(listeners)), strict=True))
    ports = {'plaintext': node.port, 'controller': node.controller_port, **node.ports}
    protocols = {name: 'PLAINTEXT' if name not in listeners else 'SASL_SSL' if name.startswith('sasl') else 'SSL' for name in ports}
    node.extra = {'listeners': ','.join(f'{name}://{kraft.HOST}:{port}' for name, port in ports.items()),
                  'listener.security.protocol.map': ','.join(map(':'.join, protocols.items())),
                  **{f'listener.name.{name}.{key}': value for name, keys in listeners.items() for key, value in keys.items()}, **(common or {})}
    node.format(cluster.cluster_id, '--standalone')
    return node


def connect(port, context):
    return wire.Client(port, connect=lambda address, timeout: context.wrap_socket(socket.create_connection(address, timeout), server_hostname=address[0]))


def is_served(port, context):
    """In TLS 1.3 a client learns that it was refused only when it reads."""
    try:
        with connect(port, context) as client:
            return client.call(wire.API_VERSIONS, 0, b'').i16() == wire.NONE
    except TimeoutError:
        raise
    except OSError:
        return False


def certificate_of(port, context):
    with connect(port, context) as client:
        return client.socket.getpeercert(binary_form=True)


def wait_certificate(port, context, identity):
    kraft.wait_for('renewed certificate', lambda: certificate_of(port, context) == identity.der, step=0.1)


def wait_logged(node, text):
    kraft.wait_for(f'log line with "{text}"', lambda: text in node.log_tail(1000), step=0.05)


def write_properties(path, properties):
    pathlib.Path(path).write_text(''.join(f'{key}={value}\n' for key, value in properties.items()))
    return str(path)


class Principals:
    """Tells whom a node with AUTHORIZER takes a client for: each candidate may describe one topic name of its own."""

    def __init__(self, node, candidates):
        self.topics = {f'only-{number}': principal for number, principal in enumerate(candidates)}
        acls = [b'\2' + wire.string(topic) + b'\3' + wire.string(principal) + wire.string('*') + b'\x08\3' for topic, principal in self.topics.items()]
        with wire.Client(node.port) as client:
            client.call(CREATE_ACLS, 1, wire.array(acls))
            client.create_topics(['after-the-acls'])
            kraft.wait_for('replayed ACLs', lambda: client.list_offset('after-the-acls', -1)[0] == wire.NONE)

    def of(self, client):
        if client.list_offset('after-the-acls', -1)[0] == wire.NONE:
            return 'User:ANONYMOUS'
        return next((principal for topic, principal in self.topics.items() if client.list_offset(topic, -1)[0] != TOPIC_AUTHORIZATION_FAILED), None)
