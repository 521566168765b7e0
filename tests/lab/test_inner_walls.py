"""Nothing unimportant stops a failover: neither errors of background tasks, nor work that takes all threads.

Each fault lasts until the failover has happened. So the failover cannot have waited for its end.
"""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from fence_program import install
from in_every_process.inner_faults import SWITCH, Fault
from in_soak import variant
from own_user import OWN_USER
from real_nodes.made_labs import on_loopback, quorate_output, shown
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.node.config.paths import ROOT_ENV_VAR

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0
SURVIVORS = (1, 2)


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Three nodes, and a group whose program notes the directory of its node when it starts."""
    with on_loopback("d-walls", 3) as made:
        made.bootstrap(lambda _: None, CLI_ARGV).bring_up()
        program = f"command_line=/bin/sh -c 'echo >> {made.directory.parent}/starts; exec sleep 86400'"
        quorate_output(made, 1, "group", "create", "app")
        words = ("--group", "app", "--type", "generic_application", "--set", program, "--set", f"user={OWN_USER}")
        quorate_output(made, 1, "resource", "create", "app", *words)
        quorate_output(made, 1, "group", "start", "app", "--wait")
        yield made


def starts(lab: Lab) -> int:
    return len((lab.directory.parent / "starts").read_text())


def services(lab: Lab) -> list[int]:
    processes = (pid for node in SURVIVORS for pid in lab.backend.processes(lab.machine(node)))
    return sorted(backends.processes_by_role(processes).get("daemon", ()))


def switch(pids: list[int], fault: Fault) -> None:
    file = Path(os.environ[SWITCH])
    file.write_text(fault)
    backends.send_signal(pids, signal.SIGUSR2)
    for pid in pids:
        confirmation = file.with_suffix(f".{pid}")
        until("the service has switched", confirmation.exists)
        confirmation.unlink()


@contextlib.contextmanager
def failover_during(lab: Lab, fault: Fault) -> Iterator[None]:
    """Let node3 fail with the group while the daemons of the other nodes have this fault."""
    until("all vote", lambda: len(shown(lab, "status").get("store", {}).get("voters_up", ())) == 3, TIMEOUT_S)
    quorate_output(lab, 1, "group", "move", "app", "--to", "node3", "--wait")
    pids, before = services(lab), starts(lab)
    switch(pids, fault)
    lab.power_off(3)
    until("the group starts on another node", lambda: starts(lab) > before, TIMEOUT_S)
    yield
    assert services(lab) == pids, "no service has ended"
    switch(pids, "none")


def failed_tasks(lab: Lab, node: int) -> str:
    problems = shown(lab, "status")["problems"]
    return next(
        (one["what"] for one in problems if (one["code"], one["where"]) == ("tasks_failed", f"node.node{node}")), ""
    )


@variant
def test_group_fails_over_while_every_task_that_is_not_essential_raises_errors(lab: Lab) -> None:
    with failover_during(lab, "errors"):
        for task in ("alerts", "fencing", "member health", "resource types", "votes"):
            assert f"{task} (BrokenOnPurpose)" in failed_tasks(lab, 1)
        assert shown(lab, "incident", "list")["incidents"] == []
    until("the tasks work again", lambda: bool(shown(lab, "incident", "list")["incidents"]), TIMEOUT_S)
    until("the other node has reported its errors", lambda: bool(failed_tasks(lab, 2)), TIMEOUT_S)
    lab.power_on(3, CLI_ARGV)


@pytest.mark.shows("fencing")
def test_node_is_fenced_while_requests_and_housekeeping_have_no_free_thread(lab: Lab) -> None:
    short = lab.directory.parent
    install(short / "agents")
    for machine in lab.plan.node_machines:
        with (Path(lab.backend.environment(machine)[ROOT_ENV_VAR]) / "etc/quorate/node.toml").open("a") as file:
            print(f'fence_agents = "{short}/agents"', file=file)
    for node in (*SURVIVORS, 3):  # the daemons read the directory of the agents at their start
        lab.kill(node, ["daemon"])
    until("the services are back", lambda: len(services(lab)) == 2 and bool(shown(lab, "fence", "list")), TIMEOUT_S)
    (short / "7").write_text("on")
    (short / "pin").write_text("hidden words\n")
    words = ("--node", "node3=7", "--set", f"folder={short}", "--secret-file", f"pin={short}/pin")
    quorate_output(lab, 1, "fence", "create", "pdu", "--agent", "fence_ipdu", *words)
    # Otherwise the lease can expire first on a busy machine, and nobody needs or records the fencing.
    quorate_output(lab, 1, "group", "set", "app", "required_proof=fenced")
    with failover_during(lab, "full pools"):
        until("the agent has switched node3 off", lambda: (short / "7").read_text() == "off", TIMEOUT_S)
    until("that is recorded", lambda: shown(lab, "node", "show", "node3").get("proof") == "fenced", TIMEOUT_S)
