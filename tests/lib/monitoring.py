# SPDX-License-Identifier: Apache-2.0
"""The HTTP listener from a test's side: requests, parsed metrics, and groups with awkward names."""
import http.client
import json
import re
import struct
import urllib.parse

import consumers
import group_wire
import kraft
import quorum
import replicated
import wire

AWKWARD = '<img src=x onerror="document.title=1"></script>\'\\\n"} 1\r\nforged 1\u2028é'
LABEL = r'(\w+)="((?:[^"\\]|\\[\\"n])*)"'


def enable(node, settings=None):
    """Gives a node an HTTP listener from its next start on."""
    node.http_port, = kraft.free_ports(1)
    node.extra = {**node.extra, **consumers.SETTINGS, 'http.listener': f'{kraft.HOST}:{node.http_port}', **(settings or {})}
    node.write_config()
    return node


def single(cluster, settings=None):
    node = enable(cluster.add(1), {'offsets.topic.replication.factor': 1, **(settings or {})})
    node.format(cluster.cluster_id, '--standalone')
    return node.start()


def trio(cluster, combined=True, settings=None):
    """Three brokers, which are also the controllers or have one of their own."""
    controllers, nodes = quorum.build(cluster, 3 if combined else 1, 3, combined, replicated.SETTINGS)
    for node in cluster.nodes:
        enable(node, settings).start(wait=False)
    for node in nodes:
        node.wait_answer()
    kraft.wait_for('three brokers', lambda: all(len(kraft.live_brokers(n.port)) == 3 for n in nodes))
    return replicated.Brokers(nodes, controllers)


def request(port, path, headers=None, method='GET', body=None):
    """The response, with its body in `text`."""
    connection = http.client.HTTPConnection(kraft.HOST, port, timeout=60)
    try:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        response.text = response.read().decode()
        return response
    finally:
        connection.close()


def status(port, path, **headers):
    """None while nobody listens."""
    try:
        return request(port, path, headers).status
    except ConnectionError:
        return None


def get(node, path, **query):
    return json.loads(request(node.http_port, f'{path}?{urllib.parse.urlencode(query)}').text)


def rows(node, table, **query):
    return get(node, f'/api/v1/{table}', **query)['rows']


def problems(node):
    return [problem['message'] for problem in get(node, '/api/v1/overview')['problems']]


def until(what, condition):
    return kraft.wait_for(what, condition, 60, 0.25)


class Metrics:
    """One scrape of some nodes. Fails on a malformed line, a repeated family or a repeated series."""

    def __init__(self, *nodes):
        self.series = {}
        for node in nodes:
            lines = request(node.http_port, '/metrics').text.split('\n')
            assert lines.pop() == ''
            keys = [line.rsplit(' ', 1)[0] for line in lines]
            assert len(keys) == len(set(keys))
            for line in lines:
                if not line.startswith('# '):
                    self.add(line)

    def add(self, line):
        match = re.fullmatch(rf'(?P<name>\w+)(?:\{{(?:{LABEL},?)+\}})? (?P<value>-?[\d.]+|NaN)', line)
        assert match, line
        self.series.setdefault(match['name'], []).append((line, float(match['value'])))

    def values(self, name, **wanted):
        """Of the series with these labels; an absent label counts as ''."""
        def matches(line):
            labels = {key: json.loads(f'"{value}"', strict=False) for key, value in re.findall(LABEL, line)}
            return all(labels.get(key, '') == str(value) for key, value in wanted.items())
        return [value for line, value in self.series.get(name, []) if matches(line)]


def commit(nodes, group, topic, offset, partitions=1):
    with group_wire.Member(group_wire.coordinator(nodes, group).port, group) as member:
        assert member.commit(topic, offset, partitions) == wire.NONE


class AwkwardMember(group_wire.Member):
    """Its client id is AWKWARD."""

    def send(self, api, version, body):
        self.socket.sendall(wire.data(struct.pack('>hhi', api, version, 0) + wire.string(AWKWARD) + body))


def add_awkward_group(nodes, topic):
    commit(nodes, AWKWARD, topic, 0)
    with AwkwardMember(group_wire.coordinator(nodes, AWKWARD).port, AWKWARD) as member:
        member.join_alone(session_ms=600000)


class Named(wire.Client):
    """Has a client id of its own, and may tell its software."""

    def __init__(self, port, name, tells=True):
        super().__init__(port)
        self.name, self.sent = name, 0
        if tells:
            self.call(18, 3, b'\0\x05test\x041.2\0')

    def send(self, api, version, body):
        self.correlation += 1
        frame = wire.data(struct.pack('>hhi', api, version, self.correlation) + wire.string(self.name) + body)
        self.socket.sendall(frame)
        self.sent += len(frame)
        return self.correlation
