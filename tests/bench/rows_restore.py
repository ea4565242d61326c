# SPDX-License-Identifier: Apache-2.0
"""The restore of many small topics into a new node whose syncs take 4 ms more (sync_delay.c).

B4  backup restore --at newest of 3,000 topics, each with one record and the offsets of five groups, beside one of 300

With --short it has 1,000 and 100 topics. The row runs --pairs times, for the peer "kraft" only.
"""
import os
import shutil
import subprocess
import time
from pathlib import Path
from typing import Any

from brokers import HOST, wire
from rows_slow_syncs import DELAY_US

ROWS = ['B4']
FIGURES = [('restore_s', 'restore, s', -1), ('restore_node_cpu_s', "node's CPU, s", -1), ('restore_tool_cpu_s', "command's CPU, s", -1),
           ('restore_time_growth', 'time over that for a tenth', -1), ('restore_cpu_growth', 'CPU over that for a tenth', -1)]
LIMITS = [('B4', 'restore_time_growth', 'B4 time over that for a tenth of the topics', 15),
          ('B4', 'restore_cpu_growth', 'B4 CPU over that for a tenth of the topics', 15)]
GROUPS_PER_TOPIC = 5


def admin(peer: Any, *args: Any) -> float:
    """Returns the command's CPU seconds."""
    process = subprocess.Popen([peer.tool('kraft-admin'), *map(str, args), '-b', f'{HOST}:{peer.port}'],
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, process.returncode, usage = os.wait4(process.pid, 0)
    if process.returncode != 0:
        raise SystemExit(f'kraft-admin {args[:2]} failed')
    return usage.ru_utime + usage.ru_stime


def create_offsets_topic(peer: Any) -> None:
    import group_wire  # brokers.py has put tests/lib on the path
    group_wire.coordinator([peer], 'first')


def back_up(bench: Any, count: int) -> Path:
    import group_wire
    peer, location = bench.single('kraft'), Path(bench.work, f'topics{count}')
    peer.settings['log.flush.interval.messages'] = 1 << 62
    topics = [f't{number}' for number in range(count)]
    shutil.rmtree(location, ignore_errors=True)
    try:
        peer.start()
        create_offsets_topic(peer)
        with wire.Client(peer.port) as client, group_wire.Member(peer.port, '') as member:
            client.create_topics(topics)
            admin(peer, 'health', '--wait=120')
            for topic in topics:
                failed = client.produce(topic, wire.batch(time=int(time.time() * 1000)))[0]
                for number in range(GROUPS_PER_TOPIC):
                    member.group = f'{topic}-{number}'
                    failed = failed or member.commit(topic, 1)
                if failed:
                    raise SystemExit(f'{topic}: the error {failed}')
        admin(peer, 'backup', 'create', location)
    finally:
        peer.stop()
    return location


def restore(bench: Any, peer: Any, location: Path) -> tuple[float, float, float]:
    """Seconds, and the CPU seconds of the node and of the command."""
    library = Path(bench.opts.build, 'tests', 'bench', 'sync_delay.so')
    if not library.exists():
        raise SystemExit(f'{library} is missing; build it with ninja')
    peer.environment = {'LD_PRELOAD': str(library), 'SYNC_DELAY_US': str(DELAY_US)}
    try:
        peer.start()
        create_offsets_topic(peer)
        os.sync()
        begun, before = time.monotonic(), peer.cpu()
        command_cpu = admin(peer, 'backup', 'restore', location, '--at', 'newest')
        return time.monotonic() - begun, peer.cpu() - before, command_cpu
    finally:
        peer.stop()


def run(bench: Any, rows: list[str]) -> None:
    count, peer = 1000 if bench.opts.short else 3000, bench.single('kraft')
    locations = back_up(bench, count // 10), back_up(bench, count)
    for _ in range(bench.opts.pairs):
        few, many = (restore(bench, peer, location) for location in locations)
        bench.record('B4', peer, {'restore_s': many[0], 'restore_node_cpu_s': many[1], 'restore_tool_cpu_s': many[2],
                                  'restore_time_growth': many[0] / few[0], 'restore_cpu_growth': sum(many[1:]) / sum(few[1:])})
