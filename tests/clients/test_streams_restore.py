# SPDX-License-Identifier: Apache-2.0
"""A secured cluster is backed up to MinIO while Kafka Streams counts exactly once, and is rebuilt from each of 20 snapshots."""
import time
from pathlib import Path
from typing import Any

import guarded
import kafka
import kraft
import pytest
import quorum
import s3_servers
import sasl
import sites
from backups import Backup, in_bucket
from feed import Feed

pytestmark = [pytest.mark.extended, pytest.mark.timeout(2400)]
SOURCES = Path(kraft.TOP, 'tests/clients/java')
SCRAM = 'SCRAM-SHA-512'
# Compaction and the purge of the repartition topic run all the time, so that they overtake some backups.
SETTINGS = {**sites.SETTINGS, **guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS', 'transaction.state.log.num.partitions': 3,
            'log.cleaner.backoff.ms': 500, 'log.cleaner.max.compaction.lag.ms': 1000, 'log.retention.check.interval.ms': 5000}
APPLICATION = {'application.id': 'words', 'processing.guarantee': 'exactly_once_v2', 'replication.factor': 3, 'commit.interval.ms': 20,
               'repartition.purge.interval.ms': 2000, 'statestore.cache.max.bytes': 0}


def start_cluster(cluster: kraft.Cluster) -> sites.Site:
    voters, brokers = quorum.build(cluster, 1, 3, extra=dict(SETTINGS))
    for node in brokers:
        sasl.add_listeners(node, sasl.listener_settings('USERS', [SCRAM]), USERS='SASL_PLAINTEXT')
    kraft.start_all(voters + brokers)
    sites.until('the brokers', lambda: all(len(kraft.live_brokers(node.port)) == 3 for node in brokers))
    return sites.Site(brokers)


def counts(site: sites.Site) -> list[list[str]]:
    done = site.admin('consume', 'counts', '--from-beginning', '--exit-eof', '--committed', '--format', 'key-value')
    return sorted(line.split() for line in done.stdout.splitlines())


def assert_exact(site: sites.Site) -> int:
    """Each line has the word "all" and one of its own. The last ones pass through every partition, behind anything that is counted twice."""
    for partition in range(2):
        site.write('lines', *(b'all last%d%d' % (partition, n) for n in range(8)), partition=partition)
    words = site.admin('consume', 'lines', '--from-beginning', '--exit-eof').stdout.split()[1::2]
    kraft.wait_for('the last words', lambda: sum(word.startswith('last') for word, _ in counts(site)) >= 16, 300, 0.5)
    expected = sorted(row for n, word in enumerate(words) for row in (['all', str(n + 1)], [word, '1']))
    sites.until('every count', lambda: len(counts(site)) >= len(expected))
    assert counts(site) == expected
    return len(words)


def test_the_count_ends_exact_after_each_restore(background: Any, tmp_path: Path) -> None:
    s3_servers.Minio.need()
    jars = kafka.fetch(f'{SOURCES}/streams', f'{kraft.BUILD}/streams-lib')

    def start_application(site: sites.Site) -> Any:
        own = {'bootstrap.servers': f'{kraft.HOST}:{site[11].ports["USERS"]}', 'state.dir': tmp_path / f'state{time.monotonic_ns()}'}
        return background(*kafka.command(SOURCES / 'WordCount.java', sasl.client_file(tmp_path / 'words', SCRAM, extra=APPLICATION | own), jars=jars))

    with s3_servers.Minio(tmp_path / 'minio') as minio:
        with kraft.Cluster() as cluster:
            site = start_cluster(cluster)
            backup = Backup(site, *in_bucket(minio, tmp_path))
            site.admin('users', 'set', 'alice', input=sasl.PASSWORDS['alice'])
            site.admin('acls', 'add', '--principal', 'User:alice', '--operation', 'all', '--topic', '*', '--group', 'words', '--transactional-id', '*')
            for topic in 'lines', 'counts':
                site.create_topic(topic, [[11, 12, 13], [12, 13, 11]])
            for n in range(200):
                site.create_topic(f'misc{n}', [[11 + n % 3]])
                site.write(f'misc{n}', b'v')
            with Feed(site.bootstrap, 'lines', 2, prefix='all '):
                application = start_application(site)
                kraft.wait_for('the first counts', lambda: counts(site), 300, 1)
                for _ in range(20):
                    backup.run('create')
                    time.sleep(0.3)
                application.kill()
        assert [row['state'] for row in backup.run('verify')] == ['whole'] * 20
        for at in backup.snapshots():
            with kraft.Cluster() as cluster:
                backup.site = site = start_cluster(cluster)
                began = time.monotonic()
                assert [row['result'] for row in backup.run('restore', '--at', at, timeout=300)] == ['restored'] * 204
                seconds = time.monotonic() - began
                site.admin('cleanup', 'resume')
                application = start_application(site)
                print(f'{at}: restored in {seconds:.1f} s, and {assert_exact(site)} lines are counted exactly')
                application.kill()
