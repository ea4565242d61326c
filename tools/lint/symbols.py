#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks what only the whole tree shows: code that nothing uses, and calls into a higher layer.

The include rules of lint.py prove the order of the layers only if no layer declares a function that a higher one
defines. The compiler already reports unused static functions of a .c file.
"""
import argparse
import re
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

import lint

# Functions that no program calls, but that let a test set up or see what it otherwise could not.
TEST_HOOKS = {
    'mem_set_hooks': 'counts allocations, and gives each simulated node its own heap',
    'chunk_release_all': 'empties the pool of chunks',
    'lock_check_depth': 'shows that no lock is held',
    'lock_check_unwind': 'forgets the locks of a simulated node that crashed',
    'fetch_sessions_busy': 'shows a session that is never given back',
    'problems_of_controller': 'examines a controller at one moment, without its pool',
    'mlog_first_index': "shows what the quorum's log has dropped",
    'voter_set_equal_config': "holds the voters against libraft's own decoder",
}

# Headers whose functions a higher layer defines on purpose.
INTERFACES = {
    'core/base/node.h': 'net/ implements it, and so does the simulator',
}

ATTRIBUTE = re.compile(r'__attribute__\s*\(\((?:[^()]|\([^()]*\))*\)\)')
# clang-format starts a declaration, and the brace of a function's body, in the first column.
FUNCTION = re.compile(r'^(?!typedef\b)(?P<type>\w[^;{}()=#]*?)\b(?P<name>[a-z]\w*)\((?!\*)[^;{}]*?\)\s*(?P<end>;|^\{)', re.M)
LINKER_NAME = re.compile(r'(\w+)\([^;()]*\)\s*__asm__')  # the linker's --wrap calls it by another name
INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"', re.M)
NAME = re.compile(r'(?<![\w.])(?<!->)[A-Za-z_]\w*')  # but not that of a field


@dataclass
class Source:
    path: str
    includes: set[str]
    declares: dict[str, int]  # functions, with their lines
    defines: dict[str, int]   # the functions that other files can call
    uses: set[str]            # every name in the code, but for the places that declare or define a function


def parse(path: str, text: str) -> Source:
    if path.endswith('.py'):  # a generator, whose strings become code
        return Source(path, set(re.findall(r'[\w/]+\.h\b', text)), {}, {}, set(NAME.findall(text)))
    code = ATTRIBUTE.sub('', lint.strip(text))
    source = Source(path, set(INCLUDE.findall(text)), {}, {}, set())
    source.uses.update(LINKER_NAME.findall(code))
    start = 0
    for m in FUNCTION.finditer(code):
        line = code.count('\n', 0, m.start()) + 1
        static = 'static' in m['type'].split()
        if m['end'] == ';' and not static:
            source.declares[m['name']] = line
        elif m['end'] == '{' and (path.endswith('.h') or not static):
            source.defines[m['name']] = line
        source.uses.update(NAME.findall(code[start:m.start('name')]))
        start = m.end('name')
    source.uses.update(NAME.findall(code[start:]))
    return source


def is_test(source: Source) -> bool:
    return source.path.startswith('tests/')


def unused(sources: list[Source], hooks: dict[str, str]) -> list[str]:
    product = [s for s in sources if not is_test(s)]
    used = set().union(*(s.uses for s in product))
    tested = set().union(*(s.uses for s in sources if is_test(s)))
    included = set().union(*(s.includes for s in product if s.path.endswith(('.h', '.py'))),
                           *(s.includes - {s.path[:-1] + 'h'} for s in product if s.path.endswith('.c')))
    findings = []
    needed_hooks = set()
    for source in product:
        if source.path.endswith('.h') and source.path not in included:
            findings.append(f'{source.path}:1: no other part of the product includes this header; delete it')
        for name, line in source.defines.items():
            if name in used or name == 'main':
                continue
            if name not in tested:
                findings.append(f'{source.path}:{line}: nothing calls {name}(); delete it')
            elif name not in hooks:
                findings.append(f'{source.path}:{line}: only tests call {name}(); delete it, or list it in TEST_HOOKS with the reason')
            else:
                needed_hooks.add(name)
    return findings + [f'tools/lint/symbols.py:1: {name}() is no longer only for tests; take it out of TEST_HOOKS'
                       for name in sorted(hooks.keys() - needed_hooks)]


def upward(sources: list[Source]) -> list[str]:
    product = [s for s in sources if not is_test(s)]
    homes = defaultdict(list)
    for source in product:
        for name in source.defines:
            homes[name].append(source.path)
    findings = []
    for source in product:
        for name, line in source.declares.items():
            if name in homes and source.path not in INTERFACES and not any(lint.may_use(source.path, home) for home in homes[name]):
                findings.append(f'{source.path}:{line}: {name}() is defined in {homes[name][0]}, which hides an upward call; '
                                'move the function down, or its declaration up')
    return findings


def main() -> int:
    argparse.ArgumentParser(description=__doc__).parse_args()
    paths = [p for p in lint.tracked() if p.endswith(('.c', '.h')) or (p.startswith('tools/generate/') and p.endswith('.py'))]
    sources = [parse(p, Path(lint.TOP, p).read_text(errors='replace')) for p in sorted(paths)]
    findings = unused(sources, TEST_HOOKS) + upward(sources)
    print(*findings, f'{len(findings)} findings in {len(sources)} files', sep='\n')
    return 1 if findings else 0


if __name__ == '__main__':
    sys.exit(main())
