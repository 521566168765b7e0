"""Measure how fast a busy disk is released or cut off, and how fast a group with many addresses comes online.

    sudo .venv/bin/python bench/disks_and_addresses.py [--addresses 500] [--runs 5]

A program writes to the file system all the time, and does not end when it is asked to. *Release* writes all data, ends
the program and unmounts. *Cut* is what the sentinel does at the end of a lease: it forbids every further write.

The addresses are resources of one group on a lab with three nodes. For each address, the node asks the network if
another machine has it.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import os
import select
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import client_programs
from figures import exit_status, report, report_runs, sized
from quorate.adapters import file_systems
from quorate.lab import backends, failover_phases
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.scenario import Scenario
from quorate.lab.type_check.fake_cluster import FakeCluster
from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.facilities.mounts import MountManager
from quorate.runtime.clock import boot_time_s

LAB = "bench"
DISK_MS = 500.0
ADDRESSES_S = 2.0
TIMEOUT_S = 240.0
SIZE_BYTES = 320 << 20
KINDS = ("ext4", "xfs")

WRITER = """
import itertools, os, signal, sys
signal.signal(signal.SIGTERM, signal.SIG_IGN)
opened = os.open(sys.argv[1] + "/written", os.O_RDWR | os.O_CREAT)
for number in itertools.count():
    os.pwrite(opened, b"%20d" % number, number % 1000 * 4096)
    if number % 100 == 99:
        os.fsync(opened)
    if number == 200:
        print("writes", flush=True)
"""


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--addresses", type=int, default=sized(500, 2))
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    chosen = parser.parse_args()
    for kind in KINDS:
        for how in ("release", "cut"):
            report_runs(
                f"busy disk with {kind}, {how}", [disk_ms(kind, how) for _ in range(chosen.runs)], "ms", worst=DISK_MS
            )
    online_s = addresses_s(chosen.addresses)
    report(f"{chosen.addresses} addresses in one group online", online_s, "s", ADDRESSES_S)


# ------------------------------------------------------------------ a busy disk


def disk_ms(kind: str, how: str) -> float:
    """Release a busy file system or cut it off. Return the time in milliseconds."""
    with tempfile.TemporaryDirectory() as directory, loop_device(Path(directory, "image"), kind) as device:
        point = str(Path(directory, "data"))
        mounts = asyncio.run(mounted(device, point, kind))
        with writer(point):
            began_s = boot_time_s()
            if how == "release":
                asyncio.run(mounts.release(device, 0))
            else:
                cut(device)
            took_ms = 1000 * (boot_time_s() - began_s)
        if how == "cut":
            asyncio.run(mounts.cut(device))
    return took_ms


async def mounted(device: str, point: str, kind: str) -> MountManager:
    """Mount a file system as a resource host does."""
    mounts = MountManager("bench", HandlesClient("bench", None), lambda: True, lambda _: None, FakeCluster({}).handle)
    await mounts.mount(device, point, kind, "")
    return mounts


def cut(device: str) -> None:
    """Forbid every further write to a device, as the sentinel does."""
    number = file_systems.device_number(device)
    while (handle := file_systems.fork_device_release(device, number)) != -1:
        select.select([handle], [], [])
        os.close(handle)


@contextlib.contextmanager
def loop_device(image: Path, kind: str) -> Iterator[str]:
    """Make a loop device with a file system."""
    with image.open("wb") as file:
        file.truncate(SIZE_BYTES)
    subprocess.run((f"mkfs.{kind}", "-q", image), check=True)
    words = ("losetup", "--find", "--show", str(image))
    device = subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()
    try:
        yield device
    finally:
        file_systems.clear_shutdown_markers(file_systems.device_number(device))
        subprocess.run(("losetup", "--detach", device), check=True)


@contextlib.contextmanager
def writer(point: str) -> Iterator[None]:
    """Run a program that writes all the time."""
    program = subprocess.Popen((sys.executable, "-c", WRITER, point), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert program.stdout is not None
    program.stdout.readline()
    try:
        yield
    finally:
        program.kill()
        program.communicate()


# ------------------------------------------------------------------ many addresses


def addresses_s(count: int) -> float:
    """Return how many seconds it takes to bring a group with this number of addresses online."""
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, 3, "fast", namespaces=True), lambda _: None)
    try:
        scenario.bring_up()
        scenario.allow_repeated_failures()
        lab = scenario.lab
        done = backends.run(
            lab.backend,
            lab.machine(1),
            client_programs.argv(client_programs.create_addresses, count),
            timeout_s=TIMEOUT_S,
            capture=True,
        )
        assert done.returncode == 0, done.stderr
        began_s = boot_time_s()
        scenario.cli(1, "group", "start", "many", "--wait")
        entries = failover_phases.read_logs(lab.directory, began_s)
        return max(entry.at_s for entry in entries if entry.event == "group online") - began_s
    finally:
        destroy_lab(directory)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
