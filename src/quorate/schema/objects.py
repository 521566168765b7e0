"""Defines how the API, the command line and the console show the cluster and its objects (design §7).

The functions in `control.queries` create these views.
"""

from __future__ import annotations

from typing import Literal

from quorate.model.backup.archive import BackupStatus
from quorate.model.base import Value
from quorate.model.problems import Problem
from quorate.model.resources.names import full_name
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replication import BackupTimes, Lag, ReplicaRole
from quorate.model.resources.workload import GroupState, ShownResourceState
from quorate.model.topology import InterfaceState, NetworkState

NodeState = Literal[
    "up", "suspended", "paused", "draining", "stopping", "joining", "down", "being_evicted", "in_quarantine"
]
DesiredState = Literal["online", "offline"]


class AsOf(Value, frozen=True, kw_only=True):
    """Tells which state of the database an answer shows.

    `age_s` is the time since the answering node last knew that its replica was complete.
    """

    generation: int
    revision: int
    age_s: float
    answered_by: str


class SettingView(Value, frozen=True, kw_only=True):
    """Shows a property for people."""

    name: str
    value: PropertyValue
    """A number is a text with its unit, or a word: `1 h`, `never`."""


class NodeView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a node."""

    number: int
    name: str
    state: NodeState
    since: str = ""
    """The time when the node got into its state, or an empty text if that time is not known.

    For a node that is up, this is the time when the cluster admitted the node, even if it was paused since then.
    """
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
    """The proof that nothing runs any more from the node's last incarnation.

    The text is empty if the node is not down.
    """
    attestation: str = ""
    """Tells who confirmed that the node is off, when and why.

    The field is set if the node is down, or if the node is suspected and is about to be declared down.
    """
    suspected: bool = False
    """True if other nodes do not hear the node. The node is declared down unless it clears the suspicion in time."""
    version: str = ""
    release: int
    lowest_release: int
    """The oldest release that the node can work together with.

    `version` and `release` tell what the node runs now or last ran.
    """
    etcd: str = ""
    """The version of etcd with which the node's member of the database last ran."""
    installed_etcd: str = ""
    """The version with which the member would start now."""
    quarantined_until: str = ""
    """The time when the node's quarantine ends, in UTC, or an empty text if the node is not in quarantine."""
    failures: int = 0
    """The number of the node's failures that count for a quarantine.

    The newest failure counts, and so do the failures within the hour before it.
    """
    capacity: dict[str, int] = {}
    """The capacity that the node offers to groups, such as memory."""
    free_capacity: dict[str, int] = {}
    """The part of `capacity` that the groups on the node leave free."""
    processes: dict[str, int] = {}
    """The process ids of the node's processes, by name.

    Only the node that answers the request shows its process ids.
    """
    settings: tuple[SettingView, ...] = ()
    """The properties that differ from their defaults, or all of them on request."""


class ReasonView(Value, frozen=True, kw_only=True):
    """Shows a reason as data, so that a program can link to its objects, or write a sentence of its own.

    `docs/reference/messages.md` lists the codes with their sentences, which contain the node, `subject` and `detail`.
    """

    code: str
    node: str = ""
    """The name of the node that the reason is about, or an empty text if it is about none."""
    subject: str = ""
    detail: str = ""
    text: str
    """The sentence for people."""


class FailureCounts(Value, frozen=True, kw_only=True):
    """Counts the failures of a resource or group since somebody last cleared the counts.

    `clusctl-resource-get-failure-info.md` describes the counts.
    """

    this_node: int = 0
    """The number of failures on the node that owns the resource now."""
    other_nodes: int = 0


class ResourceView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a resource."""

    id: str
    name: str
    type: str
    group: str
    state: ShownResourceState
    desired_state: DesiredState
    owner: str = ""
    detail: str = ""
    reported: str = ""
    """What the resource type reported, if it says more than the state.

    `cannot_here` (127): the resource cannot run on this node. `cannot_anywhere` (126): the resource cannot run on any
    node.
    """
    health_check: str = ""
    """What the additional health check has found, as words such as `passes`; empty if there is no result."""
    restarts: int = 0
    failures: FailureCounts = FailureCounts()
    changed_at: str = ""
    """The time when the resource's owner saw the state change, or an empty text if that time is not known."""
    last_failure: str = ""
    failed_at: str = ""
    restart_at: str = ""
    """The time of the next restart if the resource has failed and waits for its restart delay, or an empty text."""
    retry_at: str = ""
    """The time of the next attempt to start the resource after all restarts failed.

    `retry_at` is empty if no further attempt will follow.
    """
    start_ms: int = 0
    """How long the last start of the resource took, or 0 if that is not known."""
    stop_ms: int = 0
    """How long the last stop of the resource took, or 0 if that is not known."""
    flags: dict[str, str] = {}
    """What people should know about the resource besides its state: each flag with its explanation."""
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
        """The name with the group, such as `web/address`, which no other resource has."""
        return full_name(self.group, self.name)


class ReplicaView(Value, frozen=True, kw_only=True):
    """Shows the replica on one node.

    While the cluster is choosing a primary, a complete replica has `answered` or is `silent`.
    """

    node: str
    role: ReplicaRole
    lag: Lag | None = None
    """How far the replica is behind the primary, up to 5 s ago. None for the primary, and if that is not known."""
    detail: str = ""
    """Why the replica is stalled, or how far its new copy is."""
    pending: tuple[str, ...] = ()
    """The changes that the replica uses only after a restart."""


class ReplicationView(Value, frozen=True, kw_only=True):
    """Shows the replicas of a resource."""

    resource: str
    acknowledged: str
    """Says which nodes have a change before it is acknowledged."""
    replicas: tuple[ReplicaView, ...]
    commits_wait: bool = False
    """True if fewer replicas follow the primary than the property `required_standbys` demands."""
    backups: BackupTimes | None = None
    """None if the database makes no backups."""


class CopyView(Value, frozen=True, kw_only=True):
    """Shows what one node has of a group with copies."""

    node: str
    state: GroupState
    detail: str = ""
    """Why no copy works there, or why the copy should end."""


class CopiesView(Value, frozen=True, kw_only=True):
    """Shows where the copies of a group work. `GET /v1/groups/GROUP@NODE` shows one of them as a group."""

    place: str
    """Where the group works, in words: `2 of 3 nodes`."""
    working: int
    wanted: int
    """How many copies would run if all nodes were up."""
    nodes: tuple[CopyView, ...] = ()


_ADDRESS_PROPERTIES = {"ip_address": "address", "ocf:heartbeat:IPaddr2": "ip"}


class GroupView(Value, frozen=True, kw_only=True):
    """Shows the state and settings of a group."""

    id: str
    name: str
    state: GroupState
    desired_state: DesiredState
    owner: str = ""
    since: str = ""
    """The time when the group was given to this owner, or an empty text if that time is not known."""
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
    copies: CopiesView | None = None
    """The copies, if the group has some. Such a group has no owner, and is online as long as one copy is."""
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


class GroupPlaces(Value, frozen=True, kw_only=True):
    """Tells on which nodes a group could run now."""

    group: str
    could: tuple[str, ...] = ()
    """The nodes that could take the group, the best one first. The present owner is not included."""
    cannot: tuple[str, ...] = ()
    """The nodes that are up, but cannot take the group. `GET /v1/groups/NAME/explanation` says why."""


class PlacesList(Value, frozen=True, kw_only=True):
    """Tells for all groups on which nodes they could run now."""

    as_of: AsOf
    groups: tuple[GroupPlaces, ...]


class StoreView(Value, frozen=True, kw_only=True):
    """Shows which voters the cluster database has, and how many of them can still be lost."""

    voters: tuple[str, ...] = ()
    voters_up: tuple[str, ...] = ()
    majority: int = 0
    further_losses: int = 0
    """The number of voters that can still be lost before the database accepts no changes any more."""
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
    """An id of the adapter that never changes, because it is made from the hardware address.

    The id is empty if the adapter has no hardware address.
    """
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
    """Shows how often nodes at a certain distance from each other send heartbeats."""

    distance: str
    """The distance between the nodes: `same_subnet`, `cross_subnet` (they have no common network) or `cross_site`."""
    heartbeat_ms: int
    threshold: int
    suspicion_ms: int
    pairs: tuple[str, ...] = ()
    """The pairs of nodes with this distance, as `one - other`."""


class LeaseChoice(Value, frozen=True, kw_only=True):
    """One value for `lease_ms`, with what it costs and what it gains."""

    lease_ms: int
    words: str


class ClusterStatus(Value, frozen=True, kw_only=True):
    """Shows the state of the whole cluster."""

    id: str
    name: str
    address: str = ""
    """The cluster's own address. Empty if it has none."""
    as_of: AsOf
    profile: str
    coordinator: str
    epoch: int
    takeover_bound_s: float
    """The longest time from the loss of a node until its groups may start elsewhere (design §4).

    Commits to the database and the start of the resources take additional time.
    """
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
    """How long a node may run resources without news from the others."""
    cannot_suspend: dict[str, str] = {}
    """The nodes that end all their groups when their lease expires, each with the reason."""
    lease_choices: tuple[LeaseChoice, ...] = ()
    """The leases for a cluster with disks, the recommended one first. Empty if somebody has chosen."""
    advice: tuple[Problem, ...] = ()
    """Settings that do not suit what the nodes have measured. Unlike problems, they cause no alert."""


class NodeList(Value, frozen=True, kw_only=True):
    """Lists all nodes."""

    as_of: AsOf
    nodes: tuple[NodeView, ...]


class GroupList(Value, frozen=True, kw_only=True):
    """Lists groups, sorted by name."""

    as_of: AsOf
    groups: tuple[GroupView, ...]
    total: int = 0
    """The number of groups that match the request, also those that are not in this part of the list."""


class ResourceList(Value, frozen=True, kw_only=True):
    """Lists resources, sorted by name."""

    as_of: AsOf
    resources: tuple[ResourceView, ...]
    total: int = 0
    """The number of resources that match the request, also those that are not in this part of the list."""


class NetworkList(Value, frozen=True, kw_only=True):
    """Lists all networks, sorted by name."""

    as_of: AsOf
    networks: tuple[NetworkView, ...]


class InterfaceList(Value, frozen=True, kw_only=True):
    """Lists all network interfaces, sorted by network and node."""

    as_of: AsOf
    interfaces: tuple[InterfaceView, ...]


class WhoAmI(Value, frozen=True, kw_only=True):
    """Tells the caller of the API which name and role the answering node knows for the caller."""

    name: str
    role: str
    node: str
    as_of: AsOf | None = None
    """The state of the database that the answering node knows. Views with the same revision have the same content."""
    outdated: Problem | None = None
    """Says why all answers of this node are outdated. None if the database answers the node."""
    certificate_expires_s: int = 0
    """The time when the caller's certificate expires, in seconds since 1970.

    0 if the caller is not a person with a certificate.
    """
    certificate_renews: bool = False
    """True if the caller may renew this certificate."""
    endpoints: tuple[str, ...] = ()
    """The addresses at which the nodes offer the API."""
    servers: tuple[str, ...] = ()
    """The SHA-256 hashes of the nodes' public keys."""
    authority: str = ""
    """The certificates of the node authority in PEM format, with which other programs check the nodes.

    Empty if the caller is not a person with a certificate.
    """
    time_s: float = 0.0
    """The clock of the node, in seconds since 1970. A client that chooses the ids of its changes uses this time."""
    lease_over: bool = False
    """True if the node has lost its lease, so that it has ended its groups."""
