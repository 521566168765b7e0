"""Limit the process count and memory of a program with cgroups.

Each limited program gets a cgroup, and joins it before exec, so the limits cover all descendants. Cgroups are created
only below a unit that systemd has delegated (`Delegate=yes`), or at the root of a hierarchy.

In cgroup v2, a cgroup with processes cannot enable controllers for its children. So the Quorate processes that start
programs run in the leaf cgroup `hosts`, and the programs' cgroups are siblings of that leaf.
"""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal, Protocol

from quorate.runtime import file_status

CGROUP_ROOT: Final = Path("/sys/fs/cgroup")
RESOURCE_HOSTS_CGROUP: Final = "hosts"
"""Name of the cgroup that contains the resource hosts (cgroup v2)."""
MIB: Final = 1 << 20

Controller = Literal["pids", "memory"]


class LimitsUnavailable(Exception):
    """Raised if this machine cannot enforce a program's limits. The message says why."""


@dataclass(frozen=True, slots=True)
class CgroupLimits:
    """A program's maximum process count and memory. 0 means unlimited."""

    processes: int = 0
    memory_mib: int = 0


@dataclass(frozen=True, slots=True)
class LimitHitCounts:
    """How often a program has hit its limits: refused forks and OOM kills."""

    refused: int = 0
    killed: int = 0


class CgroupControllers(Protocol):
    """The cgroup controllers of this machine, in cgroup v1 or v2."""

    def parent(self, controller: Controller) -> Path:
        """Return the parent for new cgroups with this controller. May raise LimitsUnavailable."""
        ...

    def limit_memory(self, group: Path, max_bytes: int) -> None:
        """Set a cgroup's memory limit, and disallow swap. May raise OSError."""
        ...

    def oom_kills(self, group: Path) -> int:
        """Return the number of OOM kills in a cgroup. May raise OSError."""
        ...


class CgroupV2:
    """cgroup v2, with one hierarchy for all controllers."""

    def __init__(self, root: Path, own: str) -> None:
        """`root` is the hierarchy's mount point, and `own` is this process's cgroup."""
        self._own = root / own.lstrip("/")

    def parent(self, controller: Controller) -> Path:
        """Return the parent of this process's cgroup, where new cgroups are created. May raise LimitsUnavailable."""
        if self._own.name != RESOURCE_HOSTS_CGROUP:
            raise LimitsUnavailable(f"the cgroup {self._own} is not delegated to this node")
        if controller not in (self._own.parent / "cgroup.subtree_control").read_text().split():
            raise LimitsUnavailable(f"the cgroup {self._own.parent} does not have the controller {controller}")
        return self._own.parent

    def limit_memory(self, group: Path, max_bytes: int) -> None:
        """Set a cgroup's memory limit, and disallow swap if the kernel has swap accounting."""
        if file_status.exists(group / "memory.swap.max"):
            (group / "memory.swap.max").write_text("0")
        (group / "memory.max").write_text(str(max_bytes))

    def oom_kills(self, group: Path) -> int:
        """Return the number of OOM kills, from memory.events."""
        return _count(group / "memory.events", "oom_kill")


class CgroupV1:
    """cgroup v1, with one hierarchy per controller."""

    def __init__(self, root: Path, own: Mapping[str, str]) -> None:
        """`root` contains the hierarchies. `own` maps each controller to this process's cgroup."""
        self._root = root
        self._own = own

    def parent(self, controller: Controller) -> Path:
        """Return this process's cgroup as the parent for new cgroups. Raises LimitsUnavailable if not delegated."""
        own = self._own.get(controller)
        if own is None:
            raise LimitsUnavailable(f"this kernel does not have the controller {controller}")
        group = self._root / controller / own.lstrip("/")
        # systemd marks delegation only in its own hierarchy: the unified one, or name=systemd.
        marked = (self._root / tree / own.lstrip("/") for tree in ("unified", "systemd"))
        if own != "/" and not any(map(is_delegated, marked)):
            raise LimitsUnavailable(f"the cgroup {group} is not delegated to this node")
        return group

    def limit_memory(self, group: Path, max_bytes: int) -> None:
        """Set a cgroup's memory limit, and disallow swap."""
        (group / "memory.swappiness").write_text("0")
        (group / "memory.limit_in_bytes").write_text(str(max_bytes))
        if file_status.exists(group / "memory.memsw.limit_in_bytes"):  # limit of memory and swap together
            (group / "memory.memsw.limit_in_bytes").write_text(str(max_bytes))

    def oom_kills(self, group: Path) -> int:
        """Return the number of OOM kills, from memory.oom_control."""
        return _count(group / "memory.oom_control", "oom_kill")


class ProgramCgroup:
    """The cgroups that limit one program."""

    def __init__(self, controllers: CgroupControllers, names: Iterator[str], limits: CgroupLimits) -> None:
        """Create the cgroups with the first free name in `names`. May raise LimitsUnavailable."""
        self._controllers = controllers
        wanted: dict[Controller, int] = {"pids": limits.processes, "memory": limits.memory_mib * MIB}
        self._last = LimitHitCounts()
        self._directories: dict[Controller, Path] = {}
        try:
            parents = {controller: controllers.parent(controller) for controller, maximum in wanted.items() if maximum}
            while not self._directories:
                name = next(names)
                if all(_recreate_group(parent / name) for parent in set(parents.values())):
                    self._directories = {controller: parent / name for controller, parent in parents.items()}
            if limits.processes:
                (self._directories["pids"] / "pids.max").write_text(str(limits.processes))
            if limits.memory_mib:
                controllers.limit_memory(self._directories["memory"], wanted["memory"])
        except OSError as problem:
            self.remove()
            raise LimitsUnavailable(f"cgroups cannot be created on this machine: {problem}") from problem

    @property
    def procs_files(self) -> tuple[str, ...]:
        """The `cgroup.procs` files of the program's cgroups. A process joins a cgroup by writing "0" to its file."""
        return tuple(str(directory / "cgroup.procs") for directory in dict.fromkeys(self._directories.values()))

    def limit_counts(self) -> LimitHitCounts:
        """Return how often the limits were hit. After `remove`, return the final counts."""
        if not self._directories:
            return self._last
        pids, memory = self._directories.get("pids"), self._directories.get("memory")
        with contextlib.suppress(OSError):
            self._last = LimitHitCounts(
                _count(pids / "pids.events", "max") if pids is not None else 0,
                self._controllers.oom_kills(memory) if memory is not None else 0,
            )
        return self._last

    def remove(self) -> None:
        """Remove the program's cgroups after it has exited. Errors are ignored."""
        self.limit_counts()
        for directory in set(self._directories.values()):
            with contextlib.suppress(OSError):
                directory.rmdir()
        self._directories = {}


@functools.cache
def cached_controllers() -> CgroupControllers:
    """Detect this machine's cgroup controllers on the first call, and return the cached result on later calls."""
    return find_controllers()


def find_controllers(root: Path = CGROUP_ROOT, own: Path = Path("/proc/self/cgroup")) -> CgroupControllers:
    """Detect whether this machine limits programs with cgroup v1 or v2, and return its controllers."""
    groups: dict[str, str] = {}
    for line in own.read_text().splitlines():
        _, names, group = line.split(":", 2)
        groups |= dict.fromkeys(names.split(","), group)
    if "pids" in groups or "memory" in groups:
        return CgroupV1(root, groups)
    return CgroupV2(root, groups.get("", "/"))


def is_delegated(group: Path) -> bool:
    """Return True if systemd has delegated this cgroup."""
    for name in ("trusted.delegate", "user.delegate"):
        with contextlib.suppress(OSError):
            if os.getxattr(group, name) == b"1":
                return True
    return False


def _recreate_group(group: Path) -> bool:
    """Create a cgroup, replacing an empty one. Return False if the existing one has processes. May raise OSError."""
    with contextlib.suppress(OSError):
        group.rmdir()
    try:
        group.mkdir()
    except FileExistsError:
        return False
    return True


def _count(events: Path, key: str) -> int:
    """Read one counter from a file of `key number` lines. May raise OSError."""
    found = dict(line.split(maxsplit=1) for line in events.read_text().splitlines() if " " in line)
    return int(found.get(key, 0))
