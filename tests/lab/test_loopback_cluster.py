"""A real cluster without root: two nodes on loopback addresses, controlled only with the command line.

These are the first steps of a user who tries Quorate on a laptop. `test_real_cluster` tests lost networks and power.
"""

from __future__ import annotations

import json
import os
import signal
import socket
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.made_labs import A_PROGRAM, node_states, quorate, quorate_output, run_program, shown
from real_nodes.real_processes import priority_of
from real_nodes.under_watch import until

from quorate.adapters.kernel.interfaces import list_links_and_addresses
from quorate.adapters.process.proc import stat_fields
from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.runtime.process_setup import DAEMON_NICE

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0
SLEEPER = "/bin/sleep 86399.5"
HELPER = "/bin/sleep 86398.25"


def addresses() -> str:
    found = list_links_and_addresses()
    assert found is not None
    return " ".join(one.address for one in found[1] if one.interface_index == socket.if_nametoindex("lo"))


@pytest.fixture(scope="module")
def host_addresses() -> str:
    """Return the addresses of the host before there is a lab."""
    return addresses()


@pytest.fixture(scope="module")
def lab(host_addresses: str, two_nodes: Lab) -> Lab:
    """Two nodes, and the group `app` with one Generic Application, online on node1."""
    run_program(two_nodes, "app", SLEEPER, "--preferred", "node1,node2", on=2)
    return two_nodes


def incarnations_up(lab: Lab) -> set[str]:
    """Return the incarnations that the first node lists as up. Return none if this node does not respond."""
    done = quorate(lab, 1, "node", "list", "--json")
    nodes = json.loads(done.stdout)["nodes"] if done.returncode == 0 else []
    return {node["incarnation"] for node in nodes if node["state"] == "up"}


def sleepers(lab: Lab, number: int, program: str = SLEEPER) -> list[int]:
    """Return the processes of a program on a node.

    A program has its own environment, so its parents show to which node it belongs.
    """
    words = program.encode().split()
    of_node = set(lab.backend.processes(lab.machine(number)))
    found = []
    for entry in Path("/proc").iterdir():
        try:
            if entry.name.isdigit() and (entry / "cmdline").read_bytes().split(b"\0")[:-1] == words:
                pid = int(entry.name)
                found += [pid] if of_node & set(parents(pid)) else []
        except OSError:
            continue
    return found


def parents(pid: int) -> Iterator[int]:
    while pid > 1:
        yield pid
        pid = int(stat_fields(pid)[1])


def test_group_starts_on_its_preferred_node_and_moves_on_request(lab: Lab) -> None:
    assert len(sleepers(lab, 1)) == 1
    quorate_output(lab, 1, "group", "move", "app", "--to", "node2", "--wait")
    assert (len(sleepers(lab, 1)), len(sleepers(lab, 2))) == (0, 1)
    assert "is away for about" in quorate_output(lab, 1, "group", "move", "app", "--dry-run")
    result = "group app moved from node1 to node2 in "
    until("the history has the result", lambda: result in quorate_output(lab, 1, "history", "list"))
    group = json.loads(quorate_output(lab, 1, "group", "show", "app", "--json"))
    assert (group["state"], group["owner"]) == ("online", "node2")
    quorate_output(lab, 2, "group", "move", "app", "--to", "node1", "--wait")


@variant
def test_move_returns_at_the_first_failure_of_a_program_that_exits_right_after_its_start(lab: Lab) -> None:
    program = "/bin/sh -c 'test $QUORATE_NODE = node1 && exec sleep 86397; sleep 0.3; echo error: no shop.ini; exit 1'"
    run_program(lab, "shop", program, "--preferred", "node1")
    moved = quorate(lab, 1, "group", "move", "shop", "--to", "node2", "--wait")
    assert (moved.returncode, "no shop.ini" in moved.stderr) == (1, True), moved
    assert shown(lab, "group", "show", "shop")["owner"] == "node1"
    assert "failed on the target of the move" in quorate_output(lab, 1, "explain", "group", "shop")
    assert "shop may not start on node2" in " ".join(quorate(lab, 1, "status").stdout.split())
    quorate_output(lab, 1, "group", "delete", "--stop", "shop", "--yes")


def test_a_new_group_is_empty_and_offline_and_has_an_owner(lab: Lab) -> None:
    def new() -> dict[str, object]:
        return dict(json.loads(quorate_output(lab, 1, "group", "show", "new", "--json")))

    quorate_output(lab, 2, "group", "create", "new")
    until("it has an owner", lambda: new()["owner"] in {"node1", "node2"}, TIMEOUT_S)
    assert (new()["state"], new()["resources"]) == ("offline", [])
    listed = json.loads(quorate_output(lab, 1, "config", "show", "group", "new", "--json"))["objects"][0]["properties"]
    assert [one["value"] for one in listed if one["alias"] == "IsCore"] == [False]
    quorate_output(lab, 1, "group", "delete", "new")


@pytest.mark.root
def test_daemon_and_etcd_have_more_cpu_priority_than_resources(lab: Lab) -> None:
    found = backends.processes_by_role(lab.backend.processes(lab.machine(1)))
    assert {role: set(map(priority_of, found[role])) for role in ("daemon", "etcd", "host")} == {
        "daemon": {(DAEMON_NICE, DAEMON_NICE)},
        "etcd": {(DAEMON_NICE, DAEMON_NICE)},
        "host": {(0, 0)},
    }
    assert list(map(priority_of, sleepers(lab, 1))) == [(0, 0)]


def test_changed_command_line_takes_effect_when_the_resource_is_restarted(lab: Lab) -> None:
    other = SLEEPER.replace(".5", ".75")
    told = quorate(lab, 1, "resource", "set", "sleeper", "--set", f"command_line={other}")
    assert told.returncode == 0
    assert "takes_effect_at_next_online" in told.stdout + told.stderr
    assert (len(sleepers(lab, 1)), sleepers(lab, 1, other)) == (1, []), "what runs goes on as it is"
    until("the status says so", lambda: "old value of: command_line" in quorate_output(lab, 1, "status"))
    for verb in ("stop", "start"):
        quorate_output(lab, 1, "resource", verb, "sleeper", "--wait")
    assert (sleepers(lab, 1), len(sleepers(lab, 1, other))) == ([], 1)
    assert "old value" not in quorate_output(lab, 1, "status")
    quorate_output(lab, 1, "resource", "set", "sleeper", "--set", f"command_line={SLEEPER}")
    for verb in ("stop", "start"):
        quorate_output(lab, 1, "resource", verb, "sleeper", "--wait")


@pytest.mark.soak
def test_resource_with_its_own_host_restarts_when_that_host_is_killed(lab: Lab) -> None:
    def own_hosts() -> list[int]:
        return [
            pid
            for pid in lab.backend.processes(lab.machine(1))
            if b"own-" in (Path(f"/proc/{pid}") / "cmdline").read_bytes()
        ]

    (before,) = sleepers(lab, 1)
    quorate_output(lab, 1, "resource", "set", "sleeper", "--separate-monitor", "true")
    shared = set(parents(before))
    assert sleepers(lab, 1) == [before], "it takes effect when it has been offline"
    assert not shared & set(own_hosts())
    quorate_output(lab, 1, "resource", "stop", "sleeper", "--wait")
    quorate_output(lab, 1, "resource", "start", "sleeper", "--wait")
    (host,) = own_hosts()
    (running,) = sleepers(lab, 1)
    assert host in set(parents(running)) - shared
    lab.kill(1, ["daemon"])
    quorate_output(lab, 2, "group", "move", "app", "--to", "node2", "--wait")  # the new daemon has found the host again
    assert (len(sleepers(lab, 1)), len(sleepers(lab, 2))) == (0, 1)
    quorate_output(lab, 2, "group", "move", "app", "--to", "node1", "--wait")
    (again,) = sleepers(lab, 1)
    service = backends.processes_by_role(lab.backend.processes(lab.machine(1)))["daemon"]
    os.kill(own_hosts()[0], signal.SIGKILL)
    until("the resource runs anew in a new host", lambda: bool(set(sleepers(lab, 1)) - {again}), TIMEOUT_S)
    assert backends.processes_by_role(lab.backend.processes(lab.machine(1)))["daemon"] == service
    quorate_output(lab, 1, "resource", "set", "sleeper", "--separate-monitor", "false")
    quorate_output(lab, 1, "resource", "stop", "sleeper", "--wait")
    quorate_output(lab, 1, "resource", "start", "sleeper", "--wait")
    until("its own host is no more", lambda: own_hosts() == [], TIMEOUT_S)
    quorate_output(lab, 1, "group", "show", "app")


@variant
def test_resource_that_blocks_its_host_fails_and_other_groups_run_again(lab: Lab) -> None:
    def state(group: str) -> str:
        return str(json.loads(quorate_output(lab, 1, "group", "show", group, "--json"))["state"])

    quorate_output(lab, 1, "group", "create", "bad", "--preferred", "node1")
    quorate_output(
        *(lab, 1, "resource", "create", "blocker", "--group", "bad", "--type", "misbehaving_types:BlocksOnline"),
        *("--deadlock-timeout-ms", "1000", "--restart-action", "0"),
    )
    quorate_output(lab, 1, "group", "start", "bad")
    until("it has failed", lambda: state("bad") == "failed", TIMEOUT_S)
    until("the other group is online", lambda: len(sleepers(lab, 1)) == 1 and state("app") == "online", TIMEOUT_S)
    quorate_output(lab, 1, "group", "delete", "--stop", "bad", "--yes")


@variant
def test_resource_in_maintenance_stays_online_although_its_program_ends(lab: Lab) -> None:
    def flags() -> dict[str, str]:
        shown = json.loads(quorate_output(lab, 2, "resource", "show", "sleeper", "--json"))
        assert shown["state"] == "online"
        return dict(shown["flags"])

    quorate_output(lab, 1, "resource", "set", "sleeper", "--is-alive-poll-interval-ms", "100")
    quorate_output(lab, 2, "resource", "maintenance", "sleeper", "--reason", "by hand", "--wait")
    (program,) = sleepers(lab, 1)
    os.kill(program, signal.SIGKILL)
    until(
        "its end is overlooked",
        lambda: "failure ignored" in quorate_output(lab, 1, "resource", "show", "sleeper"),
        TIMEOUT_S,
    )
    assert "by hand" in flags()["in_maintenance"]
    quorate_output(lab, 1, "group", "move", "app", "--to", "node2", "--wait")
    assert "in_maintenance" not in flags()
    (program,) = sleepers(lab, 2)
    os.kill(program, signal.SIGKILL)
    until("it is restarted", lambda: bool(set(sleepers(lab, 2)) - {program}), TIMEOUT_S)
    quorate_output(lab, 2, "group", "move", "app", "--to", "node1", "--wait")
    quorate_output(lab, 1, "resource", "set", "sleeper", "--is-alive-poll-interval-ms", "60000")


@variant
def test_resource_type_is_told_of_renames_dependencies_moves_and_deletion(lab: Lab, tmp_path: Path) -> None:
    heard = tmp_path / "heard"
    for name in ("one", "two"):
        quorate_output(lab, 1, "group", "create", name, "--preferred", "node1,node2")
    quorate_output(
        *(lab, 1, "resource", "create", "r", "--group", "one", "--type", "misbehaving_types:HearsEverything"),
        *("--set", f"file={heard}"),
    )
    quorate_output(lab, 1, "resource", "create", "p", "--group", "one", *A_PROGRAM,
         "--set", "command_line=/bin/sleep 86398")  # fmt: skip
    quorate_output(lab, 1, "group", "start", "one", "--to", "node1", "--wait")
    quorate_output(lab, 1, "config", "rename", "resource", "r", "s")
    quorate_output(lab, 1, "resource", "depends-on", "s", "p")
    quorate_output(lab, 1, "resource", "depends-on", "--remove", "s", "p")
    quorate_output(lab, 1, "group", "stop", "one", "--wait")
    quorate_output(lab, 1, "group", "move", "two", "--to", "node1", "--wait")
    quorate_output(lab, 1, "resource", "move-to-group", "s", "two")
    quorate_output(lab, 2, "resource", "delete", "s")
    told = ["renamed from r to s", "depends on p", "does not depend on p", "leaving one", "joining two"]
    everywhere = [f"s: {line}" for line in told] + 2 * ["s: deleted"]
    until("it has heard everything", lambda: heard.read_text().splitlines() == everywhere, TIMEOUT_S)
    logged = (lab.directory / "node1/root/var/log/quorate/service.log").read_text().splitlines()
    (line,) = [json.loads(line) for line in logged if "heard: joining two" in line]
    assert (line["resource_name"], line["type"]) == ("s", "misbehaving_types:HearsEverything")
    quorate_output(lab, 1, "group", "delete", "--stop", "one", "--yes")
    quorate_output(lab, 1, "group", "delete", "two")


def test_verb_of_a_custom_type_runs_on_its_owner_whichever_node_gets_the_call(lab: Lab) -> None:
    quorate_output(lab, 1, "add", "own", "--type", "misbehaving_types:WellBehaved", "--possible-owner", "node2")
    for node in (1, 2):
        assert quorate_output(lab, node, "resource", "control", "own/server", "echo", '"hello"').strip() == "hello"
    assert "is done" in quorate_output(lab, 1, "resource", "control", "own/server", "echo", "--reason", "by node1")
    assert "by node1" in quorate_output(lab, 2, "history", "list")
    quorate_output(lab, 1, "remove", "own", "--yes")


def test_explain_names_the_limit_that_a_program_reached_or_no_node_can_enforce(lab: Lab) -> None:
    """The cgroups of this machine decide which of the two messages appears."""
    forks = "/bin/sh -c 'sleep 5 & sleep 5 & sleep 5 & wait'"
    takes = f"{sys.executable} -I -S -c 'bytearray(200 << 20)'"
    quorate_output(lab, 1, "group", "create", "small", "--preferred", "node1,node2")
    for name, limit, command in (("forks", "max_processes=2", forks), ("takes", "max_memory_mib=64", takes)):
        quorate_output(
            *(lab, 1, "resource", "create", name, "--group", "small", *A_PROGRAM, "--restart-threshold", "0"),
            *("--set", f"command_line={command}", "--set", limit),
        )
        quorate_output(lab, 1, "resource", "start", name)
        ends = (f"after it had reached {limit}", f"cannot limit the program to {limit}")

        def told(name: str = name, ends: tuple[str, str] = ends) -> bool:
            return any(words in quorate_output(lab, 1, "explain", "resource", name) for words in ends)

        until(f"{limit} is told", told, TIMEOUT_S)
    quorate_output(lab, 1, "group", "delete", "--stop", "small", "--yes")


@variant
def test_resource_that_waits_for_its_restart_is_not_shown_as_given_up(lab: Lab) -> None:
    quorate_output(lab, 1, "resource", "set", "sleeper", "--restart-delay-ms", "3600000")
    for verb in ("stop", "start"):  # resets the count of restarts
        quorate_output(lab, 1, "group", verb, "app", "--wait")
    quorate_output(lab, 1, "resource", "fail", "sleeper")
    until("the restart is planned", lambda: bool(shown(lab, "resource", "show", "sleeper")["restart_at"]), TIMEOUT_S)
    assert shown(lab, "resource", "show", "sleeper")["restarts"] == 0
    codes = {problem["code"] for problem in shown(lab, "status")["problems"]}
    assert ("group_waits_for_restart" in codes, "group_failed" in codes) == (True, False)
    for words in (("group", "app"), ("resource", "sleeper")):
        text = " ".join(quorate_output(lab, 1, "explain", *words).split())
        assert ("restart 1 of 3, which is due in" in text, "after 1 restart" in text) == (True, False), text
    quorate_output(lab, 1, "resource", "set", "sleeper", "--restart-delay-ms", "0")
    quorate_output(lab, 1, "group", "start", "app", "--wait")  # as `explain` proposes
    assert not shown(lab, "resource", "show", "sleeper")["restart_at"]


def test_lab_on_loopback_does_not_change_the_addresses_of_the_host(lab: Lab, host_addresses: str) -> None:
    assert set(node_states(lab).values()) == {"up"}
    assert addresses() == host_addresses


@variant
def test_a_node_that_runs_is_not_started_twice(lab: Lab) -> None:
    """A second start once ended the resources of the running node, and took over its sockets."""
    before = sleepers(lab, 1)
    refused = quorate(lab, 1, "node", "run")
    assert refused.returncode == 1
    assert "already runs" in refused.stderr
    assert sleepers(lab, 1) == before
    assert node_states(lab) == {"node1": "up", "node2": "up"}


def test_machine_that_is_already_a_node_cannot_join_or_create_a_cluster(lab: Lab) -> None:
    token = quorate_output(lab, 1, "token", "create", "--quiet").split()[-1]
    for words in (
        ("node", "join", token, "--node-name", "node3", "--network", f"a={lab.plan.block}.2/8"),
        ("cluster", "create", "other", "--node-name", "node3", "--network", f"a={lab.plan.block}.2/8"),
    ):
        refused = quorate(lab, 2, *words)
        assert refused.returncode == 2
        assert "already_a_node" in refused.stderr
    assert node_states(lab) == {"node1": "up", "node2": "up"}


@pytest.fixture(scope="module")
def without_helper(lab: Lab) -> Lab:
    """The group is online, but an operator has taken one of its resources offline."""
    quorate_output(
        *(lab, 1, "resource", "create", "helper", "--group", "app", *A_PROGRAM),
        *("--set", f"command_line={HELPER}"),
    )
    quorate_output(lab, 1, "resource", "stop", "helper", "--wait")
    return lab


@pytest.mark.parametrize(
    "cleanly",
    [pytest.param(True, marks=pytest.mark.soak, id="one leaves first"), pytest.param(False, id="all at once")],
)
def test_groups_and_resources_keep_their_state_when_the_whole_cluster_restarts(
    without_helper: Lab, cleanly: bool
) -> None:
    lab = without_helper
    idle = f"idle {'cleanly' if cleanly else 'at once'}"
    quorate_output(lab, 1, "group", "create", idle)
    kept = {"priority": 3333, "demand": ["memory=7"], "failback_window_start": 22, "description": "kept as it is"}
    given = {**kept, "demand": "memory=7"}
    quorate_output(lab, 1, "group", "set", idle, *(f"{name}={value}" for name, value in given.items()))
    quorate_output(
        *(lab, 1, "resource", "create", f"{idle} sleeper", "--group", idle, *A_PROGRAM),
        *("--set", "command_line=/bin/sleep 86398.5"),
    )
    previous = incarnations_up(lab)
    if cleanly:  # the other node then has no majority, and cannot record that it leaves
        quorate_output(lab, 2, "node", "stop", "node2", "--wait")
        until("the node has ended", lambda: not lab.backend.processes(lab.machine(2)))
    for number in (2, 1):
        lab.power_off(number)
    assert sleepers(lab, 1) + sleepers(lab, 2) == []
    for number in (1, 2):
        lab.power_on(number, CLI_ARGV)
    # The status proves nothing at first: the store still has the state from before the restart.
    until("the group runs again", lambda: bool(sleepers(lab, 1) + sleepers(lab, 2)), TIMEOUT_S)
    assert len(sleepers(lab, 1) + sleepers(lab, 2)) == 1
    until("both nodes are admitted again", lambda: len(incarnations_up(lab) - previous) == 2, TIMEOUT_S)
    group = json.loads(quorate_output(lab, 1, "group", "show", idle, "--json"))
    assert (group["state"], group["desired_state"]) == ("offline", "offline")

    def states() -> dict[str, str]:
        shown = json.loads(quorate_output(lab, 1, "group", "show", "app", "--json"))
        return {one["name"]: one["state"] for one in shown["resources"]}

    # The process exists before its node can report it.
    until("the program is reported", lambda: states()["sleeper"] == "online", TIMEOUT_S)
    assert states() == {"sleeper": "online", "helper": "offline"}
    assert sleepers(lab, 1, HELPER) + sleepers(lab, 2, HELPER) == []
    listed = json.loads(quorate_output(lab, 1, "config", "show", "group", idle, "--json"))["objects"][0]["properties"]
    assert {one["name"]: one["value"] for one in listed if one["name"] in kept} == kept
