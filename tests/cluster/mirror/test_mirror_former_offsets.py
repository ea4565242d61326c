# SPDX-License-Identifier: Apache-2.0
"""The undo of a change of offsets puts no group beyond a cut that has happened since."""
import json

import group_wire
import pytest
import wire
from sites import until, wait_equal


def reset_from(site, group, topic, offset):
    """Returns the id of the reset's entry."""
    with group_wire.Member(group_wire.coordinator(site.nodes, group).port, group) as member:
        assert member.commit(topic, offset) == wire.NONE
    site.admin('groups', 'reset-offsets', group, '-t', topic, '--to-earliest')
    return until('the entry', lambda: [row['id'] for row in json.loads(site.admin('history', '-o', 'json').stdout)
                                       if row['what'].startswith(f'group {group} ')])[0]


@pytest.mark.parametrize('switch', ['reverse', 'discard'])
def test_former_offsets_in_a_tail_are_set_back_to_the_cut(east, west, switch):
    east.create_topic(switch, [[1]])
    east.write(switch, b'both', b'both')
    west.mirror(switch, east)
    wait_equal(east, west, switch)
    west.promote(switch, '--force')
    loser, winner = (east, west) if switch == 'reverse' else (west, east)
    loser.write(switch, *[b'tail'] * 3)
    winner.write(switch, *[b'new'] * 5)
    entries = {'behind': reset_from(loser, f'{switch}-behind', switch, 1), 'ahead': reset_from(loser, f'{switch}-ahead', switch, 5)}
    until('the second writer', lambda: west.status(switch)['source_ahead'])
    west.admin('mirror', switch, switch, *(['--force'] if switch == 'discard' else []))
    wait_equal(winner, loser, switch)
    loser.promote(switch, '--force')
    entries['later'] = reset_from(loser, f'{switch}-later', switch, 5)
    for entry in entries.values():
        loser.admin('undo', entry)
    assert {name: loser.committed(f'{switch}-{name}', switch) for name in entries} == {'behind': 1, 'ahead': 2, 'later': 5}
