# SPDX-License-Identifier: Apache-2.0
"""Finds the site's pages and its sidebar in the links of the manual's index, so that no second list is kept."""
import posixpath
import re
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
INDEX = 'docs/README.md'
SUBINDEX = 'docs/reference/commands/kraft-admin.md'  # it lists the pages of its commands


def links(page: str, text: str) -> dict[str, str]:
    """The label of each page that this text of `page` links to, by its path in the tree."""
    return {posixpath.normpath(posixpath.join(posixpath.dirname(page), path)): label
            for label, path in re.findall(r'\[([^][]+)\]\(([\w./-]+\.md)(?:#[^)]*)?\)', text)}


def pages() -> list[str]:
    """All that a reader can reach from the index, also outside docs/. Sphinx reports the links to missing ones."""
    found = [INDEX]
    for page in found:
        found.extend([path for path in links(page, (TOP / page).read_text(encoding='utf-8')) if path not in found and (TOP / path).is_file()])
    return found


def toctree(lines: list[str]) -> str:
    return '\n'.join(['', '```{toctree}', ':hidden:', *lines, '```', ''])


def entry(path: str, label: str) -> str:
    title = (label[0].upper() + label[1:]).replace('`', '')
    return f'{title} </{path}>'


def sidebar(page: str, text: str) -> str:
    """The directives that put the pages which `page` lists into the sidebar. Each heading or table row of the index is a group."""
    if page == SUBINDEX:
        return toctree([f'/{path}' for path in links(page, text) if posixpath.dirname(path) == posixpath.dirname(page)])
    if page != INDEX:
        return ''
    groups: dict[str, list[str]] = {}
    for section in re.split(r'^##+ ', text, flags=re.M)[1:]:
        heading, *lines = section.splitlines()
        for line in lines:
            caption = f'{heading} · {line.split("|")[1].strip()}' if line.startswith('|') else heading
            for path, label in links(page, line).items():
                groups.setdefault(caption, []).append(entry(path, label))
    return ''.join(toctree([f':caption: {caption}', *entries]) for caption, entries in groups.items())
