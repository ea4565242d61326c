# SPDX-License-Identifier: Apache-2.0
"""Every problem is produced, seen in kraft-admin health, handled by its next step, and seen to go."""
import contextlib
import importlib
import inspect
from pathlib import Path

import pytest
from problem_cases import CASES, Operator

for path in sorted(Path(__file__).parent.glob('cases_*.py')):
    importlib.import_module(path.stem)


@pytest.fixture
def stack():
    """For what a case must keep until its problem has gone."""
    with contextlib.ExitStack() as contexts:
        yield contexts


@pytest.mark.timeout(240)
@pytest.mark.parametrize(('produce', 'codes'), CASES)
def test_a_problem_comes_and_goes(produce, codes, request):
    operator = Operator(codes)
    produce(*[operator if name == 'operator' else request.getfixturevalue(name) for name in inspect.signature(produce).parameters])
    operator.sees_it_go()
