"""Tests a replicated resource type: injects failures into a real three-node cluster while clients write.

The type's author supplies two shell commands: one writes a number, and the other reads all numbers. After each failure,
the test verifies that no acknowledged write was lost.
"""

from __future__ import annotations

import contextlib
import itertools
import random
import secrets
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final, Self

from quorate.lab import backends
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import LabError
from quorate.lab.privileges import can_use_namespaces
from quorate.lab.scenario import CLI_ARGV, Scenario, prepend_venv_to_path
from quorate.model.base import LocalValue, decode, encode
from quorate.model.problems import quote_name
from quorate.model.resources.resource_type import Manifest
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.schema.explanations import GroupExplanation
from quorate.schema.objects import GroupView
from quorate.schema.resource_types import TypeCheck

TEST_GROUP_NAME: Final = "checked"
TEST_VIRTUAL_IP: Final = "10.77.9.120"
WRITER_THREADS: Final = 4
WRITE_TIMEOUT_S: Final = 10
RECOVERY_TIMEOUT_S: Final = 120.0
"""Timeout until clients can write again, or until all replicas are in sync."""
TYPICAL_FAILOVER_S: Final = 5.0
TYPICAL_REPLICA_CATCH_UP_S: Final = 1.5
MIN_WRITES_AFTER_FAILURE: Final = 20
MAX_FIRST_WRITE_ATTEMPTS: Final = 3
FIRST_READ_TIMEOUT_S: Final = 2.0

_WRITE_EACH: Final = read_script(__file__, "write-each", WRITE_LIMIT_S=WRITE_TIMEOUT_S)
_INSTALL: Final = read_script(__file__, "install")


class ClientCommands(LocalValue, kw_only=True):
    """The test client's shell commands to write and read data. $ADDRESS holds the group's virtual IP."""

    write: str
    """Writes the number in the variable NUMBER. Exits with status 0 only if the write was acknowledged."""
    read: str
    """Prints all numbers that were written."""


class WriteLoad:
    """Clients that write consecutive numbers during a `with` block, and record which were acknowledged."""

    def __init__(self, lab: Lab, commands: ClientCommands, address: str) -> None:
        self.acknowledged: set[int] = set()
        self._lab, self._commands, self._address = lab, commands, address
        self._numbers = itertools.count(1)
        self._changed = threading.Condition()
        self._over = threading.Event()
        self._threads = [threading.Thread(target=self._write) for _ in range(WRITER_THREADS)]

    def __enter__(self) -> Self:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        for thread in self._threads:
            thread.join()

    def _command(self, *argv: str) -> list[str]:
        own = ("env", f"ADDRESS={self._address}")
        return self._lab.backend.command(self._lab.machine("client"), (*own, *argv))

    def _write(self) -> None:
        argv = self._command(*shell_command(_WRITE_EACH, self._commands.write))
        with (
            contextlib.suppress(BrokenPipeError),  # the check was interrupted, and the machine is gone
            (self._lab.directory / "clients.log").open("ab") as log,
            subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as shell,
        ):
            assert shell.stdin is not None
            assert shell.stdout is not None
            while not self._over.is_set():
                number = next(self._numbers)
                print(number, file=shell.stdin, flush=True)
                if shell.stdout.readline() == "yes\n":
                    with self._changed:
                        self.acknowledged.add(number)
                        self._changed.notify_all()

    def try_commands(self) -> None:
        """Verify the client commands by writing a number and reading it back. Raise LabError on failure."""
        number = self._write_one()
        if number not in self._read(FIRST_READ_TIMEOUT_S):
            problem = f"it does not print the number {number}, which --write has written"
            raise LabError("check_client_failed", option="--read", problem=problem)

    def _write_one(self) -> int:
        problem = ""
        for number in itertools.islice(self._numbers, MAX_FIRST_WRITE_ATTEMPTS):
            done = self._run(f"NUMBER={number}", "timeout", str(WRITE_TIMEOUT_S), "sh", "-c", self._commands.write)
            if done.returncode == 0:
                return number
            problem = backends.error_text(done)
        raise LabError("check_client_failed", option="--write", problem=problem)

    def _run(self, *argv: str) -> subprocess.CompletedProcess[str]:
        command = self._command(*argv)
        return subprocess.run(command, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)

    def _read(self, timeout_s: float) -> set[int]:
        """Return the numbers in the database. Retry a failing command for `timeout_s`, then raise LabError."""
        deadline_s = time.monotonic() + timeout_s
        while (done := self._run("sh", "-c", self._commands.read)).returncode != 0:
            if time.monotonic() > deadline_s:
                raise LabError("check_client_failed", option="--read", problem=backends.error_text(done))
            time.sleep(0.2)
        words = done.stdout.split()
        if other := next((word for word in words if not word.isdecimal()), ""):
            raise LabError(
                "check_client_failed", option="--read", problem=f"it prints {quote_name(other)}, not a number"
            )
        return {int(word) for word in words}

    def can_write(self) -> bool:
        """Return True once `MIN_WRITES_AFTER_FAILURE` more writes are acknowledged, or False on timeout."""
        with self._changed:
            wanted = len(self.acknowledged) + MIN_WRITES_AFTER_FAILURE
            return self._changed.wait_for(lambda: len(self.acknowledged) >= wanted, RECOVERY_TIMEOUT_S)

    def lost_writes(self) -> set[int]:
        """Return the acknowledged numbers that the current primary lacks. May raise LabError."""
        with self._changed:
            acknowledged = set(self.acknowledged)
        return acknowledged - self._read(RECOVERY_TIMEOUT_S)

    def forget(self, numbers: set[int]) -> None:
        """Stop tracking these acknowledged writes, so that their loss is reported only once."""
        with self._changed:
            self.acknowledged -= numbers


class FaultInjector:
    """Injects failures into a replicated group. Each failure lasts for the duration of a `with` block."""

    def __init__(self, scenario: Scenario, group: str, choose: random.Random) -> None:
        self._scenario, self._lab, self._group, self._choose = scenario, scenario.lab, group, choose
        self.failures = {
            "the group moves": self._move,
            "the primary loses power": self._power_loss,
            "the primary is partitioned from the other nodes": self._partition,
            "the primary stalls, and wakes up beside the next one": self._freeze,
            "the processes of the primary are killed": self._kill,
            "a replica loses power": self._loss_of_replica,
            "two nodes lose power, and return in any order": self._loss_of_two,
            "the next primary loses power while the previous one returns": self._loss_during_return,
            "all nodes lose power at once": self._loss_of_all,
        }

    def wait_for_replicas(self) -> None:
        """Wait until the group is online and all its replicas are in sync with the primary. May raise LabError."""

        def all_follow() -> bool:
            group = self._show()
            roles = [replica.role for replica in group.replication.replicas] if group.replication is not None else []
            return group.state == "online" and sorted(roles) == [*["complete"] * (len(roles) - 1), "primary"]

        self._scenario.wait_until("all replicas follow", all_follow, RECOVERY_TIMEOUT_S)
        self._scenario.reset_failures()

    def _show(self) -> GroupView:
        return decode(encode(self._scenario.cli_json("group", "show", self._group)), GroupView)

    def explain(self) -> str:
        """Return why the group does not run, according to the cluster."""
        found = decode(encode(self._scenario.cli_json("explain", "group", self._group)), GroupExplanation)
        return "; ".join((found.headline, *found.why_not_running, *found.waits_for))

    def _owner(self) -> str:
        self._scenario.wait_until("the group is online", lambda: self._show().state == "online", RECOVERY_TIMEOUT_S)
        return self._show().owner

    def _others(self, node: str) -> list[str]:
        names = [machine.name for machine in self._lab.plan.node_machines if machine.name != node]
        self._choose.shuffle(names)
        return names

    @contextlib.contextmanager
    def _move(self) -> Iterator[None]:
        owner = self._owner()
        self._scenario.cli(owner, "group", "move", self._group, "--to", self._others(owner)[0], "--wait")
        yield

    @contextlib.contextmanager
    def _power_loss(self) -> Iterator[None]:
        owner = self._owner()
        self._lab.power_off(owner)
        yield
        self._lab.power_on(owner, CLI_ARGV)

    @contextlib.contextmanager
    def _partition(self) -> Iterator[None]:
        owner = self._owner()
        for other in self._others(owner):  # clients still reach the primary
            self._lab.partition(owner, other)
        yield
        self._lab.heal()

    @contextlib.contextmanager
    def _freeze(self) -> Iterator[None]:
        owner = self._owner()
        self._lab.freeze(owner)
        yield
        self._lab.unfreeze(owner)

    @contextlib.contextmanager
    def _kill(self) -> Iterator[None]:
        self._lab.kill(self._owner(), ["host"])  # all its programs die with the resource host
        yield

    @contextlib.contextmanager
    def _loss_of_replica(self) -> Iterator[None]:
        replica = self._others(self._owner())[0]
        self._lab.power_off(replica)
        yield
        self._lab.power_on(replica, CLI_ARGV)

    @contextlib.contextmanager
    def _loss_of_two(self) -> Iterator[None]:
        lost = self._others("")[1:]
        self._lab.power_off(lost[0])
        time.sleep(self._choose.uniform(0.0, TYPICAL_FAILOVER_S))  # before, during or after the cluster's reaction
        self._lab.power_off(lost[1])
        self._choose.shuffle(lost)
        for name in lost:
            self._lab.power_on(name, CLI_ARGV)
        yield

    @contextlib.contextmanager
    def _loss_during_return(self) -> Iterator[None]:
        previous = self._owner()
        self._lab.power_off(previous)
        self._scenario.wait_until("another node has the group", lambda: self._owner() != previous, RECOVERY_TIMEOUT_S)
        current = self._owner()
        self._lab.power_on(previous, CLI_ARGV)
        self._scenario.wait_until(
            "the previous primary is back", lambda: self._is_up(previous), RECOVERY_TIMEOUT_S, eager=True
        )
        time.sleep(self._choose.uniform(0.0, TYPICAL_REPLICA_CATCH_UP_S))
        self._lab.power_off(current)
        self._lab.power_on(current, CLI_ARGV)
        yield

    @contextlib.contextmanager
    def _loss_of_all(self) -> Iterator[None]:
        """Power off all nodes, then power them on again. Only data that was synced to disk survives."""
        nodes = self._others("")
        for name in nodes:
            self._lab.power_off(name)
        for name in nodes:
            self._lab.power_on(name, CLI_ARGV)
        yield

    def _is_up(self, node: str) -> bool:
        return self._scenario.cli_json("node", "show", node)["state"] == "up"


def check_replicas(
    manifest: Manifest,
    file: Path | None,
    options: Sequence[str],
    commands: ClientCommands,
    rounds: int,
    seed: int,
    say: Callable[[str], None],
) -> tuple[TypeCheck, ...]:
    """Test a replicated resource type on three machines that fail in random ways. May raise LabError.

    `file` is the type's source file, or None for an installed type. `options` are passed to `quorate resource create`.
    `say` is called with progress messages.
    """
    if not can_use_namespaces():
        raise LabError("check_needs_root", type=manifest.name)
    prepend_venv_to_path()
    say("starting three nodes")
    lab = Lab.create(f"type-{secrets.token_hex(3)}", 3, "default", namespaces=True, console=False)
    try:
        scenario = Scenario(lab, lambda _: None)
        scenario.bring_up()
        scenario.allow_repeated_failures()
        for machine in lab.plan.node_machines if file is not None else ():
            argv = shell_command(_INSTALL, str(file), f"/etc/quorate/types/{manifest.name}.py")
            backends.run(lab.backend, machine, argv, capture=True).check_returncode()
        create_group(scenario, manifest, options)
        clients = WriteLoad(lab, commands, TEST_VIRTUAL_IP)
        say("trying the commands of the clients")
        clients.try_commands()
        with clients:
            trial = FaultInjector(scenario, TEST_GROUP_NAME, random.Random(seed))
            return inject_failures(trial, clients, rounds, say, may_lose=not manifest.keeps_acknowledged_changes)
    finally:
        destroy_lab(lab.directory)


def create_group(scenario: Scenario, manifest: Manifest, options: Sequence[str]) -> None:
    """Create the group with its virtual IP and the replicas, and bring it online. May raise LabError."""
    address = ("--type", "IP Address", "--set", f"address={TEST_VIRTUAL_IP}", "--set", "prefix_length=24")
    # After a full stop, the group must not wait for a node that the test has powered off.
    scenario.cli(1, "cluster", "set", "cluster_group_wait_delay_s=0")
    scenario.cli(1, "group", "create", TEST_GROUP_NAME)
    scenario.cli(1, "resource", "create", "address", "--group", TEST_GROUP_NAME, *address)
    scenario.cli(1, "resource", "create", "replicas", "--group", TEST_GROUP_NAME, "--type", manifest.name, *options)
    scenario.cli(1, "group", "start", TEST_GROUP_NAME, "--wait", "--timeout", "50")  # reports why before it is killed


def inject_failures(
    trial: FaultInjector, clients: WriteLoad, rounds: int, say: Callable[[str], None], *, may_lose: bool = False
) -> tuple[TypeCheck, ...]:
    """Inject up to `rounds` failures while clients write, and stop at the first failed check.

    Return one result per kind of failure. With `may_lose`, lost acknowledged writes are only a warning.
    """
    results: dict[str, TypeCheck] = {}
    kinds = itertools.cycle(trial.failures.items())
    for number, (kind, failure) in enumerate(itertools.islice(kinds, rounds), start=1):
        say(f"{number} of {rounds}: {kind}")
        try:
            fault = _inject_and_check(trial, failure, clients)
            loss = "" if fault else _describe_lost_writes(clients)
        except LabError as problem:
            fault, loss = str(problem), ""
        result = TypeCheck(rule=f"nothing is lost if {kind}", fault=fault or loss, advice=may_lose and bool(loss))
        if result.fault or kind not in results:
            results[kind] = result
        if result.fault and not result.advice:
            break
    return tuple(results.values())


def _inject_and_check(
    trial: FaultInjector, failure: Callable[[], contextlib.AbstractContextManager[None]], clients: WriteLoad
) -> str:
    """Inject a failure and check that clients can write. Return an error text or "". May raise LabError."""
    trial.wait_for_replicas()  # without them, the cluster may have to wait for the nodes that fail
    with failure():
        if not clients.can_write():
            return f"clients could not write within {RECOVERY_TIMEOUT_S:.0f} s ({trial.explain()})"
    return ""


def _describe_lost_writes(clients: WriteLoad) -> str:
    """Describe the acknowledged writes lost since the last call, or return "". May raise LabError."""
    if lost := clients.lost_writes():
        words = f"{len(lost)} of {len(clients.acknowledged)} acknowledged changes are missing, for example {min(lost)}"
        clients.forget(lost)
        return words
    return ""
