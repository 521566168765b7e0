"""Freeze resource groups when this node's lease expires, and thaw them if it is renewed (design §4, rule 15).

All resource hosts (the processes that run resources) and their programs share one cgroup, which is frozen first. Then
the virtual IPs are removed, systemd units are frozen, and the groups that do not allow freezing are killed.

Thawing too early is safe: a resource host that runs without a lease kills its resources.
"""

from __future__ import annotations

import contextlib
import math
import os
import select
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from quorate.adapters.kernel.interfaces import InterfaceAddress, RouteSocket
from quorate.adapters.kernel.static_routes import MAX_ROUTES, StaticRoute, list_static_routes, restore_routes
from quorate.adapters.process import syscalls
from quorate.adapters.process.proc import list_child_pids, process_state
from quorate.core.authority.lease import LATE_FREEZE_REASON, FreezeGroups
from quorate.core.authority.messages import GroupSuspendLimit
from quorate.files import cgroups
from quorate.files.unit_permissions import allow_start, forbid_start, start_permission_path
from quorate.node.hardening import log
from quorate.node.sentinel.handles import HandleRegistry, close_and_reap, sort_for_termination
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.wire.handles import AddressHandle, CgroupHandle, Handle, ProcessHandle, UnitHandle
from quorate.wire.lease_page import LeaseWriter, address_lifetime_s

FREEZE_LOG_PREFIX: Final = "the lease expired; frozen groups"
CHECK_INTERVAL_S: Final = 0.01
"""Seconds between checks that everything is frozen or dead."""
ESCAPED_PROCESS_SCAN_INTERVAL_S: Final = 1.0
MAX_IPS_WITHOUT_NFT_BLOCK: Final = 50
"""Up to this many addresses, removing them is faster than having the address guard block them."""

_PROGRAMS: Final = (ProcessHandle, CgroupHandle, UnitHandle)


class FreezeFailed(OSError):
    """A resource could be neither frozen nor killed, so all of this node's resources must be terminated."""


class Freezer:
    """Freezes resource groups with the cgroup freezer when the lease expires, and thaws them if the lease returns.

    `group` is the cgroup that contains the resources' processes. All methods raise OSError if a resource may still be
    running. The caller must then terminate all resources.
    """

    def __init__(
        self, group: Path, handles: HandleRegistry, page: LeaseWriter, on_settled: Callable[[frozenset[str]], None]
    ) -> None:
        self._group = group
        self._handles = handles
        self._page = page
        self._on_settled = on_settled
        self._resources_of: dict[str, tuple[str, ...]] = {}
        self._frozen_at: float | None = None
        self._frozen_groups: dict[str, tuple[str, ...]] = {}
        self._terminating: dict[Handle, int] = {}
        """The handles being terminated, each with a descriptor that becomes readable when it is time to retry."""
        self._removed: set[AddressHandle] = set()
        self._lost_routes: list[StaticRoute] = []
        """The routes that the kernel has deleted or changed together with the removed addresses."""
        self._frozen_units: set[UnitHandle] = set()
        self._forbidden: set[UnitHandle] = set()
        self._is_settled = False
        self._check_at = self._search_at = 0.0

    def set_groups(self, groups: Iterable[GroupSuspendLimit]) -> None:
        """Set the resources of each group that may run on this node."""
        self._resources_of = {one.group: one.resources for one in groups}

    @property
    def is_frozen(self) -> bool:
        """True while this node's groups are frozen because its lease has expired."""
        return self._frozen_at is not None

    def deadline(self) -> float | None:
        """Return when `check` must be called next, in seconds since boot, or None if nothing is frozen."""
        return self._check_at if self.is_frozen else None

    # ---------------------------------------------------------------- freezing

    def suspend(self, order: FreezeGroups, *, block_addresses: Callable[[], bool]) -> None:
        """Freeze the groups listed in `order`, and start killing all others.

        If this method misses the deadline `order.by`, the kernel kills this process. The callback `block_addresses`
        blocks all virtual IPs with nftables, and returns True on success.
        """
        self._frozen_groups = {group: self._resources_of.get(group, ()) for group in order.groups}
        with syscalls.kill_deadline(order.by):
            self._frozen_at = boot_time_s()
            if not cgroups.set_frozen(self._group, frozen=True):
                raise FreezeFailed(f"{self._group} is gone, or another mount hides it")
            if boot_time_s() >= order.freeze_by:
                raise FreezeFailed(LATE_FREEZE_REASON)
            self._freeze_or_kill_programs()
            addresses = [held for held in self._handles.held if isinstance(held, AddressHandle)]
            routes = list_static_routes() if addresses else []
            if routes is None:
                log(f"more than {MAX_ROUTES} routes cannot be saved in time, so groups with an address are killed")
                self._exclude_groups_of(addresses)
            if len(addresses) <= MAX_IPS_WITHOUT_NFT_BLOCK or not block_addresses():
                self._remove_addresses()
        self._remove_addresses()
        left = set(list_static_routes() or ()) if routes else set()
        self._lost_routes = [route for route in routes or () if route not in left]
        self._terminate_unless_frozen(self._handles.held)
        self._is_settled, self._check_at = False, 0.0
        log(f"{FREEZE_LOG_PREFIX}: {len(self._frozen_groups)}; all other groups are killed")

    def keep_only(self, groups: frozenset[str]) -> None:
        """Start killing every frozen group that is not in `groups`."""
        log(
            "frozen groups that have reached suspend_timeout_s and are killed: "
            f"{len(self._frozen_groups.keys() - groups)}"
        )
        self._frozen_groups = {group: resources for group, resources in self._frozen_groups.items() if group in groups}
        self._terminate_unless_frozen(self._handles.held)
        self._is_settled = False

    def check(self, now: float) -> None:
        """Poll the freeze, and call `on_settled` once all resources are frozen or killed. Detect later thaws."""
        if not self.is_frozen or now < self._check_at:
            return
        self._check_at = now + (
            CHECK_INTERVAL_S if self._frozen_groups or not self._is_settled else ESCAPED_PROCESS_SCAN_INTERVAL_S
        )  # nothing else could run
        directories = [self._group, *map(_directory_of, self._frozen_units)]
        if thawed := next(filter(cgroups.is_thawed, directories), None):
            raise FreezeFailed(f"somebody has thawed {thawed}")
        if self._is_settled:
            if now >= self._search_at:
                self._search_at = now + ESCAPED_PROCESS_SCAN_INTERVAL_S
                self._require_nothing_outside(set(cgroups.cgroup_pids(self._group)))
            return
        self._terminate_unless_frozen(
            [held for held, descriptor in list(self._terminating.items()) if self._is_due(held, descriptor)]
        )
        if self._terminating or not all(map(cgroups.is_frozen, directories)):
            return
        self._freeze_or_kill_programs()  # a resource host may have acted until it was frozen
        self._remove_addresses()
        self._terminate_unless_frozen(self._handles.held)
        if not self._terminating and all(cgroups.is_frozen(_directory_of(held)) for held in self._frozen_units):
            self._is_settled, self._search_at = True, now + ESCAPED_PROCESS_SCAN_INTERVAL_S
            self._on_settled(frozenset(self._frozen_groups))

    def _freeze_or_kill_programs(self) -> None:
        inside = set(cgroups.cgroup_pids(self._group))
        self._require_nothing_outside(inside)
        self._exclude_groups_of([held for held in self._frozen_handles() if not self._freeze(held, inside)])
        self._terminate_unless_frozen([held for held in self._handles.held if isinstance(held, _PROGRAMS)])

    def _exclude_groups_of(self, handles: Iterable[Handle]) -> None:
        resources = {self._handles.resources.get(held) for held in handles}
        self._frozen_groups = {group: own for group, own in self._frozen_groups.items() if resources.isdisjoint(own)}

    def _freeze(self, held: Handle, inside: set[int]) -> bool:
        """Freeze `held`, a resource's process, cgroup or unit. Return False if it must be killed instead."""
        match held:
            case AddressHandle():
                return True
            case ProcessHandle(pid=pid):
                return pid in inside or not self._runs_outside(pid)
            case CgroupHandle(folder=directory):
                return Path(directory).is_relative_to(self._group)
            case UnitHandle(unit=unit, may_freeze=True):
                if file_status.exists(start_permission_path(unit)):
                    self._forbidden.add(held)
                    forbid_start(unit)
                self._frozen_units.add(held)
                return cgroups.set_frozen(_directory_of(held), frozen=True)
            case _:
                return False

    def _require_nothing_outside(self, inside: set[int]) -> None:
        """Raise FreezeFailed if a frozen process has a child in another cgroup, for example after `su`."""
        if left := next(filter(self._runs_outside, list_child_pids(inside)), None):
            raise FreezeFailed(f"process {left} has left the cgroup of its resource")

    def _runs_outside(self, pid: int) -> bool:
        directory = cgroups.cgroup_directory_of(pid)
        return (
            directory is not None
            and not directory.is_relative_to(self._group)
            and process_state(pid) not in {"", "Z", "X"}
        )

    def _remove_addresses(self) -> None:
        if addresses := [held for held in self._handles.held if isinstance(held, AddressHandle)]:
            with contextlib.closing(RouteSocket()) as route:
                self._removed.update(held for held in addresses if route.delete_address(_on_interface(held)))

    def _frozen_handles(self) -> list[Handle]:
        kept = {resource for resources in self._frozen_groups.values() for resource in resources}
        return [held for held in self._handles.held if self._handles.resources.get(held) in kept]

    def _terminate_unless_frozen(self, handles: Iterable[Handle]) -> None:
        kept = set(self._frozen_handles())
        for held in sort_for_termination(handles):
            if held not in kept and held not in self._terminating and not isinstance(held, AddressHandle):
                descriptor = self._handles.terminate(held)
                if descriptor >= 0:
                    self._terminating[held] = descriptor

    def _is_due(self, held: Handle, descriptor: int) -> bool:
        poll = select.poll()
        poll.register(descriptor, select.POLLIN)
        if not poll.poll(0):
            return False
        close_and_reap(self._terminating.pop(held))
        return True

    # ---------------------------------------------------------------- resuming

    def resume(self, by: float) -> None:
        """Restore the virtual IPs and their routes, and thaw the groups.

        If the deadline `by` is missed, the kernel kills this process. The processes that monitor resources are thawed
        before the systemd units, so that they can kill the units if this process hangs.
        """
        assert self._frozen_at is not None
        self._handles.forget_stops(has_hosts=True)
        kept = self._frozen_handles()
        with syscalls.kill_deadline(by):
            lifetime_s = math.ceil(address_lifetime_s(by - boot_time_s()))
            with contextlib.closing(RouteSocket()) as route:
                for held in kept:
                    if isinstance(held, AddressHandle) and held in self._removed:
                        with contextlib.suppress(OSError):  # the resource host waits for the interface
                            route.add_address(_on_interface(held), lifetime_s)
            restore_routes(self._lost_routes)
            for unit in self._forbidden.intersection(kept):
                allow_start(unit.unit, unit.control_group)
            frozen_s = boot_time_s() - self._frozen_at
            self._page.record_suspension(frozen_s, (own for group in self._frozen_groups.values() for own in group))
            cgroups.set_frozen(self._group, frozen=False)
            for unit in self._frozen_units:
                cgroups.set_frozen(_directory_of(unit), frozen=False)
        log(f"the lease is back after {frozen_s:.1f} s; groups that resume: {len(self._frozen_groups)}")
        self._forget()

    def kill_all(self) -> None:
        """Kill all processes in the resources' cgroup if it is frozen. The caller cleans up units and addresses."""
        if not cgroups.is_thawed(self._group) or self.is_frozen:
            cgroups.kill_cgroup_processes(self._group)
            cgroups.set_frozen(self._group, frozen=False)  # a killed process runs no more user code
        self._forget()

    def _forget(self) -> None:
        for descriptor in self._terminating.values():
            os.close(descriptor)
        self._frozen_at, self._frozen_groups, self._terminating = None, {}, {}
        self._removed, self._frozen_units, self._forbidden = set(), set(), set()


def _directory_of(unit: UnitHandle) -> Path:
    return cgroups.cgroup_directory(unit.control_group)


def _on_interface(held: AddressHandle) -> InterfaceAddress:
    return InterfaceAddress(held.interface_index, held.address, held.prefix_length)
