# SPDX-License-Identifier: Apache-2.0
"""The table of earlier releases, and their programs, for tests of stored data, upgrades and mixed clusters.

As a program, this builds them from the git history: those that are named, the last one, or all that tests run. No test builds one."""
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import kraft


@dataclass(frozen=True)
class Release:
    name: str  # its version, and its folder in tests/releases/
    commit: str
    level: int  # in core/metadata/release.h

    def __str__(self) -> str:
        return self.name

    @property
    def stored(self) -> Path:
        return Path(kraft.TOP, 'tests/releases', self.name)

    @property
    def tools(self) -> Path:
        return Path(kraft.BUILD, 'releases', self.commit)


# Oldest first. Two releases call themselves 0.1.0.
RELEASES = [
    Release('0.1.0-first', 'cb9acf6', 0),
    Release('0.1.0-second', 'ba40852', 2),
    Release('0.2.0', '63702d9', 3),
    Release('0.3.0', 'fd9a88e', 4),
    Release('0.4.0', '6e8dfe0', 5),
    Release('0.5.0', 'dd266fb', 6),
    Release('0.6.0', '79782c0', 7),
    Release('0.7.0', '39d8983', 8),
]
LAST = RELEASES[-1]
BY_NAME = {release.name: release for release in RELEASES}
REFUSED = ['0.5.0', '0.6.0']  # the nightly run shows that today's programs refuse to work with these
PROGRAMS = ['kraft-server', 'kraft-format', 'kraft-admin']


def since(name: str) -> list[Release]:
    """This release and all later ones."""
    return RELEASES[RELEASES.index(BY_NAME[name]):]


def release_tools(name: str) -> Path:
    """The folder with an earlier release's programs."""
    folder = BY_NAME[name].tools
    assert folder.is_dir(), (f'{folder} is missing: run `python3 tests/lib/releases.py {name}`. '
                             'A test that needs an earlier release must be marked nightly; slow is enough for the last release.')
    return folder


def restart_as(node: kraft.Node, program: str | Path) -> None:
    node.stop()
    node.program = program
    node.start()


def build(release: Release) -> None:
    """The folder appears in one step, so an interrupted build leaves none."""
    folder = release.tools
    if folder.is_dir():
        return
    archive = subprocess.run(['git', '-C', kraft.TOP, 'archive', release.commit], capture_output=True, check=False)
    if archive.returncode:
        sys.exit(f'Commit {release.commit} is not in this checkout. Run git fetch --unshallow, or put its programs in {folder}.')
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


def main(arguments: list[str]) -> None:
    choices = {'--last': LAST, **BY_NAME, **{release.commit: release for release in RELEASES}}
    if set(arguments) <= set(choices):
        for argument in arguments or [*REFUSED, LAST.name]:
            build(choices[argument])
    else:
        known = ''.join(f'\n  {release.commit}  {release.name}' for release in RELEASES)
        sys.exit(f'usage: python3 tests/lib/releases.py [--last | COMMIT | VERSION]...\nreleases:{known}')


if __name__ == '__main__':
    main(sys.argv[1:])
