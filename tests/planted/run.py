#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the tests: plants each bug of bugs.py in a scratch copy of one source file and expects its finder to fail.

The changed file is compiled and linked against the objects of an existing build; the source tree is not touched.
Each finder must also pass without a bug. Exits with 1 if a row's text is gone or a bug is not found.
"""
import argparse
import functools
import os
import re
import resource
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from bugs import BUGS, QUICK, Bug

TOP = Path(__file__).resolve().parents[2]
FINDER_SECONDS = 600
# Who caught it: an invariant, a checker, a cmocka test or another assertion.
CAUGHT_BY = [r'(\w+_invariant\.c:\d+): ', r'\bchecker[ :=]+([a-z][\w-]+)', r'(?m)^\[  FAILED  \] (\w+)$', r'(\w+\.c:\d+): ']


class RowError(Exception):
    """Why a row of the table fails."""


def changed_source(bug: Bug) -> str:
    """The row's file with the bug in it. Line breaks and indentation do not matter for the match."""
    if not (TOP / bug.file).is_file():
        raise RowError(f'{bug.file} is gone; update the row in tests/planted/bugs.py')
    pattern = r'\s+'.join(re.escape(word) for word in bug.text.split())
    source, count = re.subn(pattern, lambda _: bug.changed, (TOP / bug.file).read_text())
    if count != 1:
        raise RowError(f'its text occurs {count} times in {bug.file}; update the row in tests/planted/bugs.py')
    return source


def build_step(build: Path, command: list[str]) -> str:
    done = subprocess.run(command, cwd=build, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RowError(f'{command[0]} failed:\n{(done.stdout + done.stderr)[-2000:]}')
    return done.stdout


@functools.cache
def build_commands(build: Path, program: str) -> list[list[str]]:
    """Brings the program up to date and returns the commands that build it; the last one links."""
    build_step(build, ['ninja', program])
    return [shlex.split(line) for line in build_step(build, ['ninja', '-t', 'commands', program]).splitlines()]


def plant(build: Path, bug: Bug, scratch: Path) -> Path:
    """Builds the row's finder with the bug in it."""
    *steps, link = build_commands(build, bug.finder.split()[0])
    original = next((c for c in steps if '-c' in c and (build / c[-1]).resolve() == TOP / bug.file), None)
    if original is None:
        raise RowError(f'its finder is not built from {bug.file}')
    source, changed, program = scratch / Path(bug.file).name, scratch / 'changed.o', scratch / 'finder'
    source.write_text(changed_source(bug))
    # A finder that checks the order of locks can check MUST_HOLD in the changed file too.
    checks = ['-DKRAFT_CHECK_LOCKS'] if any('--wrap=mutex_init' in word for word in link) else []
    build_step(build, [*original[:original.index('-MD')], *checks, '-w', '-o', str(changed), '-c', str(source)])
    # Ahead of the static libraries, the changed object keeps the linker from taking the original.
    at = link.index('-o')
    build_step(build, [*link[:at], '-o', str(program), str(changed), *link[at + 2:]])
    return program


def run_finder(program: Path, finder: str) -> str | None:
    """What made the finder fail, or None if it passed."""
    with subprocess.Popen([program, *finder.split()[1:]], cwd=TOP, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors='replace', start_new_session=True) as process:
        try:
            output = process.communicate(timeout=FINDER_SECONDS)[0]
        except subprocess.TimeoutExpired:
            raise RowError(f'`{finder}` did not end within {FINDER_SECONDS} s') from None
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
    if process.returncode == 0:
        return None
    matches = (re.search(pattern, output) for pattern in CAUGHT_BY)
    return next((m[1] for m in matches if m), f'exit status {process.returncode}')


@functools.cache
def failure_without_bug(build: Path, finder: str) -> str | None:
    return run_finder(build / finder.split()[0], finder)


def find(build: Path, bug: Bug) -> str:
    with tempfile.TemporaryDirectory(prefix='kraft-planted-') as scratch:
        caught_by = run_finder(plant(build, bug, Path(scratch)), bug.finder)
    if caught_by is None:
        raise RowError(f'`{bug.finder}` passes with the bug')
    if bug.asserted_in and not caught_by.startswith(f'{bug.asserted_in}:'):
        raise RowError(f'it was caught by {caught_by}, not by an assertion in {bug.asserted_in}')
    if failure := failure_without_bug(build, bug.finder):
        raise RowError(f'`{bug.finder}` fails without the bug: {failure}')
    return caught_by


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('names', nargs='*', metavar='NAME', help='plant only these bugs (default: all)')
    parser.add_argument('--quick', action='store_true', help='check the text of every row, but plant only a fixed handful')
    parser.add_argument('--check', action='store_true', help='check the text of every row, and plant nothing')
    parser.add_argument('--build', type=Path, default=TOP / 'build', help='build directory (default: build)')
    args = parser.parse_args()
    known = {bug.name for bug in BUGS}
    chosen = set() if args.check else set(args.names or (QUICK if args.quick else known))
    if chosen - known:
        parser.error(f'not in tests/planted/bugs.py: {", ".join(sorted(chosen - known))}')
    if not (args.build / 'build.ninja').is_file():
        parser.error(f'{args.build} is not a build directory; run `meson setup {args.build}` first')
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    found = failed = 0
    for bug in BUGS:
        began = time.monotonic()
        try:
            changed_source(bug)
            if bug.name in chosen:
                print(f'found  {bug.name}: {find(args.build.resolve(), bug)} ({time.monotonic() - began:.1f} s)', flush=True)
                found += 1
        except RowError as error:
            print(f'FAILED {bug.name}: {error}', flush=True)
            failed += 1
    print(f'{len(BUGS)} rows, {found} of {len(chosen)} planted bugs found, {failed} rows failed')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
