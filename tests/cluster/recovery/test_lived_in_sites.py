# SPDX-License-Identifier: Apache-2.0
"""The guide's switchover, drill, failover and failback, on the lived-in cluster and its lagging standby."""
import copy

import pytest
from lived_in import MIRROR, PARTITIONS, PLAIN, READERS, TIERED
from sites import until

pytestmark = pytest.mark.slow


def test_a_planned_switchover_waits_for_the_standby_and_so_does_the_way_back(life):
    life.west.admin('mirror', 'resume', MIRROR)
    life.switch_to(life.west)
    life.check()
    life.switch_to(life.east)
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
    east.entry('a failback cut')
    for line in east.admin('history', '--wide').stdout.splitlines():
        if 'a failback cut' in line:
            east.admin('undo', line.split()[0], '--yes', timeout=120)
            east.admin('accept', line.split()[0], '--yes')
    for topic, values in tails.items():
        life.work.written[topic] += values
    life.work.prices = prices | life.work.prices
    life.switch_to(east)
    life.check()
