"""The views of the cluster and its objects that the API, the CLI and the console show (design §7).

The functions in `control.queries` create these views.
"""

from __future__ import annotations

from typing import Annotated, Literal, get_args

from quorate.model.backup.archive import BackupStatus
from quorate.model.base import Value
from quorate.model.cluster.membership import StopProof
from quorate.model.cluster.nodes import ProfileName
from quorate.model.cluster.topology import InterfaceState, NetworkRole, NetworkState
from quorate.model.formats import TimestampOrEmpty, UnixTime, WholeUnixTime, one_of
from quorate.model.problems import Problem
from quorate.model.resources.names import full_name
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replication import BackupTimes, Lag, ReplicaRole
from quorate.model.resources.virtual_ips import VIRTUAL_IP_PROPERTIES
from quorate.model.resources.workload import DisplayResourceState, GroupState
from quorate.model.security.users import RoleName
from quorate.schema.rolling_update import RollingUpdateView

NodeDistance = Literal["same_subnet", "cross_subnet", "cross_site"]
NodeState = Literal[
    "up", "suspended", "paused", "draining", "stopping", "joining", "down", "being_evicted", "in_quarantine"
]
DesiredState = Literal["online", "offline"]


class Freshness(Value, frozen=True, kw_only=True):
    """How fresh a response is: the revision of the cluster database that it reflects, and its age."""

    generation: int
    """Increases when the cluster database is restored or created again. Compare it before `revision`."""
    revision: int
    """The revision of the cluster database. It increases with every write."""
    age_s: float
    """The seconds since the responding node last knew that its cache was up to date."""
    answered_by: str
    """The name of the responding node."""


class SettingView(Value, frozen=True, kw_only=True):
    """A property, formatted for display."""

    name: str
    """The name of the property. `NAME@NODE` is its value for one node."""
    value: PropertyValue
    """Numbers are formatted with their unit, or as a word: `1 h`, `never`."""


class NodeView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a node."""

    number: int
    """The number of the node, which is its id. It is never used again after an eviction."""
    name: str
    """The name, unique among nodes."""
    state: NodeState
    """`paused`: the node takes no new groups. `draining`: its groups are leaving. `suspended`: it waits for a new
    lease. `joining`: it waits to be admitted. `in_quarantine`: it failed too often, and is not admitted for some
    time."""
    since: TimestampOrEmpty = ""
    """The time when the node entered its state, or empty if unknown.

    For a node that is up, this is when the cluster admitted it, even if it has been paused since."""
    coordinator: bool = False
    """True if this node chooses the owners of groups now."""
    voter: bool = False
    """True if the node has a vote in the quorum now."""
    weight: int = 1
    """1 if the node may have a vote. A node with weight 0 never votes."""
    site: str = ""
    """The site of the node. All nodes without a site count as one site."""
    fault_domain: tuple[str, ...] = ()
    """The rack of the node, and its chassis if it is in one."""
    addresses: dict[str, str] = {}
    """The node's IP address on each network, by network name."""
    fabric_address: str = ""
    """The extra IP address at which the node's etcd member is reachable over any cluster network."""
    api_port: int = 0
    """The TCP port of the node's REST API."""
    groups: tuple[str, ...] = ()
    """The names of the groups that the node owns, including offline ones."""
    incarnation: str = ""
    """The id of the node's current or last membership. It changes when the node rejoins. Empty if it was never up."""
    boot_id: str = ""
    """An id that changes when the node's machine reboots. Empty if the node was never up."""
    proof: StopProof = ""
    """The proof that nothing from the node's last incarnation is still running. Empty if the node is not down."""
    attestation: str = ""
    """Who confirmed that the node is powered off, when and why.

    The field is set if the node is down, or is suspected and about to be declared down."""
    suspected: bool = False
    """True if other nodes miss the node's heartbeats. It is declared down unless it clears the suspicion in time."""
    version: str = ""
    """The version of Quorate that the node runs or last ran, such as `1.1.0`. Empty if unknown."""
    release: int
    """The release of that version: a number that increases when records or messages between nodes change."""
    lowest_release: int
    """The oldest release that the node is compatible with."""
    etcd: str = ""
    """The etcd version that the node's etcd member last ran."""
    installed_etcd: str = ""
    """The etcd version that the member would run if it started now."""
    quarantined_until: TimestampOrEmpty = ""
    """The time when the node's quarantine ends, in UTC. Empty if the node is not in quarantine."""
    failures: int = 0
    """The number of the node's failures that count for a quarantine.

    The newest failure counts, and so do the failures within the hour before it.
    """
    maintenance_until_s: UnixTime | None = None
    """When the maintenance of this node ends or has expired. 0: it has no limit. None: there is none."""
    blocks_failover: bool = False
    """True if the node is down, and groups wait until it is fenced or confirmed to be off."""
    awaits_fencing: bool = False
    """True if the node is unreachable, and may still run its groups. Their states are the last reported ones."""
    has_fence_device: bool = False
    """True if a tested fence device can power off the node."""
    capacity: dict[str, int] = {}
    """The capacity that the node offers to groups, such as memory."""
    free_capacity: dict[str, int] = {}
    """The part of `capacity` that the groups on the node leave free."""
    processes: dict[str, int] = {}
    """The PIDs of the node's processes, by name. Only the responding node shows them."""
    settings: tuple[SettingView, ...] = ()
    """The properties that differ from their defaults, or all of them on request."""


class ReasonView(Value, frozen=True, kw_only=True):
    """A reason in machine-readable form. The manual's page of messages lists the codes and their templates."""

    code: str
    """The stable identifier of the reason, which selects the template of `text`."""
    node: str = ""
    """The name of the node that the reason is about, or empty if there is none."""
    subject: str = ""
    """The first parameter of the sentence, often the name of an object. Its meaning depends on `code`."""
    detail: str = ""
    """The second parameter of the sentence. Its meaning depends on `code`. Empty if unused."""
    text: str
    """The human-readable sentence."""


class FailureCounts(Value, frozen=True, kw_only=True):
    """The number of failures of a resource or group since the counters were last cleared."""

    this_node: int = 0
    """The number of failures on the node that owns the resource now."""
    other_nodes: int = 0
    """The sum of the failures on all other nodes."""


class ResourceView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a resource."""

    id: str
    """The id of the resource, which a rename does not change."""
    name: str
    """The name, unique within the group. The full name is `GROUP/NAME`."""
    type: str
    """The name of the resource type, such as `ip_address` or `systemd:nginx`."""
    group: str
    """The name of the group that contains the resource."""
    state: DisplayResourceState
    """`suspended`: its programs are frozen, because the owner has no lease. `unable_to_stop`: it should be offline, but
    parts of it can still run."""
    desired_state: DesiredState
    """The state that administrators have requested, for the resource or for its group."""
    owner: str = ""
    """The name of the node that owns the resource's group. Empty if there is none."""
    detail: str = ""
    """What the owner reports besides the state, such as the error of a failed resource. Often empty."""
    reported: Annotated[str, one_of("", "cannot_here", "cannot_anywhere")] = ""
    """What the resource type reported, if it says more than the state.

    `cannot_here` (127): the resource cannot run on this node. `cannot_anywhere` (126): the resource cannot run on any
    node.
    """
    health_check: str = ""
    """The result of the additional health check, as text such as `passes`. Empty if there is no result."""
    restarts: int = 0
    """The number of restarts on the owner within the restart period, without one that is still pending."""
    failures: FailureCounts = FailureCounts()
    """The number of failures since the counters were last cleared."""
    changed_at: TimestampOrEmpty = ""
    """The time when the resource's owner saw the state change, or empty if unknown."""
    last_failure: str = ""
    """The error of the most recent failure. Empty if none is recorded."""
    failed_at: TimestampOrEmpty = ""
    """When the most recent failure happened. Empty if none is recorded."""
    restart_at: TimestampOrEmpty = ""
    """The time of the next restart, if the resource has failed and is in its restart delay. Otherwise empty."""
    retry_at: TimestampOrEmpty = ""
    """The time of the next attempt to start the resource after all restarts failed.

    `retry_at` is empty if no further attempt will follow.
    """
    start_ms: int = 0
    """How long the last start of the resource took, in milliseconds. 0 if unknown."""
    stop_ms: int = 0
    """How long the last stop of the resource took, in milliseconds. 0 if unknown."""
    flags: dict[str, str] = {}
    """Notable conditions of the resource besides its state: each flag with its explanation."""
    maintenance_until_s: UnixTime | None = None
    """When the maintenance of this resource ends or has expired. 0: it has no limit. None: there is none."""
    depends_on: str = ""
    """What the resource depends on, as an expression of names with `and` and `or`. Empty if it depends on nothing."""
    starts_after: tuple[str, ...] = ()
    """The names of the resources that start before this one and stop after it, without being dependencies."""
    possible_owners: tuple[str, ...] = ()
    """The names of the nodes that may run the resource. Empty means all nodes."""
    properties: dict[str, PropertyValue] = {}
    """The stored type-specific properties, without secrets. A key `NAME@NODE` has the value for one node."""
    secrets: tuple[str, ...] = ()
    """The names of the resource's secret properties that are set."""
    secrets_missing: tuple[str, ...] = ()
    """The names of secret properties whose values are missing after a restore. An administrator must set them again."""
    common: dict[str, PropertyValue] = {}
    """The values of the properties that every resource has, such as timeouts and the restart policy."""
    settings: tuple[SettingView, ...] = ()
    """The properties that differ from their defaults, or all of them on request. Lists of resources have none."""

    @property
    def full_name(self) -> str:
        """The unique name including the group, such as `web/address`."""
        return full_name(self.group, self.name)


class ReplicaView(Value, frozen=True, kw_only=True):
    """The replica of a database or disk on one node."""

    node: str
    """The name of the node that has the replica."""
    role: ReplicaRole
    """`complete`: in sync with the primary. `asynchronous`: no commit waits for it. `catching_up`, `stalled`: it has a
    full data set, but is behind. `incomplete`: it must be rebuilt. `diverged`: it may have changes that the primary
    lacks, and is rebuilt only on request. `answered`, `silent`: during a primary election, it has or has not reported
    its position."""
    lag: Lag | None = None
    """The replication lag, measured up to 5 s ago. None for the primary, and if it is unknown."""
    detail: str = ""
    """Why the replica is stalled, or the progress of its base backup or resync."""
    pending: tuple[str, ...] = ()
    """The changes that take effect only after the replica restarts."""


class ReplicationView(Value, frozen=True, kw_only=True):
    """Shows the replicas of a resource."""

    resource: str
    """The name of the replicated resource."""
    acknowledged: str
    """Which nodes have a change before it is acknowledged."""
    replicas: tuple[ReplicaView, ...]
    """The replica on each node, including the primary."""
    commits_wait: bool = False
    """True if fewer replicas follow the primary than the property `required_standbys` demands."""
    backups: BackupTimes | None = None
    """None if the database makes no backups."""


class CloneInstanceView(Value, frozen=True, kw_only=True):
    """The instance of a cloned group on one node."""

    node: str
    """The name of the node."""
    state: GroupState
    """The state of the instance. `offline` if the node has none."""
    detail: str = ""
    """Why no instance is working there, or why the instance should stop."""


class ClonedGroupView(Value, frozen=True, kw_only=True):
    """The per-node instances of a cloned group. `GET /v1/groups/GROUP@NODE` shows a single instance."""

    place: str
    """Where the group runs, as text: `2 of 3 nodes`."""
    working: int
    """How many instances are working now."""
    wanted: int
    """How many instances would run if all nodes were up."""
    nodes: tuple[CloneInstanceView, ...] = ()
    """The instance on each node, or why the node has none."""


class GroupView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a group."""

    id: str
    """The id of the group, which a rename does not change."""
    name: str
    """The name, unique among groups."""
    state: GroupState
    """The state that follows from the group's resources. `on_hold`: it should be online, but no node can take it, or a
    setting forbids its start. `suspended`: its programs are frozen, because the owner has no lease."""
    desired_state: DesiredState
    """The state that an administrator has requested."""
    owner: str = ""
    """The name of the node that the group is assigned to, also while it is offline. Empty if it has none."""
    since: TimestampOrEmpty = ""
    """The time when the group was assigned to this owner, or empty if unknown."""
    moving_to: str = ""
    """The name of the node to which the group is moving. Empty if it is not moving."""
    can_cancel_move: bool = False
    """True if a requested move is queued, or is still stopping the group."""
    maintenance_until_s: UnixTime | None = None
    """When the maintenance of this group ends or has expired. 0: it has no limit. None: there is none."""
    assignment: int = 0
    """The number of the group's assignment, which increases with each new one and serves as a fencing token. 0 if there
    is none."""
    cause: str = ""
    """What caused the assignment, as text. Empty if there is no assignment."""
    reasons: tuple[str, ...] = ()
    """Why the cluster chose this owner, as sentences."""
    reason_data: tuple[ReasonView, ...] = ()
    """The same reasons as data."""
    preferred_owners: tuple[str, ...] = ()
    """The names of the nodes that the group prefers, the most preferred first. Empty means no preference."""
    failback: Literal["prevent", "immediate"] = "prevent"
    """`immediate` if the group returns to a preferred owner that is available again, within its failback window if it
    has one. `prevent` if it stays."""
    failures: FailureCounts = FailureCounts()
    """The failures of all resources of the group, added together."""
    failovers: int = 0
    """The number of the group's failovers that count against its failover threshold.

    Only recent failovers that failed resources caused are counted.
    """
    flags: tuple[str, ...] = ()
    """All flags that at least one resource of the group has."""
    resources: tuple[ResourceView, ...] = ()
    """The resources of the group, sorted by name."""
    replication: ReplicationView | None = None
    """The replicas of the replicated resource, if the group has one."""
    instances: ClonedGroupView | None = None
    """The instances, if the group is cloned. Such a group has no owner, and is online as long as one instance is."""
    properties: dict[str, PropertyValue] = {}
    """The values of all settable properties by name, including defaults."""
    depends_on: str = ""
    """The groups and group sets that the group waits for."""
    settings: tuple[SettingView, ...] = ()
    """The properties that differ from their defaults, or all of them on request."""

    @property
    def virtual_ips(self) -> tuple[str, ...]:
        """The addresses at which clients reach the group."""
        names = ((one, VIRTUAL_IP_PROPERTIES.get(one.type)) for one in self.resources)
        return tuple(str(one.properties.get(name, "")) for one, name in names if name)


class GroupPlacementOptions(Value, frozen=True, kw_only=True):
    """The nodes on which a group could run now."""

    group: str
    """The name of the group."""
    eligible: tuple[str, ...] = ()
    """The nodes that could take the group, best first. The current owner is not included."""
    ineligible: tuple[str, ...] = ()
    """The nodes that are up, but cannot take the group. `GET /v1/groups/NAME/explanation` says why."""


class PlacementOptionsList(Value, frozen=True, kw_only=True):
    """For all groups, the nodes on which they could run now."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    groups: tuple[GroupPlacementOptions, ...]
    """One entry for each group, sorted by name."""


class StoreView(Value, frozen=True, kw_only=True):
    """The quorum status of the cluster database: its voters, and how many more of them may fail."""

    voters: tuple[str, ...] = ()
    """The names of all voters: nodes, and the quorum resource or witness if it votes."""
    voters_up: tuple[str, ...] = ()
    """The names of the voters that are up."""
    majority: int = 0
    """The number of voters that must be up for quorum."""
    further_losses: int = 0
    """The number of voters that can still be lost before the cluster database stops accepting changes."""
    votes: Literal["static", "dynamic"] = "static"
    """`dynamic` if the cluster adjusts the votes when nodes leave and return."""
    is_fenced_pair: bool = False
    """True if one of two nodes can continue alone after it has fenced the other."""
    keeps_running: tuple[str, ...] = ()
    """The nodes that are up, and would keep their groups running without a majority."""


class InterfaceView(Value, frozen=True, kw_only=True):
    """Shows a network interface: the connection of a node to a network."""

    id: str
    """A UUID that is derived from the network and the node."""
    name: str
    """The name for commands and paths, such as `node1 - eth0`."""
    node: str
    """The name of the node that has the interface."""
    network: str
    """The name of the network that the interface connects to."""
    state: InterfaceState
    """Whether the node can communicate with other nodes over this interface."""
    state_value: int
    """`state` as the number that WSFC uses: -1 unknown, 0 unavailable, 1 failed, 2 unreachable, 3 up."""
    adapter: str = ""
    """The kernel's name of the network adapter, such as `eth0`. Empty if the node has not reported one."""
    adapter_id: str = ""
    """A stable id of the adapter, derived from its MAC address. Empty if the adapter has none."""
    has_link: bool = True
    """True if the adapter has a link, for example because its cable is plugged in."""
    address: str = ""
    """The IP address at which the other nodes reach this network interface."""
    ipv4_addresses: tuple[str, ...] = ()
    """The IPv4 addresses of the adapter, without prefix lengths."""
    ipv6_addresses: tuple[str, ...] = ()
    """The IPv6 addresses of the adapter, without prefix lengths."""
    description: str = ""
    """Free text for administrators."""
    unreachable: tuple[str, ...] = ()
    """The nodes that are up, but that cannot be reached over this network interface."""


class NetworkView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a network."""

    id: str
    """The id of the network, which a rename does not change."""
    name: str
    """The name, unique among networks."""
    description: str
    """Free text for administrators."""
    role: NetworkRole
    """What the network carries: traffic between nodes (`cluster`), virtual IPs (`client`), `both` or `none`."""
    role_value: int
    """`role` as the number that WSFC uses: 0 none, 1 cluster, 2 client, 3 both."""
    state: NetworkState
    """The state that follows from the interfaces. `partitioned` means that only some nodes reach each other."""
    state_value: int
    """`state` as the number that WSFC uses: -1 unknown, 0 unavailable, 1 down, 2 partitioned, 3 up."""
    metric: int
    """The metric that the cluster uses for this network now."""
    auto_metric: bool
    """True if the cluster chooses `metric`. False if an administrator has set it."""
    prefixes: tuple[str, ...]
    """The subnets of the network in CIDR notation, such as `192.0.2.0/24`."""
    ipv4_addresses: tuple[str, ...] = ()
    """The network addresses of the IPv4 subnets in `prefixes`."""
    ipv4_prefix_lengths: tuple[int, ...] = ()
    """The prefix length for each entry of `ipv4_addresses`."""
    ipv6_addresses: tuple[str, ...] = ()
    """The network addresses of the IPv6 subnets in `prefixes`."""
    ipv6_prefix_lengths: tuple[int, ...] = ()
    """The prefix length for each entry of `ipv6_addresses`."""
    interfaces: tuple[InterfaceView, ...] = ()
    """The interfaces of the nodes that are connected to this network."""


class HeartbeatIntervalsView(Value, frozen=True, kw_only=True):
    """The heartbeat timings between nodes in the same subnet, in different subnets, or in different sites."""

    distance: NodeDistance
    """Where the nodes are relative to each other. `cross_subnet` means that they have no common network."""
    heartbeat_ms: int
    """The time between two heartbeats, in milliseconds."""
    threshold: int
    """The number of missed heartbeats after which a node is suspected."""
    suspicion_ms: int
    """The milliseconds without a heartbeat after which a node is suspected."""
    pairs: tuple[str, ...] = ()
    """The pairs of nodes with this distance, as `one - other`."""


class LeaseChoice(Value, frozen=True, kw_only=True):
    """A suggested value for the cluster's lease duration (`lease_ms`), with its trade-offs."""

    lease_ms: int
    """The suggested duration of the lease, in milliseconds."""
    words: str
    """The choice as text, with its effect and the time that a takeover would need."""


class ClusterStatus(Value, frozen=True, kw_only=True):
    """Shows the state of the whole cluster."""

    id: str
    """The id that the cluster got when it was created. A rename does not change it."""
    name: str
    """The name that administrators gave the cluster."""
    address: str = ""
    """The virtual IP of the cluster itself. Empty if it has none."""
    as_of: Freshness
    """The revision and the age of the data in this response."""
    profile: ProfileName
    """The set of timings for heartbeats, leases and the cluster database."""
    coordinator: str
    """The name of the node that chooses the owners of groups. Empty if there is none."""
    epoch: int
    """A number that increases with each new coordinator."""
    takeover_bound_s: float
    """The maximum seconds from the loss of a node until its groups may start elsewhere (design §4). Commits to the
    cluster database and the start of the resources take additional time."""
    heartbeat_ms: int
    """The milliseconds between two heartbeats within a subnet. `heartbeat_intervals` has the other distances."""
    suspicion_ms: int
    """The milliseconds without a heartbeat after which a node in the same subnet is suspected."""
    heartbeat_intervals: tuple[HeartbeatIntervalsView, ...]
    """The heartbeat timings within a subnet, across subnets and across sites."""
    store: StoreView
    """The voters of the cluster database, and how many more may fail."""
    functional_level: int
    """The newest release whose records the cluster may write. It can be raised, but never lowered."""
    highest_release: int
    """The newest release that all active nodes support. 0 if no node is active."""
    lowest_release: int
    """The oldest release that all active nodes are compatible with. 0 if no node is active."""
    properties: dict[str, PropertyValue]
    """The values of the cluster's settable properties by name, including defaults."""
    nodes: tuple[NodeView, ...]
    """All nodes, sorted by number."""
    groups: tuple[GroupView, ...]
    """All groups with their resources, sorted by name."""
    networks: tuple[NetworkView, ...] = ()
    """All networks with their interfaces, sorted by name."""
    backup: BackupStatus | None = None
    """The results of scheduled backups. None if no scheduled backup was ever due."""
    problems: tuple[Problem, ...] = ()
    """What is wrong or at risk now, errors first. Empty if the cluster is healthy."""
    rolling_update: RollingUpdateView | None = None
    """The rolling update that is open, if any."""
    lease_ms: int = 0
    """How long a node may run resources without renewing its lease, in milliseconds."""
    cannot_suspend: dict[str, str] = {}
    """The nodes that kill all their groups when their lease expires, each with the reason."""
    lease_choices: tuple[LeaseChoice, ...] = ()
    """The lease options for a cluster with disks, the recommended one first. Empty once one is chosen."""
    advice: tuple[Problem, ...] = ()
    """Settings that do not suit what the nodes have measured. Unlike problems, they cause no alert."""


class NodeList(Value, frozen=True, kw_only=True):
    """Lists all nodes."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    nodes: tuple[NodeView, ...]
    """The nodes, sorted by number. Nodes that are down are included."""


class GroupList(Value, frozen=True, kw_only=True):
    """Lists groups, sorted by name."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    groups: tuple[GroupView, ...]
    """The groups on this page, each with its resources."""
    total: int = 0
    """The number of groups that match the request, including those that are not on this page."""


class ResourceList(Value, frozen=True, kw_only=True):
    """Lists resources, sorted by name."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    resources: tuple[ResourceView, ...]
    """The resources on this page, of all groups."""
    total: int = 0
    """The number of resources that match the request, including those that are not on this page."""


class NetworkList(Value, frozen=True, kw_only=True):
    """Lists all networks, sorted by name."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    networks: tuple[NetworkView, ...]
    """The networks, each with its interfaces."""


class InterfaceList(Value, frozen=True, kw_only=True):
    """Lists all network interfaces, sorted by network and node."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    interfaces: tuple[InterfaceView, ...]
    """One entry for each connection of a node to a network."""


class WhoAmI(Value, frozen=True, kw_only=True):
    """The caller's authenticated name and role, the responding node's status, and the API addresses."""

    name: str
    """The caller's name, which the history records as the author of changes."""
    role: Annotated[str, one_of(*get_args(RoleName))]
    """What the caller may do. Each role includes the lower ones."""
    node: str
    """The name of the responding node."""
    as_of: Freshness | None = None
    """The state of the cluster database that the responding node has. Views of the same revision are identical."""
    outdated: Problem | None = None
    """Why all responses of this node are stale. None if the node can reach the cluster database."""
    certificate_expires_s: WholeUnixTime = 0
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
    time_s: UnixTime = 0.0
    """The node's clock, as Unix time. A client that chooses the ids of its changes uses this time."""
    lease_over: bool = False
    """True if the node has lost its lease, and has therefore stopped its groups."""
