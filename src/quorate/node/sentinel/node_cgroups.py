"""Split a node's processes into cgroups, so that resources can be frozen and cannot starve the cluster software.

One cgroup is for Quorate's core processes and etcd, one for resources, and one for tools such as the web console. All
three are created below the cgroup in which the node starts, which must be delegated (systemd: `Delegate=yes`).

The cgroups share CPU time by weight, which needs the cgroup v2 `cpu` controller. Nice values apply per thread, so they
could not protect the daemon from a program with hundreds of busy threads.

Resource processes run only in sub-cgroups, because cgroup v2 otherwise does not allow per-program limits.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from quorate.adapters.program_cgroups import RESOURCE_HOSTS_CGROUP, is_delegated
from quorate.files.cgroups import cgroup_directory, cgroup_of
from quorate.runtime import file_status

NODE_CGROUP_NAME, RESOURCES_CGROUP_NAME, TOOLS_CGROUP_NAME = "node", "resources", "tools"
"""The names of the cgroups."""
NODE_CPU_WEIGHT: Final = 1000
RESOURCES_CPU_WEIGHT: Final = 100
"""The `cpu.weight` of the cgroup for resources. 100 is the kernel's default."""
_LIMITING: Final = ("memory", "pids")


class CgroupsUnavailable(Exception):
    """The node's cgroups could not be created, so all its processes share one. The message says why."""


@dataclass(frozen=True, slots=True)
class NodeCgroups:
    """The cgroups of one node, below its delegated cgroup."""

    top: Path

    @property
    def node(self) -> Path:
        """The cgroup of the sentinel, the daemon and etcd."""
        return self.top / NODE_CGROUP_NAME

    @property
    def resources(self) -> Path:
        """The cgroup of all processes of resources, except systemd units."""
        return self.top / RESOURCES_CGROUP_NAME

    @property
    def hosts(self) -> Path:
        """The cgroup of the resource hosts: the processes that run the resource types' code."""
        return self.resources / RESOURCE_HOSTS_CGROUP

    @property
    def tools(self) -> Path:
        """The cgroup of auxiliary processes such as the web console. They have no CPU priority and are never frozen."""
        return self.top / TOOLS_CGROUP_NAME

    @property
    def has_weights(self) -> bool:
        """True if the kernel distributes CPU time between the cgroups by weight."""
        return file_status.exists(self.node / "cpu.weight")


def create_node_cgroups() -> NodeCgroups:
    """Create this node's cgroups, and move the calling process into the one with the highest CPU weight.

    The caller must be the only process in its current cgroup. After a re-exec, the existing cgroups are reused. Raises
    CgroupsUnavailable.
    """
    if not (name := cgroup_of()):
        raise CgroupsUnavailable("this kernel does not have cgroup v2")
    own = cgroup_directory(name)
    if own.name == NODE_CGROUP_NAME and file_status.is_dir(NodeCgroups(own.parent).hosts):
        return NodeCgroups(own.parent)
    if not is_delegated(own):
        raise CgroupsUnavailable(f"the cgroup {own} is not delegated to this node")
    groups = NodeCgroups(own)
    try:
        offered = (own / "cgroup.controllers").read_text().split()
        if (own / "cgroup.procs").read_text().split() != [str(os.getpid())]:
            raise CgroupsUnavailable(f"the cgroup {own} also has other processes")
        for group in (groups.node, groups.resources, groups.hosts, groups.tools):
            group.mkdir(exist_ok=True)
        (groups.node / "cgroup.procs").write_text("0")
        _enable_controllers(own, [controller for controller in ("cpu", *_LIMITING) if controller in offered])
        _enable_controllers(groups.resources, [controller for controller in _LIMITING if controller in offered])
        if groups.has_weights:
            (groups.node / "cpu.weight").write_text(str(NODE_CPU_WEIGHT))
            (groups.resources / "cpu.weight").write_text(str(RESOURCES_CPU_WEIGHT))
    except OSError as problem:
        raise CgroupsUnavailable(f"the cgroup {own} cannot be divided: {problem.strerror}") from problem
    return groups


def join_cgroup(group: Path, process: int = 0) -> None:
    """Move a process (by default this one) into the cgroup `group`. Do nothing if the cgroup no longer exists."""
    with contextlib.suppress(OSError):
        (group / "cgroup.procs").write_text(str(process))


def _enable_controllers(group: Path, controllers: Sequence[str]) -> None:
    (group / "cgroup.subtree_control").write_text(" ".join(f"+{controller}" for controller in controllers))
