"""The entry point of `./demo`, which shows on real nodes how a failover cluster reacts to failures.

The demo prints a timeline of its steps. This module defines the steps for three nodes and parses the command line. The
exit status is 0 only if every check passed.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import signal
import sys
import time
from pathlib import Path
from typing import NoReturn, override

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.session import print_problem
from quorate.cli.terminal import echo, replace_unencodable_characters
from quorate.demo.run import LAB_NAME, OUTAGE_TOLERANCE_MS, Demo, WebServerDemo
from quorate.demo.services import ServicesDemo
from quorate.demo.two_nodes import TwoNodeDemo
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.loopback import WEAK_ISOLATION_WARNING
from quorate.lab.plan import LabError, default_directory
from quorate.lab.privileges import can_use_namespaces, namespaces_unavailable_reason
from quorate.lab.scenario import GROUP_NAME, prepend_venv_to_path
from quorate.model.problems import error
from quorate.runtime.clock import boot_time_s

NETWORK_OUTAGE_S = 10.0


class ThreeNodeDemo(WebServerDemo):
    """The demo with three voting nodes."""

    skipped_on_loopback = "the virtual IP and the network outage"

    @override
    def steps(self) -> None:
        """Fail nodes and programs one after another, and measure the effect of each failure."""
        scenario, lab = self.scenario, self.scenario.lab
        first = scenario.owner().name
        self.step(f"{first}, the owner of the group, loses power", lambda: lab.power_off(first), bound_ms=self.bound_ms)
        self.step(
            f"{first} starts again, and the group returns to it",
            lambda: self.power_on_and_wait(first),
            bound_ms=2 * OUTAGE_TOLERANCE_MS,  # the node is still starting, and uses the CPUs
        )
        self.step(
            "the group is moved to node3",
            lambda: self.cli("group", "move", GROUP_NAME, "--to", "node3"),
            bound_ms=OUTAGE_TOLERANCE_MS,
        )
        self.step("node3 is drained", lambda: self.cli("node", "drain", "node3"), bound_ms=OUTAGE_TOLERANCE_MS)
        self.cli("node", "resume", "node3")
        owner = scenario.owner()
        self.step(f"the web server on {owner.name} crashes", self._crash, bound_ms=OUTAGE_TOLERANCE_MS)
        self.step(f"the daemon of {owner.name} is killed", lambda: self._kill_daemon(owner.name), bound_ms=None)
        if lab.plan.namespaces:
            self.step(
                f"the switch is off for {NETWORK_OUTAGE_S:g} s",
                self._restart_switch,
                bound_ms=1000 * NETWORK_OUTAGE_S + 2 * OUTAGE_TOLERANCE_MS,
                restarts=False,
            )
        self.step(
            f"sentinel, daemon and resource host of {owner.name} are killed together",
            lambda: lab.kill(owner.name, ["sentinel", "daemon", "host"]),
            bound_ms=self.bound_ms,
        )

    def _kill_daemon(self, name: str) -> float:
        def responds() -> bool:
            with contextlib.suppress(LabError):
                return bool(self.scenario.cli(name, "group", "list"))
            return False

        began_s = self.scenario.lab.kill(name, ["daemon"])
        self.wait_until(f"a new daemon responds on {name}", responds)
        return began_s

    def _restart_switch(self) -> float:
        scenario = self.scenario
        began_s = scenario.lab.partition_all()
        time.sleep(NETWORK_OUTAGE_S)
        scenario.lab.heal()
        self.wait_until("the web server responds again", lambda: bool(scenario.serving_node()))
        self.wait_until("the cluster database responds again", lambda: not scenario.cli_json("status")["problems"])
        return began_s

    def _crash(self) -> float:
        pid = self.scenario.server_pid(self.scenario.owner())
        began_s = boot_time_s()
        os.kill(pid, signal.SIGKILL)
        return began_s


def _interrupted(number: int, _: object) -> NoReturn:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # a second Ctrl-C would leave a half-removed lab
    sys.exit(128 + number)  # the exception also removes the lab


def main() -> int:
    """Run the demo. Return its exit status."""
    parser = argparse.ArgumentParser(prog="./demo", allow_abbrev=False, add_help=False)  # the script has the help
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument("--two-nodes", action="store_true")
    kind.add_argument("--services", action="store_true")
    parser.add_argument("--keep", action="store_true")
    parser.add_argument("--profile", choices=("fast", "default"), default="default")
    options = parser.parse_args()
    replace_unencodable_characters()
    prepend_venv_to_path()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, _interrupted)
    chosen = ServicesDemo if options.services else TwoNodeDemo if options.two_nodes else ThreeNodeDemo
    if reason := namespaces_unavailable_reason():
        if chosen.systemd:
            print_problem(error("demo_without_namespaces", reason=reason))
            return ExitStatus.REFUSED
        echo(f"Left out: {chosen.skipped_on_loopback}. The nodes run on loopback, because {reason}.")
        echo("To see every scene, run the demo with sudo on a Linux host or VM, or as root in a privileged container.")
        echo("")
    return _run(chosen, options.profile, keep=options.keep)


def _run(kind: type[Demo], profile: str, *, keep: bool) -> int:
    directory: Path = default_directory(LAB_NAME)
    if destroy_lab(directory):
        echo(f"The lab {LAB_NAME} of an earlier run was removed.")
    try:
        lab = Lab.create(
            LAB_NAME, kind.nodes, profile, namespaces=can_use_namespaces(), quorum=kind.quorum, systemd=kind.systemd
        )
        demo = kind(lab)
        if lab.has_weak_isolation:
            demo.say(WEAK_ISOLATION_WARNING)
        status = demo.run(keep=keep)
    except LabError as failure:
        print_problem(failure.problem)
        echo("FAILED: the lab could not be created")
        status = 1
    except BaseException:
        destroy_lab(directory)
        with contextlib.suppress(OSError):  # the terminal may be gone
            echo("The demo was interrupted, and has removed its lab.")
        raise
    if not keep:
        destroy_lab(directory)
    elif status == 0:
        echo("The cluster is still running. Try:")
        sudo = "sudo " if os.geteuid() == 0 and "SUDO_USER" in os.environ else ""
        for words in ("exec 1 -- quorate status", "exec 1 -- quorate explain group web", "power off 2", "down"):
            echo(f"  {sudo}.venv/bin/quorate lab {words}")
    return status


if __name__ == "__main__":
    sys.exit(main())
