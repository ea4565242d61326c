# SPDX-License-Identifier: Apache-2.0
"""A change whose answer is lost is sent again. The command must not fail for the effect of its own first attempt."""
import contextlib
import json
import socket
import socketserver
import threading

import group_wire
import kraft
import pytest
import quorum
import wire

ENVELOPE, DELETE_TOPICS, CREATE_TOPICS, CREATE_PARTITIONS, ALTER_SCRAM, UNREGISTER_BROKER = 58, 20, 19, 37, 51, 64


def read_frame(stream):
    size = stream.read(4)
    return size + stream.read(int.from_bytes(size, 'big'))


def api_of(frame):
    """That of the request inside, for an Envelope."""
    if int.from_bytes(frame[4:6], 'big') != ENVELOPE:
        return int.from_bytes(frame[4:6], 'big')
    at = 15 + int.from_bytes(frame[12:14], 'big')
    at += 2 if frame[at] & 0x80 else 1
    return int.from_bytes(frame[at:at + 2], 'big')


class LossyLine(socketserver.ThreadingTCPServer):
    """Leads to a port, and breaks once in place of the answer to the API in `loses`."""
    daemon_threads = True

    def __init__(self, target):
        super().__init__((kraft.HOST, 0), None)
        self.target, self.loses, self.address = target, None, f'{kraft.HOST}:{self.server_address[1]}'
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def finish_request(self, request, _):
        with contextlib.suppress(OSError), socket.create_connection((kraft.HOST, self.target)) as server, \
                request.makefile('rb') as asked, server.makefile('rb') as answers:
            while frame := read_frame(asked):
                server.sendall(frame)
                if not (answer := read_frame(answers)):
                    return
                if api_of(frame) == self.loses:
                    self.loses = None
                    return
                request.sendall(answer)

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def admin(self, api, node, line, status=0):
        self.loses = api
        done = kraft.admin(node.address, *line.split(), check=False)
        assert (done.returncode, self.loses) == (status, None), done.stderr
        return done


@pytest.fixture(scope='module')
def site():
    """A broker, and the lines to its controller and to itself. Broker 12 has stopped."""
    with kraft.Cluster() as cluster:
        (controller,), (broker, other) = quorum.build(cluster, 1, 2, static=True, extra={'offsets.topic.replication.factor': 1})
        with LossyLine(controller.controller_port) as inner, LossyLine(broker.port) as outer:
            broker.extra = broker.extra | {'controller.quorum.voters': f'1@{inner.address}', 'advertised.listeners': f'PLAINTEXT://{outer.address}'}
            broker.write_config()
            kraft.start_all([controller, broker, other])
            other.stop()
            yield broker, inner, outer


def test_changes_of_a_topic(site):
    broker, line, _ = site
    created, = json.loads(line.admin(CREATE_TOPICS, broker, 'topics create t --partitions 2 --replication-factor 1 -o json').stdout)
    described, = json.loads(kraft.admin(broker.address, 'topics', 'describe', 't', '-o', 'json').stdout)
    assert (created['topic_id'], created['partitions']) == (described['topic_id'], 2)
    line.admin(CREATE_TOPICS, broker, 'topics create t --partitions 2 --replication-factor 1', status=1)
    line.admin(CREATE_PARTITIONS, broker, 'topics alter t --partitions 3')
    line.admin(CREATE_PARTITIONS, broker, 'topics alter t --partitions 2', status=1)
    assert line.admin(DELETE_TOPICS, broker, 'topics delete t').stdout == 'deleted topic t\n'
    assert line.admin(DELETE_TOPICS, broker, 'topics delete never', status=1).stdout == ''


def test_other_clients_get_the_answer_unchanged(site):
    broker, line, _ = site
    line.loses = DELETE_TOPICS
    with wire.Client(broker.port) as client:
        answer = client.call(DELETE_TOPICS, 4, b'\0\2' + group_wire.compact('never') + (5000).to_bytes(4, 'big') + b'\0')
    assert (answer.take('b'), line.loses) == (0, None)


def test_removals_of_a_user_and_a_broker(site):
    broker, line, _ = site
    kraft.admin(broker.address, 'users', 'set', 'ann', '--mechanism', 'SCRAM-SHA-256', input='a long password\n')
    assert 'sent again' in line.admin(ALTER_SCRAM, broker, 'users delete ann').stderr
    assert 'sent again' in line.admin(UNREGISTER_BROKER, broker, 'brokers unregister 12').stderr
    assert kraft.admin(broker.address, 'brokers', 'unregister', '12', check=False).returncode == 1


def test_deletion_of_a_group(site):
    broker, _, line = site
    kraft.admin(broker.address, 'topics', 'create', 'read', '--replication-factor', '1')
    kraft.admin(broker.address, 'groups', 'reset-offsets', 'g', '--topic', 'read', '--to-earliest')
    assert line.admin(group_wire.DELETE_GROUPS, broker, 'groups delete g').stdout == 'deleted group g\n'
    line.admin(group_wire.DELETE_GROUPS, broker, 'groups delete g', status=1)


@pytest.mark.parametrize('name, options, properties, copies', [
    ('default', '', '', 1), ('one-ack', '--acks 1', '', 2), ('one-ack-in-file', '', 'acks=1', 2),
    ('declined', '', 'enable.idempotence=false', 2), ('demanded', '--idempotent', 'enable.idempotence=false', 1)])
def test_a_produced_line_is_stored_once_unless_idempotence_is_declined(site, tmp_path, name, options, properties, copies):
    broker, _, line = site
    (tmp_path / 'client').write_text(properties)
    (tmp_path / 'input').write_text('tea\n')
    kraft.admin(broker.address, 'topics', 'create', name, '--replication-factor', '1')
    kraft.wait_for('the leader', lambda: kraft.admin(broker.address, 'topics', 'offsets', name, check=False).returncode == 0)
    line.admin(wire.PRODUCE, broker, f'produce {name} --file {tmp_path}/input -F {tmp_path}/client {options}')
    assert kraft.admin(broker.address, 'consume', name, '--from-beginning', '-e').stdout == 'tea\n' * copies
