"""API requests and responses for drills: failures that are injected on purpose to test failover."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.drills import DrillKind, DrillState
from quorate.model.formats import Timestamp
from quorate.schema.objects import Freshness


class NewDrill(Value, frozen=True, kw_only=True):
    """The request to start a drill, which injects a failure to test failover."""

    kind: DrillKind
    """The failure. `drain`: all groups leave a node. `crash`: the processes of a resource are killed. `kill`: all
    processes of a node are killed. `isolate`: a node is cut off from the others for some seconds."""
    target: str
    """The name of the node; for *crash*, the name of the resource."""


class DrillDowntimeView(Value, frozen=True, kw_only=True):
    """The downtime of a group during a failover drill."""

    group: str
    """The name of the affected group."""
    downtime_ms: int
    """How long the group was not online, in milliseconds."""


class DrillView(Value, frozen=True, kw_only=True):
    """A failover drill and its result."""

    id: str
    """The id with which `POST /v1/drills/ID/stop` stops the drill."""
    kind: DrillKind
    """The failure. `drain`: all groups leave a node. `crash`: the processes of a resource are killed. `kill`: all
    processes of a node are killed. `isolate`: a node is cut off from the others for some seconds."""
    target: str
    """The name of the node; for *crash*, the name of the resource."""
    state: DrillState
    """`failed`: the cluster did not recover in time. `interrupted`: the drill was stopped. `refused`: it did not start,
    because it was not safe."""
    author: str = ""
    """Who started the drill."""
    at: Timestamp
    """When the drill was requested."""
    duration_s: float = 0.0
    """The seconds from the start of the drill until the whole cluster had recovered. 0 if it has not ended."""
    summary: str
    """The progress or the result, as a sentence."""
    groups: tuple[DrillDowntimeView, ...] = ()
    """The downtime of each group that the drill interrupted."""


class DrillList(Value, frozen=True, kw_only=True):
    """The recorded drills, newest first."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    drills: tuple[DrillView, ...] = ()
    """The running drill and the past ones, newest first."""
