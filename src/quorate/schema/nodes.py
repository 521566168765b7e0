"""API requests for nodes."""

from __future__ import annotations

from typing import Annotated

from quorate.model.base import Value
from quorate.model.formats import UnixTime, one_of


class DrainRequest(Value, frozen=True, kw_only=True):
    """The request to drain a node: to move all its groups away, and to pause it."""

    target: str = ""
    """The name of the node that takes the groups. If empty, each group moves to its own best node."""
    force: bool = False
    """True to drain the node even if a running group would go to a node that has failed a readiness check for it."""


class ResumeRequest(Value, frozen=True, kw_only=True):
    """The request to resume a node after a drain."""

    failback: Annotated[str, one_of("policy", "immediate")] = "policy"
    """With `immediate`, all drained groups return to the node. With `policy`, each follows its own failback setting."""


class ConfirmPowerOffRequest(Value, frozen=True, kw_only=True):
    """The request to confirm that a node is powered off."""

    name: str
    """The node's name once more, as a safeguard against confirming the wrong node."""


class RebuildMemberRequest(Value, frozen=True, kw_only=True):
    """The request to rebuild a node's etcd member."""

    force: bool = False
    """True to rebuild the member even if it is healthy."""


class EvictRequest(Value, frozen=True, kw_only=True):
    """The request to evict a node."""

    force: bool = False
    """If true, groups that no other node can take go offline. If false, such groups block the eviction."""


class ReplaceRequest(Value, frozen=True, kw_only=True):
    """The request to evict a node that is off, and to keep its name and settings for a new machine."""

    confirms_off: bool = False
    """True if the caller has made sure that the old machine is off. Not needed if it was fenced or confirmed off."""


class LoadSample(Value, frozen=True, kw_only=True):
    """The load of a machine at one time."""

    at_s: UnixTime
    """When the sample was taken, by the clock of the machine."""
    cpu_percent: float
    """How busy all CPUs together were since the previous sample, from 0 to 100. Waiting for I/O counts as idle."""
    memory_used_bytes: int
    """The memory that is not available to new programs. Caches that the kernel can drop do not count."""
    disks_used_bytes: dict[str, int] = {}
    """The used space of each local file system, by mount point."""


class NodeLoad(Value, frozen=True, kw_only=True):
    """CPU, memory and disks of a node during the last hour. The samples are in memory, and a restart loses them."""

    cpus: int = 0
    """The number of logical CPUs."""
    memory_bytes: int = 0
    """The size of the memory."""
    disks_bytes: dict[str, int] = {}
    """The space of each local file system that users can fill, by mount point."""
    samples: tuple[LoadSample, ...] = ()
    """One sample for every 30 seconds, the oldest first."""
