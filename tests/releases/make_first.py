# SPDX-License-Identifier: Apache-2.0
"""Stores three clusters of the first release, which has no replication, groups or transactions for make.py to use."""
import time
from pathlib import Path

import making  # first, since it sets the path

import kraft
import stored

SETTINGS = {'log.retention.ms': -1, 'metadata.log.max.record.bytes.between.snapshots': 3000, 'metadata.log.max.snapshot.interval.ms': 2000}
SEGMENT_MS, ROUND, TRIMMED = 200, 150, 100
TOPICS = {'plain': {}, 'small-segments': {'segment.ms': SEGMENT_MS}, 'flushed': {'flush.messages': 1},
          'append-time': {'message.timestamp.type': 'LogAppendTime'}, 'compact': {'cleanup.policy': 'compact', 'segment.ms': SEGMENT_MS},
          'zstd': {'compression.type': 'zstd'}, 'keep-long': {'retention.ms': -1, 'max.message.bytes': 5000000}, 'deleted': {}}


def store(folder: Path, name: str, count: int, killed: list[int]) -> None:
    """Each topic gets batches of every codec in two partitions, and its third stays empty."""
    with kraft.Cluster() as cluster:
        site = making.start(cluster, name, count, count, SETTINGS, '--add-scram', 'SCRAM-SHA-256=[name=alice,password=secret]')
        topics = {f'{name}.{kind}': configs for kind, configs in TOPICS.items()}
        for shift, (topic, configs) in enumerate(topics.items()):
            site.create_topic(topic, [[1 + (shift + index) % count] for index in range(3)], configs)
        for turn, codec in enumerate(making.CODECS):
            client = making.producer(site, {'compression.type': codec})
            for topic, configs in topics.items():
                making.send(client, topic, range(turn * ROUND, (turn + 1) * ROUND), 2, keyed='cleanup.policy' in configs)
            time.sleep(2 * SEGMENT_MS / 1000)
        site.admin('topics', 'delete', '--topic', f'{name}.deleted')
        del topics[f'{name}.deleted']
        site.admin('topics', 'trim', '--topic', f'{name}.small-segments', '--partition', '0', '--before', str(TRIMMED))
        starts = {(topic, index): 0 for topic in topics for index in range(3)} | {(f'{name}.small-segments', 0): TRIMMED}
        expected: dict[str, dict[int, list]] = {topic: {} for topic in topics}
        for (topic, index), records in stored.read(site.bootstrap, starts).items():
            expected[topic][index] = [starts[topic, index], site.offset(topic, partition=index), *stored.partition_summary(records)]
        for node in site.nodes:
            if node.id in killed:
                node.kill()
            else:
                node.stop()
        making.pack(cluster, name, folder)
        making.write_json(folder / f'{name}.json', {'topics': expected})


def fill(folder: Path) -> None:
    store(folder, 'clean', 1, killed=[])
    store(folder, 'killed', 1, killed=[1])
    store(folder, 'trio', 3, killed=[3])


if __name__ == '__main__':
    making.run(__doc__, fill)
