# SPDX-License-Identifier: Apache-2.0
"""Records that leave a log are kept within a bound, and can be listed, read, produced again and removed."""
import json
import pathlib
import signal
import subprocess

import guarded
import kraft
import monitoring
import replicated
import wire
from terminal import at_terminal

ASIDE_BYTES = 'kraft_log_dir_set_aside_bytes'
TRANSACTIONAL, CONTROL = 0x10, 0x30


def admin_json(node, *args):
    return json.loads(kraft.admin(node.address, *args, '--output', 'json').stdout)


def set_aside(node):
    row, = admin_json(node, 'log-dirs', '--broker', str(node.id))
    assert row['set_aside_bytes'] == sum(item['bytes'] for item in row['set_aside'])
    return {item['name']: (item['reason'], item['bytes']) for item in row['set_aside']}


def dump(*files):
    out = subprocess.run([kraft.tool('kraft-dump'), 'log', '--records', '--output', 'json', *files], check=True, capture_output=True).stdout
    return [(r['key'], r['value'], r['headers'], r['timestamp']) for line in out.splitlines() for r in json.loads(line)['records']]


def plant(node, name, size):
    path = pathlib.Path(node.data, name)
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(b'x' * size)
    return path


def with_header(key, value):
    body = wire.record(0, value, key)[1:-1] + wire.varint(1) + wire.varint(1) + b'h' + wire.varint(2) + b'\xff\0'
    return wire.varint(len(body)) + body


def test_committed_records_survive_an_unclean_election_and_can_be_produced_again(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11, 12]], {'unclean.leader.election.enable': 'true'})
    brokers.create_topic('again', [[12]])
    brokers.produce('t', wire.batch([b'common']))
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    brokers.produce('t', wire.batch([b'one', b'two'], time=5000))
    brokers.produce('t', wire.batch(records=with_header(b'key', b'\xfe\n'), time=6000))
    brokers[11].stop()
    brokers[12].start()
    kraft.admin(brokers[12].address, 'topics', 'elect', '--topic', 't', '--unclean', check=False)
    assert brokers.produce('t', wire.batch([b'later'])) == 1
    loser = monitoring.enable(brokers[11]).start()
    brokers.wait_isr('t', [11, 12])
    assert b'two' not in brokers.wait_equal('t', [11, 12])

    (name, (reason, size)), = set_aside(loser).items()
    assert reason == 'committed' and name.startswith(f't-0/{1:020}.committed-')
    assert name in kraft.admin(loser.address, 'log-dirs').stdout
    kraft.wait_for('the metric', lambda: monitoring.Metrics(loser).values(ASIDE_BYTES, reason='committed') == [size])
    kept = pathlib.Path(loser.data, name)
    assert admin_json(loser, 'replay', '--topic', 'again', str(kept))['records'] == 3
    assert dump(*pathlib.Path(brokers[12].data, 'again-0').glob('*.log')) == dump(kept)
    assert [bool(headers) for _, _, headers, _ in dump(kept)] == [False, False, True]

    admin_json(loser, 'log-dirs', 'remove', '--broker', '11', '--name', name)
    kraft.wait_for('the metric', lambda: monitoring.Metrics(loser).values(ASIDE_BYTES, reason='committed') == [0])


def test_a_crashed_leader_keeps_records_above_its_stored_high_watermark(cluster):
    brokers = replicated.start(cluster, 2, extra={'replica.fetch.max.bytes': 1})
    brokers.create_topic('t', [[11, 12]])
    brokers[12].signal(signal.SIGSTOP)
    for value in (b'in the pending fetch', b'uncopied'):
        brokers.append('t', wire.batch([value]))
    brokers[11].kill()
    brokers[12].signal(signal.SIGCONT)
    brokers.produce('t', wire.batch([b'later']))
    brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    (name, (reason, _)), = set_aside(brokers[11]).items()
    assert reason == 'unconfirmed' and b'uncopied' in pathlib.Path(brokers[11].data, name).read_bytes()


def test_replay_leaves_out_damage_and_what_was_not_committed(shared_node, tmp_path):
    def data(offset, producer, value):
        return wire.batch([value], base=offset, attributes=TRANSACTIONAL, producer=(producer, 0, 0))

    def marker(offset, producer, commit, **options):
        return wire.batch(records=wire.record(0, bytes(6), bytes([0, 0, 0, commit])), base=offset, attributes=CONTROL,
                          producer=(producer, 0, -1), **options)

    first, second = tmp_path / 'first', tmp_path / 'second'
    first.write_bytes(data(0, 1, b'aborted') + data(1, 2, b'committed') + marker(2, 1, 0) + data(3, 3, b'marker-lost'))
    second.write_bytes(marker(4, 2, 1) + marker(5, 3, 0, crc=1) + data(6, 3, b'after') + marker(7, 3, 1) + data(8, 1, b'open'))
    kraft.admin(shared_node.address, 'topics', 'create', '--topic', 'replayed')
    command = ('replay', '--topic', 'replayed')
    assert admin_json(shared_node, *command, '--dry-run', '--from', '2', first, second)['records'] == 1
    assert 'no record to send' in kraft.admin(shared_node.address, *command, '--from', '1000', first, second).stderr
    (tmp_path / 'text').write_text('not a segment')
    for mistake in ([second, first], [tmp_path], [tmp_path / 'missing'], [tmp_path / 'text'], [], ['--from', '3', '--to', '2', first]):
        assert kraft.admin(shared_node.address, *command, *mistake, check=False).returncode == 2
    assert admin_json(shared_node, *command, first, second) == {
        'topic': 'replayed', 'dry_run': False, 'records': 2, 'aborted': 1, 'undecided': 2, 'damaged_bytes': len(marker(5, 3, 0)), 'replaced': 0,
        'present': 0}
    assert kraft.admin(shared_node.address, 'consume', '--topic', 'replayed', '--from-beginning', '--exit-eof').stdout.split() == ['committed', 'after']


def test_the_bound_evicts_the_oldest_and_never_what_recovery_kept(cluster):
    node = monitoring.single(cluster)
    old, new, recovered = (plant(node, f't-0/{0:020}.{suffix}', 100) for suffix in ('committed-1.cutoff', 'committed-2.cutoff', 'cutoff'))
    stray = plant(node, 'u-0.0123-stray/file', 1000)
    for limit, gone, dropped in ((200, old, 100), (0, new, 200)):
        assert gone.exists()
        kraft.admin(node.address, 'configs', 'alter', '--broker', '1', '--set', f'kraft.log.cutoff.max.bytes={limit}')
        kraft.wait_for('eviction', lambda dropped=dropped: monitoring.Metrics(node).values('kraft_cutoff_dropped_bytes_total') == [dropped])
        assert not gone.exists() and recovered.exists() and stray.exists()


def test_an_unclean_election_and_a_lower_bound_ask_and_the_bound_waits_for_the_confirmation(cluster):
    brokers = replicated.start(cluster, 2)
    brokers.create_topic('t', [[11, 12]])
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    brokers.produce('t', wire.batch([b'last copy']))
    brokers[11].stop()
    node = brokers[12].start()
    elect = ('topics', 'elect', 't', '--unclean')
    for line in elect, ('topics', 'alter', 't', '-c', 'unclean.leader.election.enable=true'):
        status, shown = at_terminal(node, 'n\n', *line)
        assert status == 1 and 'Continue?' in shown and 'may lose an unknown number of records in partition 0' in shown, shown
    assert admin_json(node, *elect, '--dry-run')[0]['destroys'][0]['partial']
    lower = ('configs', 'alter', '--all-brokers', '--set', 'kraft.log.cutoff.max.bytes=0')
    assert 'Broker 11 may lose cutoff files' in kraft.admin(node.address, *lower, '--dry-run').stdout
    assert at_terminal(node, 'y\n', *elect)[0] == 0
    loser = brokers[11].start()
    brokers.wait_isr('t', [11, 12])
    (name, (_, size)), = set_aside(loser).items()
    assert [row['bytes'] for row in admin_json(node, *lower, '--dry-run')['destroys']] == [size]
    assert admin_json(node, *lower[:-1], f'kraft.log.cutoff.max.bytes={size}', '--dry-run')['destroys'] == []
    assert at_terminal(node, 'n\n', *lower)[0] == 1
    shrink = ('partitions', 'move', 't', '0', '--change-factor', '--to')
    for kept, named in ('11', False), ('12', True):
        assert (f'{name} on broker 11' in kraft.admin(node.address, *shrink, kept, '--dry-run').stdout) == named
    status, shown = at_terminal(node, 'y\nn\n', *shrink, '12')
    assert status == 1 and name in shown, shown

    other = plant(loser, f'u-0/{0:020}.committed-{2**42}.cutoff', 1)  # newer, so it would go last
    kraft.admin(node.address, *lower)
    kraft.wait_for('the review', lambda: not other.exists())
    assert list(set_aside(loser)) == [name]

    def confirmed_and_evicted():
        kraft.admin(node.address, 'losses', 'confirm', '--all')
        return not set_aside(loser)
    kraft.wait_for('the eviction', confirmed_and_evicted)


def test_removal_leaves_what_an_operator_has_linked_or_put_into_a_stray(cluster):
    node = monitoring.single(cluster)
    nested = plant(node, 'u-0.0123-stray/file', 1), plant(node, 'u-0.0123-stray/backup/file', 1)
    target, link = plant(node, '../elsewhere/file', 1), pathlib.Path(node.data, 'v-0.0123-stray')
    link.symlink_to(target.parent)
    done = kraft.admin(node.address, 'log-dirs', 'remove', '--broker', '1', '--all', check=False)
    assert done.returncode == 1 and 'remove it by hand' in done.stderr
    assert all(path.exists() for path in (*nested, target)) and not link.is_symlink()


def test_removal_needs_the_right_and_reaches_only_what_is_listed(cluster):
    secured = guarded.Node(cluster, ['viewer'])
    node = secured.server
    cutoff, stray = f't-0/{7:020}.cutoff', 'u-0.0123-stray'
    others = [plant(node, name, 1) for name in (f't-0/{0:020}.log', f'../{7:020}.cutoff', f'backup/{7:020}.cutoff')]
    plant(node, cutoff, 10)
    plant(node, f'{stray}/file', 20)
    everything = {cutoff: ('recovery', 10), stray: ('stray', 20)}
    remove = ('log-dirs', 'remove', '--broker', '1')

    for name in ('t-0', f't-0/{0:020}.log', f'../{7:020}.cutoff', f'backup/{7:020}.cutoff', f'{stray}/../t-0', f'{node.data}/{cutoff}', '.', ''):
        done = kraft.admin(node.address, *remove, '--name', name, check=False)
        assert done.returncode == 1 and 'is not set aside' in done.stderr
    for mistake, status in (((), 2), (('--all', '--reason', 'stray'), 2), (('--reason', ''), 1), (('--all', '--directory', cluster.root), 1)):
        assert kraft.admin(node.address, *remove, *mistake, check=False).returncode == status
    assert [row['result'] for row in admin_json(node, *remove, '--all', '--dry-run')] == ['would be removed'] * 2

    secured.allow('viewer', 'describe', '--cluster')
    settings = pathlib.Path(cluster.root, 'viewer.properties')
    settings.write_text(f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={guarded.jaas([], "viewer")}\n')
    as_viewer = (f'{kraft.HOST}:{secured.ports["broker"]}', '--command-config', settings)
    assert stray in kraft.admin(*as_viewer, 'log-dirs').stdout
    assert 'CLUSTER_AUTHORIZATION_FAILED' in kraft.admin(*as_viewer, *remove, '--all', check=False).stderr
    assert set_aside(node) == everything

    assert [row['name'] for row in admin_json(node, *remove, '--reason', 'stray')] == [stray]
    assert [row['name'] for row in admin_json(node, *remove, '--all')] == [cutoff]
    assert set_aside(node) == {} and all(path.exists() for path in others)
    assert [line for line in node.log_tail(100).splitlines() if 'set-aside data removed' in line and f'name={stray}' in line and 'ANONYMOUS' in line]
