# SPDX-License-Identifier: Apache-2.0
"""A node that enforces ACLs, and connections that send it any API of the schemas as a named user."""
import functools
import json
import struct
import sys
from pathlib import Path

import kraft
import messages
import sasl
import wire

sys.path.append(str(Path(kraft.TOP, 'tools', 'generate')))
import schema  # noqa: E402

AUTHORIZER = {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'}
DENIALS = {29, 30, 31, 53}  # topic, group, cluster and transactional id
ZEROS = {'bool': False, 'string': '', 'bytes': '', 'records': '', 'uuid': 'A' * 22, 'float64': 0.0}
MESSAGES, APIS = ({item.name: item for item in items}
                  for items in schema.load(Path(kraft.TOP, 'core', 'protocol', 'schema').rglob('*.schema')))


def within(version, versions):
    return versions is not None and versions[0] <= version <= versions[1]


def complete(api, version, given, samples=None):
    """Adds the missing fields to a request. With `samples` (values by field name or type), each array gets one element."""
    message = MESSAGES[f'{api}RequestData']

    def element(field, value):
        return fill(message.struct(field.type), value) if field.is_struct and value is not None else value

    def missing(field):
        if samples and field.name in samples:
            return samples[field.name]
        if field.default == 'null' and within(version, field.nullable):
            return None
        value = {} if field.is_struct else {**ZEROS, **(samples or {})}.get(field.type, 0)
        if field.array:
            return [value] if samples else []
        return value if field.default in (None, 'null') else field.default

    def fill(layout, values):
        out = {}
        for field in layout.fields:
            if within(version, field.versions) and (field.name in values or field.tag is None):
                value = values[field.name] if field.name in values else missing(field)
                out[field.name] = [element(field, v) for v in value] if isinstance(value, list) else element(field, value)
        return out
    return fill(message.structs[0], given)


@functools.cache
def encode(api, version, text):
    return bytes.fromhex(messages.turn(f'{api}RequestData', version, json=json.loads(text))['hex'])


@functools.cache
def decode(api, version, body):
    return messages.turn(f'{api}ResponseData', version, hex=body.hex())['json']


def error_codes(answer):
    """Every error code in a response, at any depth."""
    if isinstance(answer, list):
        return [code for item in answer for code in error_codes(item)]
    if isinstance(answer, dict):
        return [v for k, v in answer.items() if k.lower().endswith('errorcode')] + error_codes(list(answer.values()))
    return []


class Connection(sasl.Client):
    """Logs in if a user is given. Requests and responses are JSON."""

    def __init__(self, port, user=None):
        super().__init__(port)
        if user:
            assert self.login('PLAIN', user, 'password') == wire.NONE

    def exchange(self, api, version, body):
        tags = b'\0' if version >= APIS[api].flexible else b''
        self.socket.sendall(wire.data(struct.pack('>hhi', APIS[api].key, version, 1) + wire.string('test') + tags + body))
        answer = kraft.receive(self.socket, int.from_bytes(kraft.receive(self.socket, 4), 'big'))
        return answer[4 if api == 'ApiVersions' else 4 + len(tags):]

    def ask(self, api, version, body):
        request = encode(api, version, json.dumps(complete(api, version, body)))
        return decode(api, version, self.exchange(api, version, request))


def acls(node, *args):
    return json.loads(kraft.admin(node.address, 'acls', *args, '--output', 'json').stdout)


def jaas(users, login='nobody'):
    return sasl.login_entry('PLAIN', login, 'password', **{f'user_{user}': 'password' for user in users})


class Node:
    """A combined node. Its usual ports serve a super user, and `ports` are SASL listeners for the other users."""

    def __init__(self, cluster, users, extra=None):
        names, ports = ('PLAINTEXT', 'CONTROLLER', 'USERS', 'PEERS'), kraft.free_ports(4)
        self.ports = {'broker': ports[2], 'controller': ports[3]}
        self.server = cluster.single(port=ports[0], controller_port=ports[1], extra={
            **AUTHORIZER, 'super.users': 'User:ANONYMOUS', 'controller.listener.names': 'CONTROLLER,PEERS',
            'listeners': ','.join(f'{name}://{kraft.HOST}:{port}' for name, port in zip(names, ports, strict=True)),
            'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT,PEERS:SASL_PLAINTEXT',
            'sasl.enabled.mechanisms': 'PLAIN', 'listener.name.users.plain.sasl.jaas.config': jaas(users),
            'listener.name.peers.plain.sasl.jaas.config': jaas(users), 'group.initial.rebalance.delay.ms': 0,
            'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1, **(extra or {})})

    def connect(self, user, listener='broker'):
        return Connection(self.ports[listener], user)

    def served(self, listener):
        """The versions of each API that the listener advertises."""
        with self.connect(None, listener) as connection:  # Kraft's own APIs are listed only to its tools
            listed = connection.ask('ApiVersions', 3, {'clientSoftwareName': 'kraft-tools', 'clientSoftwareVersion': '1'})['apiKeys']
        return {api.name: range(max(row['minVersion'], api.versions[0]), row['maxVersion'] + 1)
                for row in listed for api in APIS.values() if api.key == row['apiKey']}

    def succeed(self, api, version, body):
        """Repeats a super user's request until it has no error."""
        def attempt():
            answer = connection.ask(api, version, body)
            return not any(error_codes(answer)) and answer
        with Connection(self.server.port) as connection:
            return kraft.wait_for(f'successful {api}', attempt)

    def allow(self, user, operation, *resource):
        options = ('--principal', f'User:{user}', '--operation', operation, *resource)
        added = acls(self.server, 'add', *options)
        kraft.wait_for('the new ACLs', lambda: acls(self.server, 'list', *options) == added)

    def create_topic(self, name):
        return self.succeed('Metadata', 12, {'topics': [{'name': name}]})['topics'][0]['topicId']

    def create_group(self, group, *topics):
        self.succeed('FindCoordinator', 3, {'key': group})
        self.succeed('OffsetCommit', 8, {'groupId': group, 'topics': [{'name': t, 'partitions': [{}]} for t in topics]})

    def create_transactional_id(self, name):
        self.succeed('FindCoordinator', 3, {'key': name, 'keyType': 1})
        self.succeed('InitProducerId', 4, {'transactionalId': name, 'transactionTimeoutMs': 60000})
