# SPDX-License-Identifier: Apache-2.0
"""Runs the worked examples of a page of the manual, and compares what is fixed in their output.

An example is a block of the kind `console`: commands after "$ ", each followed by its output. Every line of that output must
have the same words as some line of the real one. Numbers, sizes, times, ids, addresses, paths and the order of lines are free,
and a line of three dots stands for lines that are left out. A test names the figures that must agree too.
"""
import os
import re
import subprocess
import textwrap
import time
from pathlib import Path
from typing import NamedTuple

import kraft

PATIENCE = 60
UNIT = r'(?<=\d) (?:[kMGT]?B|[KMGT]iB|ms|s|min|h)\b'
VARYING = r'\d|/|[\w-]{22}|^-$'  # in a word; 22 characters may be an id
# The nodes of an example stand for machines, though here they all run on this one.
AS_MACHINES = {' node (all nodes share one machine)': ' machine', '; all nodes share one machine': '',
               **{f'the loss of {which} node (': f'the loss of {which} machine (' for which in ('a', 'another')},
               **{f'the loss of {which} node (except': f'the loss of {which} machine (except' for which in ('any one', 'any other')}}
PLURALS = {'are': 'is', 'have': 'has'}


def shape(line):
    """The fixed words of a line in the singular, with one # for each run of others."""
    words = []
    for word in re.findall(r'[^\s,;:=()\'"]+', re.sub(UNIT, '', line)):
        fixed = '#' if re.search(VARYING, word) else PLURALS.get(word, word).rstrip('.').removesuffix('s')
        if fixed != '#' or words[-1:] != ['#']:
            words.append(fixed)
    return ' '.join(words)


def replace_all(text, replacements):
    """In one pass, so that no replacement is replaced again."""
    if not replacements:
        return text
    return re.sub('|'.join(map(re.escape, replacements)), lambda found: str(replacements[found[0]]), text)


class Example(NamedTuple):
    command: str
    output: str

    def differences(self, real, figures=()):
        """What the page has and the real output lacks."""
        if real.strip() and not self.output.strip():
            return ['the page shows no output']
        shapes = {shape(line) for line in real.splitlines()}
        lines = [line for line in self.output.splitlines() if line.strip() not in ('', '...') and shape(line) not in shapes]
        return lines + [figure for figure in figures if not (re.search(figure, real) and re.search(figure, self.output))]


def page_path(name):
    """The page NAME.md of the guide or the reference."""
    (path,) = [path for path in Path(kraft.TOP, 'docs').glob(f'*/{name}.md') if path.parent.name != 'internals']
    return path


class Page:
    """The examples of the page NAME.md, which a test runs in their order. As a context manager, it checks that none is left.

    `names` maps text of the page's commands, such as a path, to what stands for it here. They run in the cluster's directory."""

    def __init__(self, name, cluster, bootstrap, names=None):
        self.name, self.folder, self.names = name, Path(cluster.root), names or {}
        self.text = page_path(name).read_text()
        self.env = {'PATH': f'{Path(kraft.tool("kraft-admin")).parent}:{os.environ["PATH"]}', 'HOME': cluster.root,
                    'KRAFT_BOOTSTRAP_SERVER': bootstrap, 'id': cluster.cluster_id}
        self.left = [Example(*example) for block in self.blocks('console')
                     for example in re.findall(r'^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)', block, re.M)]

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        assert kind or [example.command for example in self.left] == [], f'{self.name}.md has examples that did not run'

    def blocks(self, kind):
        return [textwrap.dedent(block) for block in re.findall(rf'^ *```{kind}\n(.*?)^ *```', self.text, re.M | re.S)]

    def shell(self, commands):
        """The exit status, and both outputs as a terminal would show them, with the names of the page."""
        commands = replace_all(commands, self.names)
        done = subprocess.run(['bash', '-eo', 'pipefail', '-c', commands], env=self.env, cwd=self.folder, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=2 * PATIENCE, check=False)
        return done.returncode, replace_all(done.stdout, {str(real): name for name, real in self.names.items() if real} | AS_MACHINES)

    def script(self, words):
        """Runs the one block of the kind `sh` that has these words."""
        (block,) = [block for block in self.blocks('sh') if words in block]
        status, output = self.shell(block)
        assert status == 0, output

    def take(self, words):
        assert self.left and words in self.left[0].command, f'{self.name}.md does not go on with {words}: {self.left[:1]}'
        return self.left.pop(0)

    def check(self, example, status, figures, seconds):
        end = time.monotonic() + seconds
        while True:
            real_status, real = self.shell(example.command)
            wrong = example.differences(real, figures) + [f'exit status {real_status}'] * (real_status != status)
            if not wrong:
                return real
            assert time.monotonic() < end, f'{self.name}.md: {wrong}\n$ {example.command}\n{real}'
            time.sleep(0.1)

    def run(self, *commands, status=0, figures=()):
        """Runs the next examples once. Each is named by words of its command. `figures` are patterns that both outputs must have."""
        for words in commands:
            self.check(self.take(words), status, figures, 0)

    def until(self, words, status=0, figures=()):
        """Repeats the next example, which must change nothing, until it agrees with the page. Returns its output."""
        return self.check(self.take(words), status, figures, PATIENCE)
