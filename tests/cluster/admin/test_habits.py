# SPDX-License-Identifier: Apache-2.0
"""What all commands of kraft-admin share: --dry-run, --wait, and tables that sort, repeat and fit the terminal."""
import json
import os
import re
import subprocess
import time
from pathlib import Path

import committed
import group_wire
import guarded
import kraft
import pytest
import quorum
import sasl
import sites
import txn_wire
import wire
from terminal import Terminal, at_terminal

ADMIN = kraft.tool('kraft-admin')
ACL = '--operation read --topic small --principal User:'
LONG = 'a-topic-whose-name-' + 'goes-on-and-' * 5 + 'ends'
BARRIER_BYTES = 72  # the no-op with which a leader confirms, before it answers, that it still leads
UNLISTED = ['losses', 'losses confirm', 'restores', 'restores confirm', 'log-dirs remove', 'replay']
# Every command is in one of these, with its arguments.
OTHER_READS = ['diagnostics', 'export']
TABLES = {
    **dict.fromkeys(['health', 'cluster', 'profiles list', 'topics list', 'topics describe', 'groups list', 'txn list', 'txn blockers', 'clients list',
                     'history', 'users list', 'acls list', 'quotas list', 'brokers list', 'autopilot', 'log-dirs', 'tier status', 'tier list',
                     'mirror status', 'quorum describe', 'features describe', 'apis', 'migrate check', 'losses', 'restores'], ''),
    'topics offsets': 'small', 'configs describe': 'small --all', 'backup list': 'saved', 'backup verify': 'saved', 'groups describe': 'idle',
    'txn describe': 'tx', 'tokens list': '{login}', 'acls explain': ACL + 'alice', 'brokers describe': '1', 'brokers can-restart': '1',
    'partitions explain': 'small 0',
}
CHANGES = {
    **dict.fromkeys(['topics elect', 'autopilot pause', 'autopilot resume', 'autopilot confirm', 'partitions verify', 'cleanup pause',
                     'cleanup resume', 'quorum transfer', 'bench', 'bench end-to-end', 'bench consume'], ''),
    'profiles create': 'new', 'topics create': 'new', 'topics alter': 'small -p 9 -r 2 -c retention.ms=1', 'topics delete': 'small',
    'topics trim': 'small --partition 0 --before 1', 'produce': 'small --idempotent --file new.yaml', 'consume': 'small -g idle -e',
    'configs alter': '--all-brokers --set log.retention.ms=1', 'apply': 'new.yaml', 'backup create': 'new', 'backup restore': 'saved small --as new',
    'backup expire': 'saved --keep-last 1', 'groups reset-offsets': 'idle --all-topics --to-latest --execute',
    'groups alter': 'idle -c consumer.session.timeout.ms=50000', 'groups delete': 'idle', 'groups delete-offsets': 'idle small',
    'groups remove-members': 'busy --all', 'txn commit': 'tx', 'txn abort': 'tx', 'undo': '{entry}', 'accept': '{entry}',
    'users set': 'new --password-file new.yaml', 'users delete': 'alice', 'tokens create': '{login}', 'tokens renew': '--id={token} {login}',
    'tokens expire': '--id={token} {login}', 'acls add': ACL + 'new', 'acls remove': ACL + 'alice', 'quotas set': '--user new --quota producer_byte_rate=1M',
    'quotas remove': '--user alice', 'brokers drain': '1', 'brokers undrain': '3', 'brokers demote': '2',
    'brokers rolling-restart': '--exec >restarted-{{id}}', 'brokers unregister': '3', 'rebalance': '--execute', 'autopilot mode': 'balance',
    'autopilot pin': 'small', 'autopilot unpin': 'large', 'partitions move': 'small 0 --to 2', 'log-dirs drain': '1 {disk}',
    'log-dirs undrain': '1 {disk}', 'log-dirs retry': '1', 'partitions give-up': 'small 0',
    'log-dirs remove': '--broker 1 --reason stray', 'tier check': '--override rsm.config.storage.root=new',
    'tier restore': 'new', 'tier adopt': '1', 'mirror create': 'new --source {source} --topics new', 'mirror promote': 'copy --force',
    'mirror reverse': 'copy', 'mirror alter': 'copy --throttle 1MB', 'mirror pause': 'copy', 'mirror resume': 'copy', 'mirror delete': 'none --force',
    'mirror recopy': 'copy copy -p 0', 'mirror drill': 'copy', 'mirror discard': 'drilled', 'quorum add': '4', 'quorum remove': '2',
    'quorum replace': '2 --with 4', 'quorum unregister': '4', 'quorum backup': 'new', 'features set': 'group.version=1',
    'bench produce': '--existing-topic small', 'losses confirm': '--all', 'restores confirm': 'small', 'replay': '{segment} --topic large',
}
# The store of the scene has no topic to restore.
REFUSED = ['tier restore']


class Scene(sites.Site):
    """Two combined nodes, a drained and stopped broker 3, an observer 4, and something for each command to change."""

    def command(self, line):
        return [ADMIN, *line.format(**self.names).split()]

    def run(self, line, status=0, text=''):
        done = subprocess.run(self.command(line), input=text, capture_output=True, text=True, timeout=90, check=False, **self.options)
        assert status in (None, done.returncode), f'{line}: {done.stdout}{done.stderr}'
        return done

    def json(self, line):
        return json.loads(self.run(f'{line} -o json').stdout)

    def terminal(self, line, size):
        return Terminal(*self.command(line), size=size, **self.options)

    def screen(self, line, columns):
        with self.terminal(line, (24, columns)) as terminal:
            return terminal.finish()[1]

    def stored(self):
        """The sizes of all logs, the metadata's too, and of the user's files."""
        logs = [path for node in (*self.nodes, self.source) for path in Path(node.root).glob('node-*/*/*.log')]
        sizes = {str(path): sum(len(batch) for batch in committed.batches(path.read_bytes()) if len(batch) != BARRIER_BYTES) for path in logs}
        return sizes | {str(path): path.stat().st_size for path in self.options['cwd'].rglob('*')}


def start(cluster, other, home):
    store = Path(cluster.root, 'store')
    store.mkdir()
    keys = {**sites.SINGLE, **guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS', 'metadata.max.idle.interval.ms': 0,
            'controller.quorum.fetch.timeout.ms': 20000, 'broker.session.timeout.ms': 30000, 'kraft.demotion.mode': 'advise',
            'delegation.token.secret.key': 'the-key', 'sasl.enabled.mechanisms': 'SCRAM-SHA-256'}
    source = sasl.single(other, keys, (), SASL='SASL_PLAINTEXT').start()
    keys |= sites.tiering(store)
    first = sasl.add_listeners(cluster.add(1), keys, SASL='SASL_PLAINTEXT')
    first.extra['log.dirs'] = f'{first.data},{first.data}-b'
    first.format(cluster.cluster_id, '--standalone', *sasl.ADD_SCRAM)
    nodes = [first.start()]
    for node_id, roles in (2, 'broker,controller'), (3, 'broker'), (4, 'controller'):
        nodes.append(cluster.add(node_id, roles=roles, bootstrap=first.bootstrap, extra=keys))
        nodes[-1].format(cluster.cluster_id, '--no-initial-controllers')
        nodes[-1].start()
    scene = Scene(nodes[:2])
    scene.source = source
    scene.options = {'cwd': home, 'env': {**os.environ, 'XDG_CONFIG_HOME': str(home), 'KRAFT_BOOTSTRAP_SERVER': first.address}}
    login = f'-b {kraft.HOST}:{first.ports["SASL"]} -F {sasl.client_file(home / "alice", "SCRAM-SHA-256")}'
    scene.names = {'login': login, 'disk': first.data, 'source': source.address}
    for line in 'health --wait --brokers 3', 'autopilot mode advise', 'quorum add 2', 'brokers drain 3':
        scene.run(line)
    nodes[2].stop()
    return scene


@pytest.fixture(scope='module')
def scene(tmp_path_factory):
    with kraft.Cluster() as cluster, kraft.Cluster() as other:
        home = tmp_path_factory.mktemp('home')
        (home / 'new.yaml').write_text('topics: [{name: small, partitions: 4}]\n')
        s = start(cluster, other, home)
        for topic, partitions, size in ('small', 1, 400), ('large', 12, 6000), ('gone', 1, 1), (LONG, 2, 1000):
            s.create_topic(topic, [[1]] * partitions)
            s.write(topic, b'x' * size, b'x' * size)
        for line in ('topics delete gone', 'groups reset-offsets idle -t small --to-earliest', f'acls add {ACL}alice', 'autopilot pin large',
                     'quotas set --user alice --quota producer_byte_rate=1M', 'backup create saved', 'backup create saved',
                     'topics create copy drilled -b {source}',
                     *(f'mirror create {name} --source {{source}} --topics {name}' for name in ('copy', 'drilled', 'none'))):
            s.run(line)
        s.wait_partition('drilled', 'drilled', lag_records=0)
        s.run('mirror drill drilled')
        assert txn_wire.Producer(s.nodes, version=1).add('large') == 0
        s.names |= {'token': s.json('tokens create {login}')['id'], 'segment': next(Path(cluster.root).glob('*/small-0/*.log')),
                    'entry': re.search(r'^(\d+) .*gone', s.run('history').stdout, re.M)[1]}
        yield s


def test_every_command_has_the_options_of_its_kind():
    commands = re.findall(r'^  ([a-z][a-z-]*(?: [a-z-]+)?)  ', subprocess.check_output([ADMIN, '--help'], text=True), re.M) + UNLISTED
    assert sorted(commands) == sorted([*OTHER_READS, *TABLES, *CHANGES])
    for command in commands:
        page = subprocess.check_output([ADMIN, *command.split(), '--help'], text=True)
        options = re.findall(r'^  (?:-\w, )?--([\w-]+)', page, re.M)
        assert options.count('dry-run') == options.count('yes') == (command in CHANGES), command
        assert command not in TABLES or {'watch', 'sort', 'wide'} <= set(options), command
        assert 'wait' not in options or '--wait [SECONDS]' in page, command


def test_no_dry_run_changes_anything(scene):
    def is_quiet():
        earlier = scene.stored()
        time.sleep(1.5)
        return scene.stored() == earlier

    wrong = []
    with scene.terminal('consume small -g busy --from-beginning', (0, 0)):
        sites.until('the commit', lambda: scene.committed('busy', 'small') == 2)
        sites.until('a quiet cluster', is_quiet)
        before = scene.stored()
        for command, arguments in [*CHANGES.items(), ('produce', 'new --auto-create'), ('rebalance', ''), ('rebalance', 'cancel')]:
            address = ' -b {source}' if command == 'profiles create' else ''
            done, after = scene.run(f'{command} {arguments}{address} --dry-run --yes', None), scene.stored()
            if after != before or done.returncode != (command in REFUSED) or not done.stdout + done.stderr:
                wrong.append(f'{command}: {done.returncode} {done.stderr} {after.items() ^ before.items()}')
            before = after
    assert not wrong, '\n'.join(wrong)


def test_a_dry_run_fails_where_the_change_would(scene):
    for line in ('brokers unregister 1', 'brokers undrain 9', 'quorum remove 9', 'quorum unregister 1', 'mirror pause missing', 'mirror delete copy',
                 'mirror create copy --source {source} --topics x', 'autopilot pin missing', 'produce missing', 'produce small --key-separator :',
                 'tokens create', 'bench --topic small', 'topics alter large -p 2'):
        assert 'would' not in scene.run(f'{line} --dry-run', 1, 'no key\n').stdout


def test_every_table_can_be_watched(scene):
    lines = [f'{command} {arguments}' for command, arguments in TABLES.items()]
    lines += ['rebalance status', 'brokers drain 1 --dry-run', 'mirror reverse copy --dry-run']  # the last opens a second session
    watches = [subprocess.Popen(scene.command(f'{line} --watch --interval 1 -o json'), stdout=subprocess.PIPE, **scene.options) for line in lines]
    try:
        for line, watch in zip(lines, watches, strict=True):
            assert all(json.loads(watch.stdout.readline() or 'null') is not None for _ in range(2)), line
    finally:
        for watch in watches:
            watch.kill()
            watch.communicate()
    assert 'repeat the change' in scene.run('rebalance --execute --watch', 2).stderr
    scene.run('topics offsets missing --watch', 1)
    assert scene.run('--help=complete topics list --watch sma').stdout == 'small\n'


def test_a_watch_shows_the_top_of_the_table_and_outlasts_its_server(cluster):
    (node,), _ = quorum.build(cluster, 1, combined=True)
    node.start()
    kraft.admin(node.address, 'topics', 'create', *(f't{n}' for n in range(20)), '--retry-connect', '30')
    with Terminal(ADMIN, 'topics', 'list', '--watch', '--interval=1', '--sort=-topic', '-b', node.address, size=(10, 200)) as terminal:
        terminal.expect('and 15 more lines')
        assert 't19 ' in terminal.text() and 't9 ' not in terminal.text()
        node.stop()
        terminal.expect('nobody listens')
        node.start()
        kraft.admin(node.address, 'topics', 'create', 't100', '--retry-connect', '30')
        terminal.expect('t100')


def test_rows_are_sorted_by_value(scene):
    def first_cells(line):
        return [row.split()[0] for row in scene.run(line).stdout.splitlines()[1:]]

    topics = f'topics list small large {LONG}'
    assert first_cells(f'{topics} --sort size') == first_cells(f'{topics} --sort PARTITIONS') == ['small', LONG, 'large']
    assert first_cells(f'{topics} --sort -bytes') == [row['topic'] for row in scene.json(f'{topics} --size --sort -size')] == ['large', LONG, 'small']
    for order in 'free', '-free':
        assert scene.json(f'brokers list --sort {order}')[-1]['broker'] == 3  # it is down, so the value is unknown
    assert 'one of TOPIC, PARTITIONS' in scene.run('topics list --sort colour', 2).stderr


@pytest.fixture
def idle_client(scene):
    with wire.Client(scene.nodes[0].port) as client:
        client.end_offset('small')
        yield client


def test_json_is_sorted_by_columns_that_only_the_table_has(scene, idle_client):
    for name, size in ('a', 500), ('b', 5), ('c', 50):
        scene.run(f'produce {LONG} --client-id {name}', text='x' * size)
    for command, column, key in (('topics list', 'size', 'bytes'), ('brokers list', 'uptime', 'uptime_ms'), ('clients list', 'idle', 'idle_ms'),
                                 (f'clients list {LONG}', 'latency', 'latency_us'), (f'clients list {LONG}', 'total', 'total_in')):
        for sign in '', '-':
            rows = scene.json(f'{command} --sort {sign}{column}')
            values = [row[key] for row in rows if row[key] not in (None, -1) and row.get('role') != 'reader']
            assert len(set(values)) > 1 and values == sorted(values, reverse=bool(sign)) and column not in rows[0], (command, column, rows)


def test_a_duration_is_sorted_by_its_length(scene):
    now = int(time.time() * 1000)
    scene.create_topic('aged', [[1]] * 3)
    for partition, minutes in enumerate((50, 120, 9)):
        scene.run(f'produce aged -p {partition} -f json', text=json.dumps({'value': 'v', 'timestamp': now - minutes * 60000}))
    scene.run('groups reset-offsets aged -t aged --to-earliest')
    assert re.findall(r'^aged +(\d)', scene.run('groups describe aged --sort time-lag').stdout, re.M) == ['2', '0', '1']


def test_a_table_fits_the_terminal_and_says_what_it_leaves_out(scene):
    for line in 'topics list', 'clients list --client-id ' + 'é' * 70, 'tokens list {login}', 'configs describe small --all', '--help':
        for columns in (80,) if line == '--help' else (40, 80, 120):
            shown = scene.screen(line, columns)
            assert all(len(text) <= columns or ' ' not in text for text in shown.splitlines()), shown  # but for a name that is wider by itself
    line = 'configs describe small --all'
    assert 'With --wide' in scene.screen(line, 30)
    assert scene.screen(f'{line} --wide', 30).splitlines() == scene.screen(line, 500).splitlines() == scene.run(line).stdout.splitlines()


@pytest.mark.parametrize('columns', [40, 80])
def test_a_narrow_table_has_whole_names_and_keeps_addresses_and_states(scene, columns):
    def words(line):
        """Of the table itself, without the notes below it."""
        return set(re.split('In every row:|With --wide:', scene.screen(line, columns))[0].split())

    assert LONG in words('topics list')
    scene.run(f'produce {LONG} --client-id ' + 'é' * 60, text='x')
    assert {'é' * 60, 'HOST'} <= words(f'clients list {LONG}') and 'HOST' in words('clients list')
    assert {'down', *(row['address'] for row in scene.json('brokers list'))} <= words('brokers list')
    assert {'idle', 'Empty', 'LAG', 'TIME', 'OUTLOOK'} <= words('groups list')
    assert {'STATE', 'LEADER', 'SYNC'} <= words('topics describe small')
    assert {'User:alice', 'small'} <= words('acls list')
    addresses = [row['address'] for row in scene.json('quorum describe')['replicas'] if row['role'] != 'observer']
    assert {address.removeprefix('CONTROLLER://') for address in addresses} <= words('quorum describe')
    assert all(address.startswith('CONTROLLER://') and address in scene.run('quorum describe').stdout for address in addresses)


def test_one_long_name_takes_a_line_and_no_columns_from_the_others(scene):
    head, name, rest, short = scene.screen(f'topics list {LONG} small', 80).splitlines()
    assert head.split() == scene.run('topics list').stdout.splitlines()[0].split() and name == LONG
    assert rest[head.index('PARTITIONS')].isdigit() and short[head.index('PARTITIONS')].isdigit()


def test_a_number_after_wait_is_a_broker_only_where_it_was_one(scene):
    for arguments, brokers, warns in [('3 --wait 2', '3,2', True), ('--wait 2 3', '2,3', True), ('--wait 3', '3', False), ('-wy 3', '3', False),
                                      ('3 --wait=2', '3', False), ('3 --wait 2m', '3', False), ('3 2 --wait', '3,2', False)]:
        done = scene.run(f'brokers drain {arguments} --dry-run -o json')
        assert (json.loads(done.stdout)['goal'], '--wait=2' in done.stderr) == (f'drain broker {brokers}', warns)
    status, shown = at_terminal(scene[1], 'n\n', 'brokers', 'drain', '3', '--wait', '2')
    assert status == 1 and 'Continue?' in shown and not scene.json('brokers describe 2')['drained']
    for arguments in 'small --wait 0', 'small 0 --wait 5':
        assert scene.json(f'partitions move {arguments} --to 2 --dry-run')['moves'][0]['partition'] == 0
    scene.run('brokers drain 2 --wait=soon', 2)


def test_a_wait_for_moves_ends_at_its_limit(scene):
    scene.create_topic('slow', [[1]])
    scene.run('produce slow', text=('x' * 900_000 + '\n') * 8)
    assert 'the moves go on' in scene.run('partitions move slow 0 --to 2 --throttle 1000 --wait 1', 1).stderr
    assert 'would cancel the plan with 1 move left' in scene.run('rebalance cancel --dry-run').stdout
    assert scene.json('rebalance pause')['state'] == 'paused'
    scene.run('rebalance cancel')


def test_a_terminal_is_asked_before_a_group_skips_records(scene):
    status, shown = at_terminal(scene[1], 'n\n', 'groups', 'reset-offsets', 'idle', '--all-topics', '--to-latest')
    assert status == 1 and 'skip 2 records' in shown and scene.committed('idle', 'small') == 0


def test_more_partitions_move_keys_for_good(scene):
    scene.run('topics create stock -p 3 -r 1 -c kraft.protected=true')
    for line, share in ('topics alter stock -p 30', 90), ('topics alter stock -p 5', 80), ('apply new.yaml', 75):
        (answer,) = scene.json(f'{line} --dry-run')['destroys']
        assert f'about {share} % of its keys' in answer['text'] and answer['undo_ms'] == 0 and 'cannot be undone' in answer['undo']
    assert at_terminal(scene[1], 'n\n', 'topics', 'alter', 'stock', '-p', '30')[0] == 1
    assert scene.run('topics alter stock -p 4').stdout == 'changed stock: 4 partitions\n'


def test_a_pipe_has_the_lines_of_earlier_releases(scene):
    assert scene.run('topics list --ids').stdout.splitlines()[0].split() == ['TOPIC', 'PARTITIONS', 'REPLICAS', 'SIZE', 'ID']
    assert scene.names['disk'] in scene.run('brokers describe 1').stdout.splitlines()[2]
    for is_restless in False, False, True:
        with group_wire.Member(group_wire.coordinator(scene.nodes, 'piped').port, 'piped') as member:
            member.join_alone()
            member.commit('small', 1)
            member.call(13, 0, wire.string('piped') + wire.string(member.id))  # LeaveGroup
        done = scene.run('groups describe piped')
        assert [line.split()[0] for line in done.stdout.splitlines()] == ['group', 'TOPIC', 'small']
        assert bool(done.stderr) == ('6 rebalances' in done.stderr) == is_restless
    assert '6 rebalances' in scene.screen('groups describe piped', 200)


def test_a_refused_alteration_changes_nothing(scene):
    scene.run('topics create whole -p 2 -r 1')
    before = scene.json('topics describe whole')
    for wrong in '-p 4 -c retension.ms=1', '-p 4 -r 7', '-r 7 -c retention.ms=1d', '-p 1 -c retention.ms=1d':
        assert scene.run(f'topics alter whole {wrong} --dry-run', 1).stdout == ''
        assert 'nothing was changed' in scene.run(f'topics alter whole {wrong}', 1).stderr
    for wrong in 'configs: {retension.ms: 1}', 'configs: {segment.bytes: 1}', 'replicationFactor: 7':
        assert 'nothing was changed' in scene.run('apply -', None, f'topics: [{{name: whole, partitions: 4, {wrong}}}]').stderr
    assert scene.json('topics describe whole') == before
    scene.run('topics alter whole -p 3 -r 2 -c retention.ms=30d --wait')
    sites.until('the replicas', lambda: [len(p['replicas']) for p in scene.json('topics describe whole')[0]['partitions']] == [2] * 3)


def test_a_refused_trim_destroys_nothing(scene):
    scene.run('topics create compacted -p 1 -r 1 -c cleanup.policy=compact')
    scene.run('produce compacted --key-separator :', text='k:v\n')
    for line in 'topics trim small -p 0 --before 999', 'topics trim compacted -p 0 --before 1':
        preview = scene.run(f'{line} --dry-run', 1)
        assert (preview.stdout, preview.stderr) == ('', scene.run(line, 1).stderr)


def test_the_preview_of_an_undo_does_not_read_as_done(scene):
    assert 'Nothing has changed yet. After the undo: Topic gone has' in scene.run('undo {entry} --dry-run').stdout


def test_nouns_share_their_verbs_and_json_keys(scene):
    scene.run('quorum status')
    scene.run('quotas delete --user alice --dry-run')
    assert all(row['free_bytes'] == row['usable_bytes'] for row in scene.json('log-dirs list --broker 1'))
    assert all(row['broker'] == row['node'] for row in scene.json('cluster')['nodes'])
