"""The rules of the cluster's own properties."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.control.execution.change import ChangeContext
from quorate.control.execution.names import unusable_type_error
from quorate.control.rules.base import Plan, Rules
from quorate.control.rules.heartbeat_settings import (
    failover_time_warnings,
    round_trip_problems,
    timing_problems,
    with_previous_timing_profile,
)
from quorate.control.rules.keep_running import fencing_gaps
from quorate.control.rules.placement_warnings import cluster_placement_warnings, time_zone_problems
from quorate.core.housekeeping.backup_schedule import backup_schedule_problems
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.common_properties.type_defaults import type_default_problems
from quorate.model.kinds import CLUSTER
from quorate.model.problems import Problem, Severity


def _validate(_plan: Plan, spec: ClusterSpec) -> list[Problem]:
    found = timing_problems(spec) + backup_schedule_problems(spec) + time_zone_problems(spec)
    return found + type_default_problems(spec.type_defaults)


def _check(plan: Plan, before: ClusterSpec | None, after: ClusterSpec) -> tuple[Problem, ...]:
    slower = (
        (*failover_time_warnings(plan.view, after), *round_trip_problems(plan.view, after))
        if before is not None
        else ()
    )
    return cluster_placement_warnings(plan.wanted, after) + slower


def _change(plan: Plan, before: ClusterSpec | None, after: ClusterSpec) -> Iterator[Problem]:
    if before is not None and before.without_majority != after.without_majority == "keep_running":
        # A backup has no results of tests. Until a node's device has passed one, the node suspends its groups.
        yield from fencing_gaps(plan.wanted, Severity.WARNING if plan.restores else Severity.ERROR)
    added = set(after.type_defaults) - set(before.type_defaults if before else ())
    for name in sorted({entry.rpartition(".")[0] for entry in added}) if not plan.restores else ():
        if plan.context.types.find(name) is None:
            yield unusable_type_error(plan.context.types, name, "properties.type_defaults")


def _derive(_context: ChangeContext, before: ClusterSpec | None, after: ClusterSpec) -> ClusterSpec:
    return with_previous_timing_profile(before or after, after)


CLUSTER_RULES: Final = Rules(CLUSTER, _validate, _check, _change, derive=_derive)
