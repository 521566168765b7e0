"""The benchmarks of failures work."""

from __future__ import annotations

import pytest
from real_nodes.smallest_benchmarks import OF_FAILURES, check_benchmark

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.timeout(0)]


@pytest.mark.needs("systemd")
@pytest.mark.parametrize("name", OF_FAILURES)
def test_benchmark_reports_figures_in_its_smallest_size(name: str) -> None:
    check_benchmark(name)
