# SPDX-License-Identifier: Apache-2.0
"""A test that is ended leaves no process behind, whatever ends it."""
import os
import signal
import subprocess
import sys
from pathlib import Path

import kraft
import pytest
import reaper

# The first test starts a child and a daemon, both without its environment, and hangs. The second one needs them gone.
TESTS = '''
import os, subprocess, time
from pathlib import Path

def test_hangs():
    child = subprocess.Popen(['/bin/sleep', '600'], env={})
    daemon = subprocess.check_output(['/bin/sh', '-c', '/bin/sleep 600 >&- & echo $!'], env={}, start_new_session=True, text=True)
    Path('new').write_text(f'{os.getpid()} {child.pid} {daemon}')
    Path('new').rename('pids')
    time.sleep(600)

def test_next():
    assert not any(Path('/proc', pid).exists() for pid in Path('pids').read_text().split())
'''


def start(folder, *options):
    """Returns pytest, the pid of the process that runs the test, and those of the test's processes."""
    (folder / 'conftest.py').symlink_to(Path(kraft.TOP, 'tests/conftest.py'))
    (folder / 'test_it.py').write_text(TESTS)
    env = {name: value for name, value in os.environ.items() if not name.startswith('PYTEST_')}
    run = subprocess.Popen([sys.executable, '-m', 'pytest', '-p', 'no:cacheprovider', *options], cwd=folder, stdout=subprocess.PIPE, text=True,
                           env=env | {'PYTHONPATH': str(Path(reaper.__file__).parent)})
    kraft.wait_for('start of the test', (folder / 'pids').exists, 100)
    test, *started = map(int, (folder / 'pids').read_text().split())
    assert all(Path(f'/proc/{pid}').exists() for pid in started)
    return run, test, started


def test_the_processes_of_a_killed_worker_are_gone_before_the_next_test(tmp_path):
    run, worker, _ = start(tmp_path, '-n', '1')
    os.kill(worker, signal.SIGKILL)
    assert '1 failed, 1 passed' in run.communicate()[0]


@pytest.mark.parametrize('options', [(), ('-n', '1')], ids=['alone', 'with a worker'])
def test_a_terminated_run_leaves_no_process(tmp_path, options):
    run, test, started = start(tmp_path, *options)
    run.terminate()
    run.communicate()
    assert run.returncode == 128 + signal.SIGTERM
    assert [pid for pid in (test, *started) if Path(f'/proc/{pid}').exists()] == []


def test_a_killed_run_leaves_no_process(tmp_path):
    run, test, started = start(tmp_path)
    run.kill()
    run.communicate()
    kraft.wait_for('end of all processes', lambda: not any(Path(f'/proc/{pid}').exists() for pid in (test, *started)), 60)


def test_a_command_keeps_its_status_and_loses_its_daemon():
    done = subprocess.run([sys.executable, reaper.__file__, 'sh', '-c', 'setsid sleep 600 >&- & echo $!; exit 3'], stdout=subprocess.PIPE, check=False)
    assert done.returncode == 3
    assert not Path(f'/proc/{int(done.stdout)}').exists()
