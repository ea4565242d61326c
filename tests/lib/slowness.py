# SPDX-License-Identifier: Apache-2.0
"""Makes a host's link or a process slow within a `with` block. For disks see slow_volume.py, and for distance delay_line.py."""
import contextlib
import signal
import subprocess
import threading
from collections.abc import Iterator

import hosts

PERIOD_SECONDS = 0.1  # that of a container's CPU quota


@contextlib.contextmanager
def narrow_link(network: hosts.Hosts, name: str, bytes_per_second: float, sending_only: bool = False) -> Iterator[None]:
    """Limits each direction of the host's link, or only what it sends. It queues 50 ms of packets, and drops further ones."""
    sending, receiving = (name, 'eth0'), ('bridge', f'port{network.names.index(name)}')
    with contextlib.ExitStack() as undo:
        for space, device in [sending] if sending_only else [sending, receiving]:
            network.inside(space, 'tc', 'qdisc', 'add', 'dev', device, 'root', 'tbf', 'rate', f'{bytes_per_second * 8:.0f}bit',
                           'burst', '32k', 'latency', '50ms')
            undo.callback(network.inside, space, 'tc', 'qdisc', 'del', 'dev', device, 'root')
        yield


@contextlib.contextmanager
def slow_processor(process: subprocess.Popen[bytes], share: float, period_seconds: float = PERIOD_SECONDS) -> Iterator[None]:
    """Lets the process run for that share of each period."""
    over = threading.Event()

    def stutter() -> None:
        while not over.wait(period_seconds * share):
            process.send_signal(signal.SIGSTOP)
            over.wait(period_seconds * (1 - share))
            process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=stutter, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
