"""A program for groups on virtual machines, which reports each of its steps to the test.

The reports use the network that is never cut, and their order does not depend on the clocks of the machines. So they
show if a group runs twice, also on a node that no client reaches.
"""

from __future__ import annotations

import contextlib
import os
import socket
import threading
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from promises import check_nothing_lost, check_one_owner
from real_nodes.cable import CLONE_NEWNET
from real_nodes.virtual_labs import TIMEOUT_S, Machines

from quorate.adapters.process import syscalls
from quorate.lab.plan import CLIENT_MACHINE_NAME, CONTROL_NETWORK

STEP_S = 0.2
_ADDRESS = (CONTROL_NETWORK.address(254), 7000)
_PATH = "/usr/local/bin/beacon"
_PROGRAM = f"""#!/usr/bin/python3 -IS
import itertools, os, socket, sys, time
group, *paths = sys.argv[1:]
run, test = os.urandom(4).hex(), socket.socket(type=socket.SOCK_DGRAM)
files = [os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC) for path in paths]
for step in itertools.count():
    line = f"{{group}} {{os.uname().nodename[4:]}} {{run}} {{step}}\\n".encode()
    for file in files:
        os.write(file, line)
    try:
        test.sendto(line, {_ADDRESS})
    except OSError:  # systemd-networkd removes the node's own addresses for a moment when it restarts
        pass
    time.sleep({STEP_S})
"""


class Report(NamedTuple):
    """One step of a program. Each start of a program has another `run`."""

    group: str
    node: int
    run: str
    step: int


def late_reports(reports: Sequence[Report]) -> list[Report]:
    """Return the reports that a run of one group has sent after a newer run had begun."""
    runs, late = list[str](), list[Report]()
    for report in reports:
        if report.run not in runs:
            runs.append(report.run)
        elif report.run != runs[-1]:
            late.append(report)
    return late


class Beacons:
    """The groups of one test that run the program, and their reports."""

    def __init__(self, machines: Machines) -> None:
        self.machines = machines
        self.received: list[Report] = []
        self.groups: dict[str, bool] = {}
        """Is True for each group that must never run twice."""

    def add(
        self,
        group: str,
        node: int,
        *options: str,
        file: str = "",
        proof: str = "",
        once: bool = True,
        of_disk: Sequence[str] = (),
    ) -> Report:
        """Start a group on a node, with options of `quorate add`. Each step is first synced to `file`."""
        self.groups[group] = once
        program = ("--program", f"{_PATH} {group} {file}".strip(), "user=root")
        self.machines.quorate("add", group, *program, *options, "--no-start")
        if of_disk:
            self.machines.quorate("resource", "set", f"{group}/disk", *of_disk)
        if proof:
            self.machines.quorate("group", "set", group, f"required_proof={proof}")
        self.machines.quorate("group", "start", group, "--to", f"node{node}", "--wait")
        return self.until_on(group, node)

    def of(self, group: str) -> list[Report]:
        """Return all reports of a group."""
        return [report for report in self.received.copy() if report.group == group]

    def until_on(self, group: str, node: int, timeout_s: float = TIMEOUT_S) -> Report:
        """Wait for a new report from this node, and return it."""
        known = len(self.of(group))

        def new() -> list[Report]:
            return [report for report in self.of(group)[known:] if report.node == node]

        self.machines.until(f"{group} runs on node {node}", new, timeout_s)
        return new()[-1]

    def keeps_running(self, since: Report, seconds: float) -> None:
        """Wait until this run has worked for so many more seconds. Fail if its group has started again."""
        goal = self.of(since.group)[-1].step + seconds / STEP_S

        def is_done() -> bool:
            reports = self.of(since.group)
            assert {report.run for report in reports[reports.index(since) :]} == {since.run}, f"{since} was replaced"
            return reports[-1].step >= goal

        self.machines.until(f"{since.group} goes on", is_done, seconds + TIMEOUT_S)

    def check_file(self, group: str, node: int, file: str) -> None:
        """Fail permanently if a step that the group has reported is not in its file, as this node reads it."""
        reported = {" ".join(map(str, report)) for report in self.of(group)}
        check_nothing_lost(reported - set(self.machines.run(node, f"cat {file}").splitlines()))


@contextlib.contextmanager
def watched(machines: Machines) -> Iterator[Beacons]:
    """Receive reports. At the end, check that no group has run twice, remove all faults, and destroy the groups."""
    beacons, lab, done = Beacons(machines), machines.lab, threading.Event()
    client = lab.backend.execution_target(lab.machine(CLIENT_MACHINE_NAME)).first_process

    def receive() -> None:
        network = os.open(f"/proc/{client}/ns/net", os.O_RDONLY)
        syscalls.enter_namespace(network, CLONE_NEWNET)  # only this thread enters it
        os.close(network)
        with socket.socket(type=socket.SOCK_DGRAM) as listener:
            listener.bind(_ADDRESS)
            listener.settimeout(0.5)
            while not done.is_set():
                with contextlib.suppress(TimeoutError):
                    group, node, run, step = listener.recv(200).decode().split()
                    beacons.received.append(Report(group, int(node), run, int(step)))

    for node in machines.nodes:
        machines.run(node, f"[ -e {_PATH} ] || {{ cat >{_PATH}; chmod 755 {_PATH}; sync; }}", text=_PROGRAM)
    thread = threading.Thread(target=receive)
    thread.start()
    try:
        yield beacons
        machines.restore()
        for group in beacons.groups:
            machines.quorate("group", "stop", group, "--wait")
            machines.quorate("group", "delete", "--stop", group, "--yes")
    finally:
        done.set()
        thread.join()
        check_one_owner(
            [late for group, once in beacons.groups.items() if once for late in late_reports(beacons.of(group))]
        )
