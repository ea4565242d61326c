# SPDX-License-Identifier: Apache-2.0
"""The nightly run of Apache Kafka's own tests fails for the right results. These tests need no Java."""
import re
import sys
import tomllib
from collections import Counter
from pathlib import Path

import kraft
import pytest

SUITE = Path(kraft.TOP, 'tests/kafka')
sys.path.append(str(SUITE))

import verdicts  # noqa: E402
from verdicts import Result  # noqa: E402

PASSED, SKIPPED = Result('passed'), Result('skipped', ('disabled',))
FAILED, FAILED_TWICE = Result('failed', ('here',)), Result('failed', ('here', 'there'))
KNOWN = verdicts.parse_differences('''
[[wording]]
reason = "Kraft writes its own message."
"A#listed" = 1
"A#listedTwice" = 2

[[behaviour]]
reason = "The first producer id varies."
"A#byChance" = [0, 1]
''')
EXISTING = {'A#plain', *KNOWN}


@pytest.mark.parametrize('name, result', [
    ('A#plain', PASSED), ('A#plain', SKIPPED), ('A#listed', FAILED), ('A#listedTwice', FAILED_TWICE), ('A#byChance', PASSED), ('A#byChance', FAILED)])
def test_an_expected_result_is_accepted_although_other_listed_tests_did_not_run(name, result):
    assert verdicts.judge({name: result}, KNOWN, EXISTING) == {}


@pytest.mark.parametrize('name, result, words', [
    ('A#plain', FAILED, 'is not in differences.toml'),
    ('A#listed', PASSED, 'has passed; remove it'),
    ('A#listed', SKIPPED, 'has been skipped; remove it'),
    ('A#listed', FAILED_TWICE, 'fails at 2 places, but differences.toml expects 1'),
    ('A#listedTwice', FAILED, 'fails at 1 places, but differences.toml expects 2'),
    ('A#byChance', FAILED_TWICE, 'expects 0 or 1'),
    ('A#plain', None, 'has no result'),
    ('A#listed', None, 'has no result')])
def test_any_other_result_fails_the_run(name, result, words):
    objections = verdicts.judge({name: result}, KNOWN, EXISTING)
    assert list(objections) == [name] and words in objections[name]


def test_a_listed_test_that_is_gone_fails_even_a_run_of_other_tests():
    objections = verdicts.judge({'A#plain': PASSED}, KNOWN, EXISTING - {'A#listed'})
    assert list(objections) == ['A#listed'] and 'no set has such a test' in objections['A#listed']


def test_a_failure_counts_over_the_other_results_of_its_test():
    assert verdicts.combine(PASSED, FAILED) == verdicts.combine(FAILED, PASSED) == FAILED
    assert verdicts.combine(None, PASSED) == PASSED


def test_the_summary_counts_no_listed_test_as_passed():
    results = {'A#plain': PASSED, 'A#new': FAILED, 'A#listed': FAILED, 'A#byChance': PASSED}
    assert verdicts.summary(results, KNOWN, verdicts.judge(results, KNOWN, EXISTING), 7) == [
        '    1 compare the wording of a message', '    1 expect what Kraft does differently', '1 passed, 1 failed, 2 skipped in 7s']


@pytest.mark.parametrize('text, words', [
    ('[[wording]]\n"A#b" = 1', 'needs a reason'),
    ('[[wording]]\nreason = "Why."', 'needs a reason and a test'),
    ('[[flaky]]\nreason = "Why."\n"A#b" = 1', 'no kind of difference'),
    ('[[wording]]\nreason = "Why."\n"A#b" = 1\n' * 2, 'A#b is listed twice')])
def test_a_faulty_list_is_refused(text, words):
    with pytest.raises(ValueError, match=words):
        verdicts.parse_differences(text)


def test_each_listed_test_is_in_a_set_and_the_manual_has_their_counts():
    differences = verdicts.parse_differences((SUITE / 'differences.toml').read_text())
    members = {member for names in tomllib.loads((SUITE / 'sets.toml').read_text()).values() for member in names}
    assert [name for name in differences if members.isdisjoint({name, name.partition('#')[0]})] == []
    page = Path(kraft.TOP, 'docs/trust/testing.md').read_text()
    for kind, count in Counter(difference.kind for difference in differences.values()).items():
        assert re.search(rf'^\| {count} \| {verdicts.KINDS[kind]}', page, re.M), f'the page should say that {count} {verdicts.KINDS[kind]}'
