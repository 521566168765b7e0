"""Backup and restore on three real nodes with a real etcd, controlled only with the command line.

tests/control/backup/test_restore.py tests what a restore changes and refuses. These tests show that every node ends
with the same data.
"""

from __future__ import annotations

import json
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from real_nodes.made_labs import A_PROGRAM, node_states, quorate, quorate_output, run_program, shown, voters_up
from real_nodes.own_member import read_member
from real_nodes.under_watch import until
from test_loopback_cluster import sleepers

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = pytest.mark.etcd

TIMEOUT_S = 90.0
SLEEPER = "/bin/sleep 86397.5"
UP = {"node1": "up", "node2": "up", "node3": "up"}


@pytest.fixture(scope="module")
def lab(three_nodes: Lab) -> Lab:
    """Three nodes, and the group `app` with one program, online."""
    run_program(three_nodes, "app", SLEEPER, "--preferred", "node1,node2", on=2)
    return three_nodes


def groups(lab: Lab, number: int) -> dict[str, str]:
    """Return the groups with their states, as the cache of a node has them."""
    return {group["name"]: group["state"] for group in shown(lab, "group", "list", on=number).get("groups", ())}


def entries(path: Path) -> dict[str, str]:
    """Return the specifications in a backup."""
    import tarfile

    with tarfile.open(path) as archive:
        member = archive.extractfile("entries.jsonl")
        assert member is not None
        kept = [json.loads(line) for line in member.read().splitlines()]
    return {entry["key"]: entry["value"] for entry in kept if entry["key"].startswith(("spec/", "name/"))}


def test_after_an_authoritative_restore_every_node_has_the_restored_data(lab: Lab, tmp_path: Path) -> None:
    before = tmp_path / "before.tar"
    quorate_output(lab, 3, "cluster", "backup", "--to", str(before))
    quorate_output(lab, 1, "group", "create", "later")
    quorate_output(lab, 2, "resource", "set", "sleeper", "--set", "command_line=/bin/sleep 86396.5")
    refused = quorate(lab, 2, "cluster", "restore", str(before))
    assert refused.returncode == 2
    assert "cluster_node_up" in refused.stderr
    assert "restore_needs_group_offline" in refused.stderr
    seen = quorate_output(lab, 2, "cluster", "restore", str(before), "--dry-run", "--force")
    assert "removed  group     later" in seen
    quorate_output(lab, 2, "cluster", "restore", str(before), "--force", "--reason", "mistake")
    for number in (1, 2, 3):
        until("the node has it", lambda number=number: groups(lab, number) == {"app": "offline"}, TIMEOUT_S)
        after = tmp_path / f"after{number}.tar"
        quorate_output(lab, number, "cluster", "backup", "--to", str(after))
        assert entries(after) == entries(before)
    assert node_states(lab) == UP
    assert "no change needed" in quorate_output(lab, 1, "cluster", "restore", str(before), "--force")
    quorate_output(lab, 1, "group", "start", "app", "--wait")


@pytest.mark.soak
def test_node_whose_files_were_replaced_by_old_ones_gets_the_current_data(lab: Lab, tmp_path: Path) -> None:
    stop(lab, 3)
    state = next((lab.directory / "node3").rglob("identity.json")).parent
    shutil.copytree(state, tmp_path / "kept", symlinks=True)
    lab.power_off(3)
    lab.power_on(3, CLI_ARGV)
    until("the node is back", lambda: node_states(lab) == UP, TIMEOUT_S)
    quorate_output(lab, 1, "group", "create", "newer")
    until("it has what is new", lambda: "newer" in groups(lab, 3), TIMEOUT_S)
    stop(lab, 3)
    quorate_output(lab, 1, "group", "create", "newest")
    shutil.rmtree(state)
    shutil.copytree(tmp_path / "kept", state, symlinks=True)
    lab.power_off(3)
    lab.power_on(3, CLI_ARGV)
    until("the node is back", lambda: node_states(lab) == UP, TIMEOUT_S)
    until("it has the members' data", lambda: set(groups(lab, 3)) == {"app", "newer", "newest"}, TIMEOUT_S)
    assert groups(lab, 3) == groups(lab, 1)


@pytest.mark.soak
def test_scheduled_backup_is_made_and_a_stopped_node_can_show_its_last_data(lab: Lab, tmp_path: Path) -> None:
    quorate_output(lab, 1, "cluster", "set", "backup_interval_min=1", f"backup_directory={tmp_path}", "backup_keep=3")
    until("a backup is made", lambda: bool(list(tmp_path.glob("quorate-scheduled-*.tar"))), TIMEOUT_S)
    (made,) = tmp_path.glob("quorate-scheduled-*.tar")
    assert "complete and undamaged" in quorate_output(lab, 1, "cluster", "backup", "--check", str(made))
    until("status names it", lambda: str(made) in quorate_output(lab, 3, "status"), TIMEOUT_S)
    quorate_output(lab, 1, "cluster", "set", "backup_interval_min=0")
    quorate_output(lab, 1, "group", "create", "kept", "--reason", "for the copy")
    change = json.loads(quorate_output(lab, 2, "history", "list", "--limit", "1", "--json"))["changes"][0]["id"]
    until(
        "there is a copy of what is now",
        lambda: "kept" in quorate_output(lab, 3, "cluster", "backup", "--show-snapshot"),
        TIMEOUT_S,
    )
    stop(lab, 3)
    told = quorate_output(lab, 3, "cluster", "backup", "--show-snapshot")
    assert "app" in told
    assert "age" in told
    quorate_output(lab, 2, "history", "revert", change)
    assert "kept" not in groups(lab, 1)
    lab.power_off(3)
    lab.power_on(3, CLI_ARGV)
    until("the node is back", lambda: node_states(lab) == UP, TIMEOUT_S)


def test_checkpoint_files_are_restored_before_the_resource_starts(lab: Lab, tmp_path: Path) -> None:
    """The program copies the file when it starts. The copy shows which content was restored before the start."""
    state, found = tmp_path / "state", tmp_path / "found"
    state.write_text("one")
    quorate_output(lab, 1, "group", "create", "moving", "--preferred", "node1,node2")
    quorate_output(
        *(lab, 1, "resource", "create", "mover", "--group", "moving", *A_PROGRAM),
        *("--set", f"command_line=/bin/sh -c 'cp {state} {found}; echo x >> {tmp_path}/starts; exec sleep 86395.5'"),
    )
    quorate_output(lab, 1, "group", "start", "moving", "--wait")
    until("the program has started", found.exists, TIMEOUT_S)
    quorate_output(lab, 2, "resource", "checkpoints", "--add", "mover", str(state), "--secret")
    until("it is saved", lambda: saved_at(lab) != "", TIMEOUT_S)
    first = saved_at(lab)
    state.write_text("two")
    until("what is new is saved", lambda: saved_at(lab) != first, TIMEOUT_S)
    assert (tmp_path / "starts").read_text() == "x\n", "the resource was not told, and went on"
    quorate_output(lab, 1, "group", "stop", "moving", "--wait")
    state.write_text("three, while it was offline")
    quorate_output(lab, 1, "group", "move", "moving", "--to", "node2", "--wait")
    quorate_output(lab, 1, "group", "start", "moving", "--wait")
    until("it has started anew", lambda: (tmp_path / "starts").read_text() == "x\nx\n", TIMEOUT_S)
    assert found.read_text() == "two"
    quorate_output(lab, 1, "group", "stop", "moving", "--wait")
    quorate_output(lab, 1, "group", "delete", "moving", "--force")


@pytest.mark.soak
def test_corrupt_etcd_member_is_rebuilt_without_a_command(lab: Lab) -> None:
    """Its file is truncated while the node is down. Etcd exits again and again."""
    stop(lab, 3)
    (database,) = (lab.directory / "node3").rglob("store/node-3/member/snap/db")
    os.truncate(database, 8192)
    lab.power_off(3)
    lab.power_on(3, CLI_ARGV)
    quorate_output(lab, 2, "group", "create", "meanwhile")

    def is_kept_for_study() -> bool:
        return 8192 in [db.stat().st_size for db in database.parents[3].glob("node-3.retired-*/member/snap/db")]

    until("the damaged data are set aside", is_kept_for_study, TIMEOUT_S)
    until("all vote", lambda: voters_up(lab) == ["node1", "node2", "node3"], TIMEOUT_S)
    assert "store_member_fails" not in quorate_output(lab, 3, "status", "--json")
    assert "meanwhile" in groups(lab, 3)


@pytest.mark.soak
def test_acknowledged_changes_reach_every_node_and_need_a_majority(
    lab: Lab,
) -> None:
    def write(number: int) -> list[str]:
        """Create groups on one node, and change a value that the other nodes change at the same time."""
        made = [f"g{number}{turn}" for turn in range(3)]
        for name in made:
            quorate_output(lab, number, "group", "create", name)
            quorate_output(lab, number, "group", "set", "app", f"description={name}")
        return made

    with ThreadPoolExecutor(3) as writers:
        written = {name for made in writers.map(write, (1, 2, 3)) for name in made}
    for number in (1, 2, 3):
        until("the node has all", lambda n=number: written <= set(groups(lab, n)), TIMEOUT_S)
    one, two, three = (read_member(lab, number, ("spec/", "name/", "audit/", "past/")) for number in (1, 2, 3))
    assert one == two == three
    assert sum(key.startswith("spec/group/") for key in one) == len(groups(lab, 1))
    lab.power_off(1)
    until("the others go on", lambda: quorate(lab, 2, "group", "create", "after").returncode in {0, 2}, TIMEOUT_S)
    assert written | {"after"} <= set(groups(lab, 2))
    lab.power_off(3)
    refused = quorate(lab, 2, "group", "create", "alone")
    assert refused.returncode != 0
    assert "store_unavailable" in refused.stderr or "outcome_unknown" in refused.stderr
    until("one vote of three is no majority: the group ends", lambda: sleepers(lab, 2, SLEEPER) == [], TIMEOUT_S)
    lab.power_on(1, CLI_ARGV)
    lab.power_on(3, CLI_ARGV)
    until("all nodes are back", lambda: node_states(lab) == UP, TIMEOUT_S)
    for number in (1, 2, 3):
        until("the node has all", lambda n=number: written | {"after"} <= set(groups(lab, n)), TIMEOUT_S)


def saved_at(lab: Lab) -> str:
    told = json.loads(quorate_output(lab, 3, "resource", "checkpoints", "mover", "--json"))
    return str(told["checkpoints"][0]["saved_at"])


def stop(lab: Lab, number: int) -> None:
    quorate_output(lab, number, "node", "stop", f"node{number}", "--wait")
    until("the node has ended", lambda: not lab.backend.processes(lab.machine(number)), TIMEOUT_S)
