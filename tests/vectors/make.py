#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Makes the vectors from Apache Kafka's jars, and lists what those jars have and Kraft lacks.

It needs a JDK, zstd and, without --jars, Maven. It reads Kraft's sources, so it needs no build.
The exit status is 0 if Kraft lacks nothing, 1 if it does, and 2 if the vectors could not be made.
"""
import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[1]
sys.path[:0] = [str(TOP / 'tests/lib'), str(TOP / 'tools/generate')]

import gaps  # noqa: E402
import kafka  # noqa: E402


class Failure(Exception):
    """The vectors cannot be made; the text says what to do."""


def find_release(jars: Path) -> str:
    found = sorted(jars.glob('kafka-clients-*.jar'))
    if len(found) != 1:
        raise Failure(f'{jars} has {len(found)} files kafka-clients-VERSION.jar; name the folder libs of one release of Kafka')
    return found[0].stem.removeprefix('kafka-clients-')


def generate(jars: Path) -> dict[str, bytes]:
    """The text of each file, by its name without the endings."""
    with tempfile.TemporaryDirectory() as folder:
        compiler = ['javac', *(f'-J{option}' for option in kafka.JVM), '-encoding', 'UTF-8', '-proc:none', '-cp', f'{jars}/*', '-d', folder]
        if subprocess.run([*compiler, *HERE.glob('generator/*.java')], check=False).returncode != 0:
            raise Failure('the generator does not compile with these jars; adapt tests/vectors/generator to the errors above')
        command = kafka.command('Generator', folder, *sorted(jars.glob('kafka*.jar')), jars=f'{jars}/*:{folder}')
        if subprocess.run(command, check=False).returncode != 0:
            raise Failure('the generator has failed with these jars; adapt tests/vectors/generator to the error above')
        return {path.stem: path.read_bytes() for path in sorted(Path(folder).glob('*.jsonl'))}


def store(path: Path, text: bytes) -> bool:
    """Whether the file changes. Equal lines leave it alone, because another version of zstd may pack them differently."""
    if path.exists() and subprocess.run(['zstd', '-dcq', path], capture_output=True, check=False).stdout == text:
        return False
    path.parent.mkdir(parents=True, exist_ok=True)
    command = ['zstd', '-19', '-cq', f'--stream-size={len(text)}']  # vectors.c needs the size in the frame
    path.write_bytes(subprocess.run(command, input=text, stdout=subprocess.PIPE, check=True).stdout)
    return True


def make(jars: Path | None, tree: Path) -> int:
    sources = gaps.Sources(tree)
    if jars is None:
        kafka.classpath()
        jars = Path(kafka.LIB)
    release = find_release(jars)
    files = generate(jars)
    changed = [name for name, text in files.items() if store(tree / f'tests/vectors/{name}.jsonl.zst', text)]
    print(f'The vectors are those of Kafka {release}. Changed files: {", ".join(changed) or "none"}.')
    found = gaps.find(sources, lambda name: [json.loads(line) for line in files[name].splitlines()])
    for title, lines in found.items():
        print(f'\n{title}', *(f'  {line}' for line in lines), sep='\n')
    if not found:
        print('Kraft has all its APIs, versions, fields, errors, config keys and feature levels.')
    if unserved := gaps.unserved_apis(sources):
        print(f'\nThese APIs have a schema, but no handler in {gaps.API_LIST}: {", ".join(unserved)}.')
    return 1 if found else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--jars', type=Path, help="a folder with Kafka's jars (default: fetch the release that tests/bench/kafka/pom.xml names)")
    parser.add_argument('--tree', type=Path, default=TOP, help='the source tree to compare, which also gets the vectors (default: this one)')
    options = parser.parse_args()
    try:
        return make(options.jars, options.tree)
    except (Failure, *gaps.SOURCE_ERRORS, OSError, subprocess.CalledProcessError) as error:
        print(f'make.py: {error}', file=sys.stderr)
        return 2


if __name__ == '__main__':
    sys.exit(main())
