# SPDX-License-Identifier: Apache-2.0
"""Problems of mirrors."""
import kraft
import sites
from cases_nodes import add_broker
from problem_cases import case


def mirrored_sites(cluster, stack, *options):
    """The source and the standby of the mirror m, which has copied one record of the topic m."""
    east = sites.Site([stack.enter_context(kraft.Cluster()).single(extra=dict(sites.SINGLE))])
    west = sites.Site([cluster.single(extra=dict(sites.SINGLE))])
    east.create_topic('m', [[1]])
    east.write('m', b'first')
    west.mirror('m', east, *options)
    sites.wait_equal(east, west, 'm')
    return east, west


@case('mirror_retrying', 'mirror_sync')
def stopped_source(cluster, operator, stack):
    east, west = mirrored_sites(cluster, stack)
    east[1].stop()
    assert 'mirror m: m-0 is retrying' in operator.sees(west[1])
    operator.follows()
    east[1].start()


@case('mirror_stopped')
def source_that_has_deleted_what_was_to_be_kept(cluster, operator, stack):
    east, west = mirrored_sites(cluster, stack, '--keep')
    west.admin('mirror', 'pause', 'm')
    west.wait_partition('m', 'm', state='paused')
    east.write('m', b'deleted', b'last')
    east.admin('topics', 'trim', 'm', '-p', '0', '--before', '2')
    west.admin('mirror', 'resume', 'm')
    assert 'has deleted records' in operator.sees(west[1])
    operator.follows()
    sites.wait_equal(east, west, 'm')


@case('mirror_writable_twice', 'mirror_source_ahead')
def producer_that_stayed_behind(cluster, operator, stack):
    east, west = mirrored_sites(cluster, stack)
    west.promote('m')
    east.write('m', b'stray')
    assert 'both here and at its old source' in operator.sees(west[1])
    operator.follows()
    west.admin('mirror', 'reverse', 'm')


@case('mirror_writable_nowhere')
def source_that_waits_for_a_promotion(cluster, operator, stack):
    east, west = mirrored_sites(cluster, stack)
    east.mirror('m', west, '--failback')
    assert 'read-only here' in operator.sees(west[1])
    operator.follows()
    west.promote('m', '--force')


@case('mirror_drill')
def drill_that_goes_on(cluster, operator, stack):
    _, west = mirrored_sites(cluster, stack)
    west.admin('mirror', 'drill', 'm')
    operator.sees(west[1])
    operator.follows()
    west.admin('mirror', 'discard', 'm')


@case('mirror_lagging')
def throttle_that_is_too_low(cluster, operator, stack):
    east, west = mirrored_sites(cluster, stack, '--throttle', '1KB')
    east.write('m', *[b'v' * 500_000] * 12)
    operator.sees(west[1])
    assert 'throttle' in operator.follows()
    west.admin('mirror', 'alter', 'm', '--unset', 'throttle')


@case('mirror_unreported')
def stopped_leader_of_a_copy(cluster, operator, stack):
    _, west = mirrored_sites(cluster, stack)
    second = add_broker(cluster, west[1], 2, sites.SINGLE).start()
    west.admin('partitions', 'move', 'm', '0', '--to', '2', '--wait')
    second.stop()
    assert 'm-0 is offline' in operator.sees(west[1])
    operator.follows()
    second.start()
