"""Every form of ./demo, as root, as a user without sudo, and in a container."""

from __future__ import annotations

import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest
from promises import check_nothing_lost, check_one_owner

from quorate.lab.loopback import WEAK_ISOLATION_WARNING
from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR
from quorate.lab.privileges import can_use_namespaces, can_use_pid_namespaces

pytestmark = pytest.mark.etcd
CLONE = Path(__file__).parents[2]
PLACES = ("here", "user", "container", "container-user")
LAB = ".venv/bin/quorate lab"


def run(place: str, script: str) -> tuple[int, str]:
    """Run shell commands beside a sudo that refuses. Return the exit status and the screen. No lab may be left."""
    with tempfile.TemporaryDirectory(prefix="q") as name:
        directory = Path(name)
        directory.chmod(0o1777)
        (directory / "bin").mkdir()
        (directory / "bin/sudo").write_text('#!/bin/sh\necho "sudo: a password is required" >&2\nexit 1\n')
        (directory / "bin/sudo").chmod(0o755)
        prefix = () if place == "here" else ("scripts/restricted", place)
        whole = f"PATH={directory}/bin:$PATH; trap '{LAB} down' EXIT; {script}"
        done = subprocess.run(
            ("timeout", "900", *prefix, "bash", "-ec", whole),
            cwd=CLONE,
            env={**os.environ, LAB_DIRECTORY_ENV_VAR: str(directory / "lab")},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
    screen = done.stdout
    print(screen)
    check_one_owner(re.findall(r"FAIL  .*(?:never|no process).*", screen))
    check_nothing_lost(re.findall(r"FAIL  .*(?:still exists|has all [1-9]).*", screen))
    assert "Traceback" not in screen
    assert "sudo:" not in screen
    assert screen.endswith("there was no lab demo\n")
    return done.returncode, screen


def tutorial(place: str) -> str:
    """Return the commands of the page. Each runs when a reader would type it: after the group has arrived."""
    page = (CLONE / "docs/howto/five-minutes.md").read_text()
    owners = {"power off 2": "node[13]", "power on 2": "node2", "cut --heal": "node2"}
    commands = []
    for words in re.findall(r"(?m)^\$ lab (.*)", page):
        if place == "here" or not words.startswith("cut "):
            commands.append(f"{LAB} {words}")
        if words in owners:
            arrived = f'{LAB} exec 1 -- quorate group list | grep -E "web +online +online +{owners[words]}"'
            commands.append(f"timeout 60 sh -c 'until {arrived}; do sleep 0.5; done'")
    return "; ".join(commands)


def test_demo_shows_a_failover_with_the_fewest_privileges() -> None:
    status, screen = run("container" if can_use_namespaces() else "here", "./demo")
    assert "Left out: the virtual IP and the network outage." in screen
    assert (WEAK_ISOLATION_WARNING in screen) == (can_use_namespaces() or not can_use_pid_namespaces())
    assert re.search(r"web runs on node[13], because node2 failed", screen)
    assert re.search(r"interrupted for \d+ ms \(node2 → node[13]\)", screen)
    assert "PASS  two nodes never responded at the same time" in screen
    assert status == 0


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.parametrize("place", PLACES)
def test_demo_keeps_a_cluster_on_which_its_suggested_commands_work(place: str) -> None:
    suggested = 'grep "^  .*quorate lab " <<<"$screen" | sed "s/^  sudo //"'
    demo = 'screen=$(./demo --keep) || failed=1; echo "$screen"; [[ ! $failed ]]'
    steps = (demo, f"{LAB} status", f"{LAB} status --json", tutorial(place), f'eval "$({suggested})"')
    status, screen = run(place, "; ".join(steps))
    assert status == 0
    assert "3 of 3 nodes up" in screen
    assert ("Left out" in screen) == ("the switch is off" not in screen) == (place != "here")
    is_weak = "container" in place
    assert f'"weak_isolation": {json.dumps(is_weak)}' in screen
    assert (WEAK_ISOLATION_WARNING in screen.partition("All checks passed.")[2]) == is_weak


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.parametrize(
    ("place", "options"),
    [
        *((place, "--two-nodes") for place in PLACES),
        ("here", "--profile fast"),
        pytest.param("here", "--services", marks=pytest.mark.needs("systemd", "ocf", "nginx", "postgresql", "nfs")),
    ],
)
@pytest.mark.timeout(960)  # --services builds the package first
def test_demo_passes_all_its_checks(place: str, options: str) -> None:
    status, screen = run(place, f"./demo {options}")
    assert status == 0
    assert "All checks passed." in screen


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.parametrize("place", PLACES[1:])
def test_demo_with_services_says_what_it_needs(place: str) -> None:
    status, screen = run(place, "./demo --help; ./demo --services")
    assert status != 0
    assert "usage: ./demo" in screen
    assert "cannot start machines with systemd, because" in screen


@pytest.mark.soak
def test_interrupted_demo_says_one_sentence_and_removes_its_lab() -> None:
    out = f'"${LAB_DIRECTORY_ENV_VAR}.out"'
    has_started = f"until grep -qs 'node2 is started' {out}; do kill -0 $!; sleep 0.1; done"
    _, screen = run("here", f"set -m; ./demo &>{out} & {has_started}; kill -INT -$!; wait $! || cat {out}")
    assert "The demo was interrupted, and has removed its lab." in screen
