# SPDX-License-Identifier: Apache-2.0
"""Directories as Apache Kafka leaves them, and a node that refuses to start on them."""
from pathlib import Path


def contents(root):
    return {path: path.read_bytes() if path.is_file() else None for path in Path(root).rglob('*')}


def refusal(node, root):
    """Starts the node, which must exit without changing anything below `root`, and returns its last words."""
    before = contents(root)
    node.start(wait=False)
    assert node.process.wait(30) == 1, node.log_tail()
    assert contents(root) == before
    return node.log_tail(1)


def as_left_by_kafka(data, crashed=False):
    for path in Path(data).glob('.k*' if crashed else '.kraft-*'):
        path.unlink()
    if crashed:
        Path(data, 'replication-offset-checkpoint').write_text('0\n0\n')  # without Kraft's checksum
