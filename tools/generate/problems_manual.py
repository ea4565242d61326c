#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints docs/problems.md from the table of problems, so that the page and the programs give the same advice."""
import re
from pathlib import Path
from typing import NamedTuple

TABLE = Path(__file__).resolve().parents[2] / 'core/health/problem_list.h'
INTRO = '''# Problems

<!-- Generated: tools/generate/problems_manual.py > docs/problems.md -->

[`kraft-admin health`](troubleshooting.md), the console, the metric `kraft_problems` and the log name problems by these codes, which never change.
The programs print each next step with the names filled in.'''
SECTIONS = {
    'CRITICAL': ('Critical', 'Reads or writes have stopped, records were lost, or one of these will follow from the next restart. `health` exits with 1.'),
    'FAILING': ('Warnings that fail `health`', 'Mend these before you restart another node. `health` exits with 1.'),
    'WARNING': ('Other warnings', '`health` lists them, and exits with 0.'),
}
NAMES = {'{count}': 'N', '{node}': 'ID', '{topic}': 'TOPIC', '{partition}': 'PARTITION', '{mirror}': 'MIRROR', '{replicas}': 'N'}


class Problem(NamedTuple):
    code: str
    severity: str
    table: str
    one: str
    many: str
    next_step: str


def problems() -> list[Problem]:
    rows = []
    for text in re.split(r'^PROBLEM\(', TABLE.read_text(), flags=re.M)[1:]:
        joined = re.sub(r'"\s+"', '', text)
        code, *texts = re.findall(r'"([^"]*)"', joined)
        rows.append(Problem(code, joined.split(',')[2].strip(), *texts))
    return rows


def sentence(text: str) -> str:
    for name, word in NAMES.items():
        text = text.replace(name, word)
    text = re.sub(r"'(kraft-[^']*)'", r'`\1`', text)
    return f'{text[0].upper()}{text[1:]}.'


def main() -> None:
    print(INTRO)
    for severity, (heading, meaning) in SECTIONS.items():
        print(f'\n## {heading}\n\n{meaning}\n\n| Code | Problem | Next step |\n|---|---|---|')
        for problem in problems():
            if problem.severity == severity:
                names_node = '{node}' in problem.one and '{detail}' not in problem.one
                print(f'| `{problem.code}` | {sentence(problem.one if names_node else problem.many)} | {sentence(problem.next_step)} |')


if __name__ == '__main__':
    main()
