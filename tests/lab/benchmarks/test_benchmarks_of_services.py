"""The benchmarks of services, upgrades and floods work."""

from __future__ import annotations

import pytest
from real_nodes.smallest_benchmarks import OF_SERVICES, check_benchmark

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.timeout(0)]


@pytest.mark.needs("haproxy", "postgresql", "nfs", "xfs")
@pytest.mark.parametrize("name", OF_SERVICES)
def test_benchmark_reports_figures_in_its_smallest_size(name: str) -> None:
    check_benchmark(name)
