# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the cluster and client tests."""
import os
import shlex
import sys

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), 'lib'))

import consumers  # noqa: E402
import kraft  # noqa: E402
import monitoring  # noqa: E402
import reaper  # noqa: E402
import s3_mock  # noqa: E402
import wire  # noqa: E402


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config):
    """A test that runs out of time ends its whole process, without the fixtures' cleanup. A reaper then kills the test's processes."""
    if not hasattr(config, 'workerinput'):
        reaper.fork()


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes(specs):
    """Each parallel worker has its own reaper, so that its successor does not run beside its orphans."""
    for spec in specs:
        spec.python = shlex.join([sys.executable, reaper.__file__, sys.executable])


def pytest_collection_modifyitems(items):
    """Slow, nightly and extended tests get a longer time limit."""
    for item in items:
        if any(map(item.get_closest_marker, ('slow', 'nightly', 'extended'))) and not item.get_closest_marker('timeout'):
            item.add_marker(pytest.mark.timeout(600))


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
def shared_node(request):
    """One combined node for all tests of a module, with the module's NODE_SETTINGS. It must outlive them and stop cleanly."""
    settings = getattr(request.module, 'NODE_SETTINGS', {})
    with kraft.Cluster() as c:
        node = monitoring.single(c, settings) if getattr(request.module, 'NODE_SERVES_HTTP', False) else c.single(extra=dict(settings))
        yield node
        assert node.running(), node.log_tail()
        node.stop()


@pytest.fixture(scope='module')
def node(shared_node):
    """A module whose node needs topics, users or listeners of its own overrides this."""
    return shared_node


@pytest.fixture
def client(node):
    with wire.Client(node.port, timeout=60) as connection:
        yield connection


@pytest.fixture
def s3():
    with s3_mock.S3Mock() as mock:
        yield mock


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
