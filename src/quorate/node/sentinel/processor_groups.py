"""Divide the processes of a node into control groups, so that resources can be frozen and cannot starve the node.

One group is for the sentinel, the service and the database, one for resource hosts and programs, and one for the rest,
such as the console. All are below the control group in which the sentinel was started. Its manager must have delegated
this group to Quorate (systemd: `Delegate=yes`).

Within one control group, the nice value counts for each thread, so a program with hundreds of busy threads outweighs
the service. Between control groups, only their weight counts, not the number of threads. For this, the kernel must
offer weights in the delegated group (version 2, controller `cpu`).

The resource hosts have their own control group below the group for resources. So `adapters.program_groups` can add
groups with limits for programs beside the group of the hosts. The kernel allows such groups only below a group without
processes.

The sentinel loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from quorate.adapters.program_groups import HOSTS, is_delegated
from quorate.files.control_groups import control_group_folder, control_group_of

NODE, RESOURCES, TOOLS = "node", "resources", "tools"
"""The names of the control groups."""
NODE_WEIGHT: Final = 1000
RESOURCES_WEIGHT: Final = 100
"""The weight of the control group for resources. 100 is the kernel's default."""
_LIMITING: Final = ("memory", "pids")
"""The controllers of the kernel that limit the memory and the processes of a single program."""


class NotDivided(Exception):
    """The control group was not divided, so all processes of the node share one group.

    The text of the exception has the reason.
    """


@dataclass(frozen=True, slots=True)
class NodeGroups:
    """The control groups of one node, below the group that was delegated to it."""

    top: Path

    @property
    def node(self) -> Path:
        """The group of the processes without which the node cannot work."""
        return self.top / NODE

    @property
    def resources(self) -> Path:
        """The group with everything that the resource hosts start, except systemd units."""
        return self.top / RESOURCES

    @property
    def hosts(self) -> Path:
        """The group of the resource hosts."""
        return self.resources / HOSTS

    @property
    def tools(self) -> Path:
        """The group of all other processes. They have no precedence, and are never frozen."""
        return self.top / TOOLS

    @property
    def has_weights(self) -> bool:
        """True if the kernel divides the processor time between the groups."""
        return (self.node / "cpu.weight").exists()


def divide_group() -> NodeGroups:
    """Make the control groups of this node, and move the sentinel into the one with more weight.

    The sentinel must be alone in its present control group. Nothing changes if the former program of this process has
    already divided the group. Raises NotDivided.
    """
    if not (name := control_group_of()):
        raise NotDivided("this kernel does not have cgroup v2")
    own = control_group_folder(name)
    if own.name == NODE and NodeGroups(own.parent).hosts.is_dir():
        return NodeGroups(own.parent)
    if not is_delegated(own):
        raise NotDivided(f"the cgroup {own} is not delegated to this node")
    groups = NodeGroups(own)
    try:
        offered = (own / "cgroup.controllers").read_text().split()
        if (own / "cgroup.procs").read_text().split() != [str(os.getpid())]:
            raise NotDivided(f"the cgroup {own} also has other processes")
        for group in (groups.node, groups.resources, groups.hosts, groups.tools):
            group.mkdir(exist_ok=True)
        (groups.node / "cgroup.procs").write_text("0")
        _switch_on(own, [controller for controller in ("cpu", *_LIMITING) if controller in offered])
        _switch_on(groups.resources, [controller for controller in _LIMITING if controller in offered])
        if groups.has_weights:
            (groups.node / "cpu.weight").write_text(str(NODE_WEIGHT))
            (groups.resources / "cpu.weight").write_text(str(RESOURCES_WEIGHT))
    except OSError as problem:
        raise NotDivided(f"the cgroup {own} cannot be divided: {problem.strerror}") from problem
    return groups


def join_group(group: Path, process: int = 0) -> None:
    """Move a process into `group`. The default is this process.

    If this control group no longer exists, the process stays in its present group.
    """
    with contextlib.suppress(OSError):
        (group / "cgroup.procs").write_text(str(process))


def _switch_on(group: Path, controllers: Sequence[str]) -> None:
    """Let the control groups below `group` use these controllers. Raises OSError."""
    (group / "cgroup.subtree_control").write_text(" ".join(f"+{controller}" for controller in controllers))
