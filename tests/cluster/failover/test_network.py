# SPDX-License-Identifier: Apache-2.0
"""The network between controllers is cut and comes back."""
import time

import pytest

import kraft
import metadata_clients
import trial


@pytest.fixture
def world():
    with trial.World(clocks=False, disks=False) as w:
        if not w.hosts.nft:
            pytest.skip(w.hosts.how)
        w.start()
        yield w


def client(world, server, timeout=5.0):
    return metadata_clients.Client(server.controller_port, timeout=timeout, host=server.host, connect=world.hosts.connect)


def around(world, server):
    """Both directions between a server and all others."""
    return [p for s in world.servers if s is not server for p in ((s.name, server.name), (server.name, s.name))]


@pytest.mark.slow
def test_a_controller_that_was_cut_off_catches_up_soon(world):
    """A cut of seven seconds: the kernel alone would send again only some 12 s after it began."""
    active = world.active()
    away = next(c for c in world.controllers if c is not active)
    for source, at in around(world, away):
        world.hosts.begin('cut', source, at)
    with client(world, active) as c:
        end, number = time.monotonic() + 7, 0
        while time.monotonic() < end:
            number += 1
            assert c.create(f'topic-{number}', 1)[0] == 0
            time.sleep(0.2)
    for source, at in around(world, away):
        world.hosts.end('cut', source, at)
    last = f'topic-{number}'
    with client(world, away) as c:
        kraft.wait_for('the topics at the controller that was cut off', lambda: c.configs([last])[last] is not None, 4.5)
