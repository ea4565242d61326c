# SPDX-License-Identifier: Apache-2.0
"""The table of cases in the files cases_*.py, and the operator who handles them.

A case breaks something, calls `operator.sees()`, does by hand what the next step says in words, and calls `operator.follows()`,
which runs the commands in it. The test then waits for the problem to go. The lint demands a case for each problem."""
import json
import re
import shlex
import sys
from pathlib import Path

import kraft
import pytest

sys.path.append(str(Path(kraft.TOP, 'tools/generate')))
import problems_manual

TABLE = {problem.code: problem for problem in problems_manual.problems()}
CASES = []
WAIT_SECONDS = 100  # a mirror is late after a minute


def case(*codes, slow=True):
    """Registers a function that produces all these problems at once. Its parameters are fixtures."""
    marks = [pytest.mark.slow] if slow else []

    def register(function):
        CASES.append(pytest.param(function, codes, id=function.__name__, marks=marks))
        return function
    return register


class Operator:
    """Knows of the cluster only what kraft-admin health prints."""

    def __init__(self, codes):
        self.codes, self.seen, self.has_followed = set(codes), {}, False
        self.address, self.options, self.health_options = None, (), ()

    def admin(self, *args):
        return kraft.admin(self.address, *args, *self.options, check=False)

    def problems(self):
        """By code; None while no server answers. The exit status must agree with the table."""
        done = self.admin('health', '--output', 'json', *self.health_options)
        if done.returncode == 3:
            return None
        report = json.loads(done.stdout)
        assert done.returncode == bool(report['problems']) == (not report['healthy'])
        for key in 'problems', 'warnings':
            for problem in report[key]:
                severity = TABLE[problem['problem']].severity
                assert (key == 'warnings', problem['severity'] == 'critical') == (severity == 'WARNING', severity == 'CRITICAL')
                assert not re.search(r'\{\w+\}', problem['message'] + problem['next'])
        return {problem['problem']: problem for problem in report['problems'] + report['warnings']}

    def wait(self, what, condition):
        found = None

        def holds():
            nonlocal found
            found = self.problems()
            return found is not None and condition(found)
        try:
            kraft.wait_for(what, holds, WAIT_SECONDS, 0.1)
        except AssertionError as error:
            raise AssertionError(f'{error}; health says {found}') from error
        return found

    def sees(self, node, *options, health_options=()):
        """Waits for the problems of the case, and returns their messages. `options` go to every command."""
        self.address, self.options, self.health_options = node.address, options, health_options
        found = self.wait(self.codes, lambda found: self.codes <= set(found))
        self.seen = {code: found[code] for code in self.codes}
        return '\n'.join(problem['message'] for problem in self.seen.values())

    def follows(self, unless_about=None):
        """Runs the commands of the next steps, and returns their output. One that shows a fault may say so in its exit status.

        A sentence with the words `unless_about` is for another situation.
        """
        assert self.seen
        output = ''
        for code, problem in sorted(self.seen.items()):
            steps = '. '.join(s for s in problem['next'].split('. ') if not unless_about or unless_about not in s)
            for verb, command in re.findall(r"(run )?'kraft-admin ([^']*)'", steps):
                done = self.admin(*shlex.split(command))
                assert done.returncode == 0 or (not verb and done.returncode != 2 and done.stdout), f'{code}: {command}: {done.stderr}'
                output += done.stdout + done.stderr
        self.has_followed = True
        return output

    def accepts(self, words, *options):
        """Accepts the one entry of the history that has these words, and returns the output."""
        entry, = [entry for entry in json.loads(self.admin('history', '--output', 'json').stdout) if words in entry['what']]
        done = self.admin('accept', entry['id'], *options)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def sees_it_go(self):
        assert self.has_followed
        self.wait(f'end of {self.codes}', lambda found: not self.codes & set(found))
