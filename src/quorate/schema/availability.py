"""API responses for the availability of groups."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.monitoring.availability import InterruptionCause
from quorate.schema.objects import Freshness


class InterruptionsView(Value, frozen=True, kw_only=True):
    """All interruptions of a group in a month that have the same cause."""

    cause: InterruptionCause
    number: int
    total_s: float
    longest_s: float
    counts: bool = True
    """False if these interruptions do not lower the availability, because the group was stopped on purpose or in
    maintenance."""


class GroupAvailabilityView(Value, frozen=True, kw_only=True):
    """The uptime of a group in a month."""

    group: str
    available: float | None = None
    """The fraction of the time in which the group was up, from 0 to 1. None if it was never meant to be up."""
    expected_s: float
    """The time in which the group should have been up."""
    interrupted_s: float
    """The downtime: the time in which the group should have been up, but was not."""
    interruptions: tuple[InterruptionsView, ...] = ()


class AvailabilityList(Value, frozen=True, kw_only=True):
    """The availability of all groups in a month, lowest first."""

    as_of: Freshness
    month: str
    groups: tuple[GroupAvailabilityView, ...] = ()
