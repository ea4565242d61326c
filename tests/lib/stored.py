# SPDX-License-Identifier: Apache-2.0
"""The files in tests/releases/: what the scripts that write them share with the tests that read them."""
import hashlib
import json
import lzma
import re
import subprocess
from collections.abc import Collection
from pathlib import Path

import confluent_kafka
from confluent_kafka.admin import AdminClient

import kraft
import monitoring
import replicated
import sites

SITUATIONS = Path(kraft.TOP, 'tests/releases/situations')
MACHINE_PATH = re.compile(rb'/(?:tmp|var|home|root|Users|work|workspace|build|mnt|media|srv|opt|run|usr|dev)/[\w./-]+')


def port_of(node_id: int) -> int:
    return kraft.STORED_PORTS[node_id]


def controller_port_of(node_id: int) -> int:
    return kraft.STORED_PORTS[10 + node_id]


def machine_paths(content: bytes) -> set[bytes]:
    return set(MACHINE_PATH.findall(content))


def content_of(path: Path) -> bytes:
    """The file's bytes, decompressed."""
    if path.suffix == '.zst':
        return subprocess.check_output(['zstd', '-dc', path])
    return lzma.decompress(path.read_bytes()) if path.suffix == '.xz' else path.read_bytes()


def unpack(cluster: kraft.Cluster, archive: Path, *options: str) -> None:
    """Adds the archive's nodes to the cluster, and starts none. The options are those of tar."""
    subprocess.run(['tar', '-C', cluster.root, *options, '-xf', '-'], input=content_of(archive), check=True)
    for home in sorted(Path(cluster.root).glob('*/node*')):
        number = int(home.name.removeprefix('node'))
        text = (home / 'server.properties').read_text().replace('@DIR@', str(home))
        node = cluster.add(number, port=None if '@PORT1@' in text else port_of(number))
        node.data = str(home / 'data')
        text = text.replace('@PORT1@', str(node.port)).replace('@CPORT1@', str(node.controller_port))
        Path(node.config).write_text(text + '\nlog.cleaner.enable=false\n')


def wait_readable(site: sites.Site, places: Collection[tuple[str, int]]) -> None:
    """A new leader's high watermark can be behind, so that a consumer would stop early. It tells no end offset until then."""
    sites.until('end offsets', lambda: all(site.offset(topic, partition=index) >= 0 for topic, index in places))


def read(bootstrap: str, starts: dict[tuple[str, int], int]) -> dict[tuple[str, int], list[tuple]]:
    """{(topic, partition): [(offset, key, value, headers)]} from the given offsets to the end."""
    consumer = confluent_kafka.Consumer({'bootstrap.servers': bootstrap, 'group.id': 'unused', 'enable.auto.commit': False,
                                         'enable.partition.eof': True, 'auto.offset.reset': 'error', 'fetch.wait.max.ms': 10})
    consumer.assign([confluent_kafka.TopicPartition(*place, offset) for place, offset in starts.items()])
    records, unfinished = {place: [] for place in starts}, set(starts)
    while unfinished:
        m = consumer.poll(30)
        assert m is not None, unfinished
        if m.error():
            assert m.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, m.error()
            unfinished.discard((m.topic(), m.partition()))
        else:
            records[m.topic(), m.partition()].append((m.offset(), m.key(), m.value(), m.headers()))
    consumer.close()
    return records


def committed_offsets(bootstrap: str, group: str) -> list[list]:
    admin = AdminClient({'bootstrap.servers': bootstrap, 'log_level': 0})
    answer = admin.list_consumer_group_offsets([confluent_kafka.ConsumerGroupTopicPartitions(group)])[group].result(30)
    return sorted([p.topic, p.partition, p.offset] for p in answer.topic_partitions)


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def partition_summary(records: list[tuple]) -> list:
    """[count, digest] of one partition's result of read()."""
    return [len(records), digest(''.join(map(repr, records)))]


def topic_summary(site: sites.Site, topic: str) -> list:
    """[count, digest] of the committed records. In the topic "compacted", a key's last record stands for all."""
    places = [(topic, index) for index in range(len(replicated.partitions(site[1], topic)))]
    wait_readable(site, places)
    found = read(site.bootstrap, dict.fromkeys(places, confluent_kafka.OFFSET_BEGINNING))
    rows = [(index, *record[:3]) for (_, index), records in found.items() for record in records]
    if topic == 'compacted':
        rows = list({row[2]: row for row in rows}.values())
    return [len(rows), digest(repr(sorted(rows)))]


def help_of(command: str) -> str:
    program, *words = command.split()
    return subprocess.check_output([kraft.tool(program), *words, '--help'], text=True)


def names_of_a_node(cluster: kraft.Cluster, routes: list[str]) -> dict[str, list[str]]:
    """Starts a node, and lists its config keys, API versions and metrics, and which of these routes it has."""
    node, names = monitoring.single(cluster), {}
    kraft.admin(node.address, 'topics', 'create', 't')
    monitoring.commit([node], 'g', 't', 0)
    for kind, name in ('broker', '1'), ('topic', 't'), ('group', 'g'):
        described = kraft.admin(node.address, 'configs', 'describe', f'--{kind}', name, '--all', '--output', 'json')
        names[f'{kind} keys'] = [row['key'] for row in json.loads(described.stdout)]
    names['api versions'] = [f'{key} v{version}' for key, low, high in kraft.api_versions(node.port) for version in range(low, high + 1)]
    names['routes'] = [route for route in routes if monitoring.status(node.http_port, route) not in (None, 404)]
    names['metrics'] = re.findall(r'^# TYPE (\S+)', monitoring.request(node.http_port, '/metrics').text, re.M)
    return names
