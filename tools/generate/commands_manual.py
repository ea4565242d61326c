#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes docs/reference/commands/ from the option tables of the built programs, so that the manual and --help never disagree.

The pages help to find a command. What each option means is left to --help and the man pages."""
import argparse
import re
import subprocess
import sys
from pathlib import Path

from term_links import link_terms

TOP = Path(__file__).resolve().parents[2]
PROGRAMS = ('kraft-admin', 'kraft-dump', 'kraft-format', 'kraft-server')
NOTE = '<!-- Generated from the option tables: tools/generate/commands_manual.py -->'


def synopsis(section: str) -> str:
    """Of a command, its purpose, usage, option names and examples. Of a table of commands, its links. Other sections stay whole."""
    blocks = section.rstrip('\n').split('\n\n')
    if links := re.findall(r'^\| (\[.*?\)) \|', section, re.M):
        return f'{blocks[0]}\n\n{", ".join(links)}\n'
    if not (usage := re.search(r'```text\n(.*) \[OPTION\].*\n```', section)):
        return section
    heading, purpose = section[:usage.start()].rstrip('\n').split('\n\n', 1)
    kept = [heading, link_terms(purpose, '../..'), usage[0]]
    if options := re.findall(r'^\| (`-.*?`) \| ', section, re.M):
        kept.append('Options: ' + ', '.join(option.replace('`, `', '`/`').replace('\\|', '|') for option in options))
    kept += [block for block in blocks if block.startswith('```sh') and block != f'```sh\n{usage[1]}\n```']
    return '\n\n'.join(kept) + '\n'


def abridge(page: str, program: str) -> str:
    head, *sections = page.split('\n## ')
    if '```text' not in head:  # a program without commands has its options there
        head += f"To see what the options of a command mean, put `--help` after the command, or run `man {program}`.\n"
    return '\n## '.join([head, *map(synopsis, sections)])


def pages(build: Path) -> dict[str, str]:
    """The text of each page, by its file name."""
    found = {}
    for program in PROGRAMS:
        text = subprocess.run([build / 'tools' / program, '--help=markdown'], stdout=subprocess.PIPE, text=True, check=True).stdout
        _, *parts = re.split(r'^<!-- (\S+\.md) -->\n', text, flags=re.M)
        for name, page in zip(parts[::2], parts[1::2], strict=True):
            found[name] = abridge(page, program).replace('\n', f'\n\n{NOTE}\n', 1)
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--build', type=Path, default=TOP / 'build', help='the build directory (default: build)')
    parser.add_argument('--to', type=Path, default=TOP / 'docs/reference/commands', help='the folder to write (default: docs/reference/commands)')
    options = parser.parse_args()
    try:
        written = pages(options.build)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f'{error}\nBuild the programs first: ninja -C {options.build}')
    options.to.mkdir(exist_ok=True)
    for old in options.to.glob('*.md'):
        if NOTE in old.read_text():
            old.unlink()
    for name, page in written.items():
        (options.to / name).write_text(page)


if __name__ == '__main__':
    main()
