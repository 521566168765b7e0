"""Defines the records of how long each group did not work, by month and cause (decision 0188).

`core.incidents.interruptions` finds interruptions, and the coordinator records them. All times are wall times in
seconds, which people see, but no decision uses.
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
"""Why a group did not work.

- *no_majority*: the cluster had lost its majority, or all nodes were down.
- *suspension*: the owner had no lease for a while, and went on afterwards.
- *on_request*: people kept the group offline.
"""
NOT_COUNTED: Final[frozenset[InterruptionCause]] = frozenset({"maintenance", "on_request"})
"""Causes that do not lower the availability of a group."""


class Interruption(Value, frozen=True, kw_only=True):
    """A time in which a group does not work, and which has not ended yet."""

    since_s: float
    cause: InterruptionCause


class CauseTotal(Value, frozen=True, kw_only=True):
    """All interruptions of a group in one month that have the same cause."""

    number: int = 0
    total_s: float = 0.0
    longest_s: float = 0.0


class GroupAvailability(Value, frozen=True, kw_only=True):
    """What is known of the interruptions of a group."""

    first_s: float
    """The time since when the interruptions of the group are recorded."""
    until_s: float = 0.0
    """The end of the last recorded interruption. Interruptions before this time are not counted again."""
    open: Interruption | None = None
    """The present interruption, if it has lasted for some time already."""
    months: dict[str, dict[InterruptionCause, CauseTotal]] = {}
    """The interruptions by month, such as 2026-12, and by cause."""


class LastCoordinator(Value, frozen=True, kw_only=True):
    """When a coordinator last worked. The next one finds out from this record how long the cluster had none."""

    at_s: float
    stopping: bool = False
    """True if people were stopping all nodes at that time."""
