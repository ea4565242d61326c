# SPDX-License-Identifier: Apache-2.0
"""What the scripts of this folder share: their arguments, nodes on fixed ports, records and archives.

Importing this puts tests/lib on the path."""
import argparse
import json
import lzma
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import confluent_kafka

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'lib'))

import kraft  # noqa: E402
import sites  # noqa: E402
import stored  # noqa: E402

CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd']


def run(description: str, fill: Callable[[Path], None]) -> None:
    """Has `fill` write a release's files with that release's programs. A run that fails leaves no folder."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument('programs', type=Path, help="the folder with the release's programs")
    parser.add_argument('folder', type=Path, help='the folder to create, such as tests/releases/VERSION')
    arguments = parser.parse_args()
    if arguments.folder.exists():
        parser.error(f'{arguments.folder} exists, and the files of a release are not replaced')
    if not (arguments.programs / 'kraft-server').is_file():
        parser.error(f'{arguments.programs} has no kraft-server')
    kraft.tool = lambda name: str(arguments.programs.resolve() / name)
    with tempfile.TemporaryDirectory() as scratch:
        draft = Path(scratch, 'release')
        draft.mkdir()
        fill(draft)
        shutil.move(draft, arguments.folder)


def start(cluster: kraft.Cluster, name: str, controllers: int, brokers: int, settings: dict[str, object], *options: str) -> sites.Site:
    """Brokers 1.. in NAME/nodeN/data, of which the first are also controllers. The options are those of kraft-format."""
    addresses = {number: f'{kraft.HOST}:{stored.controller_port_of(number)}' for number in range(1, controllers + 1)}
    voters = ','.join(f'{number}@{address}:{kraft.random_uuid()}' for number, address in addresses.items())
    for number in range(1, brokers + 1):
        node = cluster.add(number, roles='broker,controller' if number in addresses else 'broker', port=stored.port_of(number),
                           controller_port=stored.controller_port_of(number), bootstrap=','.join(addresses.values()), extra=settings)
        node.data = f'{cluster.root}/{name}/node{number}/data'
        os.makedirs(node.data)
        node.format(cluster.cluster_id, *(['--initial-controllers', voters, *options] if number in addresses else ['--no-initial-controllers']))
    kraft.start_all(cluster.nodes)
    sites.until('complete list of brokers', lambda: all(len(kraft.live_brokers(node.port)) == brokers for node in cluster.nodes))
    return sites.Site(cluster.nodes)


def producer(site: sites.Site, settings: dict[str, object] | None = None) -> confluent_kafka.Producer:
    return confluent_kafka.Producer({'bootstrap.servers': site.bootstrap, 'enable.idempotence': True, 'batch.num.messages': 10, 'log_level': 0,
                                     **(settings or {})})


def send(client: confluent_kafka.Producer, topic: str, numbers: range, partitions: int = 3, size: int = 100, keyed: bool = False) -> None:
    """Some records have headers. Unless they are `keyed`, some lack a key or a value. A key stays in one partition."""
    errors = []
    client.list_topics(topic, 60)
    for number in numbers:
        key = b'key-%d' % (number % 60) if keyed or number % 7 else None
        value = f'{topic} {number} '.encode().ljust(size, b'.') if keyed or number % 11 else None
        headers = [('number', b'%d' % number), ('null', None)] if number % 5 == 0 else []
        client.produce(topic, value, key, number % 60 % partitions, headers=headers, on_delivery=lambda error, _: errors.append(error))
    assert client.flush(60) == 0 and not any(errors), errors


def pack(cluster: kraft.Cluster, name: str, folder: Path) -> None:
    """Writes the stopped nodes to NAME.tar.xz, with placeholders in their configs."""
    for node in cluster.nodes:
        home = Path(node.data).parent
        text = Path(node.config).read_text().replace(str(home), '@DIR@').replace(str(home.parent), '@DIR@/..')
        if len(cluster.nodes) == 1:  # no other node has to find it
            text = text.replace(f':{node.port}', ':@PORT1@').replace(f':{node.controller_port}', ':@CPORT1@')
        (home / 'server.properties').write_text(text)
    archive = subprocess.check_output(['tar', '-C', cluster.root, '--xattrs', '--sort=name', '--owner=0', '--group=0', '-cf', '-', name])
    if (paths := stored.machine_paths(archive)) or cluster.root.encode() in archive:
        sys.exit(f'The cluster "{name}" has stored paths of this machine: {paths or cluster.root}')
    (folder / f'{name}.tar.xz').write_bytes(lzma.compress(archive, preset=9))


def write_json(path: Path, content: dict) -> None:
    """One line for each key."""
    path.write_text('{\n' + ',\n'.join(f' {json.dumps(key)}: {json.dumps(value)}' for key, value in content.items()) + '\n}\n')
