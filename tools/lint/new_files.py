#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy, ruff and mypy on the files added after the first release. A moved file counts as old."""
import argparse
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
FIRST_RELEASE = 'cb9acf6'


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


def commands(files: list[str], build: Path) -> list[list[str]]:
    # A source that several targets share is listed once for each of them; one check is enough.
    compiled = {(build / entry['file']).resolve(): entry for entry in json.loads((build / 'compile_commands.json').read_text())}
    database = build / 'clang-tidy'
    database.mkdir(exist_ok=True)
    (database / 'compile_commands.json').write_text(json.dumps(list(compiled.values())))
    headers = '|'.join(f for f in files if f.endswith('.h'))
    found = [['clang-tidy', '--quiet', '-p', str(database), f'--header-filter={headers}', f] for f in files if TOP / f in compiled]
    if python := [f for f in files if f.endswith('.py')]:
        found.append([sys.executable, '-m', 'ruff', 'check', '--output-format=concise', *python])
    if typed := [f for f in python if not f.startswith('tests/')]:
        found.append([sys.executable, '-m', 'mypy', '--strict', '--follow-imports=silent', f'--cache-dir={build}/mypy-cache', *typed])
    return found


def passes(command: list[str]) -> bool:
    done = subprocess.run(command, cwd=TOP, capture_output=True, text=True)
    if done.returncode != 0:
        print(done.stdout or done.stderr, flush=True)
    return done.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--build', type=Path, default=TOP / 'build', help='a built meson directory (default: build)')
    parser.add_argument('prefixes', nargs='*', default=[''], help='check only the paths that start with one of these')
    options = parser.parse_args()
    try:
        files = [f for f in new_files() if f.startswith(tuple(options.prefixes))]
    except subprocess.CalledProcessError:
        print(f'The git history back to {FIRST_RELEASE} is needed to tell new files from old ones. Run git fetch --unshallow.')
        return 1
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(passes, commands(files, options.build.resolve())))
    print(f'{sum(results)} of {len(results)} checks are clean')
    return 0 if all(results) else 1


if __name__ == '__main__':
    sys.exit(main())
