# SPDX-License-Identifier: Apache-2.0
"""The manual's links lead to files and headings that exist, and so do the source paths that it names."""
import re
from pathlib import Path

import kraft

TOP = Path(kraft.TOP)


def anchors(page):
    return {re.sub(r'[^\w -]', '', title.lower()).replace(' ', '-') for title in re.findall(r'^#+ (.*)', page.read_text(), re.M)}


def test_no_link_is_dead():
    dead = []
    for page in [TOP / 'README.md', TOP / 'raft/README.md', *TOP.glob('docs/**/*.md')]:
        for path, anchor in re.findall(r'\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)', page.read_text()):
            target = page.parent / path if path else page
            if not target.exists() or (anchor and anchor not in anchors(target)):
                dead.append(f'{page.name}: {path}#{anchor}')
    assert dead == []


def test_source_files_that_the_internals_name_exist():
    """A path may start at any folder, as each page says."""
    sources = [path for folder in ('core', 'net', 'raft', 'storage', 'tools') for path in (TOP / folder).rglob('*.[ch]')]
    named = {name for page in TOP.glob('docs/internals/*.md') for name in re.findall(r'`(\w+/[\w/]+\.[ch])`', page.read_text())}
    assert named
    assert [name for name in named if not any(str(path).endswith(f'/{name}') for path in sources)] == []
