# SPDX-License-Identifier: Apache-2.0
"""Runs a load on Kafka until its CPU time has stopped falling."""
import contextlib
import os
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

Result = dict[str, float]
ROUNDS = 3
SPAN_SECONDS = 120
STEADY = 0.97  # the later CPU time over the earlier one


class Round(NamedTuple):
    ended: float
    cpu: float | None  # for a fixed amount of work; None if the cluster fell behind


def favor_compilers(peer: Any) -> None:
    """Lets the JVMs compile beside a load that saturates a cold broker. Only root may."""
    for node in getattr(peer, 'nodes', [peer]):
        for task in Path(f'/proc/{node.process.pid}/task').iterdir():
            with contextlib.suppress(OSError):
                if 'Compiler' in (task / 'comm').read_text():
                    os.setpriority(os.PRIO_PROCESS, int(task.name), -15)


def has_stopped_falling(rounds: list[Round]) -> bool:
    """A JVM goes on compiling for minutes, and neighbouring rounds agree meanwhile. So the compared rounds lie far apart."""
    earlier = [r for r in rounds if r.ended <= rounds[-1].ended - SPAN_SECONDS]
    before, after = ([r.cpu for r in some[-ROUNDS:] if r.cpu is not None] for some in (earlier, rounds))
    return len(before) == len(after) == ROUNDS and statistics.median(after) >= STEADY * statistics.median(before)


def warm_up(bench: Any, peer: Any, row: str, one_round: Callable[[], float | None]) -> None:
    """`peer` is one node or three. A round returns its `cpu`. The row ROW-warm-up says whether that stopped falling within --warm-seconds."""
    favor_compilers(peer)
    begun = time.monotonic()
    rounds: list[Round] = []
    while not has_stopped_falling(rounds) and time.monotonic() < begun + bench.opts.warm_seconds:
        cpu = one_round()
        rounds.append(Round(time.monotonic(), cpu))
        shown = 'fell behind' if cpu is None else f'CPU {cpu:.4g}'
        print(f'  {peer.name} warm-up after {rounds[-1].ended - begun:.0f} s: {shown}', file=sys.stderr, flush=True)
    warm = has_stopped_falling(rounds)
    if not warm:
        print(f'  {peer.name} is NOT warm, so its figures are no fair comparison: raise --warm-seconds', file=sys.stderr, flush=True)
    bench.record(f'{row}-warm-up', peer, {'warm': int(warm), 'warm_up_s': time.monotonic() - begun})
