# SPDX-License-Identifier: Apache-2.0
"""The command, the console, the metric and the log show the same problem, in the words of the table."""
import json

import kraft
import monitoring
import pytest
import replicated
import verifying
from monitoring import Metrics, until
from problem_cases import TABLE


def health(node):
    return json.loads(kraft.admin(node.address, 'health', '--output', 'json', check=False).stdout)


def shown(node):
    return {problem['problem']: problem for problem in monitoring.get(node, '/api/v1/overview')['problems']}


def damage(node, topic):
    verifying.flip(verifying.segments(node, topic)[0])
    verifying.verify(node, '--topic', topic)


@pytest.mark.slow
def test_every_view_has_a_problem_of_a_broker_and_one_of_the_cluster(cluster):
    node = monitoring.single(cluster, replicated.SETTINGS)
    verifying.fill(replicated.Brokers([node]), 'alone', [1])
    assert health(node)['healthy'] and set(Metrics(node).values('kraft_problems')) == {0}
    assert len(Metrics(node).values('kraft_problems')) == len(TABLE)
    damage(node, 'alone')
    kraft.admin(node.address, 'autopilot', 'pause')

    report = health(node)
    for problem, in report['problems'], report['warnings']:
        code = problem['problem']
        console = until('the console', lambda code=code: shown(node).get(code))
        assert (console['detail'], console['next'], console['severity']) == (problem['message'], problem['next'], problem['severity'])
        assert f"'{console['command']}'" in problem['next']
        until('the metric', lambda code=code, row=problem: Metrics(node).values('kraft_problems', code=code, severity=row['severity']) == [1])
        until('the log', lambda row=problem: f'problem="{row["message"]}" next="{row["next"]}"' in node.log_tail(1000))
        assert f'  {problem["severity"]}: {problem["message"]}\n    next: {problem["next"]}\n' in kraft.admin(node.address, 'health', check=False).stdout

    kraft.admin(node.address, 'autopilot', 'resume')
    until('the end in the log', lambda: 'no longer reports a problem code=autopilot_paused' in node.log_tail(1000))
    assert node.log_tail(1000).count('found a problem') == 2
