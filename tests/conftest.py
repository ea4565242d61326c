# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the cluster and client tests."""
import os
import sys

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), 'lib'))

import consumers  # noqa: E402
import kraft  # noqa: E402


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """Fixtures do not see how their test ended: it is noted here."""
    outcome = yield
    item.has_failed = getattr(item, 'has_failed', False) or outcome.get_result().failed


@pytest.fixture
def cluster(request):
    """An empty cluster; its nodes are killed and its directory removed at the end."""
    c = kraft.Cluster()
    yield c
    c.end(getattr(request.node, 'has_failed', False))


@pytest.fixture(scope='module')
def shared_node():
    """One combined node for all tests of a module."""
    with kraft.Cluster() as c:
        yield c.single()


@pytest.fixture
def background(tmp_path):
    """Starts programs that are killed at the end; a failed test shows their last output."""
    programs = []

    def start(*command, **options):
        programs.append(consumers.Program(command, tmp_path / f'program-{len(programs)}', **options))
        return programs[-1]
    yield start
    for program in programs:
        program.kill()
        print(f'--- {program.out.stem} ended with {program.wait()}:', *program.lines()[-10:], program.err.read_text()[-2000:], sep='\n')
