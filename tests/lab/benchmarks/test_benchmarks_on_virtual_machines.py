"""The benchmarks on virtual machines work."""

from __future__ import annotations

import pytest
from real_nodes.smallest_benchmarks import ON_VIRTUAL_MACHINES, check_benchmark

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.timeout(0)]


@pytest.mark.needs("qemu", "ssh")
@pytest.mark.parametrize("name", ON_VIRTUAL_MACHINES)
def test_benchmark_reports_figures_in_its_smallest_size(name: str) -> None:
    check_benchmark(name)
