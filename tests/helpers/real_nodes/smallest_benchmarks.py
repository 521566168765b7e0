"""Run the benchmarks in their smallest sizes. Each list of names is one part of the soak."""

from __future__ import annotations

import subprocess
from typing import Final

from real_nodes.made_labs import lab_directory

from all import BENCHMARKS, DIRECTORY

OF_FAILURES: Final = (
    *("cold_start", "outages", "network_loss", "silences", "recorded", "two_nodes", "light_witness"),
    "process_failures",
)
OF_SERVICES: Final = ("copies", "day_two", "replicated_database", "shares", "disks_and_addresses", "upgrade", "flood")
OF_OTHER_CLUSTERS: Final = ("keepalived", "pacemaker", "patroni", "fenced_pair")
ON_VIRTUAL_MACHINES: Final = ("replicated_disk",)
OF_COSTS: Final = tuple(
    one.name
    for one in BENCHMARKS
    if one.name not in (*OF_FAILURES, *OF_SERVICES, *OF_OTHER_CLUSTERS, *ON_VIRTUAL_MACHINES)
)
"""All others, so that a new benchmark has a test immediately."""


def check_benchmark(name: str) -> None:
    """Fail unless the benchmark runs to its end and reports figures. `bench/all` limits its time."""
    with lab_directory():
        done = subprocess.run((DIRECTORY / "all", "--smallest", name), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.startswith(f"{name}: works\n"), done.stdout
