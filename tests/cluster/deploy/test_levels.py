# SPDX-License-Identifier: Apache-2.0
"""Every test belongs to a level that CI or a schedule runs."""
import json
import re
import subprocess
import sys
from pathlib import Path

import kraft
import pytest

SCRIPT = Path(kraft.TOP, 'tests/run.sh')


def test_the_help_and_the_workflow_have_every_nightly_part():
    refused = subprocess.run([SCRIPT, '--nightly', 'seed'], capture_output=True, text=True, check=False)
    assert refused.returncode == 2
    parts = refused.stderr.split('choose from:')[1].split()
    assert re.findall(r'^ {6}(\w+)  ', subprocess.check_output([SCRIPT, '--help'], text=True), re.M) == parts
    assert sorted(re.findall(r'^nightly_(\w+)\(', SCRIPT.read_text(), re.M)) == sorted(parts)
    assert f'part: [{", ".join(parts)}]' in Path(kraft.TOP, '.github/workflows/nightly.yml').read_text()


def test_each_unit_test_is_in_a_suite_that_runs():
    suites = {f'kraft:{name}' for name in re.findall(r'--suite (\w+)', SCRIPT.read_text())}
    tests = json.loads(Path(kraft.BUILD, 'meson-info/intro-tests.json').read_text())
    assert len(tests) > 300
    assert [test['name'] for test in tests if suites.isdisjoint(test['suite'])] == []


@pytest.mark.parametrize('required, outcome', [('', '3 skipped'), ('yes', '3 failed')])
def test_a_missing_program_of_the_chart_the_image_or_s3_fails_where_it_is_required(tmp_path, required, outcome):
    (tmp_path / 'test_needs.py').write_text("""import chart, image, s3_servers
def test_chart(): chart.program('helm')
def test_image(): image.need_docker()
def test_s3(): s3_servers.Garage.need()
""")
    env = {'PATH': str(tmp_path), 'KRAFT_BUILD': str(tmp_path), 'PYTHONPATH': f'{kraft.TOP}/tests/lib', 'KRAFT_REQUIRE_TOOLS': required}
    assert outcome in subprocess.run([sys.executable, '-m', 'pytest', '-q'], cwd=tmp_path, env=env, capture_output=True, text=True, check=False).stdout
    assert "KRAFT_REQUIRE_TOOLS: 'yes'" in Path(kraft.TOP, '.github/workflows/nightly.yml').read_text()
