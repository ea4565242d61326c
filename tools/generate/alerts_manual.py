#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints docs/repair/alerts.md from the alert rules, and with --write-rules copies the problems' next steps into the rules' runbooks."""
import argparse
import re
import sys
from pathlib import Path

from problems_manual import problems, procedure, sentence
from term_links import link_terms

RULES = Path(__file__).resolve().parents[2] / 'deploy/monitoring/alerts.yml'
SEPARATOR = '- alert: '
INTRO = '''# Alerts

<!-- Generated: tools/generate/alerts_manual.py > docs/repair/alerts.md -->

`deploy/monitoring/alerts.yml` has the following alert rules [for Prometheus](../operate/monitoring.md#prometheus-and-grafana). Critical alerts are in bold.
Each rule's `runbook` annotation says what to do, so the notification of an alert has the remedy too.'''
OWN_REMEDY = '''
## Alerts with a remedy of their own

| Alert | When | What to do |
|---|---|---|'''
PROBLEM_REMEDY = '''
## Alerts for the problems that `health` reports

For each of the alerts below, run `kraft-admin health`. The command names the [problem](problems.md) and its next step.
'''


def annotation(rule: str, key: str) -> str:
    found = re.search(rf'''^ +{key}: (['"]?)(.+)\1$''', rule, re.M)
    if not found:
        sys.exit(f'{RULES.name}: give {rule.split()[0]} a {key} of one line')
    return found[2]


def codes_of(rule: str) -> list[str]:
    """The problems that a rule stands for."""
    return annotation(rule, 'problems').split(', ') if re.search(r'^ +problems: ', rule, re.M) else []


def advice(code: str) -> str:
    problem = next((problem for problem in problems() if problem.code == code), None)
    if not problem:
        sys.exit(f'{RULES.name}: there is no problem {code}')
    page = procedure(code)
    return f'For `{code}`: {sentence(problem.next_step)}' + (f' See docs/{page}.' if page else '')


def with_runbook(rule: str) -> str:
    """The rule, with the advice of its problems as its runbook if it has any."""
    if not codes_of(rule):
        return rule
    runbook = ' '.join(['Run `kraft-admin health`.', *map(advice, codes_of(rule))])
    return re.sub(r'(?<= runbook: ).*', lambda _: f'"{runbook}"', rule)


def name_of(rule: str) -> str:
    bold = '**' if 'severity: critical' in rule else ''
    return f'{bold}`{rule.split()[0]}`{bold}'


def print_page(rules: list[str]) -> None:
    print(INTRO, OWN_REMEDY, sep='\n')
    for rule in rules:
        if not codes_of(rule):
            cells = [link_terms(annotation(rule, key), '..') for key in ('description', 'runbook')]
            print(f'| {name_of(rule)} | {" | ".join(cells)} |')
    print(PROBLEM_REMEDY)
    print(', '.join(name_of(rule) for rule in rules if codes_of(rule)) + '.')


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--write-rules', action='store_true', help=f'first rewrite the runbooks in {RULES.name}')
    options = parser.parse_args()
    head, *rules = RULES.read_text().split(SEPARATOR)
    current = [with_runbook(rule) for rule in rules]
    if options.write_rules:
        RULES.write_text(SEPARATOR.join([head, *current]))
    elif current != rules:
        sys.exit(f'{RULES.name} differs from the table of problems: run this again with --write-rules')
    print_page(current)


if __name__ == '__main__':
    main()
