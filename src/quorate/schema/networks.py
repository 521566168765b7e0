"""API requests and responses for networks, and for the paths between nodes."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.schema.objects import Freshness, NodeDistance


class ReceivedHeartbeat(Value, frozen=True, kw_only=True):
    """One of the last heartbeats that a node received from a peer on a network before contact was lost."""

    serial: int
    """The sequence number of the heartbeat. Gaps show lost heartbeats."""
    before_loss_ms: int
    """The time from this heartbeat until the path counted as lost, in ms."""


class HeartbeatPathView(Value, frozen=True, kw_only=True):
    """Statistics of the heartbeats that one node receives from another node on one network."""

    network: str
    """The name of the network that carries the heartbeats."""
    hearer: str
    """The name of the node that receives the heartbeats."""
    sender: str
    """The name of the node that sends them."""
    heard: bool
    """True if heartbeats arrive. False if the path counts as lost."""
    distance: NodeDistance = "same_subnet"
    """Where the two nodes are relative to each other. This selects the heartbeat timings."""
    heartbeat_ms: int = 0
    """The time between two heartbeats of the sender, in ms."""
    silence_limit_ms: int = 0
    """The time without a heartbeat after which the path counts as lost, in ms."""
    measured: bool
    """False if the node `hearer` did not respond.

    Then only `heard` is valid: it shows what that node last wrote to the cluster database."""
    round_trip_us: int = -1
    """The smoothed round-trip time of heartbeats in µs, or -1 if there is no measurement."""
    expected: int = 0
    """The number of heartbeats that should have arrived recently."""
    missing: int = 0
    """How many of the `expected` heartbeats did not arrive."""
    loss: float = 0.0
    """The fraction of the expected heartbeats that did not arrive, from 0 to 1."""
    silent_ms: int = -1
    """The time since the last heartbeat in ms, or -1 if no heartbeat has arrived."""
    history: tuple[ReceivedHeartbeat, ...] = ()
    """The last heartbeats that arrived on the path, if the path is lost."""


class NodeHeartbeatPaths(Value, frozen=True, kw_only=True):
    """One node's statistics of the heartbeats that it receives from each peer on each network."""

    node: int
    """The number of the node that receives the heartbeats."""
    paths: tuple[HeartbeatPathView, ...]
    """One entry for each other node on each network."""


class HeartbeatPathMatrix(Value, frozen=True, kw_only=True):
    """Heartbeat statistics between all nodes that are up, sorted by network, receiver and sender."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    paths: tuple[HeartbeatPathView, ...]
    """One entry for each direction between two nodes on each network."""
