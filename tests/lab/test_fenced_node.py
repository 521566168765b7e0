"""A real fence agent on real nodes: tested, called when a node fails, and accepted as proof."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from fence_program import install
from own_user import OWN_USER
from real_nodes.made_labs import A_PROGRAM, node_states, on_loopback, quorate, quorate_output, shown, voters_up
from real_nodes.under_watch import until

from quorate.core.authority.timings import WIDE_TIMINGS
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.node.config.paths import ROOT_ENV_VAR

pytestmark = [pytest.mark.etcd, pytest.mark.soak]

TIMEOUT_S = 60.0


@pytest.fixture
def lab() -> Iterator[Lab]:
    """Three nodes with the profile `wide`, which has the longest waits."""
    with on_loopback("d-fencing", 3, "wide") as made:
        made.bootstrap(lambda _: None, CLI_ARGV).bring_up()
        yield made


def sees_all_up(lab: Lab, on: int) -> bool:
    return set(node_states(lab, on).values()) == {"up"}


def know_agents(lab: Lab, directory: Path) -> None:
    """Restart one daemon after the other, so that it reads the directory of the fence agents. Wait until all are up.

    If all start at once on a busy machine, their leases expire. A new group then goes to the first node that is back.
    """
    install(directory)
    for machine in lab.plan.node_machines:
        settings = Path(lab.backend.environment(machine)[ROOT_ENV_VAR]) / "etc/quorate/node.toml"
        with settings.open("a") as file:
            print(f'fence_agents = "{directory}"', file=file)
        lab.kill(machine.number, ["daemon"])
        until("all are up", partial(sees_all_up, lab, machine.number), TIMEOUT_S)


def test_lost_node_is_declared_down_after_a_fence_agent_switches_it_off(lab: Lab) -> None:
    short = lab.directory.parent
    until("all vote", lambda: all(shown(lab, "node", "show", f"node{n}").get("voter") for n in (1, 2, 3)), TIMEOUT_S)
    know_agents(lab, short / "agents")
    (short / "7").write_text("on")
    (short / "pin").write_text("hidden words\n")
    words = ["fence", "create", "pdu", "--agent", "fence_ipdu", "--node", "node3=7"]
    words += ["--set", f"folder={short}", "--secret-file", f"pin={short}/pin"]
    created = quorate(lab, 1, *words)
    assert created.returncode == 0, created.stderr
    assert created.stderr == "", "the agent is found on this node"
    tried = quorate(lab, 1, "fence", "test", "pdu")
    assert tried.returncode == 0, tried.stdout
    assert (short / "7").read_text() == "on", "a test switches nothing"

    (short / "env").write_text("PIN=hidden\n")
    program = f"command_line=/bin/sh -c 'echo $PIN > {short}/seen; exec sleep 86400'"
    assert quorate(lab, 1, "group", "create", "app").returncode == 0
    words = ["--group", "app", "--type", "generic_application", "--set", program, "--set", f"user={OWN_USER}"]
    made = quorate(lab, 1, "resource", "create", "app", *words, "--secret-file", f"secret_environment={short}/env")
    assert made.returncode == 0, made.stderr
    assert quorate(lab, 1, "group", "start", "app", "--wait").returncode == 0
    until("the program has its secret", lambda: (short / "seen").read_text() == "hidden\n", TIMEOUT_S)

    lab.power_off(3)
    until("node3 is down", lambda: shown(lab, "node", "show", "node3").get("state") == "down", TIMEOUT_S)
    node = shown(lab, "node", "show", "node3")
    assert (node["proof"], str(node["attestation"]).startswith("fenced by pdu")) == ("fenced", True)
    assert (short / "7").read_text() == "off"
    until("the call is written down", lambda: bool(shown(lab, "fence", "list", "pdu").get("history")), TIMEOUT_S)
    page = quorate(lab, 1, "fence", "list", "pdu").stdout
    assert "hidden" not in page
    assert "(set)" in page
    history = shown(lab, "fence", "list", "pdu")["history"]
    assert [call["succeeded"] for call in history] == [True]
    assert history[0]["duration_ms"] < WIDE_TIMINGS.declaration_wait_s * 1000


def test_no_node_calls_a_device_twice_that_is_slower_than_the_lease() -> None:
    with on_loopback("d-slow-pdu", 3) as lab:
        short = lab.directory.parent
        lab.bootstrap(lambda _: None, CLI_ARGV).bring_up()
        until("all vote", lambda: voters_up(lab) == ["node1", "node2", "node3"], TIMEOUT_S)
        know_agents(lab, short / "agents")
        (short / "7").write_text("on")
        (short / "calls").touch()
        device = ["--agent", "fence_ipdu", "--node", "node3=7", "--set", f"folder={short}", "--set", "how=slow"]
        quorate_output(lab, 1, "fence", "create", "pdu", *device)
        quorate_output(lab, 1, "group", "create", "db", "--preferred", "node3", "--set", "required_proof=fenced")
        program = (*A_PROGRAM, "--set", "command_line=/bin/sleep 86394.5")
        quorate_output(lab, 1, "resource", "create", "app", "--group", "db", *program)
        quorate_output(lab, 1, "group", "start", "db", "--wait")
        until("node3 owns it", lambda: shown(lab, "group", "show", "db").get("owner") == "node3", TIMEOUT_S)

        lab.power_off(3)
        until("node3 is down", lambda: shown(lab, "node", "show", "node3").get("proof") == "lease_over", TIMEOUT_S)
        until("the device is called", lambda: "off" in (short / "calls").read_text(), TIMEOUT_S)
        assert "required_proof_missing" in quorate_output(lab, 1, "status")
        (short / "continue").touch()

        until("it has left", lambda: shown(lab, "group", "show", "db").get("owner") in {"node1", "node2"}, TIMEOUT_S)
        calls = (short / "calls").read_text().count("off")
        until("all have ended", lambda: len(shown(lab, "fence", "list", "pdu").get("history", ())) >= calls, TIMEOUT_S)
        callers = [call["by"] for call in shown(lab, "fence", "list", "pdu")["history"]]
        assert len(callers) == len(set(callers)), "the coordinator and the author of the suspicion may each call once"
