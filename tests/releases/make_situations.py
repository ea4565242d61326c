# SPDX-License-Identifier: Apache-2.0
"""Stores the situations that a release's own cluster lacks, each with the programs of that release. An existing archive stays as it is."""
import os
from collections.abc import Callable
from pathlib import Path

import making  # before the others, since it sets the path

import backups
import kraft
import monitoring
import releases
import remote_wire
import replicated
import sites
import stored
import txn_wire
import wire

CENTURY_MS = 100 * 365 * 86400 * 1000
SETTINGS = sites.SINGLE | {'offsets.retention.minutes': CENTURY_MS // 60000, 'kraft.log.journal.bytes': 1 << 20}


def start(cluster: kraft.Cluster, ids: list[int], settings: dict[str, object] | None = None) -> sites.Site:
    """A cluster of its own, whose first node is also its controller."""
    cluster_id, bootstrap, nodes = kraft.random_uuid(), f'{kraft.HOST}:{stored.controller_port_of(ids[0])}', []
    for number in ids:
        node = cluster.add(number, roles='broker,controller' if number == ids[0] else 'broker', port=stored.port_of(number),
                           controller_port=stored.controller_port_of(number), bootstrap=bootstrap, extra=SETTINGS | (settings or {}))
        node.data = f'{cluster.root}/state/node{number}/data'
        os.makedirs(node.data)
        node.format(cluster_id, '--standalone' if number == ids[0] else '--no-initial-controllers')
        nodes.append(node)
    kraft.start_all(nodes)
    sites.until('complete list of brokers', lambda: all(len(kraft.live_brokers(node.port)) == len(ids) for node in nodes))
    return sites.Site(nodes)


def start_mirrors(cluster: kraft.Cluster, *names: str) -> tuple[sites.Site, sites.Site]:
    """West has a mirror of each name, which has copied the one record of that topic."""
    east, west = start(cluster, [5]), start(cluster, [6])
    for name in names:
        east.create_topic(name, [[5]], {'retention.ms': -1})
        east.write(name, b'both')
        west.mirror(name, east, '-c', f'retention.ms={CENTURY_MS}')
        sites.wait_equal(east, west, name)
    return east, west


def fork(source: sites.Site, standby: sites.Site, name: str) -> None:
    standby.admin('mirror', 'promote', name, '--force')
    source.write(name, b'tail')
    standby.write(name, b'forked')


def mirrors_of_0_3(cluster: kraft.Cluster) -> None:
    """Open transactions hold two reversals halfway, and east has taken one of them back. It changes "running" after west has stopped."""
    east, west = start_mirrors(cluster, 'running', 'paused', 'promoted', 'halfway', 'undone')
    monitoring.commit(east.nodes, 'running', 'running', 1)
    sites.until('the offset', lambda: west.committed('running', 'running') == 1)
    west.admin('mirror', 'pause', 'paused')
    fork(east, west, 'promoted')

    def is_draining(name: str) -> bool:
        west.admin('mirror', 'reverse', name, '--wait', '1', check=False)
        return bool(west.status(name)['state'] == 'draining')
    for name in 'halfway', 'undone':
        assert txn_wire.Producer(east.nodes, name).send(name, 'open') == 0
        sites.until('draining', lambda name=name: is_draining(name))
    east.admin('mirror', 'promote', 'undone', '--force')
    west[6].stop()
    monitoring.commit(east.nodes, 'running', 'running', 0)
    east.admin('topics', 'alter', 'running', '-c', 'max.message.bytes=888888')


def mirrors_of_0_4(cluster: kraft.Cluster) -> None:
    """East follows west in "planned" and "returned". In "twice" it did so too, and was then promoted itself."""
    east, west = start_mirrors(cluster, 'running', 'drilled', 'promoted', 'planned', 'returned', 'twice')
    west.admin('mirror', 'drill', 'drilled')
    west.write('drilled', b'drill')
    for name in 'promoted', 'returned', 'twice':
        fork(east, west, name)
    for name in 'planned', 'returned', 'twice':
        west.admin('mirror', 'reverse', name)
        sites.wait_equal(west, east, name)
    fork(west, east, 'twice')


def tier_without_identity(cluster: kraft.Cluster) -> None:
    """The store is in share/. The node has also run while that was not mounted, and has left a head copy in store/."""
    store = Path(cluster.root, 'state/node5/store')
    site = start(cluster, [5], sites.tiering(store))
    site.create_topic('t', [[5]], {'remote.storage.enable': 'true', 'internal.segment.bytes': 1024, 'local.retention.bytes': 1024})
    site.write('t', *(b'a%05d' % offset * 100 for offset in range(4)))
    with wire.Client(site[5].port) as client:
        sites.until('the uploads', lambda: remote_wire.list_offset(client, 't', remote_wire.NEXT_UPLOAD).offset == 3)
        sites.until('local retention', lambda: remote_wire.list_offset(client, 't', remote_wire.LOCAL_START).offset >= 2)
    site[5].stop()
    store.rename(store.with_name('share'))
    site[5].start()
    sites.until('a head copy under the mount point', lambda: list(store.glob('*/*/0/head/0*')))


def throttled_plan(cluster: kraft.Cluster) -> None:
    """Broker 7 has begun to copy 3 MB at 2 kB/s."""
    site = start(cluster, [5, 6, 7])
    site.create_topic('events', [[5, 6]])
    site.write('events', *[b'x' * 100_000] * 30)
    site.admin('partitions', 'move', 'events', '0', '--to', '5,6,7', '--change-factor', '--throttle', '2kB')
    sites.until('the first batch', lambda: replicated.log_bytes(site[7].data, 'events'))


def unclean_election(cluster: kraft.Cluster) -> None:
    """Broker 7 has taken over both topics uncleanly, and only broker 6 has ten records of "last". The controller has noted no loss."""
    site = start(cluster, [5, 6, 7])
    for topic in 'held', 'last':
        site.create_topic(topic, [[6, 7]], {'unclean.leader.election.enable': 'true'})
        site.write(topic, *[b'x' * 3000] * 5)
    site[7].stop()
    site.write('last', *[b'x' * 3000] * 10)
    site[6].stop()
    site[7].start()
    for topic in 'held', 'last':
        site.write(topic, *[b'x' * 3000] * 20)


def backups_of_two_runs(cluster: kraft.Cluster) -> None:
    """Each run has taken one record from each of the 40 partitions of "wide", and from the one of "narrow"."""
    site = start(cluster, [5])
    site.create_topic('wide', [[5]] * 40)
    site.create_topic('narrow', [[5]])
    for value in b'a', b'b':
        site.write('narrow', value)
        for partition in range(40):
            site.write('wide', value, partition=partition)
        site.admin(*backups.Backup(site, Path(site[5].data).with_name('backup')).command('create'))


SITUATIONS: list[tuple[str, str, Callable[[kraft.Cluster], None]]] = [
    ('mirrors', '0.3.0', mirrors_of_0_3), ('mirrors', '0.4.0', mirrors_of_0_4), ('tier', '0.2.0', tier_without_identity),
    ('plan', '0.6.0', throttled_plan), ('election', '0.2.0', unclean_election), ('election', '0.3.0', unclean_election),
    ('backups', '0.5.0', backups_of_two_runs), ('backups', '0.6.0', backups_of_two_runs)]


def store_situation(archive: Path, programs: Path, bring_about: Callable[[kraft.Cluster], None]) -> None:
    kraft.tool = lambda name: str(programs / name)
    with kraft.Cluster() as cluster:
        bring_about(cluster)
        for node in reversed(cluster.nodes):
            node.stop()
        making.pack(cluster, 'state', Path(cluster.root))
        archive.write_bytes(Path(cluster.root, 'state.tar.xz').read_bytes())


if __name__ == '__main__':
    for situation, release, maker in SITUATIONS:
        if not (path := stored.SITUATIONS / f'{situation}-{release}.tar.xz').exists():
            store_situation(path, releases.release_tools(release), maker)
