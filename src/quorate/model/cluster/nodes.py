"""The configuration (spec) and desired state (intent) of nodes and of the cluster.

`model.common_properties` describes the settable fields (design §5).
"""

from __future__ import annotations

import ipaddress
from typing import Annotated, Literal, get_args

from quorate.model.base import Value, field
from quorate.model.cluster.drills import ScheduledDrillKind
from quorate.model.cluster.topology import NetworkRole
from quorate.model.formats import Timestamp, TimestampOrEmpty, UnixTime, one_of
from quorate.model.resources.maintenance import Maintenance


class NodeSpec(Value, frozen=True, kw_only=True):
    """The specification of a node, with its addresses."""

    node: int
    """The number of the node, which is its id. It is never used again after an eviction."""
    name: str
    """The name, unique among nodes."""
    addresses: dict[str, str] = {}
    """The address on each network, by the name of the network."""
    fabric_address: str = ""
    """The extra IP address at which the node's etcd member is reachable over any cluster network."""
    public_key: str = ""
    """The SHA-256 of the public key in the node's certificate, in hexadecimal. The other nodes identify the node by
    this value."""
    votes: int = 1
    """1 if the node has a vote in the quorum now, otherwise 0."""
    vote_pending: bool = False
    """True while the node is becoming an etcd voter. Meanwhile every majority must hold with and without this vote
    (design §4, rule 4)."""
    weight: int = 1
    description: str = ""
    site: str = ""
    fault_domain: tuple[str, ...] = ()
    labels: tuple[str, ...] = ()
    capacity: dict[str, int] = {}
    """The capacity that the node offers to groups, by name. A missing name means 0."""
    api_port: int = 7400
    """The TCP port of the node's REST API."""
    heartbeat_port: int = 7401
    """The UDP port on which the node receives heartbeats."""
    client_port: int = 7402
    """The TCP port on which the node's etcd member serves clients."""
    peer_port: int = 7403
    """The TCP port on which the node's etcd member talks to the other members."""
    awaits_machine: bool = False
    """True if the node replaces an evicted one, and its new machine has not joined yet."""
    tested_fence_devices: tuple[str, ...] | None = None
    """After a change of machine: the only fence devices that count for this node, as `NAME:DIGEST`. None: all."""

    @property
    def client_url(self) -> str:
        """Return the client URL of this node's etcd member."""
        return f"https://{self.fabric_address}:{self.client_port}"

    @property
    def peer_url(self) -> str:
        """Return the peer URL of this node's etcd member."""
        return f"https://{self.fabric_address}:{self.peer_port}"

    @property
    def quorum_client_port(self) -> int:
        """The client port of the extra tiebreaker etcd member, when this node hosts it (7412 by default)."""
        return self.client_port + 10

    @property
    def quorum_peer_port(self) -> int:
        """The peer port of the extra tiebreaker etcd member, when this node hosts it (7413 by default)."""
        return self.peer_port + 10


class EvictionRequest(Value, frozen=True, kw_only=True):
    """A request to remove a node from the cluster permanently."""

    id: str
    author: str = ""
    reason: str = ""
    force: bool = False
    """If true, groups that no other node can run are taken offline. If false, such groups delay the eviction."""
    successor: int = 0
    """The number of the new node that inherits the node's name, properties and references. 0 if there is none."""


class EvictedNode(Value, frozen=True, kw_only=True):
    """The record of an evicted node. It tells a machine that comes back later about its eviction."""

    node: int
    """The number that the node had. It is never used again."""
    name: str
    """The name that the node had. A new node may take it."""
    at: Timestamp
    """When the node was removed."""
    at_s: UnixTime
    """The Unix time of the eviction. Used for the join delay after an eviction, never for
    leases."""
    author: str = ""
    """Who requested the eviction."""
    reason: str = ""
    """The reason that `author` gave. Empty if there is none."""
    public_key: str = ""
    """SHA-256 of the node's public key, which identifies the evicted machine if it requests the shared keys."""
    peer: str = ""
    """The peer address of the node's etcd member. An unknown member that appears there later is removed too."""


class UpgradeRequest(Value, frozen=True, kw_only=True):
    """A request to upgrade a node's software in place, while its groups keep running."""

    id: str
    incarnation: str
    """The incarnation that the request applies to. A restarted node runs the installed version anyway."""
    turn: int = 0
    """The store revision at which the request was decided. It orders the requests."""


class NodeIntent(Value, frozen=True, kw_only=True):
    """The desired state of a node: administrators' requests to pause, drain, stop, upgrade or evict it."""

    paused: bool = False
    drain: str = ""
    """The id of the requested drain. Empty if no drain was requested."""
    drain_target: int = 0
    stopping: bool = False
    """True while the node is being stopped: its groups move away first. The node clears this value when it starts
    again."""
    restarting: bool = False
    """True if the node must start again after this stop."""
    rebuild: str = ""
    """ID of the request to rebuild the node's etcd member. The node clears it after archiving the old data
    directory."""
    upgrade: UpgradeRequest | None = None
    """The latest request to upgrade to the installed version."""
    eviction: EvictionRequest | None = None
    """The request to remove the node permanently, after its groups have moved away."""
    requested_at_s: float = 0.0
    """The wall time of the latest request to pause, drain, stop or evict the node, in seconds. Informational only."""
    drained_groups: tuple[str, ...] = ()
    """The ids of the groups that were online on the node when the drain began."""
    failback_after_drain: str = ""
    """ID of the request for an immediate failback to this node after a drain."""
    maintenance: Maintenance | None = None

    def resumed(self, *, failback: str = "") -> NodeIntent:
        """Return the intent without a pause, drain or eviction. `failback` is the id of a request for one."""
        return NodeIntent(
            maintenance=self.maintenance,
            requested_at_s=self.requested_at_s,
            failback_after_drain=failback,
            upgrade=self.upgrade,
        )


class RebuildHold(Value, frozen=True, kw_only=True):
    """Holds back a cluster that was rebuilt from a backup, because the original may still run."""

    machines: tuple[str, ...]
    """The names and addresses of the original's nodes, such as `n1 (10.77.1.1)`."""


class ClusterIntent(Value, frozen=True, kw_only=True):
    """The desired state of the whole cluster: whether it is in maintenance mode, or held back after a rebuild."""

    maintenance: Maintenance | None = None
    keep_running: bool = False
    """True if, during `maintenance`, all nodes keep their groups running without a majority, and none is fenced."""
    rebuild_hold: RebuildHold | None = None


class DestroyClusterRequest(Value, frozen=True, kw_only=True):
    """A request to destroy the cluster permanently."""

    id: str
    """The UUID of the request."""
    author: str = ""
    """Who requested the destruction."""
    reason: str = ""
    """The reason that `author` gave. Empty if there is none."""
    at: TimestampOrEmpty = ""
    """When the destruction was requested."""


ProfileName = Literal["default", "fast", "wide"]
"""The name of a set of timings (`core.authority.timings`)."""


class ClusterSpec(Value, frozen=True, kw_only=True):
    """The cluster-wide configuration (the settable properties are described in `common_properties.cluster`)."""

    name: str
    """The name that administrators gave the cluster."""
    id: str
    """The id that the cluster got when it was created. A rename does not change it."""
    description: str = ""
    profile: ProfileName = "default"
    settled_profile: Annotated[str, one_of("", *get_args(ProfileName))] = ""
    """The previous `profile`, until all etcd members have adopted the new one. Then both are equal
    (`core.timings.member_timings`)."""
    lease_ms: int = 0
    without_majority: Literal["suspend", "keep_running"] = "suspend"
    networks: dict[str, str] = {}
    """The subnet of each network between the nodes, by name. Every node must have an address in every subnet."""
    client_networks: dict[str, str] = {}
    """The subnet of each client-only network, by name."""
    default_network_role: NetworkRole = "both"
    same_subnet_delay_ms: int = 0
    same_subnet_threshold: int = 0
    cross_subnet_delay_ms: int = 0
    cross_subnet_threshold: int = 0
    cross_site_delay_ms: int = 0
    cross_site_threshold: int = 0
    route_history_length: int = 10
    fabric_prefix: str = ""
    """The subnet from which the nodes get their fabric addresses."""
    next_node: int = 2
    """The number of the next new node. Node numbers are never used again."""
    functional_level: int = 2
    """The newest release whose records may be written to the store. It can be raised, but never lowered."""
    destroyed: DestroyClusterRequest | None = None
    """The request to destroy the cluster. After this request, every node stops and archives its data."""
    add_evict_delay_s: int = 60
    quarantine_threshold: int = 3
    quarantine_duration_s: int = 7200
    cluster_enforced_anti_affinity: bool = False
    preferred_site: str = ""
    cluster_group_wait_delay_s: int = 120
    group_dependency_timeout_s: int = 600
    priority_stagger_s: int = 30
    start_limit: int = 0
    drain_limit: int = 0
    minimum_preemptor_priority: int = 1
    minimum_never_preempt_priority: int = 3000
    ignore_persistent_state_on_startup: bool = False
    time_zone: str = ""
    expulsion_limit: int = 10
    expulsion_period_s: int = 600
    failover_resumed_at_s: UnixTime = 0.0
    """The wall time at which an operator resumed failover. Nodes that were declared down before this time do not count
    for `expulsion_limit`."""
    history_keep_days: int = 365
    history_keep_number: int = 10_000
    token_keep_days: int = 30
    token_keep_number: int = 100
    drill_interval_days: int = 0
    drill_hour: int = 3
    drill_kind: ScheduledDrillKind = "drain"
    backup_interval_min: int = 0
    backup_directory: str = field(default="", name="backup_folder")
    backup_keep: int = 14
    checkpoint_limit_kib: int = 1024
    log_level: int = 3
    type_defaults: tuple[str, ...] = ()
    """The timeouts and check intervals that are set for resource types, each as `TYPE.PROPERTY=MILLISECONDS`."""

    def fabric_address(self, node: int) -> str:
        """Return the fabric address for a node number; "" if the cluster has no fabric, or if its prefix is full."""
        prefix = ipaddress.ip_network(self.fabric_prefix) if self.fabric_prefix else None
        return str(prefix[node]) if prefix is not None and node < prefix.num_addresses - 1 else ""
