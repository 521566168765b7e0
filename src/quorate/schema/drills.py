"""API requests and responses for drills: failures that are injected on purpose to test failover."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.drills import DrillKind, DrillState
from quorate.schema.objects import Freshness


class NewDrill(Value, frozen=True, kw_only=True):
    """The request to start a drill, which injects a failure to test failover."""

    kind: DrillKind
    target: str
    """The name of the node; for *crash*, the name of the resource."""


class DrillDowntimeView(Value, frozen=True, kw_only=True):
    """The downtime of a group during a failover drill."""

    group: str
    downtime_ms: int


class DrillView(Value, frozen=True, kw_only=True):
    """A failover drill and its result."""

    id: str
    kind: DrillKind
    target: str
    state: DrillState
    author: str = ""
    at: str
    """When the drill was requested."""
    duration_s: float = 0.0
    """The time from the start of the drill until the whole cluster had recovered."""
    summary: str
    groups: tuple[DrillDowntimeView, ...] = ()


class DrillList(Value, frozen=True, kw_only=True):
    """The recorded drills, newest first."""

    as_of: Freshness
    drills: tuple[DrillView, ...] = ()
