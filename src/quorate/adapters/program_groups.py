"""Limit the processes and the memory of a program with control groups.

A control group is made for each program that has a limit. The first process of the program joins the group before it
executes the program. So all processes that the program starts are in the group, too. The process that supervises the
program stays outside of the group. Therefore a program that has used up its processes can still be stopped. This node
makes control groups only where it may: below a unit that systemd has delegated (`Delegate=yes`), or in a hierarchy that
is not divided.

With version 2 of the kernel's interface, only a group without processes may have limited groups below it. Therefore
`node.sentinel.processor_groups` puts the resource hosts into a group of their own, `hosts`, and the groups of programs
are made beside it.

See Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/{pids,memory}.rst of the kernel. This module imports only the
standard library, because the sentinel loads it for the name HOSTS.
"""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal, Protocol

ROOT: Final = Path("/sys/fs/cgroup")
HOSTS: Final = "hosts"
"""The name of the control group that contains the resource hosts (version 2)."""
MIB: Final = 1 << 20

Controller = Literal["pids", "memory"]


class LimitsUnavailable(Exception):
    """Raised if this machine cannot enforce the limits of a program. The text says why."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The largest number of processes and the largest memory that a program may use. 0 means no limit."""

    processes: int = 0
    memory_mib: int = 0


@dataclass(frozen=True, slots=True)
class LimitCounts:
    """What the limits of a program have done.

    The kernel counts the new processes that it has refused, and the processes that it has killed because memory ran
    out.
    """

    refused: int = 0
    killed: int = 0


class Controllers(Protocol):
    """The control groups of this machine, in version 1 or version 2 of the kernel's interface."""

    def parent(self, controller: Controller) -> Path:
        """Return the control group below which groups with this controller are made. Raises LimitsUnavailable."""
        ...

    def limit_memory(self, group: Path, most_bytes: int) -> None:
        """Limit the memory of a control group, and let the group use no swap in addition. Raises OSError."""
        ...

    def killed(self, group: Path) -> int:
        """Return how many processes of the group the kernel has killed because memory ran out. Raises OSError."""
        ...


class Version2:
    """Version 2 of control groups, which has one hierarchy for all controllers."""

    def __init__(self, root: Path, own: str) -> None:
        """`root` is the folder of the hierarchy, and `own` is the control group of this process."""
        self._own = root / own.lstrip("/")

    def parent(self, controller: Controller) -> Path:
        """Return the control group above the group of this process. Raise LimitsUnavailable."""
        if self._own.name != HOSTS:
            raise LimitsUnavailable(f"the cgroup {self._own} is not delegated to this node")
        if controller not in (self._own.parent / "cgroup.subtree_control").read_text().split():
            raise LimitsUnavailable(f"the cgroup {self._own.parent} does not have the controller {controller}")
        return self._own.parent

    def limit_memory(self, group: Path, most_bytes: int) -> None:
        """Write the limits of memory and swap. A kernel that does not count swap has no file for its limit."""
        if (group / "memory.swap.max").exists():
            (group / "memory.swap.max").write_text("0")
        (group / "memory.max").write_text(str(most_bytes))

    def killed(self, group: Path) -> int:
        """Return how many processes the kernel has killed, which it counts among the events of the control group."""
        return _count(group / "memory.events", "oom_kill")


class Version1:
    """Version 1 of control groups, which has one hierarchy for each controller."""

    def __init__(self, root: Path, own: Mapping[str, str]) -> None:
        """`root` is the folder of the hierarchies. `own` is the control group of this process for each controller."""
        self._root = root
        self._own = own

    def parent(self, controller: Controller) -> Path:
        """Return the control group of this process, if it is the root of its hierarchy or is delegated."""
        own = self._own.get(controller)
        if own is None:
            raise LimitsUnavailable(f"this kernel does not have the controller {controller}")
        group = self._root / controller / own.lstrip("/")
        # systemd marks a delegated group only in its own hierarchy: the one of version 2, or the one without a
        # controller.
        marked = (self._root / tree / own.lstrip("/") for tree in ("unified", "systemd"))
        if own != "/" and not any(map(is_delegated, marked)):
            raise LimitsUnavailable(f"the cgroup {group} is not delegated to this node")
        return group

    def limit_memory(self, group: Path, most_bytes: int) -> None:
        """Write the limits of memory and swap.

        With a swappiness of 0, the group swaps nothing when it reaches its limit.
        """
        (group / "memory.swappiness").write_text("0")
        (group / "memory.limit_in_bytes").write_text(str(most_bytes))
        if (group / "memory.memsw.limit_in_bytes").exists():  # limit of memory and swap together
            (group / "memory.memsw.limit_in_bytes").write_text(str(most_bytes))

    def killed(self, group: Path) -> int:
        """Return how many processes the kernel has killed, which it counts in the state of the control group."""
        return _count(group / "memory.oom_control", "oom_kill")


class ProgramGroup:
    """The control groups that limit one program."""

    def __init__(self, controllers: Controllers, names: Iterator[str], limits: Limits) -> None:
        """Make the control groups with the first free one of these names. Raises LimitsUnavailable."""
        self._controllers = controllers
        wanted: dict[Controller, int] = {"pids": limits.processes, "memory": limits.memory_mib * MIB}
        self._last = LimitCounts()
        self._folders: dict[Controller, Path] = {}
        try:
            parents = {controller: controllers.parent(controller) for controller, most in wanted.items() if most}
            while not self._folders:
                name = next(names)
                if all(_recreate_group(parent / name) for parent in set(parents.values())):
                    self._folders = {controller: parent / name for controller, parent in parents.items()}
            if limits.processes:
                (self._folders["pids"] / "pids.max").write_text(str(limits.processes))
            if limits.memory_mib:
                controllers.limit_memory(self._folders["memory"], wanted["memory"])
        except OSError as problem:
            self.remove()
            raise LimitsUnavailable(f"cgroups cannot be created on this machine: {problem}") from problem

    @property
    def procs_files(self) -> tuple[str, ...]:
        """The files to which a process writes 0 to join the groups."""
        return tuple(str(folder / "cgroup.procs") for folder in dict.fromkeys(self._folders.values()))

    def limit_counts(self) -> LimitCounts:
        """Return what the limits have done so far, or, after `remove`, what they had done until the removal."""
        if not self._folders:
            return self._last
        pids, memory = self._folders.get("pids"), self._folders.get("memory")
        with contextlib.suppress(OSError):
            self._last = LimitCounts(
                _count(pids / "pids.events", "max") if pids is not None else 0,
                self._controllers.killed(memory) if memory is not None else 0,
            )
        return self._last

    def remove(self) -> None:
        """Remove the control groups after the program has ended.

        A group that cannot be removed is replaced when its name is used again.
        """
        self.limit_counts()
        for folder in set(self._folders.values()):
            with contextlib.suppress(OSError):
                folder.rmdir()
        self._folders = {}


@functools.cache
def first_controllers() -> Controllers:
    """Return the control groups as this process found them first. It can join another control group later."""
    return find_controllers()


def find_controllers(root: Path = ROOT, own: Path = Path("/proc/self/cgroup")) -> Controllers:
    """Return the control groups in the version with which this machine can limit programs."""
    groups: dict[str, str] = {}
    for line in own.read_text().splitlines():
        _, names, group = line.split(":", 2)
        groups |= dict.fromkeys(names.split(","), group)
    if "pids" in groups or "memory" in groups:
        return Version1(root, groups)
    return Version2(root, groups.get("", "/"))


def is_delegated(group: Path) -> bool:
    """Return True if systemd has delegated the group to the processes in it."""
    for name in ("trusted.delegate", "user.delegate"):
        with contextlib.suppress(OSError):
            if os.getxattr(group, name) == b"1":
                return True
    return False


def _recreate_group(group: Path) -> bool:
    """Make a control group, and replace an old group of the same name.

    Return False if the old group still has processes. Raises OSError.
    """
    with contextlib.suppress(OSError):
        group.rmdir()
    try:
        group.mkdir()
    except FileExistsError:
        return False
    return True


def _count(events: Path, key: str) -> int:
    """Return the number of `key` from a file that consists of lines `key number`. Raises OSError."""
    found = dict(line.split(maxsplit=1) for line in events.read_text().splitlines() if " " in line)
    return int(found.get(key, 0))
