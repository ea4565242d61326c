#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints docs/repair/problems.md from the table of problems, so that the page and the programs give the same advice."""
import re
import sys
from pathlib import Path
from typing import NamedTuple

from term_links import link_terms

TABLE = Path(__file__).resolve().parents[2] / 'core/health/problem_list.h'
INTRO = '''# Problems

<!-- Generated: tools/generate/problems_manual.py > docs/repair/problems.md -->

[`kraft-admin health`](troubleshooting.md), the console, the metric `kraft_problems` and the log identify problems by the codes on this page.
These codes never change.
`health` prints real values in place of N, TOPIC and the like. The [alerts](alerts.md) give the same next steps as this page.
A linked code leads to a longer procedure.'''
SECTIONS = {
    'CRITICAL': ('Critical', 'A problem is critical if it stops reads or writes, if it has lost records, or if it will do such harm at the next restart. '
                 '`health` then exits with 1.'),
    'FAILING': ('Warnings that fail `health`', 'Fix the following problems before you restart another node. They make `health` exit with 1.'),
    'WARNING': ('Other warnings', '`health` lists the following warnings, but exits with 0. Some of them need quick action, such as `commit_beyond_end`.'),
}
NAMES = {'{count}': 'N', '{node}': 'ID', '{topic}': 'TOPIC', '{partition}': 'PARTITION', '{mirror}': 'MIRROR', '{replicas}': 'N'}
# The pages of the guide that have a longer procedure, each with its problems.
PROCEDURES = {
    'repair/recovery.md': 'no_controller',
    'repair/dead-broker.md': 'broker_down',
    'scale/controllers.md': 'voter_behind quorum_shrunk',
    'prepare/failover.md#elections': 'offline_partitions',
    'repair/undo.md#records-were-lost': 'records_lost',
    'repair/damage.md': 'unreadable_records damaged_replicas coordinator_not_loading',
    'repair/disks.md': 'log_dir_offline log_dir_replaced',
    'repair/disks.md#retire-a-disk-that-works': 'drained_dir_in_use',
    'repair/disks.md#a-disk-is-full': 'log_dir_full log_dir_low',
    'prepare/backup.md#when-backups-stop': 'backups_stopped',
    'prepare/backup.md#restore': 'restore_unfinished',
    'reference/directory-restore.md': 'restore_set_aside restore_unconfirmed commit_beyond_end',
    'develop/topics.md#retention': 'expired_on_arrival',
    'reference/topic-reference.md#defaults': 'defaults_differ',
    'reference/reassignment-reference.md#room-for-moves': 'move_lacks_room',
    'reference/reassignment-reference.md#a-move-is-stuck': 'move_stalled',
    'reference/memory-budget.md': 'memory_full memory_low',
    'reference/memory-budget.md#what-clients-leave-behind': 'forgotten_early',
    'secure/tls.md#renew-certificates': 'certificate_expired certificate_expiring key_store_refused',
    'scale/tiered-storage.md#when-the-store-fails': 'store_failing remote_segments_missing tier_failing',
    'prepare/slow-brokers.md': 'writes_stalled demoted_broker_behind slow_broker broker_demoted',
    'develop/transactions.md#when-committed-reads-stall': 'transaction_hanging transaction_blocking',
    'develop/share-groups.md#dead-letters': 'dead_letters_blocked',
    'develop/share-groups.md#a-job-that-keeps-failing': 'share_record_stuck',
    'scale/autopilot.md#the-autopilot-is-blocked-or-waiting': 'autopilot_blocked',
    'repair/lost-site.md': 'mirror_writable_twice mirror_source_ahead',
    'prepare/mirror-switches.md#when-a-switch-does-not-finish': 'mirror_writable_nowhere',
    'prepare/mirror-copies.md#a-partition-has-stopped': 'mirror_stopped',
}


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


def procedure(code: str) -> str | None:
    return next((page for page, codes in PROCEDURES.items() if code in codes.split()), None)


def main() -> None:
    unknown = set(' '.join(PROCEDURES.values()).split()) - {problem.code for problem in problems()}
    if unknown:
        sys.exit(f'PROCEDURES has codes that {TABLE.name} lacks: {", ".join(sorted(unknown))}')
    print(INTRO)
    for severity, (heading, meaning) in SECTIONS.items():
        print(f'\n## {heading}\n\n{meaning}\n\n| Code | Problem | Next step |\n|---|---|---|')
        for problem in problems():
            if problem.severity == severity:
                names_node = '{node}' in problem.one and '{detail}' not in problem.one
                page = procedure(problem.code)
                code = f'[`{problem.code}`](../{page})' if page else f'`{problem.code}`'
                cells = [link_terms(sentence(text), '..') for text in (problem.one if names_node else problem.many, problem.next_step)]
                print(f'| {code} | {" | ".join(cells)} |')


if __name__ == '__main__':
    main()
