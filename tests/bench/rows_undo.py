# SPDX-License-Identifier: Apache-2.0
"""Undoing the deletion of a topic, on one node.

Y11  3 GB in 12 partitions are deleted right after they were written; the time from the start of `kraft-admin undo` until it has
     returned and every partition serves its last record. --short: 300 MB.
"""
import json
import signal
import time

import kraft
import wire

ROWS = ['Y11']
FIGURES = [('undo_s', 's', -1)]
LIMITS = [('Y11', 'undo_s', 'Y11 s to undo a deletion', 5)]

MIB, PARTITIONS, TOPIC = 1 << 20, 12, 'bench'


def undo_deletion(bench) -> tuple[object, dict[str, float]]:
    node = bench.single('kraft')
    node.settings['kraft.undo.ms'] = 3_600_000

    def admin(*args: str) -> str:
        return kraft.admin(f'{kraft.HOST}:{node.port}', *args).stdout
    try:
        node.start()
        bench.load(node, 'produce', '--topic', TOPIC, '--create', '--partitions', PARTITIONS, '--batch-bytes', MIB, '--record-bytes', 1024,
                   '--window', 5, '--requests', 300 if bench.opts.short else 3000)
        with wire.Client(node.port) as client:
            ends = [client.end_offset(TOPIC, partition) for partition in range(PARTITIONS)]
            bench.drop_topic(node, TOPIC)
            entry, = json.loads(admin('history', '-o', 'json'))
            begun = time.monotonic()
            admin('undo', entry['id'])
            for partition, end in enumerate(ends):
                (_, error, watermark, records), = client.fetch(TOPIC, end - 1, partition)[2]
                if error or watermark != end or not records:
                    raise SystemExit(f'Y11: partition {partition} answers with error {error} and ends at {watermark}, not at {end}')
            return node, {'undo_s': time.monotonic() - begun}
    finally:
        node.stop(signal.SIGKILL)


def run(bench, rows: list[str]) -> None:
    for _ in range(bench.opts.pairs):
        bench.record('Y11', *undo_deletion(bench))
