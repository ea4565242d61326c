# SPDX-License-Identifier: Apache-2.0
"""The programs of earlier releases, for tests of upgrades and mixed clusters.

As a program, this builds them from the git history: those whose commits are named, or all. No test builds one."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

import kraft

FIRST_RELEASE, SECOND_RELEASE, THIRD_RELEASE, FOURTH_RELEASE, FIFTH_RELEASE = 'cb9acf6', 'ba40852', '63702d9', 'fd9a88e', '6e8dfe0'
# Each release's variable can name a folder that has its programs already.
VARIABLES = {FIRST_RELEASE: 'KRAFT_OLD_TOOLS', SECOND_RELEASE: 'KRAFT_PREVIOUS_TOOLS', THIRD_RELEASE: 'KRAFT_0_2_TOOLS',
             FOURTH_RELEASE: 'KRAFT_0_3_TOOLS', FIFTH_RELEASE: 'KRAFT_0_4_TOOLS'}
PROGRAMS = ['kraft-server', 'kraft-format', 'kraft-admin']


def folder_of(commit):
    return Path(os.environ.get(VARIABLES[commit]) or Path(kraft.BUILD, 'releases', commit))


def release_tools(commit):
    """The folder with an earlier release's programs."""
    folder = folder_of(commit)
    assert folder.is_dir(), (f'{folder} is missing: run `python3 tests/lib/releases.py {commit}`. '
                             'A test that needs an earlier release must be marked slow or extended.')
    return folder


def restart_as(node, program):
    node.stop()
    node.program = program
    node.start()


def build(commit):
    """The folder appears in one step, so an interrupted build leaves none."""
    folder = folder_of(commit)
    if VARIABLES[commit] in os.environ or folder.is_dir():
        return
    archive = subprocess.run(['git', '-C', kraft.TOP, 'archive', commit], capture_output=True, check=False)
    if archive.returncode:
        sys.exit(f'Commit {commit} is not in this checkout. Run git fetch --unshallow, or set {VARIABLES[commit]} to a folder with its programs.')
    source = folder.with_suffix('.source')
    shutil.rmtree(source, ignore_errors=True)
    (source / 'programs').mkdir(parents=True)
    subprocess.run(['tar', '-x'], cwd=source, input=archive.stdout, check=True)
    subprocess.run(['meson', 'setup', 'build', '-Doptimization=0', '-Ddebug=false', '-Dc_args=-w', '-Dtests=false'], cwd=source, check=True)
    subprocess.run(['ninja', '-C', 'build', *(f'tools/{name}' for name in PROGRAMS)], cwd=source, check=True)
    for name in PROGRAMS:
        (source / 'build/tools' / name).rename(source / 'programs' / name)
    (source / 'programs').rename(folder)
    shutil.rmtree(source)


if __name__ == '__main__':
    if not set(sys.argv[1:]) <= set(VARIABLES):
        sys.exit(f'usage: python3 tests/lib/releases.py [{"|".join(VARIABLES)}]...')
    for release in sys.argv[1:] or VARIABLES:
        build(release)
