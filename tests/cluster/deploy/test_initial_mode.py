# SPDX-License-Identifier: Apache-2.0
"""A new cluster's autopilot starts in the mode that kraft-format, the node's file or a container's variable gives."""
import json
import subprocess

import pytest

import image
import kraft

KEY = 'kraft.autopilot.initial.mode'


def mode(node):
    return json.loads(kraft.admin(node.address, 'autopilot', '-o', 'json').stdout)['mode']


def run_format(cluster, node, *options):
    node.write_config()
    return subprocess.run([kraft.tool('kraft-format'), '-t', cluster.cluster_id, '-c', node.config, *options],
                          capture_output=True, text=True, timeout=30, check=False)


@pytest.mark.parametrize(('options', 'expected'), [([], 'balance'), (['--autopilot', 'advise'], 'advise')])
def test_the_option_wins_over_the_file(cluster, options, expected):
    node = cluster.add(1, extra={KEY: 'balance'})
    done = run_format(cluster, node, '--standalone', *options)
    assert (done.returncode, done.stderr) == (0, '')
    assert mode(node.start()) == expected


def test_a_container_takes_it_from_a_variable_only_for_a_new_volume(cluster):
    node = cluster.add(1)
    for given in 'advise', 'balance':
        image.start_like_a_container(node, KRAFT_AUTOPILOT_INITIAL_MODE=given, **image.variables(node, 'KAFKA_'))
        assert mode(node) == 'advise'
        node.stop()


def test_an_unknown_mode_is_refused(cluster):
    node = cluster.add(1)
    for options in ['--autopilot', 'off'], ['--override', f'{KEY}=off']:
        done = run_format(cluster, node, '--standalone', *options)
        assert done.returncode != 0
        assert 'advise, heal' in done.stderr


def test_the_option_is_named_where_it_starts_no_cluster(cluster):
    formatted = cluster.add(1)
    formatted.format(cluster.cluster_id, '--standalone')
    broker = cluster.add(3, roles='broker', bootstrap=formatted.bootstrap)
    joining = cluster.add(2, roles='controller', bootstrap=formatted.bootstrap)
    for node, options in (formatted, ['--standalone', '-g']), (joining, ['--no-initial-controllers']), (broker, []):
        done = run_format(cluster, node, '--autopilot', 'advise', *options)
        assert done.returncode == 0
        assert '--autopilot has no effect' in done.stderr
