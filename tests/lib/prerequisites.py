# SPDX-License-Identifier: Apache-2.0
"""What a test of the chart, the image or a real S3 server does without its programs."""
import os
from typing import NoReturn

import pytest


def missing(what: str) -> NoReturn:
    """Skips the test. The workflows install everything and set KRAFT_REQUIRE_TOOLS, since a skip there would let a release pass untested."""
    __tracebackhide__ = True  # the report names the test, not this line
    if os.environ.get('KRAFT_REQUIRE_TOOLS'):
        pytest.fail(f'needs {what}, and KRAFT_REQUIRE_TOOLS forbids skipping the test', pytrace=False)
    pytest.skip(f'needs {what}')
