"""A real sentinel with a simulated watchdog: armed after admission, without signals while the sentinel is frozen, and
disarmed at a clean stop.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from real_nodes.made_labs import quorate_output, run_program, shown
from real_nodes.under_watch import until

from quorate.core.authority.timings import PROFILES
from quorate.lab import failover_phases
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.node.config.paths import ROOT_ENV_VAR

pytestmark = pytest.mark.etcd

LIMIT_S = 60.0
TIMEOUT_S = 2


def told(dog: Path) -> dict[str, object]:
    text = dog.read_text()
    found: dict[str, object] = json.loads(text) if text else {}
    return found


def without_means(lab: Lab) -> str:
    problems = shown(lab, "status").get("problems", ())
    return " ".join(problem["what"] for problem in problems if problem["code"] == "watchdog_missing")


@pytest.mark.shows("watchdog")
def test_group_of_a_frozen_sentinel_moves_only_after_the_watchdog_timeout(three_nodes: Lab) -> None:
    lab = three_nodes
    dog = lab.directory / "dog"
    dog.touch()
    machine = lab.machine(3)
    settings = Path(lab.backend.environment(machine)[ROOT_ENV_VAR]) / "etc/quorate/node.toml"
    without_watchdog = settings.read_text()
    settings.write_text(f'{without_watchdog}watchdog = "{dog}"\nwatchdog_timeout_s = {TIMEOUT_S}\n')
    lab.power_off(3)
    assert told(dog) == {}
    lab.power_on(3, CLI_ARGV)
    until("it is armed", lambda: told(dog).get("armed") is True, LIMIT_S)
    until("it is up again", lambda: shown(lab, "node", "show", "node3").get("state") == "up", LIMIT_S)
    run_program(lab, "db", "/bin/sleep 86394.5", "--preferred", "node3", "--set", "required_proof=watchdog")
    assert shown(lab, "group", "show", "db")["owner"] == "node3"
    until("its watchdog is known", lambda: "for node1 or node2." in without_means(lab), LIMIT_S)
    assert "On node1 and node2, none can be armed: it does not have the machine to itself" in without_means(lab)

    frozen_s = lab.freeze(3, "sentinel")
    until("it is out", lambda: shown(lab, "node", "show", "node3").get("state") == "down", LIMIT_S)
    until("the group has gone", lambda: shown(lab, "group", "show", "db").get("owner") != "node3", LIMIT_S)
    signalled_at = float(str(told(dog)["signalled_at"]))
    taken = [entry.at_s for entry in failover_phases.read_logs(lab.directory, frozen_s) if entry.event == "assignment"]
    lease_over_s = frozen_s + PROFILES[lab.plan.profile].declaration_wait_s  # until then, the sentinel could signal
    assert min(taken) > lease_over_s + TIMEOUT_S, "a device would have reset the machine by then"
    assert shown(lab, "node", "show", "node3")["proof"] == "watchdog"

    lab.unfreeze(3)
    until("it is back", lambda: shown(lab, "node", "show", "node3").get("state") == "up", LIMIT_S)
    until("it gets a signal", lambda: float(str(told(dog).get("signalled_at", 0))) > signalled_at, LIMIT_S)
    quorate_output(lab, 3, "node", "stop", "node3", "--wait")
    until("the node has ended", lambda: not lab.backend.processes(machine), LIMIT_S)
    assert told(dog)["armed"] is False
    settings.write_text(without_watchdog)
    lab.bootstrap(lambda _: None, CLI_ARGV).run(machine)
    until("it is up again", lambda: shown(lab, "node", "show", "node3").get("state") == "up", LIMIT_S)
