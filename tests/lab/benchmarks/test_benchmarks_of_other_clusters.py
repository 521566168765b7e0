"""The benchmarks of Pacemaker, keepalived and Patroni work."""

from __future__ import annotations

import pytest
from real_nodes.smallest_benchmarks import OF_OTHER_CLUSTERS, check_benchmark

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.timeout(0)]


@pytest.mark.needs("comparisons", "postgresql", "ocf", "fence-agents")
@pytest.mark.parametrize("name", OF_OTHER_CLUSTERS)
def test_benchmark_reports_figures_in_its_smallest_size(name: str) -> None:
    check_benchmark(name)
