"""The benchmarks of services, upgrades and floods work."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest
from real_nodes.made_labs import lab_directory
from real_nodes.smallest_benchmarks import OF_SERVICES, check_benchmark

from all import DIRECTORY
from figures import SMALLEST

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.timeout(0)]


@pytest.mark.needs("systemd", "ssh", "nginx", "haproxy", "postgresql", "pgbackrest", "curl", "nfs", "xfs")
@pytest.mark.parametrize("name", OF_SERVICES)
def test_benchmark_reports_figures_in_its_smallest_size(name: str) -> None:
    check_benchmark(name)


@pytest.mark.needs("systemd", "nginx", "haproxy", "postgresql")
def test_cost_of_readiness_is_measured() -> None:
    with lab_directory():
        argv = (sys.executable, DIRECTORY / "idle.py", "--readiness")
        done = subprocess.run(argv, env=os.environ | {SMALLEST: "1"}, capture_output=True, text=True, check=False)
    assert "checks and probes" in done.stdout, done.stdout + done.stderr
