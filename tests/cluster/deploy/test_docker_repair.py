# SPDX-License-Identifier: Apache-2.0
"""The manual's repairs with compose, on a real Docker engine."""
import os
import subprocess
from pathlib import Path

import pytest

import kraft
from test_docker import DEPLOY, compose, image  # noqa: F401

pytestmark = [pytest.mark.extended, pytest.mark.timeout(900)]


def test_the_commands_of_the_manual_recover_a_lost_quorum(compose):  # noqa: F811
    project = f'kraft-test-{os.getpid()}'
    commands = Path(kraft.TOP, 'docs/repair/container-repairs.md').read_text().split('## Recover a lost quorum with compose')[1].split('```')[1]
    lines = [f'{i}\n' for i in range(1000)]
    compose.up()
    compose.admin('kafka-1', 'topics', 'create', 'orders', '--partitions', '12')
    compose.admin('kafka-1', 'produce', 'orders', input=''.join(lines))
    compose('rm', '-sf', 'controller-2', 'controller-3')
    subprocess.run(['docker', 'volume', 'rm', f'{project}_controller-2', f'{project}_controller-3'], check=True)
    subprocess.run(['sh', '-ec', commands.removeprefix('sh')], cwd=DEPLOY, env=os.environ | {'COMPOSE_PROJECT_NAME': project},
                   stdin=subprocess.DEVNULL, timeout=300, check=True)
    compose.admin('kafka-1', 'health', '--wait', '60')
    assert sorted(compose.admin('kafka-1', 'consume', 'orders', '--from-beginning', '-e').splitlines(keepends=True)) == sorted(lines)
