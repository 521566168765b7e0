"""Decide whether a group must wait before it starts.

A group always waits until all nodes ensure that only the cluster can start its systemd units. It then
waits for its start delay, its dependencies, higher-priority groups, and the limit on concurrent starts. A user can
override these four waits. The built-in group with the cluster's own virtual IP skips them.

Only starts are affected: a running group keeps running if a group that it depends on fails.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable
from functools import cached_property

from quorate.core.eligibility.unit_control import systemd_unit_names, uncontrolled_unit_reason
from quorate.core.group_run.unmanaged import unmanaged_server_obstacle
from quorate.core.view.clones import clone_dependency_obstacle
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime, FutureTimestampTracker
from quorate.model.base import LocalValue
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.moving_paths import MOUNT_POINT_PROPERTIES
from quorate.model.resources.workload import (
    CORE_GROUP_ID,
    FAILED_STATES,
    GroupSetSpec,
    GroupSpec,
    Reason,
    is_in_desired_state,
    should_be_online,
    should_group_be_online,
)


class StartWait(LocalValue):
    """Why a group must wait before it starts, and the wall-clock time at which the wait times out, if it does."""

    reason: Reason
    until_s: float | None = None


def _wait_until(reason: Reason, until_s: float) -> StartWait:
    return StartWait(reason, until_s if until_s < math.inf else None)


class StartOrder:
    """Decides which groups must wait before they start. Caches results, so it is valid for one cluster state."""

    def __init__(self, view: ClusterView, wall_s: float, future_times: FutureTimestampTracker | None = None) -> None:
        self.view = view
        self.wall_s = wall_s
        self._as_past = DecisionTime(wall_s, future_times=future_times).clamp_to_past
        self._cluster = view.cluster_spec

    def wait_of(self, group: GroupSpec, starting_here: int | None = None) -> StartWait | None:
        """Return why the group must wait before it starts; None if it may start.

        `starting_here` is the number of groups now starting on the owner. If None, it is computed from the cache.
        """
        known = self.view.assignments.get(group.id)
        if known is None:
            return None
        now, intent = known.record, self.view.intent(group.id)
        members = self.view.resources_of.get(group.id, {}).values()
        if (unmanaged := unmanaged_server_obstacle(self.view, now.owner, members)) is not None:
            return StartWait(unmanaged)
        units = systemd_unit_names(members)
        if units and (uncontrolled := uncontrolled_unit_reason(self.view, now, units)) is not None:
            return StartWait(uncontrolled)
        if (
            not intent.ignore_start_order
            and (lacking := clone_dependency_obstacle(self.view, group, now.owner)) is not None
        ):
            return StartWait(lacking)
        if intent.ignore_start_order or group.is_core:
            return None
        by_hand = intent.clear_failures != now.clear_failures
        assigned_s = self._as_past(now.at_s)
        began_s = max(assigned_s, self._as_past(intent.online_requested_at_s))
        if not by_hand and group.group_start_delay_ms and self.wall_s < assigned_s + group.group_start_delay_ms / 1000:
            delay = str(group.group_start_delay_ms)
            return StartWait(Reason(code="start_delay", detail=delay), assigned_s + group.group_start_delay_ms / 1000)
        waits = self._provider_wait(group, began_s)
        if waits is None and not by_hand:
            waits = self._priority_wait(group, assigned_s)
        limit = self._cluster.start_limit
        if waits is None and limit:
            busy = starting_here if starting_here is not None else self._starting_count_by_node[now.owner]
            if busy >= limit:
                waits = StartWait(Reason(code="start_limit", node=now.owner, detail=str(limit)))
        return waits

    # ---------------------------------------------------------------- providers

    def _provider_wait(self, group: GroupSpec, began_s: float) -> StartWait | None:
        """Return why the group must wait for other groups; None if they are ready or the wait timed out."""
        own = self._set_of.get(strip_instance_suffix(group.id))
        for late in self._global_sets if own is None or not own.is_global else ():
            if not self.is_set_ready(late) and self.wall_s < (until_s := self._timeout_s((late.id,), began_s)):
                return _wait_until(Reason(code="waits_for_global_set", subject=late.name), until_s)
        for part in (*group.depends_on, *(own.depends_on if own is not None else ())):
            ready_s = min((self._ready_s(one, math.inf) for one in part), default=math.inf)
            if self.wall_s < ready_s and self.wall_s < (until_s := min(ready_s, self._timeout_s(part, began_s))):
                names = " or ".join(sorted(self._name(one) for one in part))
                return _wait_until(Reason(code="waits_for_provider", subject=names), until_s)
        return None

    def _timeout_s(self, providers: Iterable[str], began_s: float) -> float:
        """Return when the wait for these groups or group sets times out.

        That is never if one mounts a file system: a service would start on the empty mount point, and write there.
        """
        sets = self.view.sets
        groups = (group for one in providers for group in (sets[one].record.groups if one in sets else (one,)))
        types = (spec.type for group in groups for spec in self.view.resources_of.get(group, {}).values())
        has_mount = any(one in MOUNT_POINT_PROPERTIES for one in types)
        return math.inf if has_mount else began_s + self._cluster.group_dependency_timeout_s

    def _name(self, provider: str) -> str:
        if provider in self.view.sets:
            return f"group set {self.view.sets[provider].record.name}"
        return f"group {self.view.groups[provider].record.name}" if provider in self.view.groups else provider

    def _ready_s(self, provider: str, never_s: float) -> float:
        """Return when dependents of the group or group set `provider` may start; the fallback `never_s` if unknown."""
        if provider in self.view.sets:
            return self._set_ready_s(self.view.sets[provider].record, never_s)
        return 0.0 if provider not in self.view.groups or self.is_online(provider) else never_s

    def is_online(self, group: str) -> bool:
        """Return True if the group has resources that should be online, and is in that desired state."""
        return self._online_since_s(group) is not None

    def _online_since_s(self, group: str) -> float | None:
        if instances := self.view.instances.get(group):
            return min(
                (at_s for own in instances.values() if (at_s := self._online_since_s(own)) is not None), default=None
            )
        known = self.view.assignments.get(group)
        status = self.view.group_status(known.record) if known is not None else None
        if status is None:
            return None
        intent, members = self.view.intent(group), self.view.resources_of.get(group, {})
        wanted = [spec for spec in members.values() if should_be_online(spec, intent)]
        if not wanted or not is_in_desired_state(wanted, intent, status):
            return None
        times = (status.resources[spec.id].changed_at_s for spec in wanted if spec.id in status.resources)
        return max(times, default=0.0)

    def is_set_ready(self, one: GroupSetSpec) -> bool:
        """Return True if the group set is ready, so that the groups that depend on it may start."""
        return self._set_ready_s(one, self.wall_s + 1) <= self.wall_s

    def _set_ready_s(self, one: GroupSetSpec, never_s: float) -> float:
        """Return the wall-clock time at which the group set is ready; `never_s` if too few of its groups are up."""
        groups = [group for group in one.groups if group in self.view.groups]
        times = sorted(self._started_at_s(group, never_s, is_online=one.startup_setting != 1) for group in groups)
        required_count = self.required_count(one, len(groups))
        if not required_count:
            return 0.0
        reached_s = times[required_count - 1]
        return never_s if reached_s >= never_s else reached_s + one.startup_delay_s

    @staticmethod
    def required_count(one: GroupSetSpec, size: int) -> int:
        """Return how many groups of a group set must be up before the set counts as ready."""
        if one.startup_count is None or one.startup_count > size:
            return size
        return size // 2 + 1 if one.startup_count == 0 and size else one.startup_count

    def _started_at_s(self, group: str, never_s: float, *, is_online: bool) -> float:
        if instances := self.view.instances.get(group):
            return min(self._started_at_s(instance, never_s, is_online=is_online) for instance in instances.values())
        known, intent = self.view.assignments.get(group), self.view.intent(group)
        if known is None or known.record.phase != "run" or not should_group_be_online(intent):
            return never_s
        online_s = self._online_since_s(group) if is_online else 0.0
        if online_s is None:
            return never_s
        return max(map(self._as_past, (known.record.at_s, intent.online_requested_at_s, online_s)))

    # ---------------------------------------------------------------- priorities and limits

    def _priority_wait(self, group: GroupSpec, at_s: float) -> StartWait | None:
        if self._highest_starting_priority <= group.priority:
            return None
        until_s = at_s + self._cluster.priority_stagger_s
        return (
            StartWait(Reason(code="waits_for_priority", detail=str(self._highest_starting_priority)), until_s)
            if self.wall_s < until_s
            else None
        )

    @cached_property
    def _highest_starting_priority(self) -> int:
        priorities = {known.record.priority for known in self.view.groups.values() if not known.record.is_core}
        if len(priorities) < 2:
            return -1
        found = (self.view.groups[g].record for g in self.view.assignments if g in self.view.groups)
        return max((spec.priority for spec in found if self._is_starting_automatically(spec)), default=-1)

    def _is_starting_automatically(self, group: GroupSpec) -> bool:
        now, intent = self.view.assignments[group.id].record, self.view.intent(group.id)
        if group.is_core:
            return False  # no group waits for the cluster's virtual IP
        if now.phase != "run" or not intent.persistent_state or now.cause == "created":
            return False
        assigned_s = self._as_past(now.at_s)
        if self.wall_s >= assigned_s + self._cluster.priority_stagger_s or self.is_online(group.id):
            return False
        if not self.view.owner_is_up(now) or clone_dependency_obstacle(self.view, group, now.owner) is not None:
            return False
        status = self.view.group_status(now)
        if status is not None and any(f.state in FAILED_STATES for f in status.resources.values()):
            return False
        return bool(self.view.resources_of.get(group.id)) and self._provider_wait(group, assigned_s) is None

    @cached_property
    def _starting_count_by_node(self) -> Counter[int]:
        counts: Counter[int] = Counter()
        for known in self.view.assignments.values():
            status = self.view.group_status(known.record)
            is_core = known.record.group == CORE_GROUP_ID
            if status is not None and not is_core and any(f.state == "starting" for f in status.resources.values()):
                counts[known.record.owner] += 1
        return counts

    @cached_property
    def _set_of(self) -> dict[str, GroupSetSpec]:
        return {group: known.record for known in self.view.sets.values() for group in known.record.groups}

    @cached_property
    def _global_sets(self) -> list[GroupSetSpec]:
        return sorted((k.record for k in self.view.sets.values() if k.record.is_global), key=lambda one: one.name)
