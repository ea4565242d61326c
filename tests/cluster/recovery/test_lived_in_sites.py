# SPDX-License-Identifier: Apache-2.0
"""The guide's switchover, drill, failover and failback, on the lived-in cluster and its lagging standby."""
import copy
import shutil
import subprocess

import kraft
import pytest
import remote_wire
import sasl
import sites
import txn_wire
import wire
from lived_in import MIRROR, PARTITIONS, PLAIN, QUEUE, READERS, TIERED, TRANSACTIONAL
from sites import until

pytestmark = pytest.mark.slow
DESCRIBE_MIRRORS = 20030


def test_a_planned_switchover_waits_for_the_standby_and_so_does_the_way_back(life):
    life.west.admin('mirror', 'resume', MIRROR)
    life.switch_to(life.west)
    life.check()
    life.switch_to(life.east)
    life.check()


def test_a_switch_that_misses_its_deadline_is_rolled_back_and_can_be_run_again(life):
    life.west.admin('mirror', 'resume', MIRROR)
    producer = txn_wire.Producer(life.east.nodes, 'job')
    assert producer.send(TRANSACTIONAL, 'open') == 0
    done = life.west.admin('mirror', 'reverse', MIRROR, '--deadline', '3', '--yes', check=False, timeout=120)
    assert done.returncode == 1 and 'Both clusters are as they were' in done.stderr
    assert producer.end(False) == 0
    life.check()
    life.switch_to(life.west)
    life.check()


def add_links(life, site):
    """Returns the address at which the other site reaches this one through links that can be cut."""
    for node in site.nodes:
        node.stop()
        sites.add_link(sasl.add_listeners(node, {}, USERS='SASL_PLAINTEXT', LINK='PLAINTEXT'))
        life.stack.callback(node.link.close)
        node.start()
        site.wait_in_sync()
    return ','.join(node.link.address for node in site.nodes)


def set_cut(site, is_cut):
    for node in site.nodes:
        node.link.is_cut = is_cut
        node.link.before.clear()


def cut_when(site, condition):
    """Each site asks the other how far the switch is. No answer of `site` arrives once the condition holds."""
    def look(link):
        if condition():
            set_cut(site, True)
        else:
            link.before[DESCRIBE_MIRRORS] = lambda: look(link)
    for node in site.nodes:
        look(node.link)


def phase(site):
    return (site.status(MIRROR).get('switch') or {}).get('phase')


@pytest.mark.parametrize('standby', ['promoted', 'undone', 'lost'])
def test_a_link_that_fails_in_the_last_step_of_a_switch_leaves_one_site_to_write_to(life, standby):
    east, west = life.east, life.west
    west.admin('mirror', 'alter', MIRROR, '--source', add_links(life, east))
    way_back = add_links(life, west)
    west.admin('mirror', 'resume', MIRROR)
    life.wait_for_standby()
    reverse = [kraft.tool('kraft-admin'), '-b', west.bootstrap, 'mirror', 'reverse', MIRROR, '--address', way_back, '--deadline', '20', '--yes']
    cut_when(west, lambda: phase(east) == 'released')
    if standby != 'promoted':
        cut_when(east, lambda: phase(west) == 'ready')
    with subprocess.Popen(reverse, stdin=subprocess.DEVNULL) as command:
        try:
            until('the last step', lambda: phase(east) == 'released')
            until("the standby's decision", lambda: phase(west) == ('done' if standby == 'promoted' else 'undone'))
            set_cut(east, True)
            until('the alert', lambda: 'mirror_writable_nowhere' in east.admin('health', '-o', 'json', check=False).stdout)
            assert command.poll() != 0
        finally:
            command.kill()
    assert east.try_to_write(PLAIN) == wire.POLICY_VIOLATION
    if standby == 'lost':
        west.kill()
    if standby == 'promoted':
        life.site = west
    else:
        east.admin('mirror', 'promote', MIRROR, '--force', '--yes', timeout=120)
    life.check()
    if standby == 'lost':
        west.start()
    set_cut(east, False)
    set_cut(west, False)
    (east if standby == 'promoted' else west).wait_partition(MIRROR, PLAIN, state='copying')
    life.switch_to(east if standby == 'promoted' else west)
    life.check()


def test_a_drill_shows_the_copied_state_and_leaves_no_trace(life):
    west, real = life.west, life.work
    west.admin('mirror', 'resume', MIRROR)
    life.wait_for_standby()
    west.admin('mirror', 'drill', MIRROR, '--yes')
    life.site, life.work = west, copy.deepcopy(real)
    for topic in READERS:  # a drill allows no trim
        life.write(topic, 2)
        life.check_topic(topic)
    west.admin('mirror', 'discard', MIRROR, '--yes', timeout=120)
    life.site, life.work = life.east, real
    life.live()
    life.switch_to(west)
    life.check()


def test_a_site_that_is_lost_during_a_drill_fails_over_without_the_drills_writes(life):
    west = life.west
    west.admin('mirror', 'drill', MIRROR, '--yes')
    life.site, life.work = west, copy.deepcopy(life.copied)
    for topic in READERS:
        life.write(topic, 2)
        life.check_topic(topic)
    life.east.kill()
    assert west.admin('mirror', 'discard', MIRROR, '--wait', '0', '--yes', check=False).returncode == 1
    west.admin('mirror', 'promote', MIRROR, '--force', '--yes', timeout=120)
    life.work = life.copied
    life.check()


def send_tails(site):
    """Undoes and accepts each of the site's entries with tails."""
    site.entry('a failback cut')
    for line in site.admin('history', '--wide').stdout.splitlines():
        if 'a failback cut' in line:
            site.admin('undo', line.split()[0], '--yes', timeout=120)
            site.admin('accept', line.split()[0], '--yes')


def test_a_promotion_is_taken_back_and_what_the_standby_has_accepted_goes_to_the_source(life):
    west, real = life.west, life.work
    west.admin('mirror', 'promote', MIRROR, '--force', '--yes')
    fork = west.offset(TIERED)
    life.site, life.work = west, copy.deepcopy(life.copied)
    life.write(TIERED, 16)
    life.live()
    with wire.Client(west.wait_leader(TIERED).port) as client:
        until('a tail that only the store has', lambda: remote_wire.list_offset(client, TIERED, remote_wire.LOCAL_START).offset > fork)
    until('the alert', lambda: 'mirror_writable_twice' in str(west.status(MIRROR).get('problems')))
    west.admin('mirror', 'discard', MIRROR, '--force', '--yes', timeout=180)
    send_tails(west)
    for topic, values in life.work.written.items():
        real.written[topic] += [value for value in values if value not in life.copied.written[topic]]
    real.prices |= life.work.prices
    life.site, life.work = life.east, real
    life.wait_for_standby()
    life.switch_to(west)
    life.check()


def test_a_standby_skips_and_counts_the_records_that_its_source_has_deleted(life):
    east, west, topics = life.east, life.west, (TIERED, TRANSACTIONAL, QUEUE, PLAIN)
    missed = {(topic, index): east.offset(topic, partition=index) - west.offset(topic, partition=index)
              for topic in topics for index in range(PARTITIONS[topic])}
    for topic in topics:
        life.check_topic(topic)
        east.admin('topics', 'trim', topic, '--all-partitions', '--before', '-1', '--yes')
        life.work.written[topic] = []
    life.write(TIERED, 16)
    life.live()
    west.admin('mirror', 'resume', MIRROR)
    life.wait_for_standby()
    for (topic, index), count in missed.items():
        assert count > 0
        west.wait_partition(MIRROR, topic, index, state='copying', skipped_records=count)
    life.switch_to(west)
    life.check()


def test_a_partition_that_has_stopped_is_copied_anew(life):
    life.read(PLAIN, '--exit-eof')
    life.east.admin('topics', 'trim', PLAIN, '--all-partitions', '--before', '-1', '--yes')
    life.work.written[PLAIN] = []
    life.write(PLAIN, 3)
    life.west.admin('mirror', 'alter', MIRROR, '--keep')
    life.west.admin('mirror', 'resume', MIRROR)
    for index in range(PARTITIONS[PLAIN]):
        life.west.wait_partition(MIRROR, PLAIN, index, state='stopped')
        life.west.admin('mirror', 'recopy', MIRROR, PLAIN, '-p', str(index), '--yes')
    life.switch_to(life.west)
    life.check()


def test_a_lost_site_fails_over_and_back_and_its_last_records_follow(life):
    """The outage is longer than the upload interval, so the old source closes its active segment as it starts."""
    east, west = life.east, life.west
    tails = {topic: [value for value in values if value not in life.copied.written[topic]] for topic, values in life.work.written.items()}
    east.kill()
    said = west.admin('mirror', 'promote', MIRROR, '--force', '--yes').stdout
    assert 'missing' in said
    life.site, life.work, prices = west, life.copied, life.work.prices
    life.check()
    for node in east.nodes:
        node.extra['kraft.remote.log.upload.interval.ms'] = 1000
        node.write_config()
    east.start()
    east.wait_in_sync()
    until('the old source', lambda: TIERED in west.admin('mirror', 'reverse', MIRROR, '--dry-run', check=False).stdout)
    west.admin('mirror', 'reverse', MIRROR, '--yes', timeout=180)
    send_tails(east)
    for topic, values in tails.items():
        life.work.written[topic] += values
    life.work.prices = prices | life.work.prices
    life.switch_to(east)
    life.check()


def test_a_site_that_was_restored_from_an_older_disk_image_fails_back(life, tmp_path):
    """Its object store is not restored, and so has later uploads."""
    east, west = life.east, life.west
    folders = [east.controllers[0].data, *(folder for node in east.nodes for folder in (node.data, east.disk(node), east.old_disk(node)))]
    with kraft.frozen(*east.cluster.nodes):
        for number, folder in enumerate(folders):
            shutil.copytree(folder, tmp_path / str(number))
    west.admin('mirror', 'resume', MIRROR)
    life.write(TIERED, 16)
    life.live()
    life.wait_for_standby()
    east.kill()
    west.admin('mirror', 'promote', MIRROR, '--force', '--yes')
    life.site = west
    life.check()
    for node in east.nodes:
        node.reboot()
    for number, folder in enumerate(folders):
        shutil.rmtree(folder)
        shutil.copytree(tmp_path / str(number), folder)
    east.start()
    east.wait_in_sync()
    until('the old source', lambda: TIERED in west.admin('mirror', 'reverse', MIRROR, '--dry-run', check=False).stdout)
    west.admin('mirror', 'reverse', MIRROR, '--yes', timeout=180)
    life.switch_to(east)
    life.check()
