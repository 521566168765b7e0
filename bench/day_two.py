"""Measure the gaps that clients see during planned work on a cluster. Prints one line per figure.

    sudo .venv/bin/python bench/day_two.py

The machines have the real package, and run nginx, a cloned HAProxy and PostgreSQL. The work is a rolling update with
reboots, a rolling restart of HAProxy, and the addition of a node. Each figure is the longest time without a response.
"""

from __future__ import annotations

import argparse
import contextlib
import sys
import tempfile
from pathlib import Path
from typing import Final

from real_nodes import database_prober
from real_nodes.built_packages import build_package
from real_nodes.day_two import PROXY, WEB, patch_and_reboot, run, set_up, writer
from real_nodes.made_labs import shown, with_systemd

from figures import exit_status, report
from quorate.lab.outages import longest_outage_ms, read_probes
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import prepend_venv_to_path

MAX_GAP_MS: Final = 1500


def main() -> int:
    """Run the benchmark, and return the exit status."""
    argparse.ArgumentParser(description=__doc__).parse_args()
    prepend_venv_to_path()
    with tempfile.TemporaryDirectory() as directory, with_systemd("bench-day-two", 4) as lab:
        package, web, proxy = build_package(Path(directory), "0.1"), Path(directory, "web"), Path(directory, "proxy")
        with contextlib.redirect_stdout(sys.stderr):
            set_up(lab, package)
            slowly = ("--every-ms", "20")
            with (
                writer(lab) as commits,
                run_prober(lab, f"{WEB}:80", web, slowly),
                run_prober(lab, f"{PROXY}:8080", proxy, slowly),
            ):
                patch_and_reboot(lab, package, on=1)
                run(lab, "quorate group restart proxy")
                run(lab, "quorate node add root@n4")
        pause_s = database_prober.longest_pause_s(database_prober.read(commits), 0.0)
        report("longest gap of PostgreSQL in planned work", 1000 * pause_s, "ms", MAX_GAP_MS)
        for name, record in (("nginx", web), ("HAProxy", proxy)):
            report(f"longest gap of {name} in planned work", longest_outage_ms(read_probes(record)), "ms", MAX_GAP_MS)
        report("incidents in planned work", len(shown(lab, "incident", "list")["incidents"]), "incidents", 0)
    return exit_status()


if __name__ == "__main__":
    sys.exit(main())
