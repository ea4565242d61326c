#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs Apache Kafka's own integration tests against clusters of Kraft processes.

Exits with 1 if a test fails that differences.toml does not list, or if a listed one passes, fails elsewhere or is gone.
"""
import argparse
import itertools
import os
import shutil
import sys
import threading
import time
import tomllib
from collections import deque
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / 'lib'))

import jvm  # noqa: E402
import kraft  # noqa: E402
import reaper  # noqa: E402
import verdicts  # noqa: E402

LOGS = Path(kraft.BUILD, 'test-logs', 'kafka')
BATCH_TESTS = 10  # a large class is shared among the JVMs
RETRIES_MAX = 30  # more surprises than these do not come from a busy machine


def class_of(name: str) -> str:
    return name.partition('#')[0]


def select(names: list[str], tests: list[str]) -> list[str]:
    """The tests that these classes and methods mean, in their order and each once."""
    chosen = []
    for name in names:
        found = [test for test in tests if name in (test, class_of(test))]
        if not found:
            sys.exit(f'{name} is neither a set nor a class or method that needs a cluster; see sets.toml and --list')
        chosen += found
    return list(dict.fromkeys(chosen))


def batches_of(tests: list[str]) -> deque[list[str]]:
    classes = [list(group) for _, group in itertools.groupby(tests, class_of)]
    return deque(group[first:first + BATCH_TESTS] for group in classes for first in range(0, len(group), BATCH_TESTS))


class Run:
    """Some JVMs that take batches from one queue. Most tests wait for timers, so there are more JVMs than processors."""

    def __init__(self, tests: list[str], go_on: set[str], classpath: str, programs: Path):
        self.results = dict.fromkeys(tests)
        self.queue = batches_of(tests)
        self.go_on, self.classpath, self.programs = go_on, classpath, programs
        self.lock = threading.Lock()

    def finish(self, jobs: int) -> dict[str, verdicts.Result | None]:
        threads = [threading.Thread(target=self.work, daemon=True) for _ in range(jobs)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        return self.results

    def take(self) -> list[str]:
        with self.lock:
            return self.queue.popleft() if self.queue else []

    def work(self) -> None:
        worker = None
        while batch := self.take():
            worker = worker or jvm.Jvm(self.classpath, self.programs)
            for name, result, output in worker.run({name: name in self.go_on for name in batch}):
                self.note(name, result, output)
            if not worker.reusable:
                worker = worker.close()
        if worker:
            worker.close()

    def note(self, name: str, result: verdicts.Result | None, output: str) -> None:
        with self.lock:
            if result is None or result.outcome != 'passed':
                with open(LOGS / f'{name.replace("#", ".")}.log', 'a') as log:
                    log.write(output)
            if result:
                self.results[name] = verdicts.combine(self.results[name], result)
                done = sum(map(bool, self.results.values()))
                print(f'[{done}/{len(self.results)}] {result.outcome} {name} {result.seconds:.1f} s', flush=True)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('names', nargs='*', metavar='SET|CLASS|CLASS#METHOD', help='what to run (default: all of sets.toml)')
    parser.add_argument('--jobs', type=int, default=min(4 * os.cpu_count(), 8), help='JVMs at once, each of up to 800 MB (default: %(default)s)')
    parser.add_argument('--go-on', action='store_true', help='lets every test go on after a failed assertion, and shows all failures')
    parser.add_argument('--reference', action='store_true', help="starts Apache Kafka's processes in place of Kraft's, and expects every test to pass")
    parser.add_argument('--list', action='store_true', help='lists the tests in the jars that need a cluster and are in no set')
    options = parser.parse_args()
    if options.jobs < 1:
        parser.error('--jobs must be at least 1')
    return options


def main() -> int:
    options = parse_arguments()
    reaper.fork()
    began = time.monotonic()
    sets = tomllib.loads((HERE / 'sets.toml').read_text())
    in_sets = list(itertools.chain(*sets.values()))
    names = [member for name in options.names for member in sets.get(name, [name])] or in_sets
    try:
        differences = {} if options.reference else verdicts.parse_differences((HERE / 'differences.toml').read_text())
    except ValueError as error:
        sys.exit(f'differences.toml: {error}')

    classpath = jvm.build()
    found = jvm.list_tests(classpath, [] if options.list else sorted(set(map(class_of, in_sets + names))))
    existing = set(select(in_sets, found))
    if options.list:
        print(*(test for test in found if test not in existing), sep='\n')
        return 0
    tests = select(names, found)
    programs = jvm.reference_programs() if options.reference else Path(kraft.BUILD, 'tools').resolve()
    if not (programs / 'kraft-server').exists():
        sys.exit(f'{programs} has no kraft-server; build it, or set KRAFT_BUILD')
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)

    go_on = set(tests if options.go_on else differences)
    results = Run(tests, go_on, classpath, programs).finish(options.jobs)
    # Many of the tests give the cluster only seconds, which a busy machine can miss. So a surprise gets a second, quieter run.
    surprises = [name for name in tests if verdicts.objection(results[name], differences.get(name))]
    if not options.go_on and 0 < len(surprises) <= RETRIES_MAX:
        print('These run once more:', *surprises, sep='\n  ', flush=True)
        results |= Run(surprises, go_on, classpath, programs).finish(min(options.jobs, 2))

    objections = verdicts.judge(results, differences, existing)
    for name, result in results.items():
        if options.go_on and result and result.messages and name not in objections:
            print(f'{name} {result.outcome}, as expected', *result.messages, sep='\n    ')
    for name, why in objections.items():
        print(f'{name} {why}', *(results[name].messages if results.get(name) else ()), sep='\n    ')
    print(f'The output of each test that did not pass is in {LOGS}.')
    print(*verdicts.summary(results, differences, objections, time.monotonic() - began), sep='\n')
    return 1 if objections else 0


if __name__ == '__main__':
    sys.exit(main())
