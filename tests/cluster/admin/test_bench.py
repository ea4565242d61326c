# SPDX-License-Identifier: Apache-2.0
"""`kraft-admin bench` against real brokers. The tests check counts and clean-up, never speed."""
import contextlib
import json
import signal
import subprocess
import time

import certificates
import kraft
import pytest
import replicated
import sasl
import tls_node
import wire

SHORT = ('--duration', '1', '--warmup', '0')


def bench(address, *args):
    return json.loads(kraft.admin(address, 'bench', *args, '--output', 'json').stdout)


def topics(node):
    return [row['topic'] for row in json.loads(kraft.admin(node.address, 'topics', 'list', '--output', 'json').stdout)]


def stored(node, topic):
    done = kraft.admin(node.address, 'topics', 'offsets', '--topic', topic, '--output', 'json', check=False)
    return sum(row['records'] for row in json.loads(done.stdout or '[]'))


def wait_deleted(node, topic):
    kraft.wait_for(f'deletion of {topic}', lambda: topic not in topics(node))


@contextlib.contextmanager
def running(node, topic, *args, command=('--topic',)):
    """A run without warm-up whose first records are stored."""
    words = [kraft.tool('kraft-admin'), 'bench', *command, topic, '--bootstrap-server', node.address, '--warmup', '0',
             '--output', 'json', *args]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            kraft.wait_for('the first records', lambda: stored(node, topic))
            yield process
        finally:
            process.kill()


def finish(process, status):
    out, err = process.communicate(timeout=60)
    assert process.returncode == status, err
    return json.loads(out), err


def test_every_record_is_measured_twice_and_the_topic_is_deleted(shared_node):
    result = bench(shared_node.address, '--rate', '50kB', '--record-bytes', '100', '--duration', '1', '--warmup', '1',
                   '--partitions', '3', '--connections', '2', '--compression', 'lz4')
    assert (result['load'], result['rate'], result['complete'], result['unfinished_records']) == ('end-to-end', 500, True, 0)
    for meter in result['produce'], result['end_to_end']:
        assert (meter['records'], meter['bytes']) == (500, 50000)
        times = [meter['latency_us'][key] for key in ('p50', 'p90', 'p99', 'p999', 'max')]
        assert times == sorted(times) and times[0] > 0
    assert result['intervals'][0]['elapsed_ms'] >= 1000
    wait_deleted(shared_node, result['topic'])


def test_an_existing_topic_is_used_only_on_request_and_stays(shared_node):
    kraft.admin(shared_node.address, 'topics', 'create', '--topic', 'mine', '--partitions', '2')
    kraft.wait_for('the topic', lambda: 'mine' in topics(shared_node))
    for args, message in ((('produce', '--topic'), 'already exists'), (('consume', '--existing-topic'), 'no records')):
        done = kraft.admin(shared_node.address, 'bench', *args, 'mine', check=False)
        assert done.returncode == 1 and message in done.stderr
    done = kraft.admin(shared_node.address, 'bench', 'produce', '--existing-topic', 'mine', '--rate', '301', '--linger', '5', *SHORT)
    assert done.stdout.splitlines()[1].split()[:2] == ['produce', '301'] and 'produce p50' in done.stderr
    assert bench(shared_node.address, 'consume', '--existing-topic', 'mine', '--rate', '1000', *SHORT)['consume']['records'] > 0
    assert stored(shared_node, 'mine') == 301


def test_lingering_keyed_batches_leave_together(shared_node):
    kraft.admin(shared_node.address, 'topics', 'create', '--topic', 'together', '--partitions', '30')
    kraft.wait_for('the topic', lambda: 'together' in topics(shared_node))
    bench(shared_node.address, 'produce', '--existing-topic', 'together', '--rate', '30', '--linger', '500', '--keys', '30', *SHORT)
    sent = kraft.admin(shared_node.address, 'consume', 'together', '--from-beginning', '-e', '--format', '%T\\n').stdout.split()
    assert len(sent) == 30 and len(set(sent)) < 15


def test_lingering_fills_one_partition_at_a_time_and_keys_go_where_java_puts_them(shared_node):
    def written(topic, *args):
        kraft.admin(shared_node.address, 'topics', 'create', '--topic', topic, '--partitions', '3')
        kraft.wait_for('the topic', lambda: topic in topics(shared_node))
        result = bench(shared_node.address, 'produce', '--existing-topic', topic, '--rate', '90', '--linger', '5', *args, *SHORT)
        assert 0 <= result['machine_busy_percent'] <= 100
        return read(topic)

    def read(topic):
        done = kraft.admin(shared_node.address, 'consume', topic, '--from-beginning', '-e', '--format', '%p %k\\n')
        return done.stdout.splitlines()

    assert [line.split()[0] for line in written('sticky')] == ['0'] * 90
    placed = set(written('keyed', '--keys', '30'))
    assert len(placed) == 30
    kraft.admin(shared_node.address, 'topics', 'create', '--topic', 'by-key', '--partitions', '3')
    subprocess.run(['kcat', '-b', shared_node.address, '-t', 'by-key', '-K', ':', '-X', 'partitioner=murmur2'], check=True, text=True,
                   input=''.join(f'{line.split()[1]}:value\n' for line in placed), timeout=60)
    assert set(read('by-key')) == placed


@pytest.mark.parametrize('topic', ['missing', 'not a name'])
def test_an_unusable_topic_is_reported_without_waiting_for_the_timeout(shared_node, topic):
    done = kraft.admin(shared_node.address, 'bench', '--existing-topic', topic, '--timeout', '600', check=False)
    assert done.returncode == 1 and f'{topic}: ' in done.stderr


def test_consume_fills_its_own_topic(shared_node):
    result = bench(shared_node.address, 'consume', '--fill', '1MB', *SHORT)
    assert result['rate'] is None and result['consume']['bytes'] == 1000 * result['consume']['records'] > 0
    wait_deleted(shared_node, result['topic'])


def test_a_refusal_ends_the_run_and_deletes_the_topic(shared_node):
    done = kraft.admin(shared_node.address, 'bench', 'produce', '--topic', 'small', '--config', 'max.message.bytes=500', check=False)
    assert done.returncode == 1 and 'MESSAGE_TOO_LARGE' in done.stderr and '--batch-bytes' in done.stderr
    wait_deleted(shared_node, 'small')


@pytest.mark.parametrize('number', [signal.SIGINT, signal.SIGTERM])
def test_an_interrupt_reports_and_deletes_the_topic(shared_node, number):
    with running(shared_node, number.name, '--duration', '600', '--rate', '200') as process:
        process.send_signal(number)
        assert not finish(process, 128 + number)[0]['complete']
    wait_deleted(shared_node, number.name)


def test_another_topic_of_the_same_name_is_not_deleted(shared_node):
    with running(shared_node, 'taken', '--duration', '600', '--rate', '200') as process:
        process.send_signal(signal.SIGSTOP)
        kraft.admin(shared_node.address, 'topics', 'delete', '--topic', 'taken')
        kraft.admin(shared_node.address, 'topics', 'create', '--topic', 'taken', '--partitions', '2')
        process.send_signal(signal.SIGCONT)
        assert 'created again' in finish(process, 1)[1]
    assert 'taken' in topics(shared_node)


@pytest.mark.slow
def test_a_consumer_that_the_log_start_overtakes_goes_on(shared_node):
    kraft.admin(shared_node.address, 'topics', 'create', '--topic', 'trimmed', '--partitions', '1')
    kraft.wait_for('the topic', lambda: 'trimmed' in topics(shared_node))
    kraft.admin(shared_node.address, 'produce', '--topic', 'trimmed', input='old\nold\nnewer\n')
    with running(shared_node, 'trimmed', '--duration', '600', command=('consume', '--rate', '300', '--existing-topic')) as process:
        assert 'Using topic' in process.stderr.readline() and 'records/s' in process.stderr.readline()
        with wire.Client(shared_node.port) as client:
            client.delete_records('trimmed', 2)
        assert all('records/s' in process.stderr.readline() for _ in range(2))
        process.send_signal(signal.SIGINT)
        result, _ = finish(process, 130)
    last = result['intervals'][-1]['consume']
    assert result['retries'] >= 1 and last['bytes'] == len('newer') * last['records'] > 0


def test_a_stall_delays_every_record_that_was_due_in_it(cluster):
    node = cluster.single()
    with running(node, 'stalled', '--duration', '600', '--rate', '200', '--in-flight', '1') as process:
        node.signal(signal.SIGSTOP)
        time.sleep(1.2)
        process.send_signal(signal.SIGINT)
        time.sleep(0.3)
        node.signal(signal.SIGCONT)
        result, _ = finish(process, 130)
    assert result['produce']['latency_us']['p99'] > 1000000 and result['end_to_end']['latency_us']['p99'] > 1000000


@pytest.mark.parametrize('args', [('--rate', '0'), ('--rate', '5B'), ('--rate', 'fast'), ('--acks', '0'), ('--record-bytes', '15'),
                                  ('--config', 'x'), ('--existing-topic', 'a', '--partitions', '2'), ('--topic', ''),
                                  ('consume', '--fill', 'much')])
def test_bad_options(shared_node, args):
    assert kraft.admin(shared_node.address, 'bench', *args, check=False).returncode == 2


def test_tls_and_sasl_with_expiring_sessions(cluster, tmp_path):
    authority = certificates.Authority(tmp_path)
    settings = sasl.listener_settings('SASL', ['PLAIN']) | {'connections.max.reauth.ms': 1500}
    node = tls_node.prepare(cluster, {'sasl': authority.issue('server').properties()}, settings).start()
    client = sasl.client_file(tmp_path / 'client', 'PLAIN', extra={'security.protocol': 'SASL_SSL', **authority.properties()})
    result = bench(f'{kraft.HOST}:{node.ports["sasl"]}', '--command-config', client, '--rate', '500', '--duration', '2', '--warmup', '0')
    assert result['produce']['records'] == 1000 <= result['end_to_end']['records']
    wait_deleted(node, result['topic'])


@pytest.mark.parametrize('number', [signal.SIGKILL, signal.SIGSTOP])
@pytest.mark.slow
def test_the_run_follows_a_new_leader(cluster, number):
    brokers = replicated.start(cluster)
    lost, survivor = brokers.nodes[:2]
    with running(lost, 'moving', '--duration', '4', '--rate', '300', '--partitions', '3') as process:
        lost.signal(number)
        result, _ = finish(process, 0)
    assert result['produce']['records'] == 1200 <= result['end_to_end']['records']  # a retry may store a batch twice
    assert result['leader_changes'] >= 1 and result['retries'] >= 1
    wait_deleted(survivor, 'moving')
