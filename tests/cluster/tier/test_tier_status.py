# SPDX-License-Identifier: Apache-2.0
"""What kraft-admin, the metrics and the console say about tiered storage."""
import json
import re
import shutil
import time
from pathlib import Path

import browser
import kraft
import monitoring
import pytest
import wire
from monitoring import Metrics, get, problems, rows

REMOTE = 'kafka_server_brokertopicmetrics_remote'
SETTINGS = {'kraft.remote.log.upload.interval.ms': -1, 'log.retention.check.interval.ms': 100, 'remote.log.manager.task.interval.ms': 100,
            'remote.log.manager.task.retry.backoff.ms': 50, 'remote.log.manager.task.retry.backoff.max.ms': 100}
TIERED = [('remote.storage.enable', 'true'), ('retention.ms', '-1'), ('segment.bytes', str(1 << 20)), ('local.retention.bytes', '1')]
BATCH = wire.batch([bytes(600000)], time=int(time.time() * 1000))  # needs a segment of its own, and is too young to close it


def until(what, condition):
    return kraft.wait_for(what, condition, 60, 0.1)


def status(node, *arguments):
    done = kraft.admin(node.address, 'tier', 'status', *arguments, '-o', 'json', check=False)
    report = json.loads(done.stdout)
    assert done.returncode == bool(report['problems'])
    return report


def shows(table, **wanted):
    return any(row.items() >= wanted.items() for row in table)


def metrics_with(node, name, condition):
    """A scrape in which the one series of this name meets the condition. A partition that is busy may be missing from others."""
    def scrape():
        m = Metrics(node)
        return m.values('kraft_tier_local_bytes') and all(map(condition, m.values(name))) and m
    return until(name, scrape)


def write(node, batches):
    with wire.Client(node.port) as client:
        for _ in range(batches):
            assert client.produce('orders', BATCH)[0] == wire.NONE


def start(cluster, settings):
    node = monitoring.single(cluster, settings | SETTINGS)
    with wire.Client(node.port) as client:
        assert client.create_topics(['orders'], configs=TIERED)[0][1] == client.create_topics(['plain'])[0][1] == wire.NONE
    until('a leader', lambda: status(node)['partitions'])
    return node


def test_sizes_lag_and_errors_are_shown(cluster, s3):
    node, size = start(cluster, s3.settings()), len(BATCH)
    write(node, 3)
    until('uploads', lambda: shows(status(node, 'orders')['partitions'], state='tiered', start_offset=0, local_start_offset=2, remote_end_offset=2,
                                   end_offset=3, local_bytes=size, remote_bytes=2 * size, remote_segments=2, pending_bytes=0, lag_ms=0))
    tables = re.compile(r'1 +ok +s3://tier .*orders +1 +tiered +600\.\d kB +1\.2 MB +2 ', re.S)
    until('the tables', lambda: tables.search(kraft.admin(node.address, 'tier', 'status').stdout))
    assert status(node, 'plain')['partitions'] == []
    with wire.Client(node.port) as client:
        until('a remote record', lambda: client.fetch('orders', 0, max_wait=100)[2][0][3])
    m = metrics_with(node, f'{REMOTE}copybytes_total', lambda copied: copied == 2 * size)
    assert m.values(f'{REMOTE}logsizebytes', topic='orders') == m.values(f'{REMOTE}logsizebytes', topic='') == [2 * size]
    assert m.values('kraft_tier_local_bytes') == m.values(f'{REMOTE}fetchbytes_total') == [size]
    assert m.values('kraft_tier_store_bytes_total', operation='put')[0] > 2 * size and m.values('kraft_tier_store_errors_total') == [0] * 4
    shipped = ''.join(Path(kraft.TOP, 'deploy/monitoring', name).read_text() for name in ('alerts.yml', 'dashboard.json'))
    assert set(re.findall(rf'(?:kraft_tier_|{REMOTE})\w+', shipped)) <= set(m.series)
    until('the console', lambda: shows(rows(node, 'tiers'), topic='orders', state='tiered', size=size, remote_size=2 * size))
    until('the topics', lambda: [row['remote_size'] for row in rows(node, 'topics', sort='topic')] == [2 * size, None])
    until('the total', lambda: get(node, '/api/v1/overview')['totals']['remote_size'] == 2 * size)

    outage = s3.fail(404, 'NoSuchBucket')
    write(node, 2)
    until('the failure', lambda: shows(status(node)['topics'], state='failing', pending_bytes=2 * size, pending_segments=2))
    report = status(node)
    assert report['brokers'][0]['state'] == 'failing' and 'the bucket does not exist' in report['problems'][0]
    m = metrics_with(node, 'kraft_tier_upload_lag_seconds', lambda lag: lag >= 1)
    assert m.values('kraft_tier_failing_partitions') == [1] and sum(m.values('kraft_tier_store_errors_total')) > 0
    assert m.values(f'{REMOTE}copylagbytes', topic='orders') == [2 * size]
    until('the problem', lambda: {'Broker 1 gets errors from the object store', 'Tiered storage fails for 1 partition'} <= set(problems(node)))

    outage.release()
    until('the recovery', lambda: shows(status(node)['topics'], state='tiered', remote_segments=4, pending_bytes=0, lag_ms=0))


def test_a_stop_does_not_wait_for_the_store(cluster, s3):
    upload = s3.hold(method='PUT', pattern=r'\.segment')
    node = start(cluster, s3.settings() | {'kraft.store.timeout.ms': 3600000})
    write(node, 2)
    until('an upload', lambda: upload.hits)
    node.stop()


def test_turning_off_does_not_wait_for_the_store(cluster, s3):
    upload = s3.hold(method='PUT', pattern=r'\.segment')
    node = start(cluster, s3.settings() | {'kraft.store.timeout.ms': 3600000})
    write(node, 2)
    until('an upload', lambda: upload.hits)
    kraft.admin(node.address, 'topics', 'alter', 'orders', '-c', 'remote.storage.enable=false', '-c', 'remote.log.delete.on.disable=true')
    until('the switch', lambda: 'tiering was turned off' in node.log_tail(1000))


@pytest.mark.parametrize('settings', [{}, {'rsm.config.storage.root': '/unused', 'rsm.config.storage.s3.bucket.name': 'b'}], ids=['none', 'invalid'])
def test_a_broker_without_a_store_says_so(cluster, settings):
    node = start(cluster, {'remote.log.storage.system.enable': 'true', **settings})
    assert shows(status(node)['brokers'], state='no store', store=None)
    until('the topic', lambda: shows(status(node)['topics'], topic='orders', state='no store', remote_bytes=0))
    until('the warning', lambda: 'all records stay on the local disks' in node.log_tail(1000))
    assert 'orders: it is tiered' in ' '.join(status(node)['problems']) and 'this broker cannot do' in node.log_tail(1000)
    assert 'orders: it is tiered' in kraft.admin(node.address, 'health').stdout
    assert Metrics(node).values('kraft_log_unmet_topics') == [1]
    until('the console', lambda: "Broker 1 cannot do what a topic's configs ask for" in problems(node))
    write(node, 2)
    until('the backlog', lambda: shows(status(node)['topics'], state='failing', pending_bytes=len(BATCH)))
    assert kraft.admin(node.address, 'health', check=False).returncode == 1


@pytest.mark.extended
@pytest.mark.skipif(not shutil.which('chromedriver'), reason='chromedriver is not installed')
def test_the_console_draws_the_tiers(cluster, background, tmp_path):
    node = start(cluster, {'remote.log.storage.system.enable': 'true', 'rsm.config.storage.root': tmp_path / 'store'})
    write(node, 3)
    with browser.Browser(background) as page:
        page.call('/url', url=f'http://{kraft.HOST}:{node.http_port}/#topic=orders')
        until('the remote size', lambda: re.fullmatch(r'1\.20?\sMB remote', ''.join(page.texts('#facts a'))))
        page.click('#facts a')
        until('the table', lambda: page.texts('#table-tiers td')[:3] == ['orders', '0', 'tiered'])
        assert 'Remote' in page.texts('#totals dt') and page.evaluate('!document.getElementById("tiers-link").hidden')
        for width in (360, 800, 1440):
            page.emulate(width, 'light')
            page.screenshot(tmp_path / f'tiers-{width}.png')
            assert page.fits()
