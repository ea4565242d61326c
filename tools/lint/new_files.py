#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy, ruff and mypy on the files added after the first release. A moved file counts as old.

clang-tidy skips a file that it has found clean with the same headers and options. Remove ~/.cache/kraft-lint to check all again."""
import argparse
import contextlib
import functools
import hashlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

TOP = Path(__file__).resolve().parents[2]
FIRST_RELEASE = 'cb9acf6'
# The cache has an empty file for each fingerprint of a clean check.
CACHE = Path(os.environ.get('XDG_CACHE_HOME') or Path.home() / '.cache', 'kraft-lint')
CACHE_SECONDS = 30 * 24 * 3600


class Check(NamedTuple):
    command: list[str]
    fingerprint: str | None = None  # of all that decides the result; a check without one always runs
    inputs: Sequence[Path] = ()


def git(*args: str) -> list[str]:
    return subprocess.run(['git', *args], cwd=TOP, check=True, capture_output=True, text=True).stdout.splitlines()


def new_files() -> list[str]:
    """Follows renames commit by commit, so a file stays old however much it changes after a move."""
    old = set(git('ls-tree', '-r', '--name-only', FIRST_RELEASE))
    for line in git('log', '--reverse', '--format=', '--name-status', '-M', '--diff-filter=R', f'{FIRST_RELEASE}..HEAD'):
        _, source, target = line.split('\t')
        if source in old:
            old.add(target)
    return [f for f in git('ls-files', '-co', '--exclude-standard') if f not in old and (TOP / f).is_file()]


@functools.cache
def digest(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


def inputs_of_objects(build: Path) -> dict[str, list[str]]:
    """The source and all headers of each object file, as the compiler has listed them."""
    subprocess.run(['ninja', '--quiet', '-C', build], check=True)
    listing = subprocess.run(['ninja', '-t', 'deps'], cwd=build, check=True, capture_output=True, text=True).stdout
    blocks = [block.splitlines() for block in listing.split('\n\n') if block.strip()]
    return {head.split(': #deps')[0]: [os.path.normpath(line.strip()) for line in rest] for head, *rest in blocks}


def changed_since(commit: str, build: Path) -> set[str]:
    """Paths as the compiler names them. A change of the linter's settings counts as one of every file, and a change of
    a schema, table or generator as one of every generated file."""
    changed = git('diff', '--name-only', '--no-renames', commit) + git('ls-files', '-o', '--exclude-standard')
    if '.clang-tidy' in changed:
        changed += git('ls-files')
    paths = [TOP / f for f in changed]
    if any(f.startswith(('core/', 'tools/generate/')) and not f.endswith(('.c', '.h')) for f in changed):
        paths += build.glob('core/**/*.[ch]')
    return {os.path.relpath(path, build) for path in paths}


def tidy_checks(files: list[str], build: Path, since: str) -> list[Check]:
    """A file's fingerprint covers the linter, its settings, the compiler's options and every file that the compiler reads."""
    inputs, changed = inputs_of_objects(build), changed_since(since, build)
    # A source that several targets share is listed once for each of them; one check is enough.
    compiled = {(build / entry['file']).resolve(): entry for entry in json.loads((build / 'compile_commands.json').read_text())}
    version = subprocess.run(['clang-tidy', '--version'], check=True, capture_output=True, text=True).stdout
    linter = [line for line in version.splitlines() if 'version' in line] + [digest(TOP / '.clang-tidy'), digest(Path(__file__))]
    new_headers = {os.path.relpath(TOP / f, build): f for f in files if f.endswith('.h')}
    checks = []
    for f in (f for f in files if TOP / f in compiled):
        entry = compiled[TOP / f]
        read = inputs.get(entry['output'], [])
        if read and changed.isdisjoint(read):
            continue
        headers = [new_headers[name] for name in read if name in new_headers] if read else list(new_headers.values())
        facts = [linter, entry['command'], headers, [(name, digest(build / name)) for name in read]]
        fingerprint = hashlib.sha256(json.dumps(facts).encode()).hexdigest() if read else None
        database = build / 'clang-tidy' / f  # one of its own: reading that of the whole build takes a fifth of a check's time
        database.mkdir(parents=True, exist_ok=True)
        (database / 'compile_commands.json').write_text(json.dumps([entry]))
        command = ['clang-tidy', '--quiet', '-p', str(database), f'--header-filter={"|".join(headers)}', f]
        checks.append(Check(command, fingerprint, [build / name for name in read]))
    return checks


def python_checks(files: list[str], build: Path) -> list[Check]:
    checks = []
    if python := [f for f in files if f.endswith('.py')]:
        checks.append(Check([sys.executable, '-m', 'ruff', 'check', '--output-format=concise', *python]))
    if typed := [f for f in python if not f.startswith('tests/')]:
        checks.append(Check([sys.executable, '-m', 'mypy', '--strict', '--follow-imports=silent', f'--cache-dir={build}/mypy-cache', *typed]))
    return checks


def is_known_clean(check: Check) -> bool:
    return check.fingerprint is not None and (CACHE / check.fingerprint).exists()


def passes(check: Check) -> bool:
    done = subprocess.run(check.command, cwd=TOP, capture_output=True, text=True)
    if done.returncode != 0:
        print(done.stdout or done.stderr, flush=True)
    elif check.fingerprint and all(digest(path) == digest.__wrapped__(path) for path in check.inputs):  # not edited meanwhile
        (CACHE / check.fingerprint).touch()
    return done.returncode == 0


def open_cache() -> None:
    CACHE.mkdir(parents=True, exist_ok=True)
    for entry in CACHE.iterdir():
        with contextlib.suppress(FileNotFoundError):  # another run has removed it
            if entry.stat().st_mtime < time.time() - CACHE_SECONDS:
                entry.unlink()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--build', type=Path, default=TOP / 'build', help='a meson directory, which is built first (default: build)')
    parser.add_argument('--since', default=FIRST_RELEASE, metavar='COMMIT',
                        help='a commit that has passed this lint: clang-tidy checks only the files that later changes reach')
    parser.add_argument('prefixes', nargs='*', default=[''], help='check only the paths that start with one of these')
    options = parser.parse_args()
    try:
        files = [f for f in new_files() if f.startswith(tuple(options.prefixes))]
    except subprocess.CalledProcessError:
        print(f'The git history back to {FIRST_RELEASE} is needed to tell new files from old ones. Run git fetch --unshallow.')
        return 1
    checks = tidy_checks(files, options.build.resolve(), options.since) + python_checks(files, options.build.resolve())
    open_cache()
    due = [check for check in checks if not is_known_clean(check)]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(passes, due))
    print(f'{sum(results)} of {len(due)} checks are clean; {len(checks) - len(due)} more were clean before and have not changed')
    return 0 if all(results) else 1


if __name__ == '__main__':
    sys.exit(main())
