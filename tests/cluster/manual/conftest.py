# SPDX-License-Identifier: Apache-2.0
"""The cluster of the manual's examples."""
import pytest
from example_cluster import ExampleCluster


@pytest.fixture
def site(cluster):
    return ExampleCluster(cluster)
