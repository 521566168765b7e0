"""The views of the cluster and its objects that the API, the CLI and the console show (design §7).

The functions in `control.queries` create these views.
"""

from __future__ import annotations

from typing import Literal

from quorate.model.backup.archive import BackupStatus
from quorate.model.base import Value
from quorate.model.cluster.topology import InterfaceState, NetworkState
from quorate.model.problems import Problem
from quorate.model.resources.names import full_name
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replication import BackupTimes, Lag, ReplicaRole
from quorate.model.resources.workload import DisplayResourceState, GroupState

NodeState = Literal[
    "up", "suspended", "paused", "draining", "stopping", "joining", "down", "being_evicted", "in_quarantine"
]
DesiredState = Literal["online", "offline"]


class Freshness(Value, frozen=True, kw_only=True):
    """How fresh a response is: the revision of the cluster database that it reflects, and its age.

    `age_s` is the time since the responding node last knew that its cache was up to date.
    """

    generation: int
    revision: int
    age_s: float
    answered_by: str


class SettingView(Value, frozen=True, kw_only=True):
    """A property, formatted for display."""

    name: str
    value: PropertyValue
    """Numbers are formatted with their unit, or as a word: `1 h`, `never`."""


class NodeView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a node."""

    number: int
    name: str
    state: NodeState
    since: str = ""
    """The time when the node entered its state, or empty if unknown.

    For a node that is up, this is when the cluster admitted it, even if it has been paused since."""
    coordinator: bool = False
    voter: bool = False
    weight: int = 1
    """1 if the node may have a vote. A node with weight 0 never votes."""
    site: str = ""
    """The site of the node. All nodes without a site count as one site."""
    fault_domain: tuple[str, ...] = ()
    """The rack of the node, and its chassis if it is in one."""
    addresses: dict[str, str] = {}
    fabric_address: str = ""
    api_port: int = 0
    groups: tuple[str, ...] = ()
    incarnation: str = ""
    proof: str = ""
    """The proof that nothing from the node's last incarnation is still running. Empty if the node is not down."""
    attestation: str = ""
    """Who confirmed that the node is powered off, when and why.

    The field is set if the node is down, or is suspected and about to be declared down."""
    suspected: bool = False
    """True if other nodes miss the node's heartbeats. It is declared down unless it clears the suspicion in time."""
    version: str = ""
    release: int
    lowest_release: int
    """The oldest release that the node is compatible with.

    `version` and `release` say what the node runs now or last ran."""
    etcd: str = ""
    """The etcd version that the node's etcd member last ran."""
    installed_etcd: str = ""
    """The etcd version that the member would run if it started now."""
    quarantined_until: str = ""
    """The time when the node's quarantine ends, in UTC. Empty if the node is not in quarantine."""
    failures: int = 0
    """The number of the node's failures that count for a quarantine.

    The newest failure counts, and so do the failures within the hour before it.
    """
    capacity: dict[str, int] = {}
    """The capacity that the node offers to groups, such as memory."""
    free_capacity: dict[str, int] = {}
    """The part of `capacity` that the groups on the node leave free."""
    processes: dict[str, int] = {}
    """The PIDs of the node's processes, by name. Only the responding node shows them."""
    settings: tuple[SettingView, ...] = ()
    """The properties that differ from their defaults, or all of them on request."""


class ReasonView(Value, frozen=True, kw_only=True):
    """A reason in machine-readable form: a message code and its parameters.

    `docs/reference/messages.md` lists the codes and their message templates.
    """

    code: str
    node: str = ""
    """The name of the node that the reason is about, or empty if there is none."""
    subject: str = ""
    detail: str = ""
    text: str
    """The human-readable sentence."""


class FailureCounts(Value, frozen=True, kw_only=True):
    """The number of failures of a resource or group since the counters were last cleared."""

    this_node: int = 0
    """The number of failures on the node that owns the resource now."""
    other_nodes: int = 0


class ResourceView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a resource."""

    id: str
    name: str
    type: str
    group: str
    state: DisplayResourceState
    desired_state: DesiredState
    owner: str = ""
    detail: str = ""
    reported: str = ""
    """What the resource type reported, if it says more than the state.

    `cannot_here` (127): the resource cannot run on this node. `cannot_anywhere` (126): the resource cannot run on any
    node.
    """
    health_check: str = ""
    """The result of the additional health check, as text such as `passes`. Empty if there is no result."""
    restarts: int = 0
    failures: FailureCounts = FailureCounts()
    changed_at: str = ""
    """The time when the resource's owner saw the state change, or empty if unknown."""
    last_failure: str = ""
    failed_at: str = ""
    restart_at: str = ""
    """The time of the next restart, if the resource has failed and is in its restart delay. Otherwise empty."""
    retry_at: str = ""
    """The time of the next attempt to start the resource after all restarts failed.

    `retry_at` is empty if no further attempt will follow.
    """
    start_ms: int = 0
    """How long the last start of the resource took, or 0 if that is not known."""
    stop_ms: int = 0
    """How long the last stop of the resource took, or 0 if that is not known."""
    flags: dict[str, str] = {}
    """Notable conditions of the resource besides its state: each flag with its explanation."""
    depends_on: str = ""
    starts_after: tuple[str, ...] = ()
    possible_owners: tuple[str, ...] = ()
    properties: dict[str, PropertyValue] = {}
    secrets: tuple[str, ...] = ()
    """The names of the resource's secret properties that are set."""
    secrets_missing: tuple[str, ...] = ()
    """The names of secret properties whose values are missing after a restore. An administrator must set them again."""
    common: dict[str, PropertyValue] = {}
    settings: tuple[SettingView, ...] = ()
    """The properties that differ from their defaults, or all of them on request. Lists of resources have none."""

    @property
    def full_name(self) -> str:
        """The unique name including the group, such as `web/address`."""
        return full_name(self.group, self.name)


class ReplicaView(Value, frozen=True, kw_only=True):
    """The replica of a database or disk on one node.

    During a primary election, `role` says whether the replica has reported its position: `answered` or `silent`.
    """

    node: str
    role: ReplicaRole
    lag: Lag | None = None
    """The replication lag, measured up to 5 s ago. None for the primary, and if it is unknown."""
    detail: str = ""
    """Why the replica is stalled, or the progress of its base backup or resync."""
    pending: tuple[str, ...] = ()
    """The changes that take effect only after the replica restarts."""


class ReplicationView(Value, frozen=True, kw_only=True):
    """Shows the replicas of a resource."""

    resource: str
    acknowledged: str
    """Which nodes have a change before it is acknowledged."""
    replicas: tuple[ReplicaView, ...]
    commits_wait: bool = False
    """True if fewer replicas follow the primary than the property `required_standbys` demands."""
    backups: BackupTimes | None = None
    """None if the database makes no backups."""


class CloneInstanceView(Value, frozen=True, kw_only=True):
    """The instance of a cloned group on one node."""

    node: str
    state: GroupState
    detail: str = ""
    """Why no instance is working there, or why the instance should stop."""


class ClonedGroupView(Value, frozen=True, kw_only=True):
    """The per-node instances of a cloned group. `GET /v1/groups/GROUP@NODE` shows a single instance."""

    place: str
    """Where the group runs, as text: `2 of 3 nodes`."""
    working: int
    wanted: int
    """How many instances would run if all nodes were up."""
    nodes: tuple[CloneInstanceView, ...] = ()


_ADDRESS_PROPERTIES = {"ip_address": "address", "ocf:heartbeat:IPaddr2": "ip"}


class GroupView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a group."""

    id: str
    name: str
    state: GroupState
    desired_state: DesiredState
    owner: str = ""
    since: str = ""
    """The time when the group was assigned to this owner, or empty if unknown."""
    moving_to: str = ""
    assignment: int = 0
    cause: str = ""
    reasons: tuple[str, ...] = ()
    reason_data: tuple[ReasonView, ...] = ()
    """The same reasons as data."""
    preferred_owners: tuple[str, ...] = ()
    failback: str = "prevent"
    failures: FailureCounts = FailureCounts()
    """The failures of all resources of the group, added together."""
    failovers: int = 0
    """The number of the group's failovers that count against its failover threshold.

    Only recent failovers that failed resources caused are counted.
    """
    flags: tuple[str, ...] = ()
    """All flags that at least one resource of the group has."""
    resources: tuple[ResourceView, ...] = ()
    replication: ReplicationView | None = None
    """The replicas of the replicated resource, if the group has one."""
    instances: ClonedGroupView | None = None
    """The instances, if the group is cloned. Such a group has no owner, and is online as long as one instance is."""
    properties: dict[str, PropertyValue] = {}
    depends_on: str = ""
    """The groups and group sets that the group waits for."""
    settings: tuple[SettingView, ...] = ()
    """The properties that differ from their defaults, or all of them on request."""

    @property
    def virtual_ips(self) -> tuple[str, ...]:
        """The addresses at which clients reach the group."""
        names = ((one, _ADDRESS_PROPERTIES.get(one.type)) for one in self.resources)
        return tuple(str(one.properties.get(name, "")) for one, name in names if name)


class GroupPlacementOptions(Value, frozen=True, kw_only=True):
    """The nodes on which a group could run now."""

    group: str
    eligible: tuple[str, ...] = ()
    """The nodes that could take the group, best first. The current owner is not included."""
    ineligible: tuple[str, ...] = ()
    """The nodes that are up, but cannot take the group. `GET /v1/groups/NAME/explanation` says why."""


class PlacementOptionsList(Value, frozen=True, kw_only=True):
    """For all groups, the nodes on which they could run now."""

    as_of: Freshness
    groups: tuple[GroupPlacementOptions, ...]


class StoreView(Value, frozen=True, kw_only=True):
    """The quorum status of the cluster database: its voters, and how many more of them may fail."""

    voters: tuple[str, ...] = ()
    voters_up: tuple[str, ...] = ()
    majority: int = 0
    further_losses: int = 0
    """The number of voters that can still be lost before the cluster database stops accepting changes."""
    votes: str = "static"


class InterfaceView(Value, frozen=True, kw_only=True):
    """Shows a network interface: the connection of a node to a network."""

    id: str
    name: str
    node: str
    network: str
    state: InterfaceState
    state_value: int
    adapter: str = ""
    adapter_id: str = ""
    """A stable id of the adapter, derived from its MAC address. Empty if the adapter has none."""
    has_link: bool = True
    """True if the adapter has a link, for example because its cable is plugged in."""
    address: str = ""
    """The IP address at which the other nodes reach this network interface."""
    ipv4_addresses: tuple[str, ...] = ()
    ipv6_addresses: tuple[str, ...] = ()
    description: str = ""
    unreachable: tuple[str, ...] = ()
    """The nodes that are up, but that cannot be reached over this network interface."""


class NetworkView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a network."""

    id: str
    name: str
    description: str
    role: str
    role_value: int
    state: NetworkState
    state_value: int
    metric: int
    """The metric that the cluster uses for this network now."""
    auto_metric: bool
    prefixes: tuple[str, ...]
    ipv4_addresses: tuple[str, ...] = ()
    ipv4_prefix_lengths: tuple[int, ...] = ()
    ipv6_addresses: tuple[str, ...] = ()
    ipv6_prefix_lengths: tuple[int, ...] = ()
    interfaces: tuple[InterfaceView, ...] = ()


class HeartbeatIntervalsView(Value, frozen=True, kw_only=True):
    """The heartbeat timings between nodes in the same subnet, in different subnets, or in different sites."""

    distance: str
    """The distance between the nodes: `same_subnet`, `cross_subnet` (they have no common network) or `cross_site`."""
    heartbeat_ms: int
    threshold: int
    suspicion_ms: int
    pairs: tuple[str, ...] = ()
    """The pairs of nodes with this distance, as `one - other`."""


class LeaseChoice(Value, frozen=True, kw_only=True):
    """A suggested value for the cluster's lease duration (`lease_ms`), with its trade-offs."""

    lease_ms: int
    words: str


class ClusterStatus(Value, frozen=True, kw_only=True):
    """Shows the state of the whole cluster."""

    id: str
    name: str
    address: str = ""
    """The virtual IP of the cluster itself. Empty if it has none."""
    as_of: Freshness
    profile: str
    coordinator: str
    epoch: int
    takeover_bound_s: float
    """The maximum time from the loss of a node until its groups may start elsewhere (design §4).

    Commits to the cluster database and the start of the resources take additional time."""
    heartbeat_ms: int
    """The time between two heartbeats within a subnet.

    `heartbeat_intervals` contains the intervals for the other distances.
    """
    suspicion_ms: int
    heartbeat_intervals: tuple[HeartbeatIntervalsView, ...]
    store: StoreView
    functional_level: int
    highest_release: int
    lowest_release: int
    properties: dict[str, PropertyValue]
    nodes: tuple[NodeView, ...]
    groups: tuple[GroupView, ...]
    networks: tuple[NetworkView, ...] = ()
    backup: BackupStatus | None = None
    """The results of scheduled backups. None if no scheduled backup was ever due."""
    problems: tuple[Problem, ...] = ()
    lease_ms: int = 0
    """How long a node may run resources without renewing its lease."""
    cannot_suspend: dict[str, str] = {}
    """The nodes that kill all their groups when their lease expires, each with the reason."""
    lease_choices: tuple[LeaseChoice, ...] = ()
    """The lease options for a cluster with disks, the recommended one first. Empty once one is chosen."""
    advice: tuple[Problem, ...] = ()
    """Settings that do not suit what the nodes have measured. Unlike problems, they cause no alert."""


class NodeList(Value, frozen=True, kw_only=True):
    """Lists all nodes."""

    as_of: Freshness
    nodes: tuple[NodeView, ...]


class GroupList(Value, frozen=True, kw_only=True):
    """Lists groups, sorted by name."""

    as_of: Freshness
    groups: tuple[GroupView, ...]
    total: int = 0
    """The number of groups that match the request, including those that are not on this page."""


class ResourceList(Value, frozen=True, kw_only=True):
    """Lists resources, sorted by name."""

    as_of: Freshness
    resources: tuple[ResourceView, ...]
    total: int = 0
    """The number of resources that match the request, including those that are not on this page."""


class NetworkList(Value, frozen=True, kw_only=True):
    """Lists all networks, sorted by name."""

    as_of: Freshness
    networks: tuple[NetworkView, ...]


class InterfaceList(Value, frozen=True, kw_only=True):
    """Lists all network interfaces, sorted by network and node."""

    as_of: Freshness
    interfaces: tuple[InterfaceView, ...]


class WhoAmI(Value, frozen=True, kw_only=True):
    """The caller's authenticated name and role, the responding node's status, and the API addresses."""

    name: str
    role: str
    node: str
    as_of: Freshness | None = None
    """The state of the cluster database that the responding node has. Views of the same revision are identical."""
    outdated: Problem | None = None
    """Why all responses of this node are stale. None if the node can reach the cluster database."""
    certificate_expires_s: int = 0
    """The Unix time at which the caller's certificate expires. 0 if the caller is not a user with a certificate."""
    certificate_renews: bool = False
    """True if the caller may renew this certificate."""
    endpoints: tuple[str, ...] = ()
    """The addresses at which the nodes serve the API."""
    servers: tuple[str, ...] = ()
    """The SHA-256 hashes of the nodes' public keys."""
    authority: str = ""
    """The certificates of the node CA in PEM format, against which other programs verify the nodes.

    Empty if the caller is not a user with a certificate."""
    time_s: float = 0.0
    """The node's clock, as Unix time. A client that chooses the ids of its changes uses this time."""
    lease_over: bool = False
    """True if the node has lost its lease, and has therefore stopped its groups."""
