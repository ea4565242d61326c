# SPDX-License-Identifier: Apache-2.0
"""Runs a load on Kafka until three rounds in a row agree."""
import contextlib
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

Result = dict[str, float]
ROUNDS = 3
# The largest figure over the smallest. A cold cluster that saturates the machine has a steady CPU time too, so the latency must also agree.
SPREADS = {'broker_percent': 1.05, 'us_p50': 1.2}


def favor_compilers(trio: Any) -> None:
    """Lets the JVMs compile beside a load that saturates a cold broker. Only root may."""
    for node in trio.nodes:
        for task in Path(f'/proc/{node.process.pid}/task').iterdir():
            with contextlib.suppress(OSError):
                if 'Compiler' in (task / 'comm').read_text():
                    os.setpriority(os.PRIO_PROCESS, int(task.name), -15)


def agree(rounds: list[Result]) -> bool:
    return len(rounds) == ROUNDS and all(rounds) and all(max(r[key] for r in rounds) <= spread * min(r[key] for r in rounds)
                                                         for key, spread in SPREADS.items())


def warm_up(bench: Any, trio: Any, row: str, one_round: Callable[[], Result]) -> None:
    """A round returns nothing if the cluster fell behind. The row ROW-warm-up says whether rounds agreed within --warm-seconds."""
    favor_compilers(trio)
    begun = time.monotonic()
    rounds: list[Result] = []
    while not agree(rounds[-ROUNDS:]) and time.monotonic() < begun + bench.opts.warm_seconds:
        rounds.append(one_round())
        shown = ' '.join(f'{key}={rounds[-1][key]:.0f}' for key in SPREADS) if rounds[-1] else 'fell behind'
        print(f'  {trio.name} warm-up round {len(rounds)}: {shown}', file=sys.stderr, flush=True)
    warm = agree(rounds[-ROUNDS:])
    if not warm:
        print(f'  {trio.name} is NOT warm, so its figures are no fair comparison: raise --warm-seconds', file=sys.stderr, flush=True)
    bench.record(f'{row}-warm-up', trio, {'warm': int(warm), 'warm_up_s': time.monotonic() - begun})
