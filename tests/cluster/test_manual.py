# SPDX-License-Identifier: Apache-2.0
"""The manual's links lead to files and headings that exist."""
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
