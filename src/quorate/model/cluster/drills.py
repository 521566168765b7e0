"""Records of drills: failures injected on purpose, to verify that the cluster handles them.

`core.drills` decides when a drill may start and when it ends.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value, field

DrillKind = Literal["drain", "crash", "kill", "isolate"]
"""What a drill does.

- *drain*: all groups leave a node, as before a maintenance.
- *crash*: the processes of one resource are killed.
- *kill*: all processes of a node are killed, and the node starts again.
- *isolate*: a node does not reach the other nodes for some seconds.
"""
ScheduledDrillKind = Literal["drain", "kill", "isolate"]
DrillState = Literal["starting", "running", "succeeded", "failed", "interrupted", "refused"]
ACTIVE_DRILL_STATES: Final[frozenset[DrillState]] = frozenset({"starting", "running"})


class DrillDowntime(Value, frozen=True, kw_only=True):
    """A group's downtime during a drill."""

    name: str
    downtime_ms: int = field(name="away_ms")


class Drill(Value, frozen=True, kw_only=True):
    """A failover drill (a deliberately injected failure) and its result. Timestamps are Unix times."""

    id: str
    """The ID of the change that requested the drill."""
    kind: DrillKind
    node: int
    resource: str = ""
    """The id of the resource whose processes are killed. Empty if the drill concerns the whole node."""
    author: str = ""
    requested_s: float
    state: DrillState = "starting"
    stop: bool = False
    """True if a stop of the drill was requested."""
    incarnation: str = ""
    """The incarnation of the node when the drill began."""
    carried_out: bool = False
    """True if the node has begun to kill processes or to isolate itself. It does so only once."""
    began_s: float = 0.0
    ended_s: float = 0.0
    why: str = ""
    """Why the drill was refused, stopped or has failed."""
    groups: tuple[DrillDowntime, ...] = ()
    """The groups that had downtime, the longest first."""
