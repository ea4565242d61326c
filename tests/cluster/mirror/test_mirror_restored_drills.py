# SPDX-License-Identifier: Apache-2.0
"""The restore of a metadata backup that was taken during a drill."""
import disaster
import pytest
import sites
from sites import until, wait_equal


@pytest.fixture
def standby(cluster):
    return sites.Site([cluster.single(extra=sites.SINGLE)])


def back_up_in_drill(east, standby, name, backup):
    east.create_topic(name, [[1]])
    east.write(name, b'first')
    standby.mirror(name, east)
    wait_equal(east, standby, name)
    standby.admin('mirror', 'drill', name)
    standby.write(name, b'test')
    standby.admin('quorum', 'backup', backup)


def test_a_site_that_has_become_the_primary_keeps_its_records_and_is_followed(east, standby, tmp_path):
    name = 'primary'
    back_up_in_drill(east, standby, name, tmp_path / 'backup')
    standby.admin('mirror', 'discard', name)
    standby.admin('mirror', 'reverse', name)
    east.admin('mirror', 'pause', name)
    standby.write(name, b'real')
    assert f'{name}: was in a drill' in disaster.restore_single(standby[1], tmp_path / 'backup')
    east.admin('mirror', 'resume', name)
    for options in (), ('--force',):
        assert 'nothing was changed' in standby.admin('mirror', 'discard', name, *options, check=False).stderr
    wait_equal(standby, east, name)
    assert east.values(name) == ['first', 'real']


def test_a_site_that_is_still_the_standby_follows_again_after_a_forced_discard(east, standby, tmp_path):
    name = 'standby'
    back_up_in_drill(east, standby, name, tmp_path / 'backup')
    east.write(name, b'real')
    assert f'mirror discard {name} --force --topics {name}' in disaster.restore_single(standby[1], tmp_path / 'backup')
    until('the warning', lambda: 'written both here and at' in standby.admin('health', check=False).stdout)
    assert f'mirror discard {name} --force' in standby.admin('health', check=False).stdout
    assert 'set aside' in standby.admin('mirror', 'discard', name, '--force', '--topics', name).stdout
    wait_equal(east, standby, name)
    assert standby.values(name) == ['first', 'real']
