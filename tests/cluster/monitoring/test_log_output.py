# SPDX-License-Identifier: Apache-2.0
"""The node's log under a flood, when nobody reads it, and as the record of offset resets."""
import fcntl
import os
import pathlib
import re
import signal
import socket
import struct
import threading

import pytest

import group_wire
import kraft
import monitoring
import wire

LEAVE_GROUP, SASL_HANDSHAKE, CREATE_ACLS = 13, 17, 30
OPEN_AUTHORIZER = {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS'}


def send_malformed(node, count):
    for _ in range(count):
        with socket.create_connection((kraft.HOST, node.port), timeout=60) as connection:
            connection.sendall(wire.data(struct.pack('>hhih', SASL_HANDSHAKE, 1, 0, 0)))
            assert connection.recv(1) == b''


def create_acls(node, count, first=0, batch=1000):
    """Each gives an audit line of about 400 bytes."""
    with wire.Client(node.port) as client:
        for start in range(first, first + count, batch):
            acls = [b'\2' + wire.string(f'{n:0240}') + b'\3' + wire.string('User:a') + wire.string('*') + b'\3\3' for n in range(start, start + batch)]
            client.call(CREATE_ACLS, 1, wire.array(acls))


def lost(node, reason):
    return monitoring.Metrics(node).values('kraft_log_lines_lost_total', reason=reason)[0]


@pytest.fixture
def piped(cluster, tmp_path):
    """A node whose log is a small pipe; `pipe` is the end that nobody reads yet."""
    node = monitoring.enable(cluster.add(1), OPEN_AUTHORIZER)
    node.format(cluster.cluster_id, '--standalone')
    os.mkfifo(tmp_path / 'log')
    with open(os.open(tmp_path / 'log', os.O_RDONLY | os.O_NONBLOCK), 'rb') as node.pipe:
        fcntl.fcntl(node.pipe, fcntl.F_SETPIPE_SZ, 4096)
        node.extra_arguments = ['--log-file', str(tmp_path / 'log')]
        yield node.start()


def test_a_flood_of_bad_requests_is_counted_instead_of_logged(cluster):
    node = monitoring.single(cluster)
    send_malformed(node, 500)
    suppressed = lost(node, 'suppressed')
    node.stop()
    log = pathlib.Path(node.log_path).read_text()
    assert suppressed > 250 and log.count('request: malformed request') == 500 - suppressed
    assert sum(map(int, re.findall(r'similar lines were suppressed message="malformed request.*" count=(\d+)', log))) == suppressed


def test_a_blocked_log_stops_neither_the_node_nor_its_stop(piped):
    send_malformed(piped, 100)
    create_acls(piped, 1000)
    kraft.admin(piped.address, 'topics', 'create', '--topic', 'served')
    piped.stop()
    assert b'server: stopped' not in piped.pipe.read()


def test_a_blocked_log_drops_audit_lines_and_rare_ones_last_and_says_how_many(piped):
    create_acls(piped, 4000)
    send_malformed(piped, 50)
    assert (lost(piped, 'dropped') >= 10, lost(piped, 'dropped_audit')) == (True, 0)
    create_acls(piped, 10000, first=4000)
    with socket.create_connection((kraft.HOST, piped.port), timeout=60) as connection:  # a rare line
        connection.sendall(b'GET ')
        assert connection.recv(1) == b''
    dropped, lines = lost(piped, 'dropped_audit'), []
    os.set_blocking(piped.pipe.fileno(), True)
    reader = threading.Thread(target=lambda: lines.extend(piped.pipe), daemon=True)
    reader.start()
    kraft.wait_for('the queued lines', lambda: sum(b'audit: ACL created' in line for line in list(lines)) == 14000 - dropped, step=0.1)
    piped.stop()
    reader.join()
    assert b'the peer speaks HTTP' in b''.join(lines)
    assert dropped > 0 and re.findall(rb'audit: lines were dropped .* audit_lines=(\d+)', b''.join(lines)) == [b'%d' % dropped]


def test_control_characters_do_not_reach_the_log(cluster):
    node = cluster.add(1, extra={r'a\u001b\u007f\u009b\u00fc\u20acz': 1}, env={'KAFKA_RSM_A\udc9bZ': '1'})
    node.format(cluster.cluster_id, '--standalone')
    node.start().stop()
    log = pathlib.Path(node.log_path).read_text()
    assert 'unknown key a????\u00fc\u20acz' in log and 'unknown key rsm.a?z' in log


def test_sighup_reopens_the_log_file(cluster, tmp_path):
    node = cluster.add(1)
    node.format(cluster.cluster_id, '--standalone')
    node.extra_arguments = ['--log-file', str(tmp_path / 'log')]
    node.start()
    (tmp_path / 'log').rename(tmp_path / 'rotated')
    node.signal(signal.SIGHUP)
    kraft.wait_for('a new file', (tmp_path / 'log').exists)
    node.stop()
    assert 'server: stopped' in (tmp_path / 'log').read_text() and 'server: starting' in (tmp_path / 'rotated').read_text()


def test_offset_resets_are_audited_and_the_progress_of_consumers_is_not(cluster):
    node = monitoring.single(cluster)
    kraft.admin(node.address, 'topics', 'create', '--topic', 't', '--partitions', '2')
    port = group_wire.coordinator([node], 'g').port
    with group_wire.Member(port, 'g') as outsider, group_wire.Member(port, 'g') as member:
        assert [outsider.commit('t', offset, 2) for offset in (5, 6, 7, 3, 3, 4)] == [wire.NONE] * 6
        assert outsider.commit('absent', 0) != wire.NONE
        member.join_alone()
        assert member.commit('t', 1) == wire.NONE and outsider.commit('t', 0) != wire.NONE
        member.call(LEAVE_GROUP, 0, wire.string('g') + wire.string(member.id))
        assert outsider.commit('t', 9) == wire.NONE
    kraft.admin(node.address, 'groups', 'reset-offsets', '--group', 'g', '--topic', 't', '--to-earliest')
    node.stop()
    assert re.findall(r'audit: offsets reset by=User:ANONYMOUS from=127.0.0.1 group=g topic=(.*)', pathlib.Path(node.log_path).read_text()) == [
        't partitions=2 offsets=0:-1>5,1:-1>5', 't partitions=2 offsets=0:7>3,1:7>3', 't partitions=1 offsets=0:1>9', 't partitions=2 offsets=0:9>0,1:4>0']
