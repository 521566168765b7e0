"""Lab machines with a real systemd, and systemd units that run as resources on them.

The tests depend on each other: each one begins with the two nodes as the previous test has left them.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.made_labs import node_states, quorate, quorate_output, shown, voters_up, with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("systemd", "procps")]

TIMEOUT_S = 60.0
UNIT = (
    r"[Service]\nExecStart=/bin/sleep 86400\nExecReload=/bin/sleep 0.2\nRestart=always\n"
    r"[Install]\nWantedBy=multi-user.target\n"
)
"""A unit that systemd starts at boot, and restarts by itself."""


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Two nodes with systemd, which form a cluster."""
    with with_systemd("systemd", 2) as made:
        made.bootstrap(lambda _: None).bring_up()  # it returns before node2 responds
        until("node2 is up", lambda: node_states(made, 2) == {"node1": "up", "node2": "up"}, TIMEOUT_S)
        yield made


def output(lab: Lab, *words: str, on: int = 1) -> str:
    done = backends.run(lab.backend, lab.machine(on), words, timeout_s=TIMEOUT_S, capture=True)
    return done.stdout.strip() or done.stderr.strip()


def active(lab: Lab) -> list[bool]:
    """Return on which of the two nodes the unit `clock` runs."""
    return [output(lab, "systemctl", "is-active", "clock", on=number) == "active" for number in (1, 2)]


def owner(lab: Lab) -> int:
    """Return the number of the node that owns the group `clock`. On a slow machine, the group can have moved."""
    answers = (quorate(lab, number, "group", "show", "clock", "--json") for number in (1, 2))
    shown = next((json.loads(done.stdout) for done in answers if done.returncode == 0), {"owner": "0"})
    return int(shown["owner"].removeprefix("node"))


def runs_only_on_the_owner(lab: Lab) -> bool:
    return active(lab) == [number == owner(lab) for number in (1, 2)]


def incarnations_up(lab: Lab) -> set[str]:
    return {node["incarnation"] for node in shown(lab, "node", "list").get("nodes", ()) if node["state"] == "up"}


def test_machine_with_systemd_cannot_change_the_kernel_of_this_computer(lab: Lab) -> None:
    assert output(lab, "systemctl", "is-system-running") == "running"
    assert "denied" in output(lab, "sysctl", "-w", "kernel.panic=7")
    assert output(lab, "sysctl", "-w", "net.ipv4.ip_forward=1") == "net.ipv4.ip_forward = 1"
    assert output(lab, "rm", "/etc/shells") == ""  # the later tests on these machines do not need this file
    assert Path("/etc/shells").exists()


def test_every_user_of_a_lab_machine_can_use_the_paths_of_the_package(lab: Lab) -> None:
    """The examples of the pages name these paths, and also run as other users than root."""
    program = ("/usr/lib/quorate/current/bin/python", "-c", "import quorate.sdk.application as a; print(a.__name__)")
    assert output(lab, "setpriv", "--reuid=65534", "--clear-groups", *program, on=2) == "quorate.sdk.application"


@pytest.mark.soak
def test_support_archive_has_what_the_sentinels_wrote_into_the_journal(lab: Lab) -> None:
    quorate_output(lab, 1, "cluster", "support-bundle", "--since", "1h", "--to", "/tmp/found.tar.gz")
    for number in (1, 2):
        journal = output(lab, "tar", "-xzOf", "/tmp/found.tar.gz", f"found/node{number}/logs/journal.log")
        assert "Z Started quorate.service" in journal
        assert "Z sentinel: " in journal
    timeline = output(lab, "tar", "-xzOf", "/tmp/found.tar.gz", "found/timeline.txt")
    assert "node2  sentinel: " in timeline


def test_unit_that_runs_on_all_machines_runs_only_on_the_owner_after_its_group_is_online(lab: Lab) -> None:
    for number in (1, 2):
        output(lab, "sh", "-c", f"printf '{UNIT}' >/etc/systemd/system/clock.service", on=number)
        output(lab, "systemctl", "enable", "--now", "clock", on=number)
    assert active(lab) == [True, True]
    quorate_output(lab, 1, "group", "create", "clock", "--preferred", "node2")
    quorate_output(lab, 1, "resource", "create", "clock", "--group", "clock", "--type", "systemd:clock")
    quorate_output(lab, 1, "group", "start", "clock", "--wait")
    assert runs_only_on_the_owner(lab)
    output(lab, "systemctl", "start", "clock", on=3 - owner(lab))
    assert runs_only_on_the_owner(lab), "only the cluster can start the unit"


def test_standby_with_a_broken_unit_is_named_before_a_failover_and_gets_no_planned_move(lab: Lab) -> None:
    standby, file = 3 - owner(lab), "/etc/systemd/system/clock.service"
    output(lab, "sh", "-c", f"sed -i s/sleep/slepe/ {file}; systemctl daemon-reload", on=standby)
    try:
        checked = quorate(lab, 1, "validate", "--group", "clock")
        assert (checked.returncode, f"{file} on node{3 - standby} differs" in checked.stdout) == (1, True)
        said = f"clock would not start on node{standby}: /bin/slepe is not installed"
        assert said in [one["what"] for one in shown(lab, "status")["problems"]]
        assert quorate(lab, 1, "group", "move", "clock").returncode == 2
    finally:
        output(lab, "sh", "-c", f"sed -i s/slepe/sleep/ {file}; systemctl daemon-reload", on=standby)
    quorate_output(lab, 1, "validate", "--group", "clock")


def test_unit_that_crashes_is_restarted_by_the_cluster_and_not_by_systemd(lab: Lab) -> None:
    here = owner(lab)
    before = output(lab, "systemctl", "show", "--value", "-p", "MainPID", "clock", on=here)
    output(lab, "systemctl", "kill", "-s", "KILL", "clock", on=here)
    until(
        "the unit runs again",
        lambda: output(lab, "systemctl", "show", "--value", "-p", "MainPID", "clock", on=here) not in {before, "0"},
        TIMEOUT_S,
    )
    assert output(lab, "systemctl", "show", "--value", "-p", "NRestarts", "clock", on=here) == "0"
    explained = quorate_output(lab, 1, "explain", "resource", "clock")
    assert "clock.service has stopped: result signal" in explained


def test_unit_that_crashes_during_its_reload_is_restarted(lab: Lab) -> None:
    here, main = owner(lab), "systemctl show --value -p MainPID clock"
    reload = "systemctl reload --no-block clock; until pgrep -x sleep -a | grep -q 0.2; do :; done"
    words = f"{reload}; {main}; kill -9 $({main})"
    killed = output(lab, "sh", "-c", words, on=here)
    until("the unit runs again", lambda: output(lab, *main.split(), on=here) not in {killed, "0"}, TIMEOUT_S)


AWARE_PROGRAM = """
import os
from quorate.sdk.application import Cluster
cluster = Cluster()
print("found", cluster.get("note")[0], "as", os.environ["QUORATE_RESOURCE_NAME"], os.getuid(), flush=True)
cluster.ready()
cluster.wait_for_stop()
cluster.put("note", b"goodbye")
cluster.finished()
"""
AWARE_UNIT = "[Service]\nType=notify\nUser=nobody\nExecStart=/usr/lib/quorate/current/bin/python /etc/aware.py\n"


def test_cluster_aware_unit_finishes_its_work_and_finds_it_after_a_move(lab: Lab) -> None:
    for number in (1, 2):
        for path, text in (("/etc/aware.py", AWARE_PROGRAM), ("/etc/systemd/system/aware.service", AWARE_UNIT)):
            output(lab, "sh", "-c", 'printf %s "$1" >"$0"', path, text, on=number)
    quorate_output(lab, 1, "add", "aware", "--unit", "aware", "--preferred", "node1")
    quorate_output(lab, 1, "group", "move", "aware", "--to", "node2", "--wait")
    journal = ("journalctl", "--output=cat", "--unit=aware")
    until("the unit has logged", lambda: "found" in output(lab, *journal, on=2), TIMEOUT_S)
    assert "found b'goodbye' as server 65534" in output(lab, *journal, on=2)
    quorate_output(lab, 1, "remove", "aware", "--yes")


def test_unit_that_the_machine_needs_is_refused(lab: Lab) -> None:
    for name in ("quorate", "dbus", "systemd-journald", "ssh"):
        done = quorate(lab, 1, "resource", "create", "needed", "--group", "clock", "--type", f"systemd:{name}")
        assert "must run on every node" in done.stderr
    done = quorate(lab, 1, "resource", "create", "wrong", "--group", "clock", "--type", "systemd:clok", "--dry-run")
    assert "the systemd unit clok.service does not exist on any node" in done.stdout + done.stderr
    done = quorate(lab, 1, "resource", "create", "again", "--group", "clock", "--type", "systemd:clock.service")
    assert "clock" in done.stderr
    assert done.returncode == 2


def test_restart_of_a_unit_by_hand_is_not_a_failure(lab: Lab) -> None:
    here = owner(lab)
    permission = ("stat", "-c", "%z", "/run/quorate/may-run/clock.service")
    before = output(lab, *permission, on=here)
    output(lab, "systemctl", "restart", "clock", on=here)
    output(lab, "systemctl", "restart", "clock", on=here)
    assert "online" in quorate_output(lab, 1, "resource", "list")
    assert output(lab, *permission, on=here) == before, "the cluster has not started the unit again"


def test_sentinel_ends_a_unit_whose_resource_host_was_killed(lab: Lab) -> None:
    here = owner(lab)
    before = output(lab, "systemctl", "show", "--value", "-p", "InvocationID", "clock", on=here)
    lab.kill(here, ["host"])
    until(
        "the unit was started again",
        lambda: (
            runs_only_on_the_owner(lab)
            and output(lab, "systemctl", "show", "--value", "-p", "InvocationID", "clock", on=owner(lab)) != before
        ),
        TIMEOUT_S,
    )


def test_unit_stops_if_all_processes_of_quorate_are_killed_at_once(lab: Lab) -> None:
    here = owner(lab)
    ended = "while systemctl -q is-active clock; do sleep 0.1; done; echo ended"
    assert output(lab, "sh", "-c", f"systemctl kill -s KILL --kill-who=all quorate; {ended}", on=here) == "ended"
    until("the unit runs on its owner again", lambda: runs_only_on_the_owner(lab), TIMEOUT_S)


def test_unit_can_be_started_by_everybody_after_its_resource_was_deleted(lab: Lab) -> None:
    quorate_output(lab, 1, "group", "stop", "clock", "--wait")
    assert active(lab) == [False, False]
    quorate_output(lab, 1, "group", "delete", "clock", "--force")
    until("nothing limits the unit", lambda: "quorate" not in output(lab, "systemctl", "cat", "clock"), TIMEOUT_S)
    output(lab, "systemctl", "start", "clock")
    assert active(lab) == [True, False]


@variant
def test_node_under_systemd_starts_again_after_a_power_loss_with_all_its_files(lab: Lab) -> None:
    output(lab, "sh", "-c", "touch /etc/kept && sync /etc")
    previous = incarnations_up(lab)
    lab.power_off(1)
    until("node2 has lost its lease", lambda: "_and_lease_expired" in str(shown(lab, "status", on=2)), TIMEOUT_S)
    lab.power_on(1)
    assert output(lab, "ls", "/etc/kept") == "/etc/kept"
    assert not Path("/etc/kept").exists()
    # Without a majority, nobody could record the end of node1's incarnation. Node2 was only suspended.
    until("both nodes are up again", lambda: len(now := incarnations_up(lab)) == 2 and now != previous, TIMEOUT_S)


@variant
def test_restarted_node_is_up_when_the_command_ends(lab: Lab) -> None:
    # Without the vote of node1, which has just started, the cluster could not go on while node2 restarts.
    until("both nodes vote", lambda: len(voters_up(lab)) == 2, TIMEOUT_S)
    quorate_output(lab, 1, "node", "restart", "node2", "--wait")
    assert node_states(lab) == {"node1": "up", "node2": "up"}


def test_node_under_systemd_does_not_start_on_a_bare_machine(lab: Lab) -> None:
    lab.power_off(1)
    lab.power_on(1, None)
    assert output(lab, "systemctl", "is-active", "quorate") == "inactive"
    assert lab.status()[0][0].processes == {}
