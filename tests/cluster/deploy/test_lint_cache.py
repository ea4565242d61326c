# SPDX-License-Identifier: Apache-2.0
"""clang-tidy skips only the files that no change reaches."""
import shutil
import subprocess
import sys
from pathlib import Path

import kraft
import pytest

pytestmark = pytest.mark.slow

CLEAN = 'static inline int same(int a, int b)\n{\n    return a == b;\n}\n'


@pytest.fixture
def tree(tmp_path):
    """A project with the lint, an empty first release, and a commit with two sources of which one includes a header."""
    def shell(command):
        return subprocess.check_output(command, shell=True, cwd=tmp_path, text=True).strip()

    shell('git init -q && git config user.name test && git config user.email test@example.com && git commit -qm first --allow-empty')
    script = Path(kraft.TOP, 'tools/lint/new_files.py').read_text().replace('cb9acf6', shell('git rev-parse HEAD'))
    (tmp_path / 'tools/lint').mkdir(parents=True)
    shutil.copy(Path(kraft.TOP, '.clang-tidy'), tmp_path)
    for name, text in {'tools/lint/new_files.py': script, '.gitignore': '/build\n/cache\n/tools\n', 'same.h': CLEAN,
                       'a.c': '#include "same.h"\nint a;\n', 'b.c': 'int b;\n',
                       'meson.build': "project('p', 'c')\nstatic_library('p', 'a.c', 'b.c')\n"}.items():
        (tmp_path / name).write_text(text)
    shell('git add . && git commit -qm second && meson setup build')
    return tmp_path


@pytest.mark.parametrize(('options', 'checked'), [((), 2), (('--since', 'HEAD'), 0)], ids=['cache', 'since'])
def test_a_fault_in_a_header_is_found_through_an_unchanged_file(tree, monkeypatch, options, checked):
    def lint():
        done = subprocess.run([sys.executable, tree / 'tools/lint/new_files.py', *options], stdout=subprocess.PIPE, text=True, check=False)
        return done.returncode, done.stdout.splitlines()[-1].split(' more ')[0]

    monkeypatch.setenv('XDG_CACHE_HOME', str(tree / 'cache'))
    assert lint() == (0, f'{checked} of {checked} checks are clean; 0')
    assert lint() == (0, f'0 of 0 checks are clean; {checked}')
    (tree / 'same.h').write_text(CLEAN.replace('a == b', 'a == a'))
    for _ in range(2):
        assert lint() == (1, f'0 of 1 checks are clean; {max(checked - 1, 0)}')
