"""API responses for the availability of groups."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.monitoring.availability import InterruptionCause
from quorate.schema.objects import Freshness


class InterruptionsView(Value, frozen=True, kw_only=True):
    """All interruptions of a group in a month that have the same cause."""

    cause: InterruptionCause
    """Why the group was down. `no_majority`: the cluster had lost quorum. `suspension`: the owner had no lease for a
    while. `on_request`: an administrator kept the group offline."""
    number: int
    """How many interruptions had this cause."""
    total_s: float
    """Their total duration, in seconds."""
    longest_s: float
    """The duration of the longest one, in seconds."""
    counts: bool = True
    """False if these interruptions do not lower the availability, because the group was stopped on purpose or in
    maintenance."""


class GroupAvailabilityView(Value, frozen=True, kw_only=True):
    """The uptime of a group in a month."""

    group: str
    """The name of the group."""
    available: float | None = None
    """The fraction of the time in which the group was up, from 0 to 1. None if it was never meant to be up."""
    expected_s: float
    """The seconds in which the group should have been up."""
    interrupted_s: float
    """The downtime: the seconds in which the group should have been up, but was not."""
    interruptions: tuple[InterruptionsView, ...] = ()
    """The interruptions by cause, the longest total first. An ongoing one counts up to now."""


class AvailabilityList(Value, frozen=True, kw_only=True):
    """The availability of all groups in a month, lowest first."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    month: str
    """The month in the cluster's time zone, such as `2026-12`."""
    groups: tuple[GroupAvailabilityView, ...] = ()
    """The groups that have records for this month, lowest availability first."""
