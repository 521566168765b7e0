"""Runs a test client (the prober) during a `with` block, to measure a service's outages.

For example, this measures the outages after a power loss:

    with run_prober(lab, "10.77.9.100:80", path):
        lab.power_off(1)
    found = find_outages(read_probes(path))
"""

from __future__ import annotations

import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from quorate.lab.cluster import Lab
from quorate.lab.plan import CLIENT_MACHINE_NAME, LabError
from quorate.runtime.command_lines import python_module_argv

PROBER_START_TIMEOUT_S: Final = 10.0
PROBER_EXIT_TIMEOUT_S: Final = 10.0


@contextmanager
def run_prober(
    lab: Lab, target: str, path: Path, options: Sequence[str] = (), program: str = "quorate.lab.probes.prober"
) -> Iterator[None]:
    """Probe `target` during the `with` block, and record the results in `path`.

    The first probe completes before the block starts. Leaving the block waits for all remaining probes.
    """
    argv = python_module_argv(program, "--target", target, "--record", str(path), *options)
    # Without namespaces there is no client machine, and all nodes share one network.
    machine = lab.machine(CLIENT_MACHINE_NAME) if lab.plan.namespaces else lab.plan.node_machines[0]
    environment = (
        {**lab.backend.environment(machine)} if lab.plan.namespaces else None
    )  # without a node's marker, so that the prober survives when nodes are killed
    size_before = path.stat().st_size if path.exists() else 0
    prober = subprocess.Popen(
        lab.backend.network_command(machine, argv), env=environment, stdin=subprocess.DEVNULL, start_new_session=True
    )
    try:
        _wait_for_start(prober, path, size_before)
        yield
    finally:
        prober.terminate()
        code = prober.wait(PROBER_EXIT_TIMEOUT_S)
    if code:
        raise LabError("prober_failed", status=code, file=path)


def _wait_for_start(prober: subprocess.Popen[bytes], path: Path, size_before: int) -> None:
    deadline_s = time.monotonic() + PROBER_START_TIMEOUT_S
    while not (path.exists() and path.stat().st_size > size_before):
        if prober.poll() is not None or time.monotonic() >= deadline_s:
            raise LabError("prober_unresponsive", file=path)
        time.sleep(0.005)  # the prober reports nothing except its record
