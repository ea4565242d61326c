# SPDX-License-Identifier: Apache-2.0
"""The optimizer keeps the hints that the data path gives it. A release's sees across files."""
import re
import subprocess

import kraft

SOURCE = '''#include "core/base/prefetch.h"
static __attribute__((noinline)) void only_prefetches(const void *object) { prefetch(object, 200); }
void caller(const void *object) { only_prefetches(object); }
'''


def test_a_function_that_only_prefetches_is_still_called():
    assembly = subprocess.check_output(['cc', '-O2', '-S', '-I', kraft.TOP, '-x', 'c', '-o', '-', '-'], input=SOURCE, text=True)
    assert re.search(r'^\s+(call|jmp|bl|b)\s+only_prefetches', assembly, re.MULTILINE), assembly
