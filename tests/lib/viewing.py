# SPDX-License-Identifier: Apache-2.0
"""The console's routes for records and logins from a test's side, and records of every shape to show there."""
import base64
import contextlib
import http.client
import json
import subprocess
import urllib.parse

import kraft
import wire

RECORDS_ON = {'kraft.http.records': 'true', 'transaction.state.log.num.partitions': 1, 'transaction.state.log.replication.factor': 1,
              'transaction.state.log.min.isr': 1}
ACTIONS_ON = {**RECORDS_ON, 'kraft.http.actions': 'true'}
NOT_READY = {'NOT_LEADER_OR_FOLLOWER', 'NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_LOAD_IN_PROGRESS', 'OFFSET_NOT_AVAILABLE'}
TIME = 1700000000000
ORDER_SCHEMA = {'type': 'record', 'name': 'shop.Order', 'fields': [
    {'name': 'status', 'type': 'string'}, {'name': 'total', 'type': 'long'}, {'name': 'customer', 'type': 'string'}]}


class Viewer:
    """Sends the header Kraft-Viewer. `status` is that of the last response."""

    def __init__(self, node, identity='anonymous', source=None):
        self.node, self.identity, self.source, self.status = node, identity, source and (source, 0), None

    def ask(self, route, identity=None, **query):
        """The response as JSON, or else as bytes."""
        with contextlib.closing(http.client.HTTPConnection(kraft.HOST, self.node.http_port, 60, self.source)) as connection:
            connection.request('GET', f'/api/v1/{route}?{urllib.parse.urlencode(query)}', headers={'Kraft-Viewer': identity or self.identity})
            response = connection.getresponse()
            self.status, body = response.status, response.read()
        return json.loads(body) if response.headers['Content-Type'] == 'application/json' else body

    def act(self, action, head=None, body=None, **fields):
        """Posts an action with further HTTP headers in `head`; returns the response as JSON, or else as text."""
        with contextlib.closing(http.client.HTTPConnection(kraft.HOST, self.node.http_port, 60, self.source)) as connection:
            headers = {name: value for name, value in {'Kraft-Viewer': self.identity, **(head or {})}.items() if value}
            connection.request('POST', '/api/v1/actions', body or json.dumps({'action': action, **fields}), headers)
            response = connection.getresponse()
            self.status, text = response.status, response.read().decode()
        return json.loads(text) if response.headers['Content-Type'] == 'application/json' else text

    def do(self, action, **fields):
        """Repeats an action while leaders and coordinators are getting ready."""
        def attempt():
            answer = self.act(action, **fields)
            assert self.status == 200 or answer['error'] in NOT_READY, answer
            return self.status == 200 and [answer]
        return kraft.wait_for(action, attempt)[0]

    def refusal(self, route, **query):
        answer = self.ask(route, **query)
        return None if self.status == 200 else answer['error']

    def log_in(self, user=None, password=None, token=None):
        """None, or the error code."""
        answer = self.ask('login', f'Bearer {token}' if token else 'Basic ' + base64.b64encode(f'{user}:{password}'.encode()).decode())
        if self.status == 200:
            self.identity = f'Session {answer["session"]}'
        return answer.get('error')

    def page(self, topic, partition=0, **query):
        """Waits for a leader that is ready."""
        page = kraft.wait_for('a page', lambda: (answer := self.ask('records', topic=topic, partition=partition, **query), self.status)[1] != 503 and answer)
        assert self.status == 200, page
        return page

    def decoded_page(self, topic, partition=0, **query):
        """Also waits for the schemas."""
        return kraft.wait_for('the schemas', lambda: not (page := self.page(topic, partition, **query))['schemas_pending'] and page)

    def values(self, topic, partition=0, **query):
        return [record['value']['text'] for record in self.page(topic, partition, **query)['records']]


def batch(records, **options):
    """`records` are (key, value, headers), one millisecond apart; None is null."""
    def sized(data):
        return wire.varint(-1) if data is None else wire.varint(len(data)) + data

    def encode(index, key, value, headers):
        body = (b'\0' + wire.varint(index) * 2 + sized(key) + sized(value) + wire.varint(len(headers))
                + b''.join(sized(name) + sized(data) for name, data in headers))
        return wire.varint(len(body)) + body
    return wire.batch(records, b''.join(encode(index, *record) for index, record in enumerate(records)), **options)


def avro_text(text):
    return wire.varint(len(text.encode())) + text.encode()


def avro_order(status, total, customer):
    return avro_text(status) + wire.varint(total) + avro_text(customer)


def produce_lines(node, topic, data, *options):
    subprocess.run([kraft.tool('kraft-admin'), '--bootstrap-server', node.address, 'produce', '--quiet', '--binary', '--topic', topic, *options],
                   input=data, check=True, timeout=120)
