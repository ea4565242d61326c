#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints docs/alerts.md from the alert rules, so that the page and a firing alert give the same advice."""
import re
import sys
from pathlib import Path

RULES = Path(__file__).resolve().parents[2] / 'deploy/monitoring/alerts.yml'
INTRO = '''# Alerts

<!-- Generated: tools/generate/alerts_manual.py > docs/alerts.md -->

The rules of `deploy/monitoring/alerts.yml`, [for Prometheus](monitoring.md#prometheus-and-grafana). The critical ones are in bold.
[Troubleshooting](troubleshooting.md) and [operations](operations.md) have the longer procedures.

| Alert | When | What to do |
|---|---|---|'''


def annotation(rule: str, key: str) -> str:
    found = re.search(rf'''^ +{key}: (['"]?)(.+)\1$''', rule, re.M)
    if not found:
        sys.exit(f'{RULES.name}: give {rule.split()[0]} a {key} of one line')
    return found[2]


def main() -> None:
    print(INTRO)
    for rule in RULES.read_text().split('- alert: ')[1:]:
        bold = '**' if 'severity: critical' in rule else ''
        print(f'| {bold}`{rule.split()[0]}`{bold} | {annotation(rule, "description")} | {annotation(rule, "runbook")} |')


if __name__ == '__main__':
    main()
