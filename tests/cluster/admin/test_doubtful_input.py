# SPDX-License-Identifier: Apache-2.0
"""Repeated options, names that cannot work and removals of nothing do not pass in silence."""
import kraft
import pytest


def run(node, line, text=''):
    return kraft.admin(node.address, *line.split(), check=False, input=text)


@pytest.mark.parametrize('verb', ['add', 'remove'])
@pytest.mark.parametrize('twice', ['--permission deny --permission allow', '--pattern prefixed --pattern literal'])
def test_an_acl_has_one_permission_and_one_pattern(shared_node, verb, twice):
    done = run(shared_node, f'acls {verb} --principal User:eve --operation read --topic t {twice}')
    assert done.returncode == 2 and f'give only one {twice.split()[0]}' in done.stderr


def test_a_harmless_repeat_warns_if_it_differs(shared_node):
    done = run(shared_node, 'topics list -o table -o json --timeout 9 --timeout 9')
    assert (done.returncode, done.stderr) == (0, 'kraft-admin topics list: warning: --output takes one value; using only the last, json\n')


@pytest.mark.parametrize(('line', 'text', 'warning'), [
    ('users set User:carl', 'secret', "warning: The user 'User:carl' has a 'User:'"),
    ('apply - --dry-run', 'users: [{name: "${APP_USER}", passwordEnv: PATH}]', "input:1: warning: The user '${APP_USER}' has a placeholder"),
    ('tokens create --renewer ann,eve', '', "warning: The renewer 'ann,eve' is one name")])
def test_a_name_that_cannot_work_gets_a_warning(shared_node, line, text, warning):
    assert warning in run(shared_node, line, text).stderr


def test_only_a_quota_that_existed_is_called_removed(shared_node):
    assert run(shared_node, 'quotas set --user half --quota producer_byte_rate=1M').returncode == 0
    kraft.wait_for('the quota', lambda: 'half' in run(shared_node, 'quotas list').stdout)
    done = run(shared_node, 'quotas remove --user half --quota producer_byte_rate --quota consumer_byte_rate')
    assert (done.returncode, done.stdout) == (0, 'removed producer_byte_rate\n') and 'has no consumer_byte_rate to remove' in done.stderr
    done = run(shared_node, 'quotas remove --user nobody --quota consumer_byte_rate')
    assert (done.returncode, done.stdout) == (0, '') and 'has no consumer_byte_rate to remove' in done.stderr
