# SPDX-License-Identifier: Apache-2.0
"""kraft-admin backup in buckets that lock, keep versions or list late, and the file lists that snapshots share."""
import time

import kraft
import pytest
import s3_mock
import sites
from backups import Backup, filled, in_bucket, trim

HOUR = 3600


@pytest.fixture(scope='module')
def site():
    with kraft.Cluster() as cluster:
        yield sites.Site([cluster.single(extra=dict(sites.SINGLE))])


@pytest.fixture
def s3():
    with s3_mock.S3Mock() as mock:
        yield mock


@pytest.fixture
def backup(site, s3, tmp_path):
    return Backup(site, *in_bucket(s3, tmp_path))


def let_pass(s3, hours):
    s3.modified = {key: stored - hours * HOUR for key, stored in s3.modified.items()}


def key_of(handler):
    return handler.path.split('/', 2)[-1]


def keys(s3, part):
    return {key for key in s3.keys() if part in key}


def lock(s3, hours, code='RetentionPolicyNotMet'):
    def refuse(handler):
        if time.time() - s3.modified.get(key_of(handler), 0) < hours * HOUR:
            raise s3_mock.Refusal(403, code)
    s3.intercept(refuse, method='DELETE')


def replace_records(site, topic):
    trim(site, topic, site.write(topic, b'v')[0])


@pytest.mark.parametrize(('hours', 'step', 'keep'), [(12, 5, 1), (9 * 24, 72, 4)])
def test_a_locked_bucket_loses_what_no_lock_holds(backup, s3, site, hours, step, keep):
    """A run can delete neither its note nor its partial manifest. Every third one fails without a snapshot."""
    topic = f'locked{keep}'
    filled(site, topic)
    lock(s3, hours)
    stored = []
    for run in range(12):
        replace_records(site, topic)
        backup.create(topic)
        stored.append(set(s3.keys()))
        if run % 3 == 2:
            s3.fail(507, 'Full', method='PUT', pattern='_snapshots', times=1)
            backup.run('create', topic, status=1)
        result = backup.run('expire', '--keep-last', str(keep))
        assert 'the files stay' not in backup.said
        let_pass(s3, step)
    assert not stored[1] & set(s3.keys()) and (result['locked_snapshots'] > 0) == (hours > step * keep)
    assert len(backup.run('verify')) == result['kept']


def test_a_missing_right_to_delete_fails_the_expiry(backup, s3, site):
    filled(site, 'denied', b'v')
    for _ in range(2):
        backup.create('denied')
    lock(s3, 1, 'AccessDenied')
    backup.run('expire', '--keep-last', '1', status=1)
    assert 's3:DeleteObject' in backup.said


def fail_hours_ago(backup, s3, topic):
    """Leaves a partial manifest whose name says that it is seven hours old."""
    s3.fail(507, 'Full', method='PUT', pattern='_snapshots', times=1)
    backup.run('create', topic, status=1)
    partial, = keys(s3, '.partial')
    number, written, rest = partial.split('.', 2)
    older = f'{number}.{int(written) - 7000 * HOUR}.{rest}'
    s3.objects[older], s3.modified[older] = s3.objects.pop(partial), time.time()


def test_partial_manifests_do_not_pile_up_where_nothing_expires(backup, s3, site):
    filled(site, 'piled', b'v')
    fail_hours_ago(backup, s3, 'piled')
    counts = []
    for _ in range(3):
        site.write('piled', b'v')
        backup.create('piled')
        counts.append(len(keys(s3, '.partial')))
    assert counts == [2, 0, 0]


@pytest.mark.parametrize('is_resumed', [False, True])
def test_a_snapshot_that_is_listed_late_keeps_its_files(backup, s3, site, is_resumed):
    """A resumed run has files that are no longer young."""
    topic = f'late{is_resumed:d}'
    filled(site, topic, b'a')
    backup.create(topic)
    site.write(topic, b'b')
    if is_resumed:
        fail_hours_ago(backup, s3, topic)
    let_pass(s3, 7)
    backup.create(topic)
    late = max(keys(s3, '_snapshots'))
    snapshot = s3.objects.pop(late)
    assert backup.run('expire', '--keep-last', '1')['young_files'] == (not is_resumed)
    s3.objects[late] = snapshot
    let_pass(s3, 7)
    backup.run('expire', '--keep-last', '1')
    assert site.values(backup.restore_at(topic)) == ['a', 'b'] and not keys(s3, '.partial')


def test_the_expiry_says_when_a_bucket_keeps_versions(backup, s3, site):
    filled(site, 'versioned', b'v')
    for _ in range(3):
        backup.create('versioned')
    assert backup.run('expire', '--keep-last', '2')['kept_versions'] == 0 and 'version' not in backup.said
    s3.intercept(lambda handler: (*s3.answer(handler)[:2], {'x-amz-delete-marker': 'true'}), method='DELETE')
    assert backup.run('expire', '--keep-last', '1')['kept_versions'] == 1 and 'noncurrent versions' in backup.said


def test_a_run_names_a_shared_file_whose_object_lock_has_lapsed(backup, s3, site):
    def tell_lock(handler):
        status, body, headers = s3.answer(handler)
        until = time.strftime('%FT%T.000Z', time.gmtime(s3.modified.get(key_of(handler), 0) + 24 * HOUR))
        return status, body, headers | {'x-amz-object-lock-retain-until-date': until}
    filled(site, 'lapsed', b'old')
    s3.intercept(tell_lock, method='GET')
    backup.create('lapsed')
    oldest, = keys(s3, '.log')
    for has_lapsed in False, True:
        let_pass(s3, 20)
        site.write('lapsed', b'new')
        backup.create('lapsed')
        assert (oldest.partition('/')[2] in backup.said) == has_lapsed
    trim(site, 'lapsed', 1)
    backup.create('lapsed')
    assert 'has lapsed' not in backup.said


def test_an_expiry_counts_shared_files_that_are_older_than_the_lock(backup, s3, site):
    filled(site, 'outlived', b'old')
    lock(s3, 24)
    counts = []
    for _ in range(3):
        backup.create('outlived')
        let_pass(s3, 10)
        counts.append(backup.run('expire', '--keep-last', '9')['unprotected_files'])
    assert counts == [0, 0, 1] and 'needs 1 file of that age' in backup.said


@pytest.mark.parametrize(('status', 'code', 'passes'), [(400, 'IDPCommunicationError', True), (503, 'Busy', True), (403, 'AccessDenied', False)])
@pytest.mark.parametrize('is_renewal', [False, True])
def test_a_lookup_of_credentials_is_repeated_if_its_failure_may_pass(backup, s3, site, tmp_path, status, code, passes, is_renewal):
    topic = f'lookup{status}{is_renewal:d}'
    filled(site, topic, b'v')
    (key, (secret, _)), = s3.credentials.items()
    issued = f'<R><Credentials>{s3_mock.elements(AccessKeyId=key, SecretAccessKey=secret)}</Credentials></R>'.encode()
    if is_renewal:
        s3.intercept(lambda _: (200, issued, {}), method='POST', times=1)
        s3.fail(400, 'ExpiredToken', method='PUT', times=2)
    s3.fail(status, code, method='POST', times=1)
    s3.intercept(lambda _: (200, issued, {}), method='POST')
    settings = {name: value for name, value in s3.settings().items() if 'access.key' not in name} | {
        'kraft.store.credentials.lookup': 'web-identity', 'kraft.store.credentials.endpoint.url': s3.endpoint}
    backup.options[1].write_text(''.join(f'{name}={value}\n' for name, value in settings.items()))
    (tmp_path / 'token').write_text('token')
    backup.run('create', topic, status=0 if passes else 1, env={'AWS_ROLE_ARN': 'role', 'AWS_WEB_IDENTITY_TOKEN_FILE': str(tmp_path / 'token')})
    assert passes or code in backup.said


# ---- file lists

def write_to_each(site, topic, partitions, value):
    for partition in range(partitions):
        site.write(topic, value, partition=partition)


def test_snapshots_share_lists_of_files_and_the_expiry_deletes_unused_ones(site, tmp_path):
    backup = Backup(site, tmp_path / 'backup')
    site.create_topic('listed', [[1]] * 40)
    for run in range(7):
        write_to_each(site, 'listed', 40, b'%d' % run)
        backup.create('listed', new_records=40)
    sizes = [path.stat().st_size for path in sorted(backup.location.glob('_snapshots/*'))]
    assert max(sizes) < 1.05 * sizes[0]
    assert len(site.values(backup.restore_at('listed', backup.snapshots()[2]))) == 3 * 40
    backup.age_files()
    assert backup.run('expire', '--keep-last', '1')['files'] == 4
    assert len(site.values(backup.restore('listed'))) == 7 * 40 and backup.run('verify')[0]['intact']
    damaged = next(backup.location.glob('_lists/*'))
    damaged.write_bytes(damaged.read_bytes()[:-9])
    backup.run('verify', status=1)
    assert f'{damaged} is damaged' in backup.said
    before = backup.files()
    backup.run('expire', '--keep-last', '1', status=1)
    assert backup.files() == before
    backup.create('listed', series=2, records=7 * 40)
    backup.run('verify', '--at', 'newest')


def test_a_partial_manifest_that_has_outlasted_its_list_stops_no_expiry(backup, s3, site):
    """A lock keeps it while the list goes. Then its topic is deleted, so no kept snapshot replaces it any more."""
    filled(site, 'outlasted-kept')
    site.create_topic('outlasted', [[1]] * 40)
    lock(s3, 24)
    for hours in 10, 15:
        write_to_each(site, 'outlasted', 40, b'v')
        backup.run('create', 'outlasted*')
        let_pass(s3, hours)
    backup.run('expire', '--keep-last', '1')
    assert len(keys(s3, '_lists')) == len(keys(s3, '.partial')) == 1
    site.admin('topics', 'delete', 'outlasted')
    backup.run('create', 'outlasted*')
    unused = f'nightly/outlasted/1/0/{9:020}.5.log'
    s3.objects[unused], s3.modified[unused] = b'of a killed run', time.time() - 30 * HOUR
    assert backup.run('expire', '--keep-last', '1')['files'] == 1
    assert [row['intact'] for row in backup.run('verify')] == [True, True]


# ---- archives

def archive(s3, archived, storage_class, is_readable=False):
    def refuse(handler):
        if key_of(handler) in archived and not is_readable:
            raise s3_mock.Refusal(403, 'InvalidObjectState')
    s3.intercept(refuse, method='GET')
    s3.classes |= dict.fromkeys(archived if storage_class else (), storage_class)


def back_up_thrice(backup, s3, site, topic, days):
    """Returns the keys of the three files, the oldest first."""
    filled(site, topic)
    for _ in range(3):
        site.write(topic, b'v')
        backup.create(topic)
        let_pass(s3, 24 * days)
    return sorted(keys(s3, '.log'))


@pytest.mark.parametrize(('storage_class', 'which', 'is_readable'), [
    ('GLACIER', 1, False), ('DEEP_ARCHIVE', 2, False), ('GLACIER', 1, True), ('INTELLIGENT_TIERING', 1, False), ('ColdArchive', 1, False),
    ('STANDARD', 0, False), (None, 0, False)])
def test_a_topic_with_an_archived_file_is_copied_again(backup, s3, site, storage_class, which, is_readable):
    """One that can be read has a temporary copy."""
    topic = f'archived-{storage_class}-{is_readable}'
    archive(s3, {back_up_thrice(backup, s3, site, topic, 50)[which]}, storage_class, is_readable)
    backup.create(topic, series=2, new_records=3)
    assert 'has archived files' in backup.said
    backup.run('verify', '--at', 'newest')
    backup.create(topic, series=2, new_records=0)
    assert 'archived' not in backup.said


@pytest.mark.parametrize(('storage_class', 'reads'), [('GLACIER_IR', 1), ('INTELLIGENT_TIERING', 1), ('ARCHIVE', 3), ('Standard', 1), ('REGIONAL', 1),
                                                      ('MULTI_REGIONAL', 1)])
def test_files_that_can_be_read_stay_in_use(backup, s3, site, storage_class, reads):
    topic = f'cold-{storage_class}'
    archive(s3, back_up_thrice(backup, s3, site, topic, 10), storage_class, is_readable=True)
    s3.requests.clear()
    backup.create(topic, series=1, new_records=0)
    assert 'archived' not in backup.said and sum('.log' in url for _, url, _ in s3.requests) == reads


def back_up_with_a_list(backup, site, topic):
    site.create_topic(topic, [[1]] * 33)
    for partition in range(33):
        site.produce(topic, sites.keyed(b'k', b'v'), partition=partition)
    return backup.create(topic)['snapshot']


@pytest.mark.parametrize('part', ['_lists/', '_snapshots/', '/'])
def test_an_archived_manifest_does_not_stop_the_backups(backup, s3, site, part):
    topic = f'listed-{len(part)}'
    back_up_with_a_list(backup, site, topic)
    archive(s3, keys(s3, part), 'GLACIER')
    backup.create(topic, series=2, new_records=33)
    assert 'is archived' in backup.said
    backup.run('verify', '--at', 'newest')
    backup.create(topic, new_records=0)


def test_a_bucket_that_archives_at_once_fails_the_run(backup, s3, site):
    filled(site, 'frozen', b'v')
    s3.fail(403, 'InvalidObjectState', method='GET', pattern=r'\.log')
    backup.run('create', 'frozen', status=1)
    assert 'archives new files at once' in backup.said and backup.run('list')[0]['state'] == 'incomplete'


def has_topic(site, topic):
    return topic in site.admin('topics', 'list').stdout.split()


@pytest.mark.parametrize(('storage_class', 'which'), [('GLACIER', 1), ('ColdArchive', 1), (None, 0)])
def test_a_restore_changes_nothing_until_its_files_are_thawed(backup, s3, site, storage_class, which):
    """An exact time accepts the missing file, which must not hide the archived one."""
    topic = f'thawed-{storage_class}'
    files = back_up_thrice(backup, s3, site, topic, 2)
    archived, exact = {files[which]}, backup.snapshots()[-1]
    archive(s3, archived, storage_class)
    missing = s3.objects.pop(files[2])
    for options in [], ['--at', 'newest'], ['--at', exact, '--dry-run'], ['--at', exact]:
        backup.run('restore', topic, '--as', 'too-soon', *options, status=1)
        assert f'Thaw those in {backup.location}/{topic}/1/' in backup.said and not has_topic(site, 'too-soon')
    s3.objects[files[2]] = missing
    archived.clear()
    assert site.values(backup.restore_at(topic)) == ['v'] * 3


def test_a_snapshot_with_archived_files_is_not_recommended(backup, s3, site):
    filled(site, 'advised', b'old')
    backup.create('advised')
    old = keys(s3, '.log')
    archive(s3, old, 'GLACIER')
    backup.create('advised', series=2)
    del s3.objects[(keys(s3, '.log') - old).pop()]
    backup.run('restore', 'advised', '--as', 'ill-advised', '--at', 'newest', status=1)
    assert 'that has all its files' not in backup.said
    assert [row['files'] for row in backup.run('verify', status=1)] == ['archived', 'damaged']


def test_an_archived_list_of_files_is_no_damage(backup, s3, site):
    exact = back_up_with_a_list(backup, site, 'unharmed')
    archive(s3, keys(s3, '_lists/'), 'GLACIER')
    row, = backup.run('verify', status=1)
    assert (row['files'], row['intact']) == ('archived', False) and 'thaw it' in backup.said and 'damaged' not in backup.said
    for options in [], ['--at', exact]:
        assert backup.run('restore', 'unharmed', '--as', 'too-soon', *options, status=1) == [] and 'thaw it' in backup.said


@pytest.mark.parametrize('part', ['_snapshots/', '_lists/'])
def test_an_archived_manifest_keeps_its_files_until_it_expires(backup, s3, site, part):
    topic = f'expired-{len(part)}'
    back_up_with_a_list(backup, site, topic)
    old, archived = set(s3.keys()), set(keys(s3, part))
    archive(s3, archived, 'GLACIER')
    let_pass(s3, 48)
    backup.run('expire', '--keep-last', '1', status=1)
    assert set(s3.keys()) == old and 'thaw it' in backup.said
    backup.create(topic, series=2)
    assert [row['state'] for row in backup.run('list')] == ['archived' if part == '_snapshots/' else 'selected topics', 'selected topics']
    backup.run('expire', '--keep-last', '2', status=1)
    assert set(s3.keys()) >= old
    if part == '_snapshots/':  # it may be the last one of a lost cluster
        backup.run('expire', '--keep-last', '1', status=1)
        assert set(s3.keys()) >= old
        archived.clear()
    assert backup.run('expire', '--keep-last', '1')['snapshots'] == 1 and not set(s3.keys()) & old
    backup.run('verify')


def test_an_incomplete_snapshot_pushes_out_no_archived_one(backup, s3, site):
    filled(site, 'last-good', b'v')
    backup.create('last-good')
    good = keys(s3, '_snapshots/')
    s3.fail(403, 'InvalidObjectState', method='GET', pattern=r'\.log')
    archive(s3, good, 'GLACIER')
    backup.run('create', 'last-good', status=1)
    backup.run('expire', '--keep-last', '1', status=1)
    assert keys(s3, '_snapshots/') > good


def test_a_series_that_follows_an_archived_snapshot_is_the_newest(backup, s3, site):
    filled(site, 'numbered', b'a')
    backup.create('numbered')
    del s3.objects[keys(s3, '.log').pop()]
    backup.create('numbered', series=2)
    archived = keys(s3, '_snapshots/')
    archive(s3, archived, 'GLACIER')
    site.write('numbered', b'b')
    backup.create('numbered', series=3)
    archived.clear()
    assert site.values(backup.restore('numbered', '--series', 'newest')) == ['a', 'b']
