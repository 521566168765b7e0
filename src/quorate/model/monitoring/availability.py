"""Records of each group's downtime, by month and cause.

`core.incidents.interruptions` detects the outages. Timestamps are Unix times, and are used only for reports.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

InterruptionCause = Literal[
    "node_failure",
    "resource_failure",
    "planned_move",
    "no_majority",
    "suspension",
    "other",
    "maintenance",
    "on_request",
]
"""Why a group was down.

- *no_majority*: the cluster had lost quorum, or all nodes were down.
- *suspension*: the owner had no lease for a while, and then resumed.
- *on_request*: an administrator kept the group offline."""
EXCLUDED_DOWNTIME_CAUSES: Final[frozenset[InterruptionCause]] = frozenset({"maintenance", "on_request"})
"""Causes that do not lower the availability of a group."""


class Interruption(Value, frozen=True, kw_only=True):
    """An ongoing outage of a group."""

    since_s: float
    cause: InterruptionCause


class DowntimeTotals(Value, frozen=True, kw_only=True):
    """The count, total and maximum duration of a group's outages with one cause in one month."""

    number: int = 0
    total_s: float = 0.0
    longest_s: float = 0.0


class GroupAvailability(Value, frozen=True, kw_only=True):
    """The downtime history of a group."""

    first_s: float
    """When recording began for this group."""
    until_s: float = 0.0
    """The end of the last recorded interruption. Interruptions before this time are not counted again."""
    open: Interruption | None = None
    """The current interruption, once it has lasted for some time."""
    months: dict[str, dict[InterruptionCause, DowntimeTotals]] = {}
    """The interruptions by month, such as 2026-12, and by cause."""


class CoordinatorLastActive(Value, frozen=True, kw_only=True):
    """When the coordinator (the cluster's leader) was last active. Used to compute cluster downtime."""

    at_s: float
    stopping: bool = False
    """True if the whole cluster was being stopped at that time."""
