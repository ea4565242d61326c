# SPDX-License-Identifier: Apache-2.0
"""Links Kraft's own terms to the pages that explain them, because a text that a program prints cannot have links."""
import re

# A pattern for each term, and its page below docs/.
PAGES = {
    'autopilot': 'scale/autopilot.md',
    'dead letters?': 'develop/share-groups.md#dead-letters',
    'demoted?': 'prepare/slow-brokers.md',
    'drained|(?<=a )drain': 'reference/glossary.md#the-operators-words',
    'drill': 'prepare/mirror-drills.md',
    'given up': 'repair/damage.md',
    'history': 'repair/undo.md',
    'journal': 'reference/glossary.md#the-operators-words',
    'memory budget': 'reference/memory-budget.md',
    'mirror(?:s|ed)?': 'prepare/mirroring.md',
    'old sources?': 'repair/lost-site.md',
    'promoted?': 'repair/lost-site.md#1-promote',
    'recovered quorum': 'repair/recovery.md',
    'sets? aside': 'reference/set-aside.md',
    'switchover': 'prepare/mirror-switches.md',
}
CODE_OR_TERM = re.compile('|'.join(['`[^`]*`', *(rf'\b({term})\b' for term in PAGES)]), re.IGNORECASE)


def link_terms(text: str, docs: str) -> str:
    """Links the first use of each term outside code. `docs` is the path from the page to docs/."""
    unused = dict(enumerate(PAGES.values(), start=1))

    def link(found: re.Match[str]) -> str:
        page = unused.pop(found.lastindex or 0, None)
        return f'[{found[0]}]({docs}/{page})' if page else found[0]
    return CODE_OR_TERM.sub(link, text)
