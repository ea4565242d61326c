# SPDX-License-Identifier: Apache-2.0
"""The programs of docs/develop/exactly-once.md run as printed against PostgreSQL, and are killed before each of their steps."""
import contextlib
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

import consumers
import kraft
import postgres
import replicated

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

PAGE = Path(kraft.TOP, 'docs/develop/exactly-once.md').read_text()
TABLES, = re.findall(r'^```sql\n(.*?)^```', PAGE, re.M | re.S)
CONSUMER, PRODUCER = re.findall(r'^```python\n(.*?)^```', PAGE, re.M | re.S)
SETTINGS = {**consumers.SETTINGS, 'transaction.state.log.num.partitions': 1,
            'transaction.abort.timed.out.transaction.cleanup.interval.ms': 200}
# Runs a program, and sends itself a signal when it first reaches a line.
INTERRUPTER = '''import os, sys
source, line, number = sys.argv.pop(1), int(sys.argv.pop(1)), int(sys.argv.pop(1))
def trace(frame, event, _):
    global line
    if event == 'line' and frame.f_lineno == line:
        line = 0
        os.kill(os.getpid(), number)
    return trace if frame.f_code.co_filename == 'program' else None
sys.settrace(trace)
exec(compile(source, 'program', 'exec'), {})
'''


@pytest.fixture
def db():
    with postgres.server(max_prepared_transactions=2) as connection:
        connection.execute(TABLES)
        yield connection


def line_of(source, text):
    line, = (number for number, line in enumerate(source.splitlines(), 1) if text in line)
    return line


@contextlib.contextmanager
def running(source, *args, before=0, number=signal.SIGKILL):
    env = {**os.environ, 'PATH': os.path.dirname(kraft.tool('kraft-admin')) + os.pathsep + os.environ['PATH']}
    with subprocess.Popen([sys.executable, '-c', INTERRUPTER, source, str(before), str(int(number)), *map(str, args)], env=env) as p:
        try:
            yield p
        finally:
            p.kill()


def run(source, *args, before=0):
    with running(source, *args, before=before) as process:
        assert process.wait(120) == (-signal.SIGKILL if before else 0), f'line {before}'


def column(db, query):
    return sorted(row[0] for row in db.execute(query))


def start(cluster):
    brokers = replicated.start(cluster, extra=SETTINGS)
    brokers.create_topic('orders', [[11, 12, 13], [12, 13, 11]])
    return brokers


def restart_in_turn(brokers):
    for node in brokers.nodes:
        node.kill()
        node.start()
        for partition in 0, 1:
            brokers.wait_isr('orders', [11, 12, 13], partition)


def test_each_order_is_in_the_table_and_the_topic_once(cluster, db):
    brokers = start(cluster)
    args = brokers.bootstrap, db.info.dsn
    committing = line_of(PRODUCER, 'commit_transaction')

    def crash(before, source=PRODUCER):
        run(source, *args, 1000, before=before)

    for line in range(line_of(PRODUCER, 'begin_transaction'), len(PRODUCER.splitlines()) + 1):
        crash(line)
    crash(committing)
    for step in 'subprocess.run', "{'committed'", '{verb} PREPARED', 'init_transactions':
        crash(line_of(PRODUCER, step))

    crash(committing)
    restart_in_turn(brokers)
    crash(committing, PRODUCER.replace('900000', '3000'))
    placed = column(db, 'SELECT id FROM orders')
    assert placed == [1, 2, 3, 4]  # whatever was prepared
    kraft.wait_for('the timeout', lambda: 'CompleteAbort' in kraft.admin(brokers.bootstrap, 'txn', 'describe', 'shop-1').stdout, 60, 0.1)
    crash(line_of(PRODUCER, 'init_transactions'))
    assert column(db, 'SELECT id FROM orders') == placed

    run(PRODUCER, *args, 20)
    assert column(db, 'SELECT id FROM orders') == list(range(1, 21))
    assert not column(db, 'SELECT gid FROM pg_prepared_xacts')

    def records():
        return sorted(map(int, kraft.admin(brokers.bootstrap, 'consume', 'orders', '--from-beginning', '--committed', '-e').stdout.split()))

    kraft.wait_for('the last marker', lambda: len(records()) >= 20)
    assert records() == list(range(1, 21))


def test_each_record_gets_one_invoice(cluster, db):
    brokers = start(cluster)
    args = brokers.bootstrap, db.info.dsn
    sent = []

    def send():
        for partition in 0, 1:
            sent.append(len(sent))
            kraft.admin(brokers.bootstrap, 'produce', 'orders', '--partition', str(partition), input=f'{sent[-1]}\n')

    def wait_invoices():
        kraft.wait_for('the invoices', lambda: set(column(db, 'SELECT order_id FROM invoices')) == set(sent), 120, 0.05)

    for step in 'consumer.assign', 'db.transaction', 'moved =', 'moved.rowcount', 'INTO invoices':
        send()
        run(CONSUMER, *args, before=line_of(CONSUMER, step))
    # This one wakes up with a record that its successor has stored meanwhile.
    with running(CONSUMER, *args, before=line_of(CONSUMER, 'db.transaction'), number=signal.SIGSTOP) as stale:
        os.waitid(os.P_PID, stale.pid, os.WSTOPPED)
        with running(CONSUMER, *args):
            wait_invoices()
            stale.send_signal(signal.SIGCONT)
            assert stale.wait(120) == 1
            restart_in_turn(brokers)
    send()
    with running(CONSUMER, *args):
        wait_invoices()
    assert column(db, 'SELECT order_id FROM invoices') == sent
