# SPDX-License-Identifier: Apache-2.0
"""What the loss of one of three combined nodes costs.

A0  kill -9 of a leader until librdkafka and Java producers on default settings get an ack for a record sent after it.
    Every other victim is the active controller. Needs confluent-kafka (run with the tests' Python environment).
A1  the same for a raw client that retries every millisecond, with 1,000 partitions led; A1-stop with SIGSTOP
A2  kill -9 of the active controller until a CreateTopics succeeds
S4  SIGTERM until the node is fenced (all leaders have moved and the others know it), with 10,000 partitions
--short takes a tenth of the partitions and kills. Kafka gets one kill per pair in A0, as each takes half a minute.
"""
import contextlib
import functools
import json
import os
import re
import signal
import statistics
import struct
import subprocess
import sys
import threading
import time

from brokers import START_SECONDS, kraft, wire

import kafka

ROWS = ['A0', 'A2', 'A1', 'S4']
FIGURES = [('pause_ms', 'pause ms', -1), ('pause_ms_max', 'longest pause ms', -1), ('exit_ms', 'exit ms', -1)]
MARKS = [(row, 'pause_ms', f'{row} pause ms', ratio, None, -1, '')
         for row, ratio in (('A1', 1 / 100), ('A1-stop', 1), ('A2', 1 / 40), ('S4', 1 / 20))]
LIMITS = [(f'A0-{client}', key, f'A0 {client} {name}', limit) for client in ('librdkafka', 'java')
          for key, name, limit in (('pause_ms', 'median ms', 200), ('pause_ms_max', 'longest ms', 1000))]
HERE = os.path.dirname(os.path.abspath(__file__))
SETTLE_SECONDS = 0.2


def wait(what, condition, step=0.001):
    return kraft.wait_for(what, condition, START_SECONDS, step)


def ms_since(start):
    return (time.monotonic_ns() - start) / 1e6


def admin(trio, *args):
    command = [os.path.join(trio.opts.build, 'tools', 'kraft-admin'), *args, '--output', 'json', '--bootstrap-server', trio.bootstrap]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


def active_controller(trio):
    return trio.nodes[json.loads(wait('quorum', lambda: admin(trio, 'quorum', 'describe'), 0.1))['leader'] - 1]


def others(trio, node):
    return [n for n in trio.nodes if n is not node]


def restore(trio, topic, settle=SETTLE_SECONDS):
    """Starts what is down and gives all leaders back."""
    for node in trio.nodes:
        if not node.process:
            node.launch()
    trio.wait_ready()

    def balanced():
        trio.wait_in_sync(topic)
        admin(trio, 'topics', 'elect')
        return all(p.leader == p.replicas[0] for node in trio.nodes for p in trio.partitions(topic, node))
    wait('preferred leaders', balanced, 0.02)
    time.sleep(settle)


class StockProducer:
    """A process that prints the times of its acks."""

    def __init__(self, command):
        self.acks, self.renewed = [], threading.Event()
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        threading.Thread(target=self.collect, daemon=True).start()

    def collect(self):
        for line in self.process.stdout:
            if re.fullmatch(r'\d+ \d+ \d+\n', line):
                self.acks.append(tuple(map(int, line.split())))
            elif line == 'renewed\n':
                self.renewed.set()

    def renew(self, settings=''):
        """Clients remember failed connections for ten seconds, so each kill gets new ones."""
        self.renewed.clear()
        print(settings, file=self.process.stdin, flush=True)
        assert self.renewed.wait(START_SECONDS)

    def first_ack(self, partition, sent_after):
        def found():
            assert self.process.poll() is None, f'{self.process.args} ended'
            return next((acked for p, sent, acked in self.acks if p == partition and sent > sent_after), None)
        return wait('ack', found, 0.01)

    def close(self):
        self.process.kill()
        self.process.wait()


def kill_under(trio, producers, victim):
    """The pause of each producer."""
    for producer in producers:
        producer.renew()
    now = time.monotonic_ns()
    for producer in producers:
        for index in range(3):
            producer.first_ack(index, now)
        producer.acks.clear()
    time.sleep(SETTLE_SECONDS)
    partition = next(p.index for p in trio.partitions('a0') if p.leader == victim.id)
    killed = time.monotonic_ns()
    victim.process.kill()
    signaled = time.monotonic_ns()
    pauses = [(producer.first_ack(partition, signaled) - killed) / 1e6 for producer in producers]
    victim.end(signal.SIGKILL)  # afterwards: reaping the process can take longer than the failover
    return pauses


def stock_clients(bench, trio):
    trio.create_topic('a0', 3)
    commands = {'librdkafka': [sys.executable, f'{HERE}/ack_times.py'],
                'java': ['java', '-cp', kafka.classpath(), f'{HERE}/kafka/AckTimes.java']}
    pauses = []
    with contextlib.ExitStack() as stack:
        producers = [stack.enter_context(contextlib.closing(StockProducer([*command, trio.bootstrap, 'a0', '3'])))
                     for command in commands.values()]
        for kill in range(bench.opts.pairs if trio.name == 'kafka' else scaled(bench, 100)):
            restore(trio, 'a0', settle=0)
            active = active_controller(trio)
            pauses.append(kill_under(trio, producers, active if kill % 2 else others(trio, active)[kill // 2 % 2]))
    for client, values in zip(commands, zip(*pauses, strict=True), strict=True):
        bench.record(f'A0-{client}', trio, {'pause_ms': statistics.median(values), 'pause_ms_max': max(values), 'all_ms': values})


def raw_client(bench, trio):
    count = scaled(bench, 1000)
    victim = others(trio, active_controller(trio))[0]
    successor, third = others(trio, victim)
    trio.create_topic('a1', count, replicas=[victim.id, successor.id, third.id])

    def pause(how):
        restore(trio, 'a1')
        with wire.Client(successor.port, timeout=START_SECONDS) as client:
            start = time.monotonic_ns()
            victim.process.send_signal(how)
            wait('ack', lambda: client.produce('a1', wire.batch(), count - 1)[0] == wire.NONE)
        return {'pause_ms': ms_since(start)}

    for _ in range(bench.opts.pairs):
        bench.record('A1-stop', trio, pause(signal.SIGSTOP))
        victim.process.send_signal(signal.SIGCONT)
        bench.record('A1', trio, pause(signal.SIGKILL))
        victim.end(signal.SIGKILL)


def try_create(node, topic):
    entry = wire.string(topic) + struct.pack('>ih', 1, 3) + wire.array([]) + wire.array([])
    with wire.Client(node.port, timeout=START_SECONDS) as client:
        answer = client.call(wire.CREATE_TOPICS, 4, wire.array([entry]) + struct.pack('>ib', 30000, 0))
    answer.i32(), answer.i32(), answer.string()
    return answer.i16() in (wire.NONE, wire.TOPIC_EXISTS)


def controller_kill(bench, trio):
    trio.create_topic('a2', 1)
    for run_number in range(bench.opts.pairs):
        restore(trio, 'a2')
        victim = active_controller(trio)
        start = time.monotonic_ns()
        victim.process.kill()
        wait('new topic', functools.partial(try_create, others(trio, victim)[0], f'a2-{run_number}'))
        bench.record('A2', trio, {'pause_ms': ms_since(start)})
        victim.end(signal.SIGKILL)


def controlled_shutdown(bench, trio):
    for topic in ('s4-a', 's4-b'):  # one request creates fewer than 10,000
        trio.create_topic(topic, scaled(bench, 5000))
    for _ in range(bench.opts.pairs):
        for topic in ('s4-a', 's4-b'):
            restore(trio, topic)
        victim, witness = others(trio, active_controller(trio))
        start = time.monotonic_ns()
        victim.process.terminate()
        wait('fence', lambda v=victim, w=witness: v.id not in kraft.live_brokers(w.port))
        moved = ms_since(start)
        victim.process.wait(START_SECONDS)
        bench.record('S4', trio, {'pause_ms': moved, 'exit_ms': ms_since(start)})
        victim.end()


def scaled(bench, count):
    return count // 10 if bench.opts.short else count


def run(bench, rows):
    measure = {'A0': stock_clients, 'A1': raw_client, 'A2': controller_kill, 'S4': controlled_shutdown}
    for row in rows:
        for name in bench.opts.peers:
            if name in ('kraft', 'unsynced', 'kafka'):
                with bench.trio(name) as trio:
                    measure[row](bench, trio)
