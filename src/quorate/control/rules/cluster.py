"""The rules of the cluster's own properties (behaviours 02 §2)."""

from __future__ import annotations

from typing import Final

from quorate.control.execution.change import ChangeContext
from quorate.control.rules.base import Plan, Rules
from quorate.control.rules.heartbeat_settings import (
    failover_time_warnings,
    timing_problems,
    with_previous_timing_profile,
)
from quorate.control.rules.placement_warnings import cluster_placement_warnings, time_zone_problems
from quorate.core.housekeeping.backup_schedule import backup_schedule_problems
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.kinds import CLUSTER
from quorate.model.problems import Problem


def _validate(_plan: Plan, spec: ClusterSpec) -> list[Problem]:
    return timing_problems(spec) + backup_schedule_problems(spec) + time_zone_problems(spec)


def _check(plan: Plan, before: ClusterSpec | None, after: ClusterSpec) -> tuple[Problem, ...]:
    slower = failover_time_warnings(plan.view, after) if before is not None else ()
    return cluster_placement_warnings(plan.wanted, after) + slower


def _derive(_context: ChangeContext, before: ClusterSpec | None, after: ClusterSpec) -> ClusterSpec:
    return with_previous_timing_profile(before or after, after)


CLUSTER_RULES: Final = Rules(CLUSTER, _validate, _check, derive=_derive)
