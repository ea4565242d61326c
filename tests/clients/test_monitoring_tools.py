# SPDX-License-Identifier: Apache-2.0
"""The files in deploy/monitoring with a real Prometheus, and the console in Chromium."""
import json
import re
import shutil
import signal
import subprocess
import time
import types
from pathlib import Path

import guarded
import kraft
import monitoring
import pytest
import replicated
import sasl
import share_wire
import txn_wire
import viewing
import wire
from browser import ENTER, ESCAPE, Browser
from monitoring import AWKWARD, get, until
from verifying import fill, flip, segments, verify

pytestmark = pytest.mark.extended
FILES = Path(kraft.TOP, 'deploy', 'monitoring')


def needs(program):
    return pytest.mark.skipif(not shutil.which(program), reason=f'{program} is not installed; run deploy/setup.sh extended')


@pytest.fixture
def brokers(cluster, request, tmp_path):
    """With the parameter 'tiered', they have a store and a tiered topic too."""
    tiered = getattr(request, 'param', None) == 'tiered'
    brokers = monitoring.trio(cluster, settings={'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': tmp_path / 'store'} if tiered else {})
    if tiered:
        brokers.create_topic('history', [[1, 2]], {'remote.storage.enable': 'true'})
    brokers.create_topic('orders', [[1, 2, 3], [2, 3, 1], [3, 1, 2]], {'flush.messages': 1})
    brokers.produce('orders', wire.batch(time=int(time.time() * 1000)))
    monitoring.add_awkward_group(brokers.nodes, 'orders')
    return brokers


def start_prometheus(background, directory, nodes):
    """With the shipped rules, and the shipped scrape file but for its targets and intervals."""
    targets = ', '.join(f'{kraft.HOST}:{node.http_port}' for node in nodes)
    config, replaced = re.subn(r'targets: \[.*\]', f'targets: [{targets}]', (FILES / 'prometheus.yml').read_text())
    assert replaced == 1
    (directory / 'prometheus.yml').write_text(config.replace('15s', '2s'))
    shutil.copy(FILES / 'alerts.yml', directory)
    port, = kraft.free_ports(1)
    background('prometheus', f'--config.file={directory}/prometheus.yml', f'--storage.tsdb.path={directory}/data', f'--web.listen-address={kraft.HOST}:{port}')
    until('Prometheus', lambda: monitoring.status(port, '/-/ready') == 200)
    return types.SimpleNamespace(http_port=port)


@needs('prometheus')
@pytest.mark.parametrize('brokers', ['tiered'], indirect=True)
def test_prometheus_fills_the_dashboard_and_alerts_on_a_stopped_broker(brokers, background, tmp_path):
    subprocess.run(['promtool', 'check', 'config', FILES / 'prometheus.yml'], check=True)
    prometheus = start_prometheus(background, tmp_path, brokers.nodes)
    background(kraft.tool('kraft-admin'), 'consume', 'orders', '--share-group', 'workers', '--bootstrap-server', brokers.bootstrap)

    def query(expression):
        for variable, value in (('$cluster', 'kraft'), ('$instance', '.*'), ('$__rate_interval', '1m')):
            expression = expression.replace(variable, value)
        brokers.produce('orders', wire.batch(time=int(time.time() * 1000)))
        return [found['metric'] for found in get(prometheus, '/api/v1/query', query=expression)['data']['result'] if found['value'][1] != 'NaN']

    dashboard = json.loads((FILES / 'dashboard.json').read_text())
    expressions = [target['expr'] for panel in dashboard['panels'] for target in panel.get('targets', [])]
    expressions += [re.fullmatch(r'label_values\((.*), \w+\)', v['query'])[1] for v in dashboard['templating']['list'] if v['type'] == 'query']
    for expression in expressions:
        until(f'data for {expression}', lambda: query(expression))
    assert [series['consumergroup'] for series in query('kafka_consumergroup_lag')] == [AWKWARD]
    assert not query('ALERTS{alertstate="firing"}')

    brokers[3].stop()
    kraft.wait_for('alerts', lambda: {a['alertname'] for a in query('ALERTS{alertstate="firing"}')} == {'KraftNodeDown', 'KraftBrokerFenced'}, 120, 1)
    assert query('ALERTS{alertname="KraftUnderReplicated"}')
    assert {rule['health'] for group in get(prometheus, '/api/v1/rules')['data']['groups'] for rule in group['rules']} == {'ok'}


@needs('promtool')
def test_the_alerts_of_tiered_storage_fire_only_for_lasting_trouble(tmp_path):
    errors, calls, seconds = (f'kraft_tier_store_{name}_total{{operation="get"}}' for name in ('errors', 'calls', 'seconds'))
    deletions = 'kafka_server_brokertopicmetrics_remotedeleteerrors_total'
    cases = [('KraftTierFailing', {errors: '0+1x30'}), ('KraftTierFailing', {'kraft_tier_failing_partitions{topic="t"}': '1x30'}),
             ('KraftTierFailing', {deletions: '0+2x30'}), (None, {deletions: '0x24 1x5'}),
             ('KraftTierFailing', {'kraft_tier_blocked_replicas': '1x30'}), ('KraftTopicNeedUnmet', {'kraft_log_unmet_topics': '1x30'}),
             ('KraftTierUploadsLate', {'kraft_tier_upload_lag_seconds{topic="t"}': '0+60x30'}), ('KraftTierReadsSlow', {calls: '0+10x30', seconds: '0+30x30'}),
             (None, {errors: '0x24 1x5', calls: '0+10x30', seconds: '0+1x30'}), (None, {calls: '5x30', seconds: '99x30'})]
    tests = [{'interval': '1m', 'input_series': [{'series': name, 'values': values} for name, values in series.items()],
              'promql_expr_test': [{'expr': 'count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))', 'eval_time': '30m',
                                    'exp_samples': [{'labels': f'{{alertname="{alert}"}}', 'value': 1}] if alert else []}]} for alert, series in cases]
    (tmp_path / 'tests.yml').write_text(json.dumps({'rule_files': [str(FILES / 'alerts.yml')], 'tests': tests}))
    subprocess.run(['promtool', 'test', 'rules', tmp_path / 'tests.yml'], check=True)


@needs('promtool')
def test_an_expiring_authority_alerts_with_its_name(tmp_path):
    series = {'kraft_tls_certificate_expiry_timestamp_seconds{listener="SSL"}': 300 * 86400,
              'kraft_tls_authority_expiry_timestamp_seconds{listener="SSL",subject="CN=soon"}': 3 * 86400,
              'kraft_tls_authority_expiry_timestamp_seconds{listener="HTTP",subject="CN=late"}': 30 * 86400}
    test = {'interval': '1m', 'input_series': [{'series': name, 'values': f'{end}x60'} for name, end in series.items()],
            'promql_expr_test': [{'expr': 'count by (subject) (ALERTS{alertname="KraftCertificateExpiring",alertstate="firing"})', 'eval_time': '60m',
                                  'exp_samples': [{'labels': '{subject="CN=soon"}', 'value': 1}]}]}
    (tmp_path / 'tests.yml').write_text(json.dumps({'rule_files': [str(FILES / 'alerts.yml')], 'tests': [test]}))
    subprocess.run(['promtool', 'test', 'rules', tmp_path / 'tests.yml'], check=True)


@needs('promtool')
def test_one_alert_gives_the_age_when_regular_backups_stop(tmp_path):
    def run(stopped, **more):
        series = {'kraft_problems{code="backups_stopped",severity="warning",kafka_cluster="c"}': stopped,
                  'kraft_backup_age_seconds{kafka_cluster="c"}': 3 * 86400}
        return {'interval': '1m', 'input_series': [{'series': name, 'values': f'{value}x200'} for name, value in series.items()],
                'promql_expr_test': [{'expr': 'count by (alertname) (ALERTS{alertstate="firing"})', 'eval_time': '3h',
                                      'exp_samples': [{'labels': '{alertname="KraftBackupsStopped"}', 'value': 1}] * stopped}], **more}
    rule = (FILES / 'alerts.yml').read_text().split('- alert: KraftBackupsStopped')[1]
    annotations = {key: re.search(rf'{key}: "?(.*?)"?$', rule, re.M)[1] for key in ('description', 'problems', 'runbook')}
    annotations['summary'] = 'Regular backups have stopped. The last whole one is 3d 0h 0m 0s old'
    named = {'alertname': 'KraftBackupsStopped', 'eval_time': '3h',
             'exp_alerts': [{'exp_labels': {'kafka_cluster': 'c', 'severity': 'warning'}, 'exp_annotations': annotations}]}
    (tmp_path / 'tests.yml').write_text(json.dumps({'rule_files': [str(FILES / 'alerts.yml')], 'tests': [run(0), run(1, alert_rule_test=[named])]}))
    subprocess.run(['promtool', 'test', 'rules', tmp_path / 'tests.yml'], check=True)


@needs('promtool')
def test_a_time_lag_alerts_unless_the_group_keeps_up(tmp_path):
    series = {f'kraft_consumer_group_lag_seconds{{group="{group}",topic="t",partition="0"}}': '400x20' for group in ('hourly', 'slow', 'unknown')}
    series |= {f'kraft_consumer_group_keeping_up{{group="{group}",topic="t"}}': values for group, values in (('hourly', '1x20'), ('slow', '0x20'))}
    test = {'interval': '1m', 'input_series': [{'series': name, 'values': values} for name, values in series.items()],
            'promql_expr_test': [{'expr': 'count by (group) (ALERTS{alertname="KraftConsumerLagging",alertstate="firing"})', 'eval_time': '20m',
                                  'exp_samples': [{'labels': f'{{group="{group}"}}', 'value': 1} for group in ('slow', 'unknown')]}]}
    (tmp_path / 'tests.yml').write_text(json.dumps({'rule_files': [str(FILES / 'alerts.yml')], 'tests': [test]}))
    subprocess.run(['promtool', 'test', 'rules', tmp_path / 'tests.yml'], check=True)


@needs('promtool')
def test_one_alert_names_a_slow_broker_and_none_fires_for_maintenance(tmp_path):
    def run(reason, alerts, seconds=88, **more):
        values = {f'kraft_broker_demoted{{broker="3",reason="{reason}",kafka_cluster="c"}}': 1,
                  'kraft_demoted_behind_bytes{broker="3",kafka_cluster="c"}': 63000000,
                  'kraft_demoted_write_stop_seconds{broker="3",kafka_cluster="c"}': seconds,
                  'kafka_server_replicamanager_underreplicatedpartitions{kafka_cluster="c"}': 12,
                  'kafka_controller_kafkacontroller_preferredreplicaimbalancecount{kafka_cluster="c"}': 4,
                  'kafka_controller_kafkacontroller_activecontrollercount{kafka_cluster="c"}': 1,
                  'kraft_problems{code="under_replicated_partitions",kafka_cluster="c"}': int('KraftUnderReplicated' in alerts)}
        return {'interval': '1m', 'input_series': [{'series': name, 'values': ' '.join([str(value)] * 41)} for name, value in values.items()],
                'promql_expr_test': [{'expr': 'count by (alertname) (ALERTS{alertstate="firing"})', 'eval_time': '40m',
                                      'exp_samples': [{'labels': f'{{alertname="{alert}"}}', 'value': 1} for alert in alerts]}], **more}
    rule = (FILES / 'alerts.yml').read_text().split('- alert: KraftBrokerDemoted')[1]
    annotations = {key: re.search(rf'{key}: "?(.*?)"?$', rule, re.M)[1] for key in ('description', 'problems', 'runbook')}
    annotations['summary'] = 'Broker 3 is demoted and 63MB behind. If another broker died, writes would stop for 88 s'
    named = {'alertname': 'KraftBrokerDemoted', 'eval_time': '2m',
             'exp_alerts': [{'exp_labels': {'broker': '3', 'kafka_cluster': 'c', 'severity': 'warning'}, 'exp_annotations': annotations}]}
    unknown = json.loads(json.dumps(named).replace('88 s', 'an unknown time'))
    tests = [run('maintenance', []), run('maintenance', ['KraftUnderReplicated']),
             run('network', ['KraftBrokerDemoted', 'KraftUnderReplicated'], seconds='NaN', alert_rule_test=[unknown]),
             run('network', ['KraftBrokerDemoted', 'KraftUnderReplicated'], alert_rule_test=[named])]
    (tmp_path / 'tests.yml').write_text(json.dumps({'rule_files': [str(FILES / 'alerts.yml')], 'tests': tests}))
    subprocess.run(['promtool', 'test', 'rules', tmp_path / 'tests.yml'], check=True)


@needs('promtool')
def test_a_used_up_margin_alerts_unless_somebody_chose_it_or_restarts_nodes(tmp_path):
    def run(state, fires, starts='0x60', **more):
        series = {f'kraft_survival{{failure="{failure}",state="{each}",kafka_cluster="c"}}': f'{int(each == state)}x60'
                  for failure in ('node_loss', 'machine_loss') for each in {state, 'degraded'}}
        series |= {'process_start_time_seconds{job="kraft",kafka_cluster="c"}': starts, **more}
        return {'interval': '1m', 'input_series': [{'series': name, 'values': values} for name, values in series.items()],
                'promql_expr_test': [{'expr': 'count(max_over_time(ALERTS{alertname="KraftNoFailureToSpare",alertstate="firing"}[1h]))',
                                      'eval_time': '1h', 'exp_samples': [{'labels': '{}', 'value': 1}] if fires else []}]}
    tests = [run('degraded', True), *(run(state, False) for state in ('yes', 'partly', 'growing', 'no')),
             run('degraded', False, starts='0x19 1200x19 2400x20'),
             run('degraded', False, **{'kraft_broker_demoted{reason="maintenance",kafka_cluster="c"}': '1x60'})]
    (tmp_path / 'tests.yml').write_text(json.dumps({'rule_files': [str(FILES / 'alerts.yml')], 'tests': tests}))
    subprocess.run(['promtool', 'test', 'rules', tmp_path / 'tests.yml'], check=True)


@needs('chromedriver')
def test_the_console_marks_no_replica_of_a_move_as_missing(brokers, background):
    brokers.create_topic('moved', [[1, 2]])
    for _ in range(30):
        brokers.produce('moved', wire.batch([b'x' * 100_000]))
    kraft.admin(brokers.bootstrap, 'partitions', 'move', 'moved', '0', '--to', '1,3', '--throttle', '1kB')
    with Browser(background) as page:
        page.call('/url', url=f'http://{kraft.HOST}:{brokers[1].http_port}/')
        until('the topic', lambda: 'moved' in page.texts('#table-topics td:first-child'))
        page.click('#table-topics a[href*="moved"]')
        until('the new replica', lambda: sorted(page.texts('#table-partitions .chip')) == ['1', '2', '3'])
        assert page.texts('#table-partitions .state') == ['healthy'] and not page.texts('#table-partitions .chip.critical')


@needs('chromedriver')
def test_the_console_in_a_browser(brokers, background):
    pictures = Path(kraft.BUILD, 'test-logs')
    pictures.mkdir(exist_ok=True)
    with wire.Client(brokers[1].port) as client:
        client.create_topics([f'topic-{i}' for i in range(9)])
    with Browser(background) as page:
        page.call('/url', url=f'http://{kraft.HOST}:{brokers[1].http_port}/')
        until('the group', lambda: page.texts('#table-groups a') == [AWKWARD] and page.texts('#table-disks td'))
        for width in (360, 800, 1440):
            for scheme in ('light', 'dark'):
                page.emulate(width, scheme)
                assert page.fits()
                page.screenshot(pictures / f'console-{width}-{scheme}.png')

        page.click('#table-topics .foot button:last-child')
        until('the second page', lambda: page.texts('#table-topics td:first-child') == ['topic-7', 'topic-8', '__consumer_offsets'])
        page.click('#table-topics th.number button')
        until('sorted topics', lambda: page.texts('#table-topics td:first-child')[:2] == ['__consumer_offsets', 'orders'])
        page.click('#table-groups a')
        until('the member', lambda: page.texts('#table-members td:first-child') == [AWKWARD])
        assert page.texts('bdi') == [AWKWARD] and not page.texts('img')

        brokers[3].kill()
        killed = time.monotonic()
        until('the failure', lambda: any(text.startswith('Broker 3 is down, so') and 'under-replicated' in text for text in page.texts('#health a')))
        print(f'the killed broker showed after {time.monotonic() - killed:.1f} s')
        page.click('#health a[href="#partitions"]')
        until('its partitions', lambda: set(page.texts('#table-partitions .chip.critical')) == {'3'})
        assert page.call('/se/log', type='browser') == []  # no script error and no policy violation
        brokers[1].kill()
        until('the lost connection', lambda: page.texts('h1') == ['This node does not answer'])


@needs('chromedriver')
def test_the_console_shows_who_is_refused_and_what_is_busy(cluster, background):
    brokers = monitoring.trio(cluster, settings=viewing.RECORDS_ON)
    for topic in 'audit', 'orders':
        brokers.create_topic(topic, [[1, 2, 3], [2, 3, 1]], {'max.message.bytes': 2000})
    with Browser(background) as page, monitoring.Named(brokers[1].port, '<b>x</b>\x1b[2J\u202e') as client:
        def first(table, label):
            client.produce('orders', wire.batch([b'v'] * 10))
            client.produce('orders', wire.batch([b'v' * 5000]))
            return ''.join(page.texts(f'#table-{table} td[data-label="{label}"]')[:1])
        page.emulate(1440, 'light')
        visit(page, brokers[1], '')
        until('the busiest topic', lambda: first('topics', 'Topic') == 'orders')
        picture(page, 'busiest')
        for table, fragment in ('clients', 'clients'), ('writers', 'topic=orders'):
            visit(page, brokers[1], fragment)
            until('the refusal', lambda table=table: first(table, 'Last error').startswith('MESSAGE_TOO_LARGEProduce'))
            assert first(table, 'Client') == r'<b>x</b>\u001b[2J\u202etest 1.2' and not page.texts('td b')
            assert first(table, 'Records/batch') == '10' and first(table, 'Latency').endswith('s')
            assert float(first(table, 'Requests/s')) > 0 and int(first(table, 'Refused')) > 0
            picture(page, f'refused-{table}')
        assert float(first('partitions', 'Records/s')) > 0
        visit(page, brokers[1], 'brokers')
        until('the waits', lambda: first('brokers', 'Load').endswith('%') and page.texts('td[data-label="Replication wait"]')[1].endswith('s'))
        assert first('brokers', 'Uptime')[0].isdigit()
        picture(page, 'waits')


def damage_a_sole_replica(brokers):
    fill(brokers, 'alone', [2])
    flip(segments(brokers[2], 'alone')[0])
    assert verify(brokers[1], '--topic', 'alone').returncode == 1


@needs('prometheus')
def test_prometheus_alerts_on_damage_from_before_the_first_scrape(brokers, background, tmp_path):
    damage_a_sole_replica(brokers)
    prometheus = start_prometheus(background, tmp_path, brokers.nodes)

    def alerts():
        return {(a['labels']['alertname'], a['labels'].get('instance'), a['state']) for a in get(prometheus, '/api/v1/alerts')['data']['alerts']}
    instance = f'{kraft.HOST}:{brokers[2].http_port}'
    until('the alerts', lambda: {('KraftDamageFound', instance, 'firing'), ('KraftReplicaDamaged', instance, 'pending')} <= alerts())


@needs('prometheus')
def test_prometheus_alerts_on_records_that_were_set_aside(cluster, background, tmp_path):
    node = monitoring.single(cluster)
    Path(node.data, 't-0').mkdir()
    for reason in ('committed', 'unconfirmed'):
        Path(node.data, 't-0', f'{0:020}.{reason}-1.cutoff').write_bytes(wire.batch())
    kraft.admin(node.address, 'configs', 'alter', '--broker', '1', '--set', 'kraft.log.cutoff.max.bytes=100000')  # makes it look
    prometheus = start_prometheus(background, tmp_path, [node])
    until('the alerts', lambda: {'KraftCommittedRecordsSetAside'}
          <= {a['labels']['alertname'] for a in get(prometheus, '/api/v1/alerts')['data']['alerts']})
    names = {a['labels']['alertname'] for a in get(prometheus, '/api/v1/alerts')['data']['alerts']}
    assert 'KraftUnconfirmedRecordsSetAside' not in names  # no election was unclean


UNCONFIRMED = 'KraftUnconfirmedRecordsSetAside', 'kraft_log_dir_set_aside_bytes{reason="unconfirmed"}'


@needs('promtool')
@pytest.mark.parametrize(('alert', 'series', 'values', 'firing', 'quiet'), [  # one value a minute; _ is a failed scrape
    (*UNCONFIRMED, '0x59 100x60', [62, 85], [59, 95]),
    (*UNCONFIRMED, '0x9 _x50 100x60', [62, 85], [95]),
    (*UNCONFIRMED, '100x49 _x10 0 100x60', [], [62, 70, 90, 91]),
    ('KraftCommittedRecordsSetAside', 'kraft_log_dir_set_aside_bytes{reason="committed"}', '_x10 100x60 0x10', [10, 70], [72]),
    ('KraftDeadLettersBlocked', 'kraft_share_group_blocked_dead_letters{group="g"}', '0x9 3x9 0x9', [13], [11, 21]),
    ('KraftClockAhead', 'kraft_clock_ahead_seconds', '0x9 90x9 0x9', [16], [12, 21]),
], ids=['unconfirmed', 'after-an-outage', 'old-files-after-a-restart', 'committed', 'dead-letters', 'clock'])
def test_when_an_alert_fires(tmp_path, alert, series, values, firing, quiet):
    checks = [{'expr': f'count(ALERTS{{alertname="{alert}", alertstate="firing"}}) or vector(0)', 'eval_time': f'{minute}m',
               'exp_samples': [{'labels': '{}', 'value': int(minute in firing)}]} for minute in firing + quiet]
    unclean = {'series': 'kafka_controller_controllerstats_uncleanleaderelections_total', 'values': '1x120'}
    (tmp_path / 'test.yml').write_text(json.dumps({'rule_files': [str(FILES / 'alerts.yml')], 'tests': [
        {'interval': '1m', 'input_series': [{'series': series, 'values': values}, unclean], 'promql_expr_test': checks}]}))
    subprocess.run(['promtool', 'test', 'rules', tmp_path / 'test.yml'], check=True)


@needs('chromedriver')
def test_the_console_shows_repairs_and_damage(brokers, background):
    pictures = Path(kraft.BUILD, 'test-logs')
    pictures.mkdir(exist_ok=True)
    kraft.admin(brokers[1].address, 'configs', 'alter', '--all-brokers', '--set', 'kraft.log.scrub.interval.ms=3000')
    fill(brokers, 'shared', [1, 2, 3])
    flip(segments(brokers[3], 'shared')[0])
    with Browser(background) as page:
        page.call('/url', url=f'http://{kraft.HOST}:{brokers[1].http_port}/')
        page.emulate(1440, 'light')
        until('the repair', lambda: page.texts('#health a') == ['Damage was repaired once'])
        page.screenshot(pictures / 'console-repaired.png')
        damage_a_sole_replica(brokers)
        until('the damage', lambda: page.texts('#health a') == ['A replica on broker 2 is damaged and has no good copy', '1 partition has only one replica'])
        page.click('#health a')
        until('its broker', lambda: page.texts('#table-damage td[data-label="Damaged"]') == ['0', '1', '0'])
        assert page.fits()
        page.screenshot(pictures / 'console-damaged.png')
        assert page.call('/se/log', type='browser') == []


def picture(page, name):
    Path(kraft.BUILD, 'test-logs').mkdir(exist_ok=True)
    page.screenshot(Path(kraft.BUILD, 'test-logs', f'console-{name}.png'))
    assert page.fits(), name


def visit(page, node, fragment):
    page.call('/url', url=f'http://{kraft.HOST}:{node.http_port}/#{fragment}')


def listed(page, column=5):
    """One column of the records, once they are read."""
    until('the records', lambda: page.evaluate('document.querySelector("#records")?.ariaBusy === "false"'))
    return page.texts(f'.record summary > :nth-child({column})')


@needs('chromedriver')
def test_the_console_shows_a_share_group(cluster, background):
    node = monitoring.single(cluster, {'group.share.record.lock.duration.ms': 60000})
    kraft.admin(node.address, 'topics', 'create', 'mail', '-p', '1')
    kraft.admin(node.address, 'produce', 'mail', input='a\nb\nc\n')
    share_wire.configure(node.port, AWKWARD, 'share.auto.offset.reset', 'earliest')
    with Browser(background) as page:
        page.emulate(1440, 'light')
        visit(page, node, '')
        until('the overview', lambda: page.texts('#table-disks td'))
        assert page.evaluate('document.querySelector("#table-shares").hidden')
        partition, = share_wire.join([node], AWKWARD, 'holder', ['mail'])
        with share_wire.ShareSession(node.port, AWKWARD, [partition], 'holder') as session:
            session.acquire()
            session.acknowledge({partition: [(0, 0, share_wire.ACCEPT), (1, 1, share_wire.RELEASE)]})
            session.acquire()
            columns = ('Lag', 'In flight', 'Redelivered')
            until('the figures', lambda: [page.texts(f'#table-shares td[data-label="{c}"]') for c in columns] == [['2'], ['2'], ['1']])
            picture(page, 'shares-overview')
            page.click('#table-shares a')
            until('the holder', lambda: page.texts('#table-members td') and page.texts('#table-shares td[data-label="Oldest held"]') == ['1'])
            until('no offsets', lambda: page.evaluate('document.querySelector("#table-offsets").hidden'))
            picture(page, 'shares')
        assert page.texts('bdi') == [AWKWARD] and not page.texts('img') and page.call('/se/log', type='browser') == []


def order(number):
    return b'{"order":%d,"id":9007199254740993,"customer":{"name":"Zo\xc3\xab","vip":%s},"items":["tea","cups"],"note":null}' % (
        number, b'true' if number % 100 == 7 else b'false')


def orders_in(page):
    return [int(re.search(r'"order":(\d+)', text)[1]) for text in listed(page)]


@needs('chromedriver')
def test_browsing_searching_and_following_records(cluster, background):
    brokers = monitoring.trio(cluster, settings=viewing.RECORDS_ON)
    brokers.create_topic('orders', [[1], [2], [3]])
    start = int(time.time() - 3600) * 1000

    def send(first):  # ten orders, each a millisecond after the one before
        brokers.produce('orders', viewing.batch([(b'order-%d' % n, order(n), [(b'trace-id', b'%08x' % n), (b'source', b'web')])
                                                 for n in range(first, first + 10)], time=start + first), first // 10 % 3)
    for first in range(0, 300, 10):
        send(first)
    with Browser(background) as page:
        page.emulate(1440, 'light')
        visit(page, brokers[1], 'topic=orders&tab=records')
        assert orders_in(page) == list(range(299, 249, -1))
        for _ in range(5):
            page.type('m')
            listed(page)
        assert orders_in(page) == list(range(299, -1, -1)) and page.evaluate('more.hidden')

        page.type('/"VIP":true' + ENTER)
        assert orders_in(page) == [207, 107, 7] and set(page.texts('mark')) == {'"vip":true'}
        assert 'searched all 300 offsets' in page.texts('#progress')[0]
        page.type(ESCAPE + 'jj' + ENTER)
        until('the formatted value', lambda: '"order": 107,\n  "id": 9007199254740993,' in ''.join(page.texts('.value pre')))
        assert page.texts('.headers dd') == ['0000006b', 'web'] and page.evaluate('document.forms[0].search.value') == '"VIP":true'
        picture(page, 'search')
        page.screenshot(Path(kraft.BUILD, 'test-logs', 'console-records.webp'))  # for the manual
        page.click('.permalink')
        until('the linked record', lambda: page.texts('.record:first-child .key pre') == ['order-107'])
        page.call('/back')
        until('the search again', lambda: orders_in(page) == [207, 107, 7])

        for fragment, expected in ((f'from=time&at={start + 285}', range(285, 300)), ('from=oldest', range(50)), ('partition=2&from=offset&at=98', (298, 299))):
            visit(page, brokers[1], f'topic=orders&tab=records&{fragment}')
            until(fragment, lambda: orders_in(page) == list(expected))
        for fragment, title in (('search=nowhere', 'Nothing matches'), ('from=offset&at=500', 'No records from offset 500 on')):
            visit(page, brokers[1], f'topic=orders&tab=records&{fragment}')
            until(title, lambda: page.texts('.blank h3') == [title])
        picture(page, 'empty')

        page.type('f')
        until('following', lambda: 'following' in page.texts('#progress')[0])
        send(300)
        send(310)
        until('the new records', lambda: orders_in(page)[:22] == list(range(319, 297, -1)))
        page.type('f')
        for width, scheme in ((1440, 'light'), (800, 'light'), (360, 'dark')):
            page.emulate(width, scheme)
            picture(page, f'records-{width}')
        assert page.call('/se/log', type='browser') == []

        page.emulate(1440, 'light')
        brokers[3].kill()
        visit(page, brokers[1], 'topic=orders&tab=records&from=oldest')
        until('the notice', lambda: 'Partition 2 is missing here' in ''.join(page.texts('#records .notice')))
        assert orders_in(page)[18:22] == [18, 19, 30, 31]


@needs('chromedriver')
def test_records_of_every_shape_stay_text(cluster, background, tmp_path):
    node = monitoring.single(cluster, viewing.RECORDS_ON)
    brokers, markup = replicated.Brokers([node]), AWKWARD.encode()
    large = b'[' + b','.join([order(1)] * 95_000) + b',"the last needle"]'
    brokers.create_topic('odd', [[1]], {'max.message.bytes': 20_000_000, 'retention.ms': -1})
    brokers.produce('odd', viewing.batch([(markup, markup, [(markup, markup)]), (b'\xff\xfe', b'caf\xe9 \x00\x01 <b>latin-1</b>' * 4, [(b'raw', b'\x80')]),
                                          (b'gone', None, []), (None, json.dumps({AWKWARD: ['\u202egnp.exe', {}]}, ensure_ascii=False).encode(), [])]))
    viewing.produce_lines(node, 'odd', large + b'\n', '--compression', 'zstd')
    producer = txn_wire.Producer([node], AWKWARD.encode('ascii', 'ignore').decode())
    assert producer.send('odd', 'taken back') == producer.end(False) == producer.send('odd', 'not decided') == wire.NONE
    with Browser(background) as page:
        page.emulate(1440, 'dark')
        page.devtools('Browser.setDownloadBehavior', behavior='allow', downloadPath=str(tmp_path))
        visit(page, node, 'topic=odd&tab=records&from=oldest')
        assert len(large) > 10_000_000 and listed(page, 4) == [AWKWARD, 'hexff fe', 'gone', 'null', 'null']
        assert '1 aborted record hidden' in page.texts('#progress')[0] and 'holds back 1 offset' in page.texts('#records .notice')[0]
        page.click('[name=all]')
        assert listed(page)[5:] == ['abortedtaken back', 'abort marker', 'undecidednot decided']
        for row in (1, 2, 4, 5):
            page.click(f'.record:nth-child({row}) summary')
        until('the start of the large value', lambda: 'These are the first 262 kB of 10.3 MB' in ''.join(page.texts('.value .notice')))
        values = page.texts('.value pre')
        assert values[0] == AWKWARD and values[1].startswith('00000000  63 61 66 e9 20 00 01 20  3c 62') and '"\\u202egnp.exe",\n    {}' in values[2]
        assert not page.texts('#records :is(img, b, script)') and page.evaluate('document.title') != '1'
        picture(page, 'shapes')
        page.click('.record:nth-child(5) .value .download')
        saved = tmp_path / 'odd-0-4-value.bin'
        until('the download', lambda: saved.exists() and saved.read_bytes() == large)
        page.type('/last needle' + ENTER)
        assert listed(page)[0].endswith('"the last needle"]') and page.texts('mark') == ['last needle']

        visit(page, node, 'transactions')
        until('the transaction', lambda: page.texts('#table-transactions .state') == ['open'])
        picture(page, 'transactions')
        visit(page, node, 'topic=odd&tab=config')
        until('the configs', lambda: '-1no limit' in page.texts('#table-configs td'))
        picture(page, 'config')
        assert page.call('/se/log', type='browser') == []


@needs('chromedriver')
def test_a_viewer_logs_in_and_needs_read(cluster, background):
    node = sasl.add_listeners(monitoring.enable(cluster.add(1), viewing.RECORDS_ON), {
        **guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS', 'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.users.plain.sasl.jaas.config': guarded.jaas(['alice', 'bob'])}, USERS='SASL_PLAINTEXT')
    node.format(cluster.cluster_id, '--standalone')
    brokers = replicated.Brokers([node.start()])
    brokers.create_topic('orders', [[1]], {'retention.ms': -1})
    brokers.produce('orders', wire.batch([b'confidential']))
    for grant in (('read', '--topic', 'orders'), ('describe', '--cluster')):
        guarded.acls(node, 'add', '--principal', 'User:alice', '--operation', *grant)

    def log_in(user, password):
        until('the form', lambda: page.evaluate('document.activeElement.name') == 'user')
        page.type(f'{user}\t{password}{ENTER}')
    with Browser(background) as page:
        page.emulate(1440, 'light')
        visit(page, node, 'topic=orders&tab=records')
        log_in('bob', 'wrong')
        until('the refusal', lambda: page.texts('#login p') == ['Wrong user name or password.'])
        picture(page, 'login')
        page.type('password' + ENTER)
        until('the denial', lambda: page.texts('.blank h3') == ['You may not see these records'])
        assert 'confidential' not in page.evaluate('document.body.innerText')
        picture(page, 'denied')
        page.click('#viewer button')
        log_in('alice', 'password')
        until('the record', lambda: page.texts('.record summary > :nth-child(5)') == ['confidential'])
        page.call('/refresh')
        assert listed(page) == ['confidential'] and page.evaluate('document.cookie') == ''
        page.click('header a[href="#acls"]')
        until('the ACLs', lambda: page.texts('#table-acls td:first-child') == ['User:alice'] * 2)
        picture(page, 'acls')
        page.click('#viewer button')
        until('the form again', lambda: page.texts('.blank h3') == ['Log in to see ACLs'])


@needs('chromedriver')
def test_a_topic_page_and_the_console_without_a_quorum(brokers, background):
    brokers.create_topic('alone', [[2]])
    with Browser(background) as page:
        page.emulate(1440, 'light')
        visit(page, brokers[1], 'topic=orders')
        until('the group', lambda: page.texts('#table-groups a') == [AWKWARD])

        def lag_grows():
            brokers.produce('orders', wire.batch([b'v'] * 100, time=int(time.time() * 1000)))
            return page.evaluate('document.querySelector("#table-groups .line")?.getBBox().height > 20')
        until('a rising trend', lag_grows)
        assert page.texts('.plot.record_rate b') != ['0/s']
        picture(page, 'topic')
        visit(page, brokers[1], 'brokers')
        until('the advice', lambda: page.texts('td[data-label="Restart"]') == ['safe', '1 partition goes offline', 'safe'])
        picture(page, 'brokers')
        visit(page, brokers[1], '')
        for node in brokers.nodes[1:]:
            node.signal(signal.SIGSTOP)
        for node in brokers.nodes[1:]:
            node.kill()
        until('the dead nodes', lambda: page.texts('td[data-label="Restart"]') == ['start it', 'start it', 'not safe now'])
        until('the warning', lambda: page.texts('#table-groups .notice:not([hidden])') and not page.texts('#table-groups .empty:not([hidden])'))
        until('the voters', lambda: page.texts('#table-quorum .state') == ['answers', 'no answer', 'no answer'] and page.texts('#totals dd')[1] == '1 / 3')
        assert page.texts('#totals dd')[-1].startswith('≥')
        picture(page, 'no-quorum')
