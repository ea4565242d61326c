# SPDX-License-Identifier: Apache-2.0
"""Client programs that run in the background of a test, and groups as kraft-admin sees them."""
import json
import subprocess
from pathlib import Path

import kraft

# Rebalances without the delays that suit production.
SETTINGS = {'group.initial.rebalance.delay.ms': 0, 'offsets.topic.num.partitions': 3, 'group.consumer.session.timeout.ms': 6000,
            'group.consumer.min.session.timeout.ms': 6000, 'group.consumer.heartbeat.interval.ms': 300, 'group.consumer.min.heartbeat.interval.ms': 300}


class Program(subprocess.Popen):
    """A process whose output goes to files."""

    def __init__(self, command, path, **options):
        self.out, self.err = Path(f'{path}.out'), Path(f'{path}.err')
        with open(self.out, 'w') as out, open(self.err, 'w') as err:
            super().__init__([str(word) for word in command], stdin=subprocess.DEVNULL, stdout=out, stderr=err, **options)

    def lines(self):
        return self.out.read_text().splitlines()


def describe(address, group):
    """The JSON of `groups describe`; None while the group does not exist."""
    done = kraft.admin(address, 'groups', 'describe', '--group', group, '--output', 'json', check=False)
    assert done.returncode == 0 or 'does not exist' in done.stderr, done.stderr
    return json.loads(done.stdout or 'null')


def committed(address, group):
    return [p['committed_offset'] for p in (describe(address, group) or {}).get('partitions', [])]


def wait_stable(address, group, members, partitions):
    """Waits until each of so many members has partitions, and each partition one owner."""
    def stable():
        found = describe(address, group)
        if not found or found['state'] != 'Stable':
            return None
        shares = [[p for topic in m['assignment'] for p in topic['partitions']] for m in found['members']]
        return len(shares) == members and all(shares) and sorted(sum(shares, [])) == list(range(partitions)) and found
    return kraft.wait_for(f'stable group of {members}', stable, 90, 0.2)
