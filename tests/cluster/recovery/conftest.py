# SPDX-License-Identifier: Apache-2.0
"""Each test gets a lived-in cluster of its own, since most procedures begin with a destruction."""
import contextlib

import hosts
import lived_in
import pytest


@pytest.fixture
def life(request, tmp_path):
    """Its parameter, if it has one, is the shape of the primary's quorum."""
    try:
        hosts.Disk(str(tmp_path / 'probe'), lived_in.DISK_BYTES).remove()
    except OSError:
        pytest.skip('needs the right to mount a file system')
    with contextlib.ExitStack() as stack:
        yield lived_in.LivedIn(stack, **getattr(request, 'param', {}))
        if request.node.has_failed:
            stack.__exit__(AssertionError, None, None)  # shows the nodes' logs
