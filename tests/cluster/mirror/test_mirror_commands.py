# SPDX-License-Identifier: Apache-2.0
"""What kraft-admin, the console and the metrics say about mirrors."""
import json
import select
import shutil
import socket
import subprocess

import browser
import kraft
import monitoring
import pytest
import sites
from sites import until, wait_equal

CREATE = ('create', 'm', '--source', '127.0.0.1:1', '--topics', 't')


@pytest.mark.parametrize(('args', 'status', 'message'), [
    (('create', 'm', '--topics', 't'), 2, '--source is needed'),
    ((*CREATE, '--throttle', 'fast'), 2, 'bytes per second'),
    ((*CREATE, '--config', 'retention.ms'), 2, 'KEY=VALUE'),
    ((*CREATE, '--config', 'no.such.key=1'), 1, 'no.such.key'),
    ((*CREATE, '--exclude', '('), 1, 'exclude'),
    (('alter', 'm'), 2, 'name a setting'),
    (('alter', 'm', '--keep', '--unset', 'keep'), 2, 'given twice'),
    (('pause', 'm'), 1, 'no mirror'),
    (('status', 'm'), 1, 'the cluster that holds the copies'),
    (('promote', 'm', '--force'), 1, 'no mirror'),
])
def test_a_wrong_command_says_what_is_wrong(west, args, status, message):
    done = west.admin('mirror', *args, check=False)
    assert (done.returncode, done.stdout) == (status, '') and message in done.stderr
    assert 'm' not in [row['mirror'] for row in json.loads(west.admin('mirror', 'status', '-o', 'json', check=False).stdout)]


def test_a_failed_login_shows_at_once_and_alter_mends_it(east, west):
    east.create_topic('login', [[1]])
    secure = f'{kraft.HOST}:{east[1].ports["SECURE"]}'
    done = west.admin('mirror', 'create', 'login', '--source', secure, '--topics', 'login', '--credentials', 'wrong')
    assert done.stdout == 'created mirror login\n' and 'warning' in done.stderr and 'wrong-secret' not in done.stderr
    assert west.admin('mirror', 'status', 'login', check=False).returncode == 1
    west.admin('mirror', 'alter', 'login', '--credentials', 'east', '--throttle', '5MB', '-c', 'retention.ms=1000')
    wait_equal(east, west, 'login')
    west.admin('mirror', 'alter', 'login', '--unset', 'throttle', '--delete-config', 'retention.ms')
    assert west.status('login')['settings'] == {'source': secure, 'topics': 'login', 'credentials': 'east'}
    line = [kraft.tool('kraft-admin'), '--help=complete', '-b', west.bootstrap, 'mirror', 'pause', 'log']
    assert subprocess.run(line, capture_output=True, text=True, check=True).stdout.split() == ['login']


def test_credentials_go_only_to_the_hosts_that_the_file_lists(west):
    with socket.create_server(('127.0.0.1', 0)) as other:
        source = f'localhost:{other.getsockname()[1]}'
        done = west.admin('mirror', 'create', 'other', '--source', source, '--topics', 'other', '--credentials', 'east')
        assert 'does not list localhost in kraft.mirror.east.hosts' in done.stderr
        assert select.select([other], [], [], 0)[0] == []
    west.admin('mirror', 'delete', 'other')


def test_a_switch_that_would_leave_a_topic_out_changes_nothing(east, west):
    east.create_topic('narrow', [[1]])
    west.mirror('narrow', east)
    wait_equal(east, west, 'narrow')
    west.admin('mirror', 'alter', 'narrow', '--topics', 'none')
    assert 'nothing was changed: topic narrow no longer matches' in west.admin('mirror', 'reverse', 'narrow', check=False).stderr
    east.write('narrow', b'still writable')


def test_a_paused_mirror_lists_the_topics_and_partitions_that_it_lacks(east, west):
    east.create_topic('idle', [[1]])
    west.mirror('idle', east)
    west.admin('mirror', 'pause', 'idle')
    east.create_topic('idle-new', [[1]])
    east.admin('topics', 'alter', 'idle', '-p', '2')
    lines = {'new topics, because of the pause: idle-new', 'new partitions of these topics, because of the pause: idle'}
    until('both lines', lambda: lines <= set(west.status('idle')['not_copied']))
    west.admin('mirror', 'resume', 'idle')
    until('neither line', lambda: not lines & set(west.status('idle')['not_copied']))


def test_a_paused_mirror_copies_nothing_and_only_a_promoted_one_can_be_deleted(east, west):
    east.create_topic('pause', [[1]])
    west.mirror('pause', east)
    west.admin('mirror', 'pause', 'pause')
    west.wait_partition('pause', 'pause', state='paused')
    east.write('pause', b'later')
    assert west.wait_partition('pause', 'pause', state='paused')['end_offset'] == 0
    assert 'still read-only' in west.admin('mirror', 'delete', 'pause', check=False).stderr
    west.admin('mirror', 'resume', 'pause')
    assert west.admin('mirror', 'promote', 'pause', '--quiet-for', '0').stdout.startswith('promoted mirror pause: 1 of 1 partition can be written\n')
    west.admin('mirror', 'delete', 'pause')
    west.write('pause', b'own')
    assert 'mirror=pause action=promote' in west[1].log_tail(1000)
    assert west.values('pause') == ['later', 'own']


def test_the_lag_shows_in_records_and_seconds(east, west):
    east.create_topic('lag', [[1]])
    east.write('lag', *[b'v' * 500_000] * 12)
    west.mirror('lag', east, '--throttle', '1KB')

    def behind(row):
        return row['lag_records'] and row['lag_ms'] and row['lag_ms'] >= 1000
    row = until('lag', lambda: next(filter(behind, west.status('lag')['partitions']), None))
    assert row['lag_records'] == 12 - row['end_offset'] and row['source_end_offset'] == 12
    assert 'TIME-LAG' in west.admin('mirror', 'status', 'lag', 'lag', check=False).stdout
    assert any(behind(m) for m in json.loads(west.admin('health', '-o', 'json', check=False).stdout)['mirrors'] if m['mirror'] == 'lag')
    monitoring.until('lag in the console', lambda: any(map(behind, monitoring.rows(west[1], 'mirrored', topic='lag'))))
    assert any(behind(m) for m in monitoring.rows(west[1], 'mirrors') if m['mirror'] == 'lag')
    metrics = monitoring.Metrics(west[1])
    assert all(metrics.values(f'kraft_mirror_lag_{unit}', mirror='lag', topic='lag')[0] >= 1 for unit in ('records', 'seconds'))

    done = west.admin('mirror', 'promote', 'lag', '--wait', '0', check=False)
    assert done.returncode == 1 and 'not promoted yet' in done.stderr
    outcome, = west.promote('lag', '--force')['partitions']
    assert outcome['missing_records'] == 12 - outcome['fork_offset'] > 0


@pytest.mark.slow
def test_a_copy_that_the_throttle_keeps_from_asking_is_not_taken_for_whole(east, west):
    east.create_topic('held', [[1]])
    west.mirror('held', east, '--throttle', '1KB')
    east.write('held', b'v' * 500_000)
    west.wait_partition('held', 'held', end_offset=1)
    east.write('held', b'unnoticed')
    until('lag', lambda: west.status('held')['lag_ms'] >= 2500)
    west.admin('mirror', 'alter', 'held', '--unset', 'throttle')
    west.wait_partition('held', 'held', end_offset=2, lag_ms=0)


def test_writes_to_the_source_after_a_promotion_are_reported(east, west):
    east.create_topic('ahead', [[1]])
    west.mirror('ahead', east)
    west.promote('ahead')
    east.write('ahead', b'stray', b'stray')
    until('the warning', lambda: 'mirror ahead: the old source has 2 records' in west.admin('health', check=False).stdout)
    monitoring.until('the problem', lambda: any('old source' in problem for problem in monitoring.problems(west[1])))
    monitoring.until('the metric', lambda: monitoring.Metrics(west[1]).values('kraft_mirror_source_ahead_records', mirror='ahead') == [2])
    monitoring.until('the alert', lambda: monitoring.Metrics(west[1]).values('kraft_mirror_writable_twice_topics', mirror='ahead') == [1])
    assert west.offset('ahead', sites.LATEST) == 0


@pytest.mark.extended
@pytest.mark.skipif(not shutil.which('chromedriver'), reason='chromedriver is not installed')
def test_the_console_draws_the_mirrors(east, west, background, tmp_path):
    east.create_topic('drawn', [[1]])
    east.write('drawn', b'v')
    west.mirror('drawn', east)
    with browser.Browser(background) as page:
        page.call('/url', url=f'http://{kraft.HOST}:{west[1].http_port}/')
        monitoring.until('the link', lambda: page.evaluate('!document.getElementById("mirrors-link").hidden'))
        page.click('#mirrors-link')
        monitoring.until('the tables', lambda: 'drawn|mirroring' in '|'.join(page.texts('#table-mirrors td'))
                         and 'drawn|0|drawn|copying|1|1|1|0' in '|'.join(page.texts('#table-mirrored td')))
        for width in (360, 800, 1440):
            page.emulate(width, 'light')
            page.screenshot(tmp_path / f'mirrors-{width}.png')
            assert page.fits()
