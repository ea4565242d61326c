# SPDX-License-Identifier: Apache-2.0
"""Producer ids, offsets, ACLs and configs belong to the site that has changed them last."""
import contextlib
import itertools
import json

import kraft
import monitoring
import pytest
import replicated
import sasl
import sites
import wire
from sites import SINGLE, Site, until, wait_equal

pytestmark = pytest.mark.slow
DESCRIBE_CONFIGS, DESCRIBE_COPIED = 32, 20060
MARKS = itertools.count(70000)


def config(site, kind, name):
    return site.admin('configs', 'describe', f'--{kind}', name).stdout


def share_configs(site, group):
    rows = json.loads(site.admin('configs', 'describe', '--group', group, '-o', 'json').stdout)
    return {row['key']: row['value'] for row in rows if row['key'].startswith('share.')}


def remembered(copy, name):
    """The bytes of the DescribeCopied response about the mirror's source."""
    source = copy.status(name)['source_cluster_id'].encode()
    with wire.Client(copy[1].port) as client:
        return client.call(DESCRIBE_COPIED, 0, bytes([0, len(source) + 1]) + source + bytes(1)).body


def principals(site, topic):
    return {row['principal'] for row in json.loads(site.admin('acls', 'list', '--topic', topic, '-o', 'json').stdout)}


def wait_listed(site, name, words):
    until(words, lambda: any(words in line for line in site.status(name).get('not_copied', [])))


def wait_whole_round(source, copy, topic):
    """A config is the first thing that a round copies, so the second one comes after all of the first one's round."""
    for mark in itertools.islice(MARKS, 2):
        source.admin('topics', 'alter', topic, '-c', f'segment.index.bytes={mark}')
        until('the mark', lambda mark=mark: str(mark) in config(copy, 'topic', topic))


def test_a_batch_of_a_namesake_from_the_other_site_is_refused_and_a_retry_is_not(east, west):
    topics = {f'namesake-{kind}': kind for kind in ('CreateTime', 'LogAppendTime')}
    for topic, kind in topics.items():
        east.create_topic(topic, [[1]], {'message.timestamp.type': kind})
    west.mirror('namesake', east)
    west.promote('namesake')
    first = wire.batch([b'first'], producer=(7, 0, 0), time=1000)
    for topic in topics:
        assert west.produce(topic, first) == west.produce(topic, first)
        with wire.Client(west[1].port) as client:
            for value, time in (b'first', 2000), (b'other', 1000):
                assert client.produce(topic, wire.batch([value], producer=(7, 0, 0), time=time))[0] == 45  # OUT_OF_ORDER_SEQUENCE_NUMBER


def test_what_was_changed_on_the_standby_stays_there_over_a_restart_and_a_reversal(east, west):
    east.create_topic('own', [[1]], {'retention.ms': 99999999999})
    east.write('own', *[b'v'] * 5)
    monitoring.commit(east.nodes, 'own', 'own', 1)
    east.admin('groups', 'reset-offsets', 'own-share', '--share', '--topic', 'own', '--to-offset', '1')
    east.admin('groups', 'alter', 'own-share', '-c', 'share.isolation.level=read_committed', '-c', 'share.delivery.count.limit=3')
    for user in 'stays', 'here', 'there':
        east.admin('acls', 'add', '--principal', f'User:{user}', '--operation', 'read', '--topic', 'own')
    west.mirror('own', east, '--acls', '--groups', 'own.*')
    until('the offset', lambda: west.committed('own', 'own') == 1)
    wait_whole_round(east, west, 'own')
    assert 'read_committed' in config(west, 'group', 'own-share')

    monitoring.commit(west.nodes, 'own', 'own', 4)
    west.admin('groups', 'reset-offsets', 'own-share', '--share', '--topic', 'own', '--to-offset', '0')
    west.admin('groups', 'alter', 'own-share', '-c', 'share.delivery.count.limit=4')
    west.admin('topics', 'alter', 'own', '-c', 'retention.ms=111111111111')
    west.admin('acls', 'remove', '--principal', 'User:here', '--yes')
    west[1].stop()
    monitoring.commit(east.nodes, 'own', 'own', 2)
    east.admin('acls', 'remove', '--principal', 'User:there', '--yes')
    east.admin('groups', 'alter', 'own-share', '--delete-config', 'share.isolation.level')
    west[1].start()
    for words in ('its offset 2 in own-0, since it has committed 4 here', 'own-share: its offset 1 in own-0, since it has committed 0 here',
                  'was set to 111111111111 here', 'limit is 3 at the source', 'User:here'):
        wait_listed(west, 'own', words)
    until('the revocation', lambda: principals(west, 'own') == {'User:stays'})
    until('the deleted config', lambda: 'read_committed' not in config(west, 'group', 'own-share'))
    assert west.committed('own', 'own') == 4
    monitoring.until('the console', lambda: any('User:here' in row['what'] for row in monitoring.rows(west[1], 'uncopied')))

    west.admin('mirror', 'reverse', 'own')
    wait_whole_round(west, east, 'own')
    until('the offset', lambda: east.committed('own', 'own') == 4)
    assert principals(east, 'own') == {'User:stays'} and '99999999999' in config(east, 'topic', 'own')
    west.admin('topics', 'alter', 'own', '-c', 'retention.ms=77777777777')
    until('the newer config', lambda: '77777777777' in config(east, 'topic', 'own'))


def test_offsets_wait_for_the_output_that_was_written_before_them(east, west):
    for topic in 'job-in', 'job-out':
        east.create_topic(topic, [[1]])
    east.write('job-in', b'a', b'b')
    west.mirror('job', east, '--groups', 'job', '--throttle', '1KB')
    wait_equal(east, west, 'job-in')
    east.write('job-out', *[b'v' * 500_000] * 12)
    monitoring.commit(east.nodes, 'job', 'job-in', 2)
    wait_listed(west, 'job', 'until job-out-0 has caught up with them: job')
    until('an offset that skips nothing', lambda: west.committed('job', 'job-in') == 0)
    west.admin('mirror', 'pause', 'job')
    east.write('job-in', b'c')
    west.wait_partition('job', 'job-in', state='paused', lag_records=1)
    west.admin('mirror', 'alter', 'job', '--unset', 'throttle')
    west.admin('mirror', 'resume', 'job')
    until('the offset', lambda: west.committed('job', 'job-in') == 2)
    assert west.offset('job-out') == 12


def test_a_group_config_follows_again_once_it_has_the_sources_value(east, west):
    east.create_topic('agreed', [[1]])
    west.admin('groups', 'alter', 'agreed', '-c', 'share.delivery.count.limit=4')
    east.admin('groups', 'alter', 'agreed', '-c', 'share.delivery.count.limit=3')
    west.mirror('agreed', east, '--groups', 'agreed')
    wait_listed(west, 'agreed', 'limit is 3 at the source')
    west.admin('groups', 'alter', 'agreed', '-c', 'share.delivery.count.limit=3')
    wait_whole_round(east, west, 'agreed')
    east.admin('groups', 'alter', 'agreed', '-c', 'share.delivery.count.limit=7')
    until('the newer value', lambda: share_configs(west, 'agreed') == {'share.delivery.count.limit': '7'})


def test_a_config_that_the_lost_source_never_sent_follows_once_it_is_home(east, west):
    east.create_topic('unsent', [[1]], {'cleanup.policy': 'compact'})
    west.mirror('unsent', east)
    wait_whole_round(east, west, 'unsent')
    west.promote('unsent', '--force')
    east.admin('topics', 'alter', 'unsent', '-c', 'cleanup.policy=delete')
    assert 'cleanup.policy=compact here, but delete at the source. Each site keeps' in west.admin('mirror', 'reverse', 'unsent').stdout
    wait_whole_round(west, east, 'unsent')
    plan = json.loads(east.admin('mirror', 'reverse', 'unsent', '-o', 'json').stdout)['plan']
    assert plan['configs'] == [{'topic': 'unsent', 'config': 'cleanup.policy', 'now': 'compact', 'then': 'delete'}]
    until('the policy', lambda: 'compact' not in config(west, 'topic', 'unsent'))


def test_a_longer_retention_that_was_never_sent_follows_after_a_failback_that_keeps(east, west):
    east.create_topic('raised', [[1]], {'retention.ms': 99999999999})
    west.mirror('raised', east)
    wait_whole_round(east, west, 'raised')
    west.promote('raised', '--force')
    east.admin('topics', 'alter', 'raised', '-c', 'retention.ms=222222222222')
    assert 'pass --keep' in west.admin('mirror', 'reverse', 'raised', check=False).stderr
    west.admin('mirror', 'reverse', 'raised', '--keep')
    wait_whole_round(west, east, 'raised')
    east.admin('mirror', 'reverse', 'raised')
    until('the retention', lambda: '222222222222' in config(west, 'topic', 'raised'))


@pytest.mark.parametrize('name,source,copy', [('shorter', 'retention.ms=-1', 'retention.ms=3600000'),
                                              ('deleting', 'cleanup.policy=compact', 'cleanup.policy=delete')])
def test_a_reversal_refuses_a_cleanup_of_the_copy_that_would_reach_the_source(east, west, name, source, copy):
    east.create_topic(name, [[1]], dict([source.split('=')]))
    west.mirror(name, east)
    wait_whole_round(east, west, name)
    west.admin('topics', 'alter', name, '-c', copy)
    refused = west.admin('mirror', 'reverse', name, check=False)
    assert refused.returncode == 1 and f'has {copy} here' in refused.stderr and 'pass --keep' in refused.stderr
    west.admin('mirror', 'reverse', name, '--keep')


def test_a_failback_ends_only_when_the_old_source_has_the_configs_and_acls(east, cluster):
    access = {key: east[1].extra[key] for key in ('authorizer.class.name', 'super.users', 'allow.everyone.if.no.acl.found')}
    west = Site([cluster.single(extra=SINGLE | access)])
    east.create_topic('whole', [[1]])
    east.admin('acls', 'add', '--principal', 'User:gone', '--operation', 'read', '--topic', 'whole')
    west.mirror('whole', east, '--acls', '--groups', 'whole')
    wait_whole_round(east, west, 'whole')
    west.promote('whole', '--force')
    assert 'promoted by force' in west.admin('mirror', 'promote', 'whole', check=False).stderr
    west.create_topic('whole-new', [[1]])
    west.admin('acls', 'remove', '--principal', 'User:gone', '--yes')
    west.admin('acls', 'add', '--principal', 'User:new', '--operation', 'read', '--topic', 'whole-new')
    west.admin('topics', 'alter', 'whole', '-c', 'segment.ms=7200001')
    west.admin('groups', 'alter', 'whole', '-c', 'consumer.session.timeout.ms=50001')
    west.admin('mirror', 'reverse', 'whole')
    assert (principals(east, 'whole'), principals(east, 'whole-new')) == (set(), {'User:new'})
    assert '7200001' in config(east, 'topic', 'whole') and '50001' in config(east, 'group', 'whole')


def test_a_config_that_a_site_refuses_keeps_a_switch_from_ending_with_0(east, cluster):
    west = Site([cluster.single(extra=SINGLE | {'group.consumer.max.session.timeout.ms': 100000})])
    east.create_topic('picky', [[1]])
    west.mirror('picky', east, '--groups', 'picky')
    wait_equal(east, west, 'picky')
    west.promote('picky', '--force')
    west.admin('groups', 'alter', 'picky', '-c', 'consumer.session.timeout.ms=90000')
    done = west.admin('mirror', 'reverse', 'picky', '--wait', '6', '--deadline', '60', check=False)
    assert done.returncode == 1 and 'has not taken over' in done.stderr and 'its configs are refused here' in done.stderr
    west.admin('groups', 'alter', 'picky', '-c', 'consumer.session.timeout.ms=50000')
    west.admin('mirror', 'reverse', 'picky')
    assert '50000' in config(east, 'group', 'picky')

    west.admin('groups', 'alter', 'picky', '-c', 'consumer.session.timeout.ms=90000')
    done = east.admin('mirror', 'promote', 'picky', '--quiet-for', '0', '--wait', '4', check=False)
    assert done.returncode == 1 and 'its configs are refused here' in done.stderr
    east.admin('groups', 'alter', 'picky', '-c', 'consumer.session.timeout.ms=55000')
    east.promote('picky')


def test_a_switch_and_back_leaves_an_inherited_config_inherited(east, cluster):
    west = Site([cluster.single(extra=SINGLE | {'log.retention.ms': 86400000})])
    east.create_topic('inherits', [[1]])
    west.mirror('inherits', east)
    wait_whole_round(east, west, 'inherits')
    west.admin('mirror', 'reverse', 'inherits')
    wait_whole_round(west, east, 'inherits')
    east.admin('mirror', 'reverse', 'inherits')
    for site, is_own in (west, True), (east, False):
        assert ('retention.ms' in json.loads(site.admin('topics', 'describe', 'inherits', '-o', 'json').stdout)[0]['configs']) == is_own


def test_a_copied_change_is_stored_in_one_batch_with_its_row(east, west):
    """Otherwise a kill between the two would make it a local change, which the source could not take back."""
    def first_batch_with(text):
        log = replicated.log_bytes(west[1].data, '__cluster_metadata')
        while text not in (batch := log[:12 + int.from_bytes(log[8:12], 'big')]) and log:
            log = log[len(batch):]
        return batch
    east.create_topic('paired', [[1]])
    west.mirror('paired', east, '--acls', '--groups', 'paired.*')
    wait_whole_round(east, west, 'paired')
    east.admin('topics', 'alter', 'paired', '-c', 'retention.ms=31415926535')
    east.admin('groups', 'alter', 'paired', '-c', 'share.record.lock.duration.ms=27182')
    east.admin('acls', 'add', '--principal', 'User:paired', '--operation', 'read', '--topic', 'paired')
    wait_whole_round(east, west, 'paired')
    for value, row in (b'31415926535', b'copied/topic/'), (b'27182', b'copied/group/'), (b'User:paired', b'copied/acl/'):
        batch = first_batch_with(value)
        assert row in batch and batch.count(value) >= 2


def test_a_topic_that_is_replaced_during_a_round_gives_the_old_copy_none_of_its_configs(cluster):
    def replace():
        east.admin('topics', 'delete', 'replaced', '--yes')
        east.create_topic('replaced', [[1]], {'retention.ms': 1234567})
    node = sasl.single(cluster, SINGLE, LINK='PLAINTEXT')
    sites.add_link(node)
    east = Site([node.start()])
    with kraft.Cluster() as other, contextlib.closing(node.link):
        west = Site([other.single(extra=SINGLE)])
        east.create_topic('replaced', [[1]])
        west.mirror('replaced', east, '--groups', '')
        wait_whole_round(east, west, 'replaced')
        node.link.before[DESCRIBE_CONFIGS] = replace
        until('the next round', lambda: 'it was created again' in str(west.status('replaced')['problems']))
        assert '1234567' not in config(west, 'topic', 'replaced')


def test_rights_and_group_configs_of_a_drill_are_taken_back_and_never_reach_the_primary(east, cluster):
    access = {key: east[1].extra[key] for key in ('authorizer.class.name', 'super.users', 'allow.everyone.if.no.acl.found')}
    west = Site([cluster.single(extra=SINGLE | access)])  # no other test has made the source follow this one
    east.create_topic('trial', [[1]])
    east.admin('groups', 'alter', 'trial-job', '-c', 'share.isolation.level=read_committed')
    for user in 'needed', 'revoked':
        east.admin('acls', 'add', '--principal', f'User:{user}', '--operation', 'read', '--topic', 'trial')
    west.mirror('trial', east, '--acls', '--groups', 'trial.*')
    wait_whole_round(east, west, 'trial')
    west.admin('mirror', 'drill', 'trial')
    east.admin('acls', 'remove', '--principal', 'User:revoked', '--yes')
    until('the revocation', lambda: principals(west, 'trial') == {'User:needed'})
    west.admin('acls', 'remove', '--principal', 'User:needed', '--yes')
    west.admin('acls', 'add', '--principal', 'User:tester', '--operation', 'write', '--topic', 'trial')
    west.admin('groups', 'alter', 'trial-job', '-c', 'share.isolation.level=read_uncommitted')
    west.admin('groups', 'alter', 'trial-other', '-c', 'share.auto.offset.reset=earliest')
    until('the row', lambda: b'revoked' in remembered(west, 'trial').replace(b'User:revoked', b''))
    with east.cut_off():
        assert 'can be promoted' in west.admin('mirror', 'discard', 'trial', '--wait', '0', check=False).stderr
        assert principals(west, 'trial') == {'User:needed'}
        assert [share_configs(west, group) for group in ('trial-job', 'trial-other')] == [{'share.isolation.level': 'read_committed'}, {}]

    west.admin('mirror', 'reverse', 'trial')
    wait_whole_round(west, east, 'trial')
    assert principals(east, 'trial') == {'User:needed'}
    assert [share_configs(east, group) for group in ('trial-job', 'trial-other')] == [{'share.isolation.level': 'read_committed'}, {}]
    west.admin('acls', 'add', '--principal', 'User:later', '--operation', 'read', '--topic', 'trial')
    until('a right from after the switch', lambda: principals(east, 'trial') == {'User:needed', 'User:later'})


def test_a_new_copy_of_one_partition_rewinds_no_share_group_and_a_deleted_group_leaves_no_row(east, west):
    east.create_topic('anew', [[1], [1]])
    east.write('anew', *[b'v'] * 5, partition=1)
    east.admin('groups', 'reset-offsets', 'anew-jobs', '--share', '--topic', 'anew', '--to-earliest')
    west.mirror('anew', east, '--groups', 'anew-jobs')
    west.wait_partition('anew', 'anew', 1, state='copying', end_offset=5)
    until('the row', lambda: b'anew-jobs' in remembered(west, 'anew'))
    west.admin('groups', 'reset-offsets', 'anew-jobs', '--share', '--topic', 'anew', '--to-latest')
    west.admin('mirror', 'recopy', 'anew', 'anew', '-p', '0')
    wait_whole_round(east, west, 'anew')
    wait_listed(west, 'anew', 'its offset 0 in anew-1, since it has committed 5 here')
    east.admin('groups', 'delete', 'anew-jobs')
    until('no row', lambda: b'anew-jobs' not in remembered(west, 'anew'))


def test_a_forced_promotion_names_the_groups_that_are_ahead_of_a_new_copy(east, west):
    for topic in 'refill-in', 'refill-out':
        east.create_topic(topic, [[1]])
    east.write('refill-in', b'in')
    for _ in range(20):
        east.write('refill-out', bytes(500000))
    monitoring.commit(east.nodes, 'refill-job', 'refill-in', 1)
    west.mirror('refill', east, '--groups', 'refill-job')
    until('the offset', lambda: west.committed('refill-job', 'refill-in') == 1)
    west.admin('mirror', 'alter', 'refill', '--throttle', '20KB')
    west.admin('mirror', 'recopy', 'refill', 'refill-out', '-p', '0')
    line = 'new copy of refill-out-0, so these groups may resume beyond what they wrote there: refill-job'
    wait_listed(west, 'refill', line)
    assert line in west.admin('mirror', 'promote', 'refill', '--force').stdout


def test_a_skip_is_counted_although_its_leader_dies_before_the_controller_answers(east, cluster):
    controller = cluster.single(node_id=9, roles='controller')
    leader = cluster.add(1, roles='broker', bootstrap=f'{kraft.HOST}:{controller.controller_port}',
                         extra=SINGLE | {'broker.session.timeout.ms': 3000})
    leader.format(cluster.cluster_id, '--no-initial-controllers')
    standby = Site([leader.start()])
    east.create_topic('counted', [[1]])
    east.write('counted', b'a')
    standby.mirror('counted', east)
    wait_equal(east, standby, 'counted')
    with east.cut_off():
        east.write('counted', b'b', b'c', b'd')
        east.admin('topics', 'trim', 'counted', '-p', '0', '--before', '3')
        controller.kill()
    until('the skip', lambda: 'records that the source has deleted' in leader.log_tail(1000))
    leader.kill()
    kraft.start_all([controller, leader])
    standby.wait_partition('counted', 'counted', start_offset=3, end_offset=4, skipped_records=2)
