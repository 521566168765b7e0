"""Measure `quorate validate` for three machines that belong to no cluster. Needs root, because it makes a lab."""

from __future__ import annotations

import asyncio
import sys
import time

from figures import exit_status, report
from quorate.core.validation.report import build_report
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.node.config.settings import Settings
from quorate.node.validation.initiator import measure_machines
from quorate.node.validation.session import open_command_session
from quorate.runtime.command_lines import python_module_argv

LAB = "bench-validate"
TARGET_S = 30.0
MACHINES = 3


def main() -> None:
    """Print how long the validation takes."""
    directory = default_directory(LAB)
    destroy_lab(directory)
    try:
        lab = Lab.create(LAB, MACHINES, "fast", namespaces=True)
        answer = python_module_argv("quorate", "validate", "--answer")
        openings = {
            machine.name: open_command_session(lab.backend.command(machine, answer))
            for machine in lab.plan.node_machines
        }
        began_s = time.perf_counter()
        found = build_report(asyncio.run(measure_machines(openings, Settings(), print)), "now")
        taken_s = time.perf_counter() - began_s
    finally:
        destroy_lab(directory)
    assert all(machine.status > 0 for machine in found.machines), "every machine answers"
    assert len(found.machines) == MACHINES
    assert found.paths
    report(f"validation of {MACHINES} machines", taken_s, "s", TARGET_S, note=f"{len(found.paths)} paths")


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
