# SPDX-License-Identifier: Apache-2.0
"""Compares the results of Kafka's tests with the known differences."""
import tomllib
from collections import Counter
from typing import NamedTuple

# The kinds of difference in differences.toml, and how the summary counts them.
KINDS = {
    'wording': 'compare the wording of a message',
    'behaviour': 'expect what Kraft does differently',
    'unreleased': 'expect versions that Kafka has not released',
    'plug-in': 'need a Java plug-in',
    'internals': "use the objects or files of Kafka's broker",
}


class Difference(NamedTuple):
    kind: str
    places: list[int]  # at how many places of its source the test may fail; with 0 among them, it may pass


class Result(NamedTuple):
    outcome: str  # passed, failed, or skipped by the test itself
    messages: tuple[str, ...] = ()  # of a failed test, one for each place
    seconds: float = 0


def parse_differences(text: str) -> dict[str, Difference]:
    differences = {}
    for kind, entries in tomllib.loads(text).items():
        if kind not in KINDS:
            raise ValueError(f'"{kind}" is no kind of difference; choose from: {", ".join(KINDS)}')
        for entry in entries:
            tests = {name: places for name, places in entry.items() if name != 'reason'}
            if not tests or not entry.get('reason', '').strip():
                raise ValueError(f'each entry needs a reason and a test, and this one lacks either: {entry}')
            for name, places in tests.items():
                if name in differences:
                    raise ValueError(f'{name} is listed twice')
                differences[name] = Difference(kind, places if isinstance(places, list) else [places])
    return differences


def combine(earlier: Result | None, later: Result) -> Result:
    """A test can have several results, for example when its class fails to clean up. A failure counts over any other."""
    return earlier if earlier and earlier.outcome == 'failed' else later


def objection(result: Result | None, known: Difference | None) -> str | None:
    """Why the result fails the run, or None if it is as expected."""
    if result is None:
        return 'has no result, because its JVM ended or hung'
    if known is None:
        return 'fails, and is not in differences.toml' if result.outcome == 'failed' else None
    if result.outcome != 'skipped' and len(result.messages) in known.places:
        return None
    if result.outcome != 'failed':
        return f'is in differences.toml, but has {"passed" if result.outcome == "passed" else "been skipped"}; remove it there'
    return f'fails at {len(result.messages)} places, but differences.toml expects {" or ".join(map(str, known.places))}'


def judge(results: dict[str, Result | None], differences: dict[str, Difference], existing: set[str]) -> dict[str, str]:
    """The objections by test. `results` has the tests that were to run, and `existing` all tests of the sets."""
    found = {name: objection(result, differences.get(name)) for name, result in results.items()}
    found |= {name: 'is in differences.toml, but no set has such a test; remove it there' for name in differences.keys() - existing}
    return {name: why for name, why in sorted(found.items()) if why}


def summary(results: dict[str, Result | None], differences: dict[str, Difference], objections: dict[str, str], seconds: float) -> list[str]:
    """The last line has the form of pytest's, which tests/run.sh reads. A listed test counts as skipped there, even if it passes by chance."""
    expected = {name: result for name, result in results.items() if name not in objections}
    kinds = Counter(differences[name].kind for name in expected if name in differences)
    passed = sum(result.outcome == 'passed' and name not in differences for name, result in expected.items())
    lines = [f'{kinds[kind]:5} {what}' for kind, what in KINDS.items() if kinds[kind]]
    return [*lines, f'{passed} passed, {len(objections)} failed, {len(expected) - passed} skipped in {seconds:.0f}s']
