# SPDX-License-Identifier: Apache-2.0
"""Stores a cluster of a release, 0.6.0 or later, and lists the names that its programs offer."""
import json
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import confluent_kafka
import making  # before the others, since it sets the path

import kraft
import releases
import sites
import stored

EVERYWHERE = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
GROUPS = ['classic', 'consumer']  # named after their protocols
SETTINGS = {
    # Nothing may expire while the release is still tested.
    'log.retention.ms': -1, 'offsets.retention.minutes': 100 * 365 * 24 * 60, 'kraft.undo.ms': 30 * 365 * 86400 * 1000,
    'offsets.topic.num.partitions': 3, 'transaction.state.log.num.partitions': 3, 'share.coordinator.state.topic.num.partitions': 3,
    'min.insync.replicas': 2, 'group.initial.rebalance.delay.ms': 0, 'auto.create.topics.enable': 'false',
    'log.retention.check.interval.ms': 500, 'log.initial.task.delay.ms': 0, 'log.cleaner.backoff.ms': 500,
    'metadata.log.max.record.bytes.between.snapshots': 5000, 'kraft.log.journal.bytes': 4 << 20,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS'}


def ask(site: sites.Site, *command: str) -> Any:
    return json.loads(site.admin(*command, '--output', 'json').stdout)


def add_topics(site: sites.Site) -> None:
    site.create_topic('plain', EVERYWHERE, {'kraft.protected': 'true'})
    site.create_topic('compacted', EVERYWHERE, sites.COMPACTED)
    for turn, codec in enumerate(making.CODECS):
        client = making.producer(site, {'compression.type': codec})
        for topic in 'plain', 'compacted':
            making.send(client, topic, range(300 * turn, 300 * (turn + 1)), keyed=topic == 'compacted')
    site.create_topic('tiered', EVERYWHERE[:1], {'remote.storage.enable': 'true', 'segment.bytes': 1 << 20, 'local.retention.bytes': 1,
                                                 'file.delete.delay.ms': 0})
    making.send(making.producer(site), 'tiered', range(1200), 1, size=2500)
    sites.until('segment that only the store has', lambda: not any(Path(node.data, f'tiered-0/{0:020}.log').exists() for node in site.nodes))


def add_transactions(site: sites.Site) -> None:
    site.create_topic('txn', EVERYWHERE)
    client = making.producer(site, {'transactional.id': 'finished'})
    client.init_transactions(60)
    for turn, end in enumerate([client.abort_transaction, client.commit_transaction] * 3):
        client.begin_transaction()
        making.send(client, 'txn', range(90 * turn, 90 * (turn + 1)))
        end(60)


def leave_transaction_open(site: sites.Site) -> None:
    client = making.producer(site, {'transactional.id': 'open', 'transaction.timeout.ms': 15000})
    client.init_transactions(60)
    client.begin_transaction()
    making.send(client, 'txn', range(1000, 1030))


def add_groups(site: sites.Site) -> None:
    for group in GROUPS:
        consumer = confluent_kafka.Consumer({'bootstrap.servers': site.bootstrap, 'group.id': group, 'group.protocol': group,
                                             'auto.offset.reset': 'earliest', 'enable.auto.commit': False, 'group.instance.id': 'stays', 'log_level': 0})
        consumer.subscribe(['plain'])
        assert len(consumer.consume(1200, 60)) == 1200
        consumer.commit(asynchronous=False)
        consumer.close()
    site.admin('groups', 'alter', 'queue', '--config', 'share.auto.offset.reset=earliest')
    site.admin('consume', 'plain', '--share-group', 'queue', '--max-messages', '1200')


def add_access_and_placement(site: sites.Site) -> None:
    site.admin('users', 'set', 'reader', input='secret')
    site.admin('acls', 'add', '--principal', 'User:reader', '--operation', 'read', '--topic', 'pl', '--pattern', 'prefixed')
    site.admin('quotas', 'set', '--user', 'reader', '--quota', 'consumer_byte_rate=123456')
    site.admin('autopilot', 'mode', 'advise')
    site.admin('brokers', 'drain', '4', '--wait')
    site.admin('autopilot', 'pin', 'plain')


def add_mirror(site: sites.Site) -> None:
    with kraft.Cluster() as cluster:
        source = sites.Site([cluster.single(port=stored.port_of(9), extra=sites.SINGLE)])  # no test will listen there
        source.create_topic('mirrored', [[1]])
        making.send(making.producer(source), 'mirrored', range(600), 1)
        site.admin('mirror', 'create', 'site', '--source', source.bootstrap, '--topics', 'mirrored', '--replication-factor', '3')
        sites.wait_equal(source, site, 'mirrored')
        site.admin('mirror', 'pause', 'site')


def add_loss_and_restore(site: sites.Site) -> None:
    """Node 2 has the only replicas. It starts without one, and with the other declared as a copy."""
    node = site[2]
    for topic in 'lost', 'restored':
        site.create_topic(topic, [[node.id]], {'min.insync.replicas': 1})
        making.send(making.producer(site), topic, range(90), 1)
    node.stop()
    shutil.rmtree(Path(node.data, 'lost-0'))
    shutil.copy(Path(node.data, 'restored-0/partition.metadata'), Path(node.data, 'restored-0/restored'))
    node.start()
    for topic in 'lost', 'restored':  # a log is examined at its first use
        stored.topic_summary(site, topic)
    sites.until('listed loss and restore', lambda: ask(site, 'losses') and ask(site, 'restores'))


def add_history_and_backup(site: sites.Site) -> dict[str, list]:
    """Returns what the undos and the restore must bring back."""
    for topic in 'deleted', 'trimmed', 'snapshot':
        site.create_topic(topic, EVERYWHERE)
        making.send(making.producer(site), topic, range(240))
    before = {topic: stored.topic_summary(site, topic) for topic in ('deleted', 'trimmed', 'plain', 'snapshot')}
    site.admin('topics', 'delete', 'deleted')
    site.admin('topics', 'trim', 'trimmed', '--all-partitions', '--before', '-1')
    sites.until('entries in the history', lambda: {'deleted', 'trimmed'} <= {entry['subject'] for entry in ask(site, 'history')})
    site.admin('backup', 'create', Path(site[1].data).with_name('backup'), 'plain')
    site.admin('backup', 'create', Path(site[1].data).with_name('backup-dated'))
    making.send(making.producer(site), 'snapshot', range(240, 241))
    return before


def add_timeline_and_maintenance(site: sites.Site) -> None:
    site.admin('topics', 'alter', 'snapshot', '--config', 'max.message.bytes=777777')
    site.admin('brokers', 'demote', '1')


def expected_state(site: sites.Site) -> dict[str, object]:
    topics = 'plain', 'compacted', 'txn', 'tiered', 'mirrored', 'journaled', 'restored'
    return {'topics': {topic: stored.topic_summary(site, topic) for topic in topics},
            'offsets': {group: stored.committed_offsets(site.bootstrap, group) for group in GROUPS},
            'queue': sorted(row['committed_offset'] for row in ask(site, 'groups', 'describe', 'queue')['partitions']),
            'acls': [['User:reader', 'pl']], 'users': ['reader']}


def stop_and_cut_power(site: sites.Site) -> None:
    """Nodes 2 and 3 lose the segments of "journaled", which they had not synced."""
    site[4].stop()
    site[1].stop()
    for node in site[2], site[3]:
        node.kill()
        for segment in Path(node.data).glob('journaled-*/*.log'):
            os.truncate(segment, 0)


def store_cluster(folder: Path) -> None:
    with kraft.Cluster() as cluster:
        site = making.start(cluster, 'state', 3, 4, SETTINGS | sites.tiering(f'{cluster.root}/state/node1/store'))
        for add in add_topics, add_transactions, add_access_and_placement, add_mirror, add_loss_and_restore, add_groups:
            add(site)
        making.write_json(folder / 'brought-back.json', add_history_and_backup(site))
        add_timeline_and_maintenance(site)
        site.create_topic('journaled', [[2, 3]], {'flush.messages': 1})  # last, so that the journals still have its records
        making.send(making.producer(site), 'journaled', range(300), 1)
        making.write_json(folder / 'state.json', expected_state(site))
        leave_transaction_open(site)
        stop_and_cut_power(site)
        making.pack(cluster, 'state', folder)


def commands() -> dict[str, list[str]]:
    """Each command of each program, with its short and long options."""
    found = {}
    for program in *releases.PROGRAMS, 'kraft-dump':
        manual = subprocess.check_output([kraft.tool(program), '--help=markdown'], text=True)
        for command in program, *re.findall(rf'^({program}(?: [a-z][a-z-]*)+) \[OPTION\]', manual, re.M):
            rows = re.findall(r'^ {2,6}(?:(-\w), )?(--[\w-]+)', stored.help_of(command), re.M)
            found[command] = sorted({option for row in rows for option in row if option})
    return found


def possible_routes() -> list[str]:
    """No command lists the routes. These are the earlier releases', and the server's strings that look like one."""
    routes = {text.decode() for text in re.findall(rb'(?<=\0)/[a-z][a-z0-9/-]+(?=\0)', Path(kraft.tool('kraft-server')).read_bytes())}
    for path in Path(__file__).parent.glob('*/surface.json'):
        routes.update(json.loads(path.read_text())['routes'])
    return sorted(routes)


def fill(folder: Path) -> None:
    with kraft.Cluster() as cluster:
        making.write_json(folder / 'surface.json', commands() | stored.names_of_a_node(cluster, possible_routes()))
    store_cluster(folder)


if __name__ == '__main__':
    making.run(__doc__, fill)
