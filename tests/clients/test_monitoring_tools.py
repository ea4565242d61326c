# SPDX-License-Identifier: Apache-2.0
"""The files in deploy/monitoring with a real Prometheus, and the console in Chromium."""
import json
import re
import shutil
import subprocess
import time
import types
from pathlib import Path

import kraft
import monitoring
import pytest
import wire
from browser import Browser
from monitoring import AWKWARD, get, until
from verifying import fill, flip, segments, verify

pytestmark = pytest.mark.extended
FILES = Path(kraft.TOP, 'deploy', 'monitoring')


def needs(program):
    return pytest.mark.skipif(not shutil.which(program), reason=f'{program} is not installed; run deploy/setup.sh extended')


@pytest.fixture
def brokers(cluster):
    brokers = monitoring.trio(cluster)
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
def test_prometheus_fills_the_dashboard_and_alerts_on_a_stopped_broker(brokers, background, tmp_path):
    subprocess.run(['promtool', 'check', 'config', FILES / 'prometheus.yml'], check=True)
    prometheus = start_prometheus(background, tmp_path, brokers.nodes)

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


@needs('chromedriver')
def test_the_console_in_a_browser(brokers, background):
    pictures = Path(kraft.BUILD, 'test-logs')
    pictures.mkdir(exist_ok=True)
    with wire.Client(brokers[1].port) as client:
        client.create_topics([f'topic-{i}' for i in range(9)])
    with Browser(background) as page:
        page.call('/url', url=f'http://{kraft.HOST}:{brokers[1].http_port}/')
        until('the group', lambda: page.texts('#table-groups a') == [AWKWARD] and page.texts('#table-disks td'))
        for width in (360, 1400):
            for scheme in ('light', 'dark'):
                page.emulate(width, scheme)
                assert page.evaluate('[...document.querySelectorAll("html, .scroll")].every(e => e.scrollWidth <= e.clientWidth)')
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
        until('the failure', lambda: 'Broker 3 is down' in page.texts('#health a'))
        print(f'the killed broker showed after {time.monotonic() - killed:.1f} s')
        page.click('#health a[href="#partitions"]')
        until('its partitions', lambda: set(page.texts('#table-partitions .chip.critical')) == {'3'})
        assert page.call('/se/log', type='browser') == []  # no script error and no policy violation
        brokers[1].kill()
        until('the lost connection', lambda: page.texts('h1') == ['This node does not answer'])


def damage_a_sole_replica(brokers):
    fill(brokers, 'alone', [2])
    flip(segments(brokers[2], 'alone')[0])
    assert verify(brokers[1], '--topic', 'alone').returncode == 1


@needs('prometheus')
def test_prometheus_alerts_on_damage_from_before_the_first_scrape(brokers, background, tmp_path):
    damage_a_sole_replica(brokers)
    prometheus = start_prometheus(background, tmp_path, brokers.nodes)

    def alerts():
        return {(a['labels']['alertname'], a['labels']['instance'], a['state']) for a in get(prometheus, '/api/v1/alerts')['data']['alerts']}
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
    ('KraftClockAhead', 'kraft_clock_ahead_seconds', '0x9 90x9 0x9', [16], [12, 21]),
    ('KraftMemoryRefusals', 'kraft_memory_refusals_total{use="groups"}', '3x19 4x30', [21, 30], [19, 40]),
], ids=['unconfirmed', 'after-an-outage', 'old-files-after-a-restart', 'committed', 'clock', 'memory'])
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
        page.emulate(1400, 'light')
        until('the repair', lambda: page.texts('#health a') == ['Damage was repaired once'])
        page.screenshot(pictures / 'console-repaired.png')
        damage_a_sole_replica(brokers)
        until('the damage', lambda: page.texts('#health a') == ['A replica on broker 2 is damaged and has no good copy'])
        page.click('#health a')
        until('its broker', lambda: page.texts('#table-brokers td[data-label="Damaged"]') == ['0', '1', '0'])
        assert page.evaluate('[...document.querySelectorAll("html, .scroll")].every(e => e.scrollWidth <= e.clientWidth)')
        page.screenshot(pictures / 'console-damaged.png')
        assert page.call('/se/log', type='browser') == []
