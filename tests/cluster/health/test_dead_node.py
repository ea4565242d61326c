# SPDX-License-Identifier: Apache-2.0
"""People see a dead node as one problem, in lines that fit their terminal. Scripts still get every finding."""
import json
import re

import kraft
import monitoring
from terminal import Terminal

SENTENCE = 'broker 3 is down, so the quorum lacks a voter and 2 partitions are under-replicated'
COMMANDS = ["'kraft-admin brokers list'", "'kraft-admin quorum replace 3'", 'kraft-admin brokers drain 3', 'kraft-admin brokers unregister 3',
            'kraft-admin quorum remove 3']


def codes(node):
    report = json.loads(kraft.admin(node.address, 'health', '--output', 'json', check=False).stdout)
    return [problem['problem'] for problem in report['problems']]


def lines_at(columns, node, *options):
    with Terminal(kraft.tool('kraft-admin'), 'health', '-b', node.address, *options, size=(50, columns)) as terminal:
        return terminal.finish()[1].splitlines()


def test_a_dead_node_is_one_problem(cluster):
    brokers = monitoring.trio(cluster)
    node = brokers[1]
    brokers.create_topic('orders', [[1, 2, 3], [2, 3, 1]])
    brokers[3].kill()
    monitoring.until('the findings', lambda: codes(node) == ['broker_down', 'voter_behind', 'under_replicated_partitions'])
    monitoring.until('the console', lambda: [p['message'] for p in monitoring.get(node, '/api/v1/overview').get('problems_by_node', [])]
                     == [SENTENCE.capitalize()])
    piped = kraft.admin(node.address, 'health', check=False).stdout
    assert re.findall('^  (?:warning|critical): (.*)', piped, re.MULTILINE) == [f'{SENTENCE}: orders-0, orders-1']
    assert len(piped.splitlines()) == len(lines_at(80, node, '--wide')) == 4

    for columns in 30, 45, 60, 80:
        lines = lines_at(columns, node)
        assert ' '.join(lines).split() == piped.split()
        assert all(any(command in line for line in lines) for command in COMMANDS)
        assert all(len(line) <= columns or (columns == 30 and line.lstrip(" '").startswith('kraft-admin')) for line in lines)
