# SPDX-License-Identifier: Apache-2.0
"""The undo of trims on both sides of a failback, which gives their offsets to other records."""
import json

from sites import until, wait_equal


def trim(site, topic, offset):
    site.admin('topics', 'trim', topic, '-p', '0', '--before', str(offset), '--yes')


def trims_of(site, topic):
    """Newest first."""
    entries = json.loads(site.admin('history', '-o', 'json').stdout)
    return [e['id'] for e in entries if e['type'] == 'records_removed' and e['subject'] == topic]


def test_a_trim_after_a_failback_is_an_entry_of_its_own_with_the_new_records(east, west):
    name = 'retrimmed'
    east.create_topic(name, [[1]], {'internal.segment.bytes': 1024, 'file.delete.delay.ms': 0})
    east.write(name, b'both')
    west.mirror(name, east)
    wait_equal(east, west, name)
    west.promote(name, '--force')
    tail, new = [f'tail{i}' for i in range(6)], [f'new{i}'.ljust(600, '.') for i in range(6)]
    east.write(name, *map(str.encode, tail))
    trim(east, name, 6)
    west.write(name, *map(str.encode, new))
    west.admin('mirror', 'reverse', name)
    east.admin('mirror', 'reverse', name)
    trim(east, name, 5)
    later, earlier = until('both entries', lambda: len(ids := trims_of(east, name)) == 2 and ids)
    removed = [value for value in ['both', *new] if value not in east.values(name)]
    assert new[0] in removed
    for entry, wanted in (later, removed), (earlier, ['both', *tail[:5]]):
        east.admin('undo', entry, '--as', f'back-{entry}')
        assert east.values(f'back-{entry}') == wanted
