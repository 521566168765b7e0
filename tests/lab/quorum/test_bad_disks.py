"""The disk of one etcd member is full or read-only: real etcd on a small file system.

The two other members go on: the cluster accepts changes, and loses none that it has acknowledged. Every node reports
what is wrong and where. When the disk works again, the member returns without a command.
"""

from __future__ import annotations

import asyncio
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from promises import check_nothing_lost
from real_nodes.made_labs import on_loopback
from real_nodes.own_member import file_paths, member_of
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.model.records import Put

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak]

SIZE_MIB = 176
"""Etcd reserves two files of 64 MiB for its WAL; the rest is for its database file."""
VALUE = b"x" * 200_000
WRITES = 24
"""Together these values need more room than the database file has left when the disk is full."""
TIMEOUT_S = 30.0


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Three nodes. The etcd member of node3 has its own file system."""
    with on_loopback("d-disks", 3) as made:
        recipe = made.bootstrap(lambda _: None, CLI_ARGV)
        one, two, three = made.plan.node_machines
        recipe.create(one)
        recipe.run(one)
        recipe.run_with_retries(one, "status")
        for machine in (two, three):
            recipe.join(machine, recipe.token(one))
            if machine is three:
                disk(made).mkdir()
                mount("-t", "tmpfs", "-o", f"size={SIZE_MIB}m", "quorate-test", str(disk(made)))
            recipe.run(machine)
        try:
            until("all vote", lambda: len(status(made, 1)["store"]["voters_up"]) == 3, TIMEOUT_S)
            yield made
        finally:
            for machine in made.plan.node_machines:
                made.backend.power_off(machine)
            subprocess.run(["umount", "-l", str(disk(made))], check=True)


def disk(lab: Lab) -> Path:
    return file_paths(lab, 3).store


def mount(*words: str) -> None:
    subprocess.run(["mount", *words], check=True, capture_output=True)


def status(lab: Lab, number: int) -> dict[str, Any]:
    words = (*CLI_ARGV, "status", "--json")
    done = backends.run(lab.backend, lab.machine(number), words, timeout_s=TIMEOUT_S, capture=True)
    empty = {"store": {"voters_up": []}, "problems": []}
    return json.loads(done.stdout) if done.returncode == 0 else empty


def fault(lab: Lab, number: int) -> str:
    """Return what a node reports about the member of node3; empty if nothing is wrong."""
    found = {problem["code"]: problem["what"] for problem in status(lab, number)["problems"]}
    return str(found.get("store_member_fails", ""))


def access(lab: Lab, number: int, *, write: str = "") -> list[str]:
    """Write values through the member of one node, or list them; return the keys that were acknowledged or found."""

    async def work() -> list[str]:
        async with member_of(lab, number) as store:
            if not write:
                return [item.key for item in (await store.read(prefixes=["app/disk/"], timeout_s=5.0)).items]
            made = [f"app/disk/{write}-{count:03}" for count in range(WRITES)]
            for key in made:
                assert (await store.commit([], [Put(key, VALUE)], timeout_s=5.0)).succeeded
            return made

    return asyncio.run(work())


def whole_again(lab: Lab, acknowledged: list[str]) -> None:
    """Check that the member of node3 responds, votes, and has every acknowledged key."""
    until("nothing is wrong with it any more", lambda: fault(lab, 1) == "", TIMEOUT_S)
    until("all vote", lambda: len(status(lab, 1)["store"]["voters_up"]) == 3, TIMEOUT_S)
    check_nothing_lost(set(acknowledged) - set(access(lab, 3)))
    assert [node["state"] for node in status(lab, 1)["nodes"]] == ["up", "up", "up"]


def test_full_disk_is_reported_and_the_member_returns_when_there_is_room(lab: Lab) -> None:
    filler = disk(lab) / "filler"
    subprocess.run(["dd", "if=/dev/zero", f"of={filler}", "bs=1M"], check=False, capture_output=True)
    acknowledged = access(lab, 1, write="full")
    until("every node names the full disk", lambda: all("no space left" in fault(lab, n) for n in (1, 2, 3)), TIMEOUT_S)
    assert status(lab, 1)["store"]["further_losses"] == 0
    filler.unlink()
    whole_again(lab, acknowledged)


def test_read_only_disk_is_reported_and_the_member_returns_when_it_is_writable(lab: Lab) -> None:
    def unwritable() -> bool:
        """Make the disk read-only. This works only while no file there is open for writing: between two starts."""
        lab.kill("node3", ["etcd"])
        return (
            subprocess.run(["mount", "-o", "remount,ro", str(disk(lab))], check=False, capture_output=True).returncode
            == 0
        )

    until("it is read-only", unwritable, TIMEOUT_S)
    acknowledged = access(lab, 1, write="unwritable")
    until("every node names it", lambda: all("read-only file system" in fault(lab, n) for n in (1, 2, 3)), TIMEOUT_S)
    mount("-o", "remount,rw", str(disk(lab)))
    whole_again(lab, acknowledged)
