"""A file system and an NFS share on a disk that two nodes see, while the owner loses power or its networks."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from promises import check_nothing_lost
from real_nodes.made_labs import namespaced, node_states, quorate_output, shown
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.outages import read_probes
from quorate.lab.plan import SHARED_MOUNT_POINT
from quorate.lab.power_switch import FENCE_AGENT_NAME, FENCE_AGENT_SOURCE, run_power_switch
from quorate.lab.probes.nfs_prober import LINE_FORMAT
from quorate.lab.probes.probing import run_prober
from quorate.lab.shared_disks import SharedDisks, disk_path

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.needs("nfs")]

TIMEOUT_S = 60.0
DISK, POINT = "data", "/run/data"
SHARE, ADDRESS = f"{POINT}/public", "10.77.9.104"

WRITER = f"""
import os
log = os.open("{POINT}/log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
confirmed = os.open("{SHARED_MOUNT_POINT}/confirmed", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
number = os.fstat(log).st_size // 10
while True:
    os.write(log, b"%9d\\n" % number)
    os.fsync(log)
    os.write(confirmed, b"%9d\\n" % number)
    number += 1
"""
"""Writes numbers to the disk. What the disk has confirmed is also written to a place that no node can lose."""


@pytest.fixture(scope="module")
def disk() -> Iterator[SharedDisks]:
    """Three nodes. Node 1 runs a program that writes to the disk, and node 2 can take over."""
    with namespaced("disk") as scenario:
        scenario.allow_repeated_failures()  # the same nodes fail many times within minutes
        lab = scenario.lab
        made = SharedDisks(lab, (DISK,))
        (lab.directory / "shared/writer.py").write_text(WRITER)
        for number in (1, 2):
            made.attach(number)
        owners = ("--possible-owner", "node1", "--possible-owner", "node2")
        quorate_output(lab, 1, "group", "create", "files", "--preferred", "node1")
        settings = ("--set", f"device={disk_path(DISK)}", "--set", f"mount_point={POINT}")
        quorate_output(
            lab, 1, "resource", "create", "data", "--group", "files", "--type", "File System", *settings, *owners
        )
        program = f"command_line={sys.executable} {SHARED_MOUNT_POINT}/writer.py"
        words = ("--type", "Generic Application", "--set", program, "--set", "user=root", "--depends-on", "[data]")
        quorate_output(lab, 1, "resource", "create", "writer", "--group", "files", *words)
        quorate_output(lab, 1, "group", "start", "files", "--wait")
        run(made, 1, "mkdir", "--mode=777", SHARE)
        share = ("--type", "NFS Share", "--set", f"directory={SHARE}", "--set", "clients=10.77.9.0/24")
        quorate_output(lab, 1, "resource", "create", "share", "--group", "files", *share, "--depends-on", "[data]")
        address = ("--type", "IP Address", "--set", f"address={ADDRESS}", "--set", "prefix_length=24")
        quorate_output(lab, 1, "resource", "create", "address", "--group", "files", *address, "--depends-on", "[share]")
        quorate_output(lab, 1, "group", "start", "files", "--wait")
        yield made
    in_use = ("losetup", "--list", "--noheadings", "--output", "BACK-FILE")
    until("no device is left", lambda: str(lab.directory) not in subprocess.check_output(in_use, text=True), TIMEOUT_S)


def run(disk: SharedDisks, number: int, *words: str) -> str:
    done = backends.run(disk.lab.backend, disk.lab.machine(number), words, timeout_s=TIMEOUT_S, capture=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def owner(disk: SharedDisks, ask: int) -> str:
    group = shown(disk.lab, "group", "show", "files", on=ask)
    return str(group["owner"]) if group.get("state") == "online" else ""


def check_that_nothing_is_lost(disk: SharedDisks, number: int) -> None:
    confirmed = (disk.lab.directory / "shared/confirmed").read_text().splitlines()
    stored = set(run(disk, number, "cat", f"{POINT}/log").splitlines())
    assert len(confirmed) > 10
    check_nothing_lost([line for line in confirmed if line not in stored])


def test_group_waits_for_a_proof_and_then_has_all_data_after_a_power_loss(disk: SharedDisks) -> None:
    until("the program writes", (disk.lab.directory / "shared/confirmed").exists, TIMEOUT_S)
    record = disk.lab.directory / "client.jsonl"
    with run_prober(disk.lab, f"{ADDRESS}:2049", record, ("--file", f"{SHARE}/log"), "quorate.lab.probes.nfs_prober"):
        until("the client of the share writes", lambda: sum(probe.ok for probe in read_probes(record)) > 10, TIMEOUT_S)
        disk.power_off(1)
    until("node1 is down", lambda: node_states(disk.lab, 2).get("node1") == "down", TIMEOUT_S)
    assert owner(disk, 2) == ""
    quorate_output(disk.lab, 2, "node", "confirm-off", "node1", "--yes")
    until("node2 has the group", lambda: owner(disk, 2) == "node2", TIMEOUT_S)
    check_that_nothing_is_lost(disk, 2)
    confirmed = "".join(LINE_FORMAT.format(number) for number in range(sum(probe.ok for probe in read_probes(record))))
    stored = run(disk, 2, "cat", f"{SHARE}/log")
    check_nothing_lost(set(confirmed.splitlines()) - set(stored.splitlines()))
    assert stored.startswith(confirmed)


def sectors_written(disk: SharedDisks, machine: str) -> int:
    """Return how many sectors a machine has written to the disk since it got its power."""
    device = Path(disk._devices[machine][DISK]).name
    return int(Path("/sys/block", device, "stat").read_text().split()[6])


def test_node_without_networks_writes_nothing_after_the_takeover(disk: SharedDisks) -> None:
    """The operator confirms that the node is off, although it still runs."""
    disk.lab.power_on(1)
    until("node1 is up", lambda: shown(disk.lab, "node", "show", "node1", on=3).get("state") == "up", TIMEOUT_S)
    disk.attach(1)
    disk.lab.partition(2, "others")
    until("node2 is down", lambda: node_states(disk.lab, 3).get("node2") == "down", TIMEOUT_S)
    quorate_output(disk.lab, 3, "node", "confirm-off", "node2", "--yes")
    until("node1 has the group", lambda: owner(disk, 3) == "node1", TIMEOUT_S)
    before = sectors_written(disk, "node2")
    check_that_nothing_is_lost(disk, 1)
    run(disk, 2, "blockdev", "--flushbufs", disk_path(DISK))  # the kernel writes now what it would write later
    assert sectors_written(disk, "node2") == before


def test_frozen_node_is_really_switched_off_before_its_disk_is_used_elsewhere(disk: SharedDisks) -> None:
    lab = disk.lab
    lab.heal()
    until("node2 is up", lambda: node_states(lab, 3).get("node2") == "up", TIMEOUT_S)
    agent = lab.directory / "shared/agents" / FENCE_AGENT_NAME
    agent.parent.mkdir()
    agent.write_text(FENCE_AGENT_SOURCE)
    agent.chmod(0o755)
    directories = f"lowerdir={SHARED_MOUNT_POINT}/agents:/usr/sbin"
    for number in (1, 2, 3):
        run(disk, number, "mount", "-t", "overlay", "-o", directories, "overlay", "/usr/sbin")
    with run_power_switch(lab, disk.power_off):
        plugs = ("--node", "node1=node1", "--node", "node2=node2")
        quorate_output(lab, 3, "fence", "create", "power-switch", "--agent", FENCE_AGENT_NAME, *plugs)
        quorate_output(lab, 3, "fence", "test", "power-switch")
        lab.freeze(1)
        until("node2 has the group", lambda: owner(disk, 3) == "node2", TIMEOUT_S)
        assert shown(lab, "node", "show", "node1", on=3)["proof"] == "fenced"
        assert not lab.backend.is_on(lab.machine(1))
    check_that_nothing_is_lost(disk, 2)
