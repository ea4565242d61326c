# SPDX-License-Identifier: Apache-2.0
"""The commands of kraft-admin backup on one location, and topics to back up."""
import json
import os
import subprocess
import time
from pathlib import Path
from typing import Any

import kraft
import nemeses
import pytest
import sites


class Backup:
    """A location, and the commands that use it on a cluster."""

    def __init__(self, site: sites.Site, location: Any, *options: Any) -> None:
        self.site, self.location, self.options, self.said = site, location, options, ''

    def command(self, verb: str, *args: Any) -> tuple[Any, ...]:
        return 'backup', verb, self.location, *self.options, *args

    def run(self, verb: str, *args: Any, status: int = 0, **options: Any) -> Any:
        done = self.site.admin(*self.command(verb, *args), '-o', 'json', check=False, **options)
        assert done.returncode == status, done.stderr
        self.said = done.stderr
        return json.loads(done.stdout or '[]')

    def start(self, verb: str, *args: Any) -> subprocess.Popen[str]:
        return subprocess.Popen([kraft.tool('kraft-admin'), *self.command(verb, *args), '-b', self.site.bootstrap],
                                stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def create(self, topic: str, **wanted: Any) -> Any:
        row, = self.run('create', topic)
        assert row.items() >= wanted.items()
        return row

    def restore(self, topic: str, *args: Any) -> str:
        """Under a new name, which it returns."""
        name = f'{topic}-{time.monotonic_ns()}'
        assert [row['result'] for row in self.run('restore', topic, '--as', name, *args)] == ['restored']
        return name

    def restore_at(self, topic: str, at: str = 'newest') -> str:
        """The same from a snapshot, and without pausing the cluster's cleanup."""
        return self.restore(topic, '--at', at, '-c', 'retention.ms=-1')

    def snapshots(self) -> list[str]:
        return [row['snapshot'] for row in self.run('list')]

    def age_files(self) -> None:
        """Makes those of a directory seven hours older, so that an expiry no longer spares them."""
        for path in Path(self.location).rglob('*.*'):
            os.utime(path, (0, path.stat().st_mtime - 7 * 3600))

    def files(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in Path(self.location).rglob('*') if path.is_file()}


class Clock:
    """The wall clock of a node that has yet to start."""

    def __init__(self, node: kraft.Node, folder: Any) -> None:
        self.file = Path(folder, 'clock')
        self.set(0)
        node.env = {'LD_PRELOAD': nemeses.faketime() or pytest.skip('libfaketime is not installed'), 'FAKETIME_TIMESTAMP_FILE': str(self.file),
                    'FAKETIME_NO_CACHE': '1', 'FAKETIME_DONT_FAKE_MONOTONIC': '1',
                    'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}

    def set(self, hours_ahead: float) -> None:
        self.file.with_suffix('.new').write_text(f'{round(hours_ahead * 3600):+d}\n')
        self.file.with_suffix('.new').replace(self.file)


def in_bucket(server: Any, folder: Path) -> tuple[Any, ...]:
    """The arguments for a location in the bucket of a mock or a real server."""
    settings = folder / 's3.properties'
    settings.write_text(''.join(f'{key}={value}\n' for key, value in server.settings().items()))
    return f's3://{server.bucket}/nightly', '--store-config', settings


def filled(site: sites.Site, topic: str, *values: bytes, configs: dict[str, Any] | None = None) -> None:
    site.create_topic(topic, [[site.nodes[0].id]], configs)
    site.write(topic, *values)


def trim(site: sites.Site, topic: str, before: int) -> None:
    site.admin('topics', 'trim', topic, '-p', '0', '--before', str(before))


def records(site: sites.Site, topic: str) -> list[tuple[int, str]]:
    """(offset, value) of what a consumer of committed records gets."""
    lines = site.admin('consume', topic, '--from-beginning', '--exit-eof', '--committed', '-f', 'json').stdout.splitlines()
    return [(row['offset'], row['value']) for row in map(json.loads, lines)]
