"""Measure how long the client of an NFS share is interrupted if the share moves to another node as planned.

    sudo .venv/bin/python bench/shares.py [--profile fast|default] [--runs 5] [--grace-s 5]

The share lies on a disk that two nodes see. The client writes a line every 50 ms, and opens the file again after the
move. It cannot claim its open file again, so it waits until the grace period is over. The rest of the interruption
consists of the stop on the previous owner, and of the mount, the server's start and the address on the new one.

Prints one line for each part. The target is for the interruption without the grace period and the server's start.
"""

from __future__ import annotations

import argparse
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from figures import exit_status, report_runs, sized
from quorate.lab import backends, failover_phases, outages
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import Scenario, prepend_venv_to_path
from quorate.lab.shared_disks import SharedDisks, disk_path
from quorate.runtime.clock import boot_time_s
from quorate.runtime.shell_scripts import read_script, shell_command

LAB: Final = "bench-shares"
GROUP: Final = "files"
ADDRESS: Final = "10.77.9.105"
DIRECTORY: Final = "/run/files/public"
TARGET_MS: Final = 1000
THRESHOLD_MS: Final = 300.0
"""Shorter gaps between two confirmed writes do not count. The client waits for the disk."""

SERVER_START: Final = """
import pathlib, socket, subprocess, tempfile, time
(conf,) = pathlib.Path("/run/quorate/shares").glob("*/server.conf")
folder = pathlib.Path(tempfile.mkdtemp())
state = f"/run/files/.quorate/{conf.parent.name}"
text = conf.read_text().replace("NFS_Port = 2049", "NFS_Port = 12049").replace(state, str(folder))
(folder / "conf").write_text(text)
times = []
for _ in range(5):
    began = time.monotonic()
    server = subprocess.Popen(("ganesha.nfsd", "-F", "-f", folder / "conf", "-L", "/dev/null", "-p", folder / "pid"))
    while True:
        try:
            socket.create_connection(("127.0.0.1", 12049)).close()
            break
        except OSError:
            time.sleep(0.001)
    times.append((time.monotonic() - began) * 1000)
    server.kill()
    server.wait()
print(sorted(times)[2])
"""
"""Measures on the owner how long the server alone takes from its start until it accepts a connection."""
PREPARE: Final = read_script(__file__, "prepare-share")


@dataclass(frozen=True)
class Move:
    """How long the client was interrupted by one move, and the parts of this time, in milliseconds."""

    interrupted: float
    grace: float
    stop: float
    start: float


def set_up(scenario: Scenario, grace_s: int) -> None:
    """Create a group with a disk, an NFS share and an address, and bring it online."""
    scenario.bring_up()
    scenario.allow_repeated_failures()
    disks = SharedDisks(scenario.lab, (GROUP,))
    for number in (1, 2):
        disks.attach(number)
    run(scenario, 1, *shell_command(PREPARE, disk_path(GROUP), DIRECTORY))
    types = {
        "disk": ("File System", f"device={disk_path(GROUP)}", "mount_point=/run/files"),
        "share": ("NFS Share", f"directory={DIRECTORY}", "clients=10.77.9.0/24", f"grace_s={grace_s}"),
        "address": ("IP Address", f"address={ADDRESS}", "prefix_length=24"),
    }
    scenario.cli(1, "group", "create", GROUP)
    needs: tuple[str, ...] = ()
    for name, (kind, *settings) in types.items():
        words = [word for setting in settings for word in ("--set", setting)]
        scenario.cli(1, "resource", "create", name, "--group", GROUP, "--type", kind, *words, *needs)
        needs = ("--depends-on", f"[{name}]")
    scenario.cli(1, "group", "start", GROUP, "--wait")


def run(scenario: Scenario, machine: str | int, *words: str) -> str:
    """Run a program on a machine, and return its output."""
    lab = scenario.lab
    done = backends.run(lab.backend, lab.machine(machine), words, capture=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def move(scenario: Scenario, record: Path) -> Move:
    """Move the group to the other node while the client writes."""
    record.unlink(missing_ok=True)
    options = ("--file", f"{DIRECTORY}/written")
    with run_prober(scenario.lab, f"{ADDRESS}:2049", record, options, "quorate.lab.probes.nfs_prober"):
        scenario.wait_until("the client writes", lambda: sum(probe.ok for probe in outages.read_probes(record)) > 10)
        began_s = boot_time_s()
        scenario.cli(1, "group", "move", GROUP, "--wait")
        scenario.wait_until("the client writes again", lambda: written_since(record, began_s) > 10, 240.0)
    probes = outages.read_probes(record)
    outage = max(outages.find_outages(probes, THRESHOLD_MS), key=lambda found: found.length_ms)
    assert outage.end_ms is not None
    refused = [probe.sent_ms for probe in probes if probe.result == "grace"]
    phases = failover_phases.measure_phases(failover_phases.read_logs(scenario.lab.directory, began_s), GROUP, began_s)
    assert phases is not None
    return Move(outage.length_ms, outage.end_ms - refused[0] if refused else 0.0, phases.stop_ms, phases.start_ms)


def written_since(record: Path, since_s: float) -> int:
    """Return how many writes have succeeded since the last failure after this time."""
    results = [probe.ok for probe in outages.read_probes(record) if probe.sent_ms > since_s * 1000]
    return results[::-1].index(False) if False in results else 0


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="fast")
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    parser.add_argument("--grace-s", type=int, default=5)
    options = parser.parse_args()
    prepend_venv_to_path()
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, 2, options.profile, namespaces=True, quorum="directory"), lambda _: None)
    try:
        set_up(scenario, options.grace_s)
        owner = str(scenario.cli_json("group", "show", GROUP)["owner"])
        server_ms = float(run(scenario, owner, sys.executable, "-c", SERVER_START))
        moves = [move(scenario, directory / "client.jsonl") for _ in range(options.runs)]
    finally:
        destroy_lab(directory)
    print(f"start of the server alone: {server_ms:.0f} ms")
    name = f"move of a share, grace_s={options.grace_s} [{options.profile}]"
    report_runs(f"{name}: interruption of a client that opens its file again", [one.interrupted for one in moves], "ms")
    report_runs(f"{name}: grace period", [one.grace for one in moves], "ms")
    report_runs(f"{name}: stop on the former owner", [one.stop for one in moves], "ms")
    report_runs(f"{name}: start of disk, server and address on the new owner", [one.start for one in moves], "ms")
    rest = [one.interrupted - one.grace - server_ms for one in moves]
    report_runs(f"{name}: interruption without the grace period and the server's start", rest, "ms", TARGET_MS)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
