"""Two real nodes with a quorum storage that both can reach: the failures for which a quorum resource exists.

Every test begins and ends with all three votes. The group must never respond from two nodes at once.
"""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from in_soak import variant
from promises import check_nothing_lost, check_probes
from real_nodes.made_labs import group_names, namespaced
from real_nodes.silences import check_survivor_keeps_its_program

from quorate.lab import backends
from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT, LabError
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, PROBE_TARGET, Scenario

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("procps")]

IMAGE_BYTES = 1 << 30


@pytest.fixture(scope="module")
def two() -> Iterator[Scenario]:
    """Two nodes, a quorum storage, a group that prefers node1, and a prober."""
    with namespaced("d-two", 2, quorum="directory") as scenario:
        scenario.allow_repeated_failures()  # the same nodes fail many times within minutes
        scenario.create_group("node1")
        with run_prober(scenario.lab, PROBE_TARGET, scenario.record_path):
            yield scenario
        check_probes(scenario.record_path)


@pytest.fixture(autouse=True)
def whole(two: Scenario) -> Iterator[None]:
    """After each test, wait until all three vote and the group responds from node1."""
    yield
    for machine in two.lab.plan.node_machines:
        if not two.lab.backend.is_on(machine):
            two.lab.power_on(machine.name, CLI_ARGV)
    two.wait_until("all three vote", lambda: two.has_voters_up(3), 60.0)
    two.wait_until("the group is at home", lambda: two.serving_node() == "node1", 60.0)


def holder(scenario: Scenario) -> str:
    try:
        return str(scenario.cli_json("quorum", "show")["holder"])
    except LabError:
        return ""


def up(scenario: Scenario) -> set[str]:
    """Return the nodes that are up, as any node reports them."""
    try:
        nodes = scenario.cli_json("node", "list")["nodes"]
    except LabError:
        return set()
    return {str(node["name"]) for node in nodes if node["state"] == "up"}


def refused(scenario: Scenario, *words: str) -> str:
    """Run a command that must be refused; return its error output."""
    done = backends.run(
        scenario.lab.backend, scenario.lab.machine(1), (*CLI_ARGV, *words), timeout_s=30.0, capture=True
    )
    assert done.returncode == 2, done.stderr
    return done.stderr


@pytest.mark.shows("promise 2", "node_and_disk_majority", "directory")
def test_group_and_storage_fail_over_and_lost_owner_later_gets_newest_store_alone(
    two: Scenario,
) -> None:
    """The lost node has old data, and starts first after a loss of both nodes."""
    victim = holder(two)
    other = "node2" if victim == "node1" else "node1"
    two.cli(1, "group", "move", GROUP_NAME, "--to", victim, "--wait")
    two.lab.power_off(victim)
    two.wait_until("the group responds from the other node", lambda: two.serving_node() == other)
    two.wait_until("it has the storage, too", lambda: holder(two) == other)
    shown = two.cli_json("quorum", "show")
    assert (shown["needed"], shown["further_losses"]) == (2, 0)
    two.cli(other, "group", "create", "written-while-away")
    two.lab.power_off(other)
    two.lab.power_on(victim, CLI_ARGV)
    two.wait_until("the lost node has the group, alone", lambda: two.serving_node() == victim, 40.0)
    check_nothing_lost({"written-while-away"} - group_names(two.cli_json("group", "list")))
    two.cli(victim, "group", "delete", "written-while-away")


@variant
def test_program_keeps_its_process_when_the_idle_holder_of_the_storage_is_lost(two: Scenario) -> None:
    idle = two.lab.machine(holder(two)).number
    check_survivor_keeps_its_program(two.lab, 3 - idle, lambda: two.lab.power_off(idle))


def test_group_stays_online_when_the_quorum_storage_fails_and_returns(two: Scenario) -> None:
    server = two.server_pid(two.lab.machine(1))
    for node in (1, 2):
        two.lab.set_storage(node, available=False)
    try:
        two.wait_until("the quorum resource is missed", lambda: not two.has_voters_up(3), 20.0)
        two.wait_until("it is told", lambda: "quorum_storage_unreachable" in str(two.cli_json("status")["problems"]))
    finally:
        for node in (1, 2):
            two.lab.set_storage(node, available=True)
    two.wait_until("all three vote", lambda: two.has_voters_up(3), 30.0)
    assert two.server_pid(two.lab.machine(1)) == server


@pytest.mark.soak
def test_quorum_model_can_be_changed_while_the_group_stays_online(two: Scenario) -> None:
    server = two.server_pid(two.lab.machine(1))
    two.cli(1, "quorum", "set", "node_majority", "--wait", "--timeout", "40")
    shown = two.cli_json("quorum", "show")
    assert (shown["needed"], len(shown["voters"])) == (2, 2)
    path = two.lab.plan.quorum_path(two.lab.directory)
    two.cli(2, "quorum", "set", "disk_only", "--directory", path, "--wait", "--timeout", "50")
    shown = two.cli_json("quorum", "show")
    assert [voter["name"] for voter in shown["voters"] if voter["votes"]] == ["quorum resource"]
    assert two.server_pid(two.lab.machine(1)) == server
    away = "node2" if holder(two) == "node1" else "node1"
    two.lab.power_off(away)
    two.wait_until("it is missed", lambda: up(two) == {"node1", "node2"} - {away})
    two.lab.power_on(away, CLI_ARGV)  # this node has no member: it must find the one on the storage
    two.wait_until("it is back", lambda: up(two) == {"node1", "node2"}, 40.0)
    two.wait_until("the group is at home", lambda: two.serving_node() == "node1", 40.0)
    server = two.server_pid(two.lab.machine(1))
    two.cli(1, "quorum", "set", "node_and_disk_majority", "--wait", "--timeout", "50")
    two.wait_until("all three vote", lambda: two.has_voters_up(3), 40.0)
    assert two.server_pid(two.lab.machine(1)) == server


@pytest.mark.soak
def test_new_empty_directory_can_have_the_name_of_a_previous_quorum_storage(two: Scenario) -> None:
    two.cli(1, "quorum", "set", "node_majority", "--wait", "--timeout", "40")
    two.wait_until("the storage is given up", lambda: two.cli_json("quorum", "show")["path"] == "")
    for part in (two.lab.directory / SHARED_DIRECTORY).iterdir():
        shutil.rmtree(part) if part.is_dir() else part.unlink()
    path = two.lab.plan.quorum_path(two.lab.directory)
    two.cli(1, "quorum", "set", "node_and_disk_majority", "--directory", path, "--wait", "--timeout", "50")
    two.wait_until("all three vote", lambda: two.has_voters_up(3), 40.0)


def test_invalid_quorum_settings_are_refused(two: Scenario) -> None:
    assert "quorum_storage_in_use" in refused(two, "quorum", "set", "--directory", "/elsewhere")
    assert "quorum_directory_missing" in refused(two, "quorum", "set", "--directory", "/nowhere/at/all")
    assert "value_form" in refused(two, "quorum", "set", "witness")


@pytest.mark.soak
def test_disk_only_quorum_needs_the_disk_but_not_the_other_node(two: Scenario) -> None:
    path = two.lab.plan.quorum_path(two.lab.directory)
    two.cli(1, "quorum", "set", "disk_only", "--directory", path, "--wait", "--timeout", "50")
    owner = holder(two)
    away = "node2" if owner == "node1" else "node1"
    two.lab.power_off(away)
    two.wait_until("the one with the disk goes on alone", lambda: two.serving_node() == owner, 40.0)
    two.wait_until("the other is missed", lambda: up(two) == {owner})
    two.lab.power_on(away, CLI_ARGV)
    two.wait_until("both are up", lambda: up(two) == {"node1", "node2"}, 40.0)
    for node in (1, 2):
        two.lab.set_storage(node, available=False)
    two.wait_until("nothing runs, though both nodes do", lambda: two.serving_node() == "", 30.0)
    for node in (1, 2):
        two.lab.set_storage(node, available=True)
    two.wait_until("the group is at home before its suspension ends", lambda: two.serving_node() == "node1", 40.0)
    two.cli(1, "quorum", "set", "node_and_disk_majority", "--wait", "--timeout", "50")


@pytest.fixture
def freezing(two: Scenario, tmp_path: Path) -> Iterator[Callable[[str], str]]:
    """Put the storage on its own file system; return a function that freezes and thaws it.

    A write to a frozen file system hangs, like a write to a file server that does not respond.
    """
    shared, image = two.lab.directory / SHARED_DIRECTORY, tmp_path / "image"
    for node in (1, 2):
        two.lab.set_storage(node, available=False)
    two.wait_until("nobody writes there any more", lambda: holder(two) == "", 20.0)
    with image.open("wb") as file:
        file.truncate(IMAGE_BYTES)
    execute("mkfs.ext4", "-q", "-F", "-d", str(shared), str(image))
    device = execute("losetup", "--find", "--show", str(image))
    execute("mount", device, str(shared))
    execute("losetup", "--detach", device)  # the device is released with its last mount
    try:
        for node in (1, 2):
            words = ("mount", device, SHARED_MOUNT_POINT)
            done = backends.run(two.lab.backend, two.lab.machine(node), words, timeout_s=10.0, capture=True)
            assert done.returncode == 0, done.stderr
        two.wait_until("all three vote", lambda: two.has_voters_up(3), 30.0)
        yield lambda how: execute("fsfreeze", how, str(shared))
    finally:
        execute("umount", "--lazy", str(shared))


def execute(*words: str) -> str:
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()


def test_group_stays_online_when_writes_to_the_quorum_storage_hang(
    two: Scenario, freezing: Callable[[str], str]
) -> None:
    """This must be the last test of the file, because the storage stays on the new file system."""
    server = two.server_pid(two.lab.machine(1))
    freezing("--freeze")
    try:
        two.wait_until("the quorum resource is missed", lambda: not two.has_voters_up(3), 20.0)
        two.wait_until("it is told", lambda: "quorum_storage_unreachable" in str(two.cli_json("status")["problems"]))
        two.cli(2, "group", "create", "written-meanwhile")
    finally:
        freezing("--unfreeze")
    two.wait_until("all three vote", lambda: two.has_voters_up(3), 30.0)
    assert two.server_pid(two.lab.machine(1)) == server
