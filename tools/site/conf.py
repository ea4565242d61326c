# SPDX-License-Identifier: Apache-2.0
"""Sphinx's settings for the manual's site. A page keeps the path that it has in the tree."""
import re
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).parent))
import contents

project = 'Kraft'
release = re.findall(r"^  version: '(.*)'", (contents.TOP / 'meson.build').read_text(encoding='utf-8'), re.M)[0]
root_doc = contents.INDEX.removesuffix('.md')
include_patterns = contents.pages()
exclude_patterns = ['.git', 'build*', 'data']  # spares the walk through them

extensions = ['myst_parser']
myst_enable_extensions = ['html_image']
myst_heading_anchors = 6  # GitHub's anchors
smartquotes = False  # they would turn --option into a dash
highlight_language = 'text'
suppress_warnings = [
    'misc.highlighting_failure',  # examples leave parts out
    'toc.not_included',  # the pages outside docs/
]

html_theme = 'furo'
html_title = f'Kraft {release}'
html_extra_path = ['index.html']
html_static_path = ['static']
html_css_files = ['manual.css']
html_search_scorer = str(Path(__file__).with_name('ranking.js'))
html_copy_source = False
html_show_copyright = False
html_use_index = False


def add_sidebar(_app: object, name: str, source: list[str]) -> None:
    source[0] += contents.sidebar(f'{name}.md', source[0])


def setup(app: Any) -> None:
    app.connect('source-read', add_sidebar)
