# SPDX-License-Identifier: Apache-2.0
"""`kraft-admin apply` with a large file, on one node whose syncs take 4 ms more (sync_delay.c).

B9  the time for 5,000 changes: 1,000 new topics, 1,000 quotas and 1,000 ACLs, and a config and a partition more for each of 1,000
    topics that exist. Also the CPU of the node and of the tool. --short: a tenth of each.
"""
from __future__ import annotations

import json
import os
import resource
import signal
import time
from typing import TYPE_CHECKING

from brokers import HOST, kraft

if TYPE_CHECKING:
    from run import Bench

ROWS = ['B9']
FIGURES = [('apply_s', 's', -1), ('node_cpu_s', 'CPU s of the node', -1), ('tool_cpu_s', 'CPU s of the tool', -1)]
LIMITS = [('B9', 'apply_s', 'B9 s to apply 5,000 changes', 10)]
DELAY_US = 4000


def apply(port: int, document: dict[str, object]) -> int:
    """Returns the number of changes."""
    done = kraft.admin(f'{HOST}:{port}', 'apply', '-', '-o', 'json', input=json.dumps(document), timeout=600)
    return len(json.loads(done.stdout)['changes'])


def tool_cpu() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def measure(bench: Bench) -> None:
    library = os.path.join(bench.opts.build, 'tests', 'bench', 'sync_delay.so')
    if not os.path.exists(library):  # the loader would only warn
        raise SystemExit(f'{library} is missing; build it with ninja')
    numbers = range(100 if bench.opts.short else 1000)
    node = bench.single('kraft')
    node.environment = {'LD_PRELOAD': library, 'SYNC_DELAY_US': str(DELAY_US)}
    node.settings |= {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS'}
    document: dict[str, object] = {
        'topics': [{'name': f'new-{n}', 'partitions': 1} for n in numbers]
        + [{'name': f'old-{n}', 'partitions': 2, 'configs': {'max.message.bytes': 2_000_000}} for n in numbers],
        'quotas': [{'user': f'user-{n}', 'limits': {'consumer_byte_rate': 1_000_000}} for n in numbers],
        'acls': [{'principal': f'User:user-{n}', 'topic': f'new-{n}', 'operations': 'read'} for n in numbers]}
    try:
        node.start()
        apply(node.port, {'topics': [{'name': f'old-{n}', 'partitions': 1} for n in numbers]})
        begun, node_before, tool_before = time.monotonic(), node.cpu(), tool_cpu()
        changes = apply(node.port, document)
        result = {'apply_s': time.monotonic() - begun, 'node_cpu_s': node.cpu() - node_before, 'tool_cpu_s': tool_cpu() - tool_before}
        if changes != 5 * len(numbers) or apply(node.port, document) != 0:
            raise SystemExit(f'B9: {changes} changes were applied, or some are left')
        bench.record('B9', node, result)
    finally:
        node.stop(signal.SIGKILL)


def run(bench: Bench, rows: list[str]) -> None:
    for _ in range(bench.opts.pairs):
        measure(bench)
