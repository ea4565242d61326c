# SPDX-License-Identifier: Apache-2.0
"""Writes the site's forwarding pages, which lead from the paths that released programs print to today's pages."""
from pathlib import Path

TABLE = Path(__file__).resolve().parents[2] / 'deploy/moved-pages.txt'
# A browser without scripts shows the links. The first link is that of the whole page.
PAGE = '''<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>This page has moved</title>
{links}<script>location.replace((document.getElementById(location.hash.slice(1)) || document.links[0]).href)</script>
</html>
'''


def write_pages(docs: Path) -> None:
    links: dict[str, str] = {}
    for row in TABLE.read_text(encoding='utf-8').splitlines():
        if row.startswith('#'):
            continue
        old, new = row.replace('.md', '.html').split()
        page, _, anchor = old.partition('#')
        links[page] = links.get(page, '') + f'<p>{old} is at <a id="{anchor or "page"}" href="{new}">{new}</a>.</p>\n'
    for page, text in links.items():
        (docs / page).write_text(PAGE.format(links=text), encoding='utf-8')
