# SPDX-License-Identifier: Apache-2.0
"""The lints notice a planted upward include, an unlisted use of a feature, a hidden upward call and dead code."""
import importlib
import sys
from pathlib import Path

import pytest

import kraft

sys.path.append(str(Path(kraft.TOP, 'tools/lint')))
lint = importlib.import_module('lint')
symbols = importlib.import_module('symbols')

HEAD = '// SPDX-License-Identifier: Apache-2.0\n// A file.\n'
TREE = {
    'core/controller/rule.h': 'int rule_apply(int n);\n',
    'core/controller/rule.c': '#include "core/controller/rule.h"\nint rule_apply(int n)\n{\n    return n;\n}\n',
    'tools/kraft-server/main.c': '#include "core/controller/rule.h"\nint main(void)\n{\n    return rule_apply(0);\n}\n',
}
SPARE = {'core/controller/spare.c': '// spare_count() counts.\nint spare_count(struct s *s)\n{\n    return s->spare_count;\n}\n'}


def findings(added, hooks=None):
    sources = [symbols.parse(path, text) for path, text in (TREE | added).items()]
    return [finding.split(';')[0] for finding in symbols.unused(sources, hooks or {}) + symbols.upward(sources)]


@pytest.mark.parametrize(('low', 'high'), [
    ('core/controller', 'core/autopilot'), ('core/server/controller_client', 'core/server/liveness'),
    ('core/server/link', 'core/server/liveness'), ('storage/log', 'storage/repair'), ('storage/log', 'storage/convert'),
    ('core/server/api', 'core/server/api/quorum'), ('tools/kraft-admin/text', 'tools/kraft-admin/session'),
    ('tools/kraft-admin/session', 'tools/kraft-admin/topics'), ('tools/kraft-admin/topics', 'tools/kraft-admin/apply'),
    ('tools/cli', 'tools/kraft-admin/text')])
def test_a_folder_may_include_only_what_is_below_it(low, high):
    check = lint.Lint()
    check.file(f'{high}/a.c', f'{HEAD}#include "{low}/b.h"\n')
    assert check.findings == []
    check.file(f'{low}/b.c', f'{HEAD}#include "{high}/a.h"\n')
    assert [finding.split(' ')[0] for finding in check.findings] == [f'{low}/b.c:3:']


MIRRORS = 'core/metadata/mirror/mirrors.h'
LISTED = '# A comment.\n[mirror]\ncore/group/a.c\n'
CALL = 'int a(void)\n{\n    return mirror_count();\n}\n'


def feature_findings(path, text, table=''):
    check = lint.Lint(lint.Features(table, {MIRRORS: 'int mirror_count(void);\n'}))
    check.file(path, HEAD + text)
    return [finding.split(' ')[0] for finding in check.findings]


@pytest.mark.parametrize(('feature', 'header'), [
    ('mirror', MIRRORS), ('undo', 'core/controller/undo/history.h'), ('tier', 'core/metadata/tier_heads.h'),
    ('backup', 'core/metadata/backup_restores.h')])
def test_only_a_listed_file_may_include_the_header_of_a_feature(feature, header):
    text = f'#include "{header}"\n'
    assert feature_findings('core/group/a.c', text, f'[{feature}]\ncore/group/a.c\n') == []
    assert feature_findings('core/group/b.c', text, f'[{feature}]\ncore/group/a.c\n') == ['core/group/b.c:3:']
    assert feature_findings('tools/kraft-admin/topics/a.h', text) == ['tools/kraft-admin/topics/a.h:3:']


def test_a_feature_needs_a_row_only_for_another_feature():
    text = f'#include "{MIRRORS}"\n'
    for path in ('core/group/mirror/a.c', 'core/metrics/metrics_mirrors.c', 'tests/unit/a.c'):
        assert feature_findings(path, text) == []
    assert feature_findings('core/group/undo/a.c', text) == ['core/group/undo/a.c:3:']


def test_a_call_of_a_feature_needs_a_row_without_an_include_too():
    assert feature_findings('core/group/a.c', CALL) == ['core/group/a.c:5:']
    assert feature_findings('core/group/a.c', CALL, LISTED) == []
    assert feature_findings('core/group/a.c', 'static int mirror_count(void)\n{\n    return 0;\n}\n' + CALL) == []


def test_a_row_must_go_with_the_last_use_or_with_its_file():
    assert feature_findings('core/group/a.c', '// mirror_count() is not called.\n', LISTED) == [f'{lint.FEATURE_USERS}:3:']
    check = lint.Lint(lint.Features(LISTED))
    check.feature_rows({'core/group/a.c'})
    assert check.findings == []
    check.feature_rows({'core/group/b.c'})
    assert [finding.split(' ')[0] for finding in check.findings] == [f'{lint.FEATURE_USERS}:3:']


def test_a_function_that_is_declared_below_its_definition_is_found():
    assert findings({}) == []
    assert findings({
        'core/controller/rule.h': 'int rule_apply(int n);\nvoid pilot_wake(\n    int n);\n',
        'core/controller/wake.c': 'static void wake(void)\n{\n    pilot_wake(1);\n}\n',
        'core/autopilot/pilot.c': 'void pilot_wake(int n)\n{\n}\n',
    }) == ['core/controller/rule.h:2: pilot_wake() is defined in core/autopilot/pilot.c, which hides an upward call']


def test_a_comment_or_a_field_of_the_same_name_is_no_call():
    assert findings(SPARE) == ['core/controller/spare.c:2: nothing calls spare_count()']


def test_a_header_that_only_its_own_source_includes_is_found():
    added = {'core/base/bag.h': 'struct bag;\n', 'core/base/bag.c': '#include "core/base/bag.h"\n'}
    assert findings(added) == ['core/base/bag.h:1: no other part of the product includes this header']


def test_a_function_for_tests_must_be_listed_for_as_long_as_it_is_one():
    tested = SPARE | {'tests/unit/test_spare.c': 'static void counts(void)\n{\n    spare_count(NULL);\n}\n'}
    assert findings(tested) == ['core/controller/spare.c:2: only tests call spare_count()']
    assert findings(tested, {'spare_count': 'shows the count'}) == []
    assert findings({}, {'rule_apply': 'was one'}) == ['tools/lint/symbols.py:1: rule_apply() is no longer only for tests']
