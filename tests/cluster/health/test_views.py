# SPDX-License-Identifier: Apache-2.0
"""The command, the console, the metric and the log show the same problem, in the words of the table."""
import json

import kraft
import monitoring
import pytest
import releases
import replicated
import verifying
from cases_nodes import add_broker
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


@pytest.mark.nightly
def test_an_older_controller_and_its_broker_are_still_checked(cluster):
    previous = releases.release_tools('0.3.0')
    old = cluster.add(1, extra=dict(replicated.SETTINGS))
    old.format(cluster.cluster_id, '--standalone')
    old.program = previous / 'kraft-server'
    new = monitoring.enable(add_broker(cluster, old, 2))
    brokers = replicated.Brokers([old.start(), new.start()])
    for report in health(new), health(old):
        assert report['healthy'] and not report['complete']
        assert [(row['check'], row.get('node')) for row in report['not_checked']] == [('broker_problems', 1), ('controller_problems', None)]

    for node in brokers.nodes:
        verifying.fill(brokers, f'on-{node.id}', [node.id])
        damage(node, f'on-{node.id}')
    for node in brokers.nodes:
        assert [(problem['problem'], problem['node']) for problem in health(node)['problems']] == [('unreadable_records', 1), ('unreadable_records', 2)]
    until('the console', lambda: '2 replicas are damaged and have no good copy' in monitoring.problems(new))


@pytest.mark.nightly
def test_older_brokers_cannot_confirm_a_new_controller(cluster):
    controller = cluster.add(1, roles='controller')
    controller.format(cluster.cluster_id, '--standalone')
    old = add_broker(cluster, controller.start(), 2)
    old.program = releases.release_tools('0.3.0') / 'kraft-server'
    shown = kraft.admin(old.start().address, 'health').stdout
    assert shown.startswith('healthy as far as checked: ') and 'not checked: lost records' in shown
    assert not health(old)['complete']
