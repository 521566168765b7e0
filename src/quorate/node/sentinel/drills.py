"""Inject a failure for a failover drill: kill processes, or isolate this node for some seconds.

The isolation uses nftables entries with a timeout, so it ends even if no Quorate process is left.
"""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Final, assert_never

from quorate.adapters.kernel.packet_filter import AddressGuardError, IsolationFilter
from quorate.files.cgroups import cgroup_directory, kill_cgroup_processes
from quorate.node.hardening import log
from quorate.node.sentinel.handles import HandleRegistry, terminate_handle
from quorate.wire.handles import (
    AddressHandle,
    CgroupHandle,
    FileSystemHandle,
    Handle,
    NetworkFileSystemHandle,
    OtherHandle,
    ProcessHandle,
    ReplicatedDiskHandle,
    UnitHandle,
)
from quorate.wire.sentinel_channel import InjectFailure

NFT_TABLE_NAME: Final = "quorate_drill"
MAX_ISOLATION_MS: Final = 120_000


class DrillRunner:
    """Executes drills on this node and cleans up after them."""

    def __init__(self, handles: HandleRegistry) -> None:
        """Remove any nftables rules left over from an interrupted network isolation drill."""
        self._handles = handles
        self._ends_at = 0.0
        self._remove_filter()

    def execute(self, drill: InjectFailure, peers: Collection[str], now: float) -> None:
        """Inject the drill's failure: kill a resource or this node, or block traffic with the `peers` addresses."""
        match drill.kind:
            case "crash":
                log(f"drill: the processes of resource {drill.resource} are killed")
                for handle, resource in list(self._handles.resources.items()):
                    if resource == drill.resource:
                        with contextlib.suppress(OSError):
                            _kill_processes(handle)
            case "isolate":
                duration_ms = min(max(drill.duration_ms, 1), MAX_ISOLATION_MS)
                log(f"drill: this node is isolated from the other nodes for {duration_ms} ms")
                self._ends_at = now + duration_ms / 1000
                try:
                    with contextlib.closing(IsolationFilter(NFT_TABLE_NAME)) as isolation:
                        isolation.block(peers, duration_ms)
                except (AddressGuardError, OSError) as problem:
                    log(f"drill: this node cannot be isolated: {problem}")
            case "kill":
                log("drill: all processes of this node are killed")
                os.kill(os.getpid(), signal.SIGKILL)  # noqa: TID251 - itself
            case _:
                log(f"drill: {drill.kind} is unknown")

    def step(self, now: float) -> None:
        """Remove the packet filter of a network isolation drill once its duration has elapsed."""
        if self._ends_at and now >= self._ends_at:
            self._ends_at = 0.0
            self._remove_filter()

    def _remove_filter(self) -> None:
        if os.geteuid() == 0:
            with (
                contextlib.suppress(AddressGuardError, OSError),
                contextlib.closing(IsolationFilter(NFT_TABLE_NAME)) as isolation,
            ):
                isolation.remove()


def _kill_processes(handle: Handle) -> None:
    """Send SIGKILL to the processes of a handle, without any cleanup. May raise OSError."""
    match handle:
        case ProcessHandle():
            if (pidfd := terminate_handle(handle)) >= 0:
                os.close(pidfd)
        case CgroupHandle():
            kill_cgroup_processes(Path(handle.folder))
        case UnitHandle():
            kill_cgroup_processes(cgroup_directory(handle.control_group))
        case AddressHandle() | FileSystemHandle() | NetworkFileSystemHandle() | ReplicatedDiskHandle() | OtherHandle():
            pass
        case _:
            assert_never(handle)


def peer_addresses(node: int, addresses: Mapping[int, Mapping[str, str]], fabric: Mapping[int, str]) -> frozenset[str]:
    """Return all addresses of the nodes other than `node`."""
    found = {address for other, known in addresses.items() if other != node for address in known.values()}
    return frozenset(found | {address for other, address in fabric.items() if other != node and address})
