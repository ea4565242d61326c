# SPDX-License-Identifier: Apache-2.0
"""The programs of earlier releases, for tests of upgrades and mixed clusters."""
import fcntl
import os
import subprocess
from pathlib import Path

import pytest

import kraft

FIRST_RELEASE, SECOND_RELEASE, THIRD_RELEASE, FOURTH_RELEASE = 'cb9acf6', 'ba40852', '63702d9', 'fd9a88e'


def release_tools(commit, variable):
    """An earlier release's programs: from the environment, or built once from the git history."""
    if variable in os.environ:
        return Path(os.environ[variable])
    source = Path(kraft.BUILD, f'release-{commit}')
    with open(source.with_suffix('.lock'), 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # parallel workers wait for the one that builds
        if not (source / 'build' / 'build.ninja').exists():
            archive = subprocess.run(['git', '-C', kraft.TOP, 'archive', commit], capture_output=True, check=False)
            if archive.returncode:
                pytest.skip(f'commit {commit} is not in this checkout; set {variable}')
            source.mkdir(exist_ok=True)
            subprocess.run(['tar', '-x'], cwd=source, input=archive.stdout, check=True)
            subprocess.run(['meson', 'setup', 'build', '-Doptimization=0', '-Ddebug=false', '-Dtests=false'], cwd=source, check=True)
        subprocess.run(['ninja', '-C', 'build', 'tools/kraft-server', 'tools/kraft-format', 'tools/kraft-admin'], cwd=source, check=True)
    return source / 'build' / 'tools'


def restart_as(node, program):
    node.stop()
    node.program = program
    node.start()
