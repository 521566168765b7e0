"""The records of groups and resources: configuration (spec), desired state (intent), owner and status.

`model.common_properties` describes the settable fields (design §5).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, Literal

from quorate.model.backup.checkpoint import Checkpoint
from quorate.model.base import Value, field, set_frozen_field
from quorate.model.resources.health_check import HealthCheckResult, parse_port_range
from quorate.model.resources.maintenance import Maintenance, ResourceMaintenance
from quorate.model.resources.proofs import ProofLevel
from quorate.model.resources.replication import AcceptableLoss, DataLossApproval, ReplicaRequest
from quorate.model.security.secret import Secret
from quorate.model.stored_names import with_current_names, with_stored_names

PropertyValue = None | bool | int | float | str | list[str | int | float | bool]
ResourceState = Literal[
    "offline", "starting", "online", "stopping", "failed", "cannot_here", "cannot_anywhere", "unable_to_stop"
]
"""The states of a resource, as resource types report them. *unable_to_stop* means that the resource could not be
stopped, so parts of it can still run."""
DisplayResourceState = Literal["offline", "starting", "online", "stopping", "suspended", "failed", "unable_to_stop"]
"""The resource states that users see (`display_state`)."""
STOPPED_STATES: Final[frozenset[ResourceState]] = frozenset({"offline", "failed", "cannot_here", "cannot_anywhere"})
"""The states in which nothing of a resource runs."""
FAILED_STATES: Final[frozenset[ResourceState]] = frozenset({"failed", "cannot_here", "cannot_anywhere"})
"""The states in which nothing runs because of a failure. The restart policy decides what happens next."""
TRANSITIONAL_STATES: Final[frozenset[ResourceState]] = frozenset({"starting", "stopping"})
StopFailureAction = Literal["hold", "end", "fence"]
AlreadyRunningAction = Literal["adopt", "restart", "fail"]
EmbeddedFailureAction = Literal["none", "log", "recover"]
GroupState = Literal["online", "offline", "on_hold", "starting", "stopping", "partly_online", "suspended", "failed"]
AssignmentPhase = Literal["run", "stop", "hold", "choose"]
"""What the owner does with a group: *run* or *stop* it; *hold* it offline until an obstacle clears; or keep it
offline while the replicas report their positions, to *choose* a primary."""
SeparationLevel = Literal["node", "fault_domain", "site"]


MAX_STANDBYS: Final = 63
"""Maximum number of standby replicas. This value means one on every possible owner."""


class ResourceSpec(Value, frozen=True, kw_only=True):
    """The configuration of a resource: its type, properties, dependencies and restart policy."""

    id: str
    name: str
    type: str
    group: str
    description: str = ""
    managed_by: str = ""
    """The label of the configuration file that manages this object, or empty."""
    stored_properties: Mapping[str, PropertyValue] = field(default_factory=dict, name="properties")
    secrets: dict[str, Secret] = {}
    """The encrypted secret properties. They are never in `properties`."""
    depends_on: tuple[tuple[str, ...], ...] = ()
    possible_owners: tuple[int, ...] = ()
    """The numbers of the nodes that can run the resource. If it is empty, every node can."""
    restart_action: int = 2
    restart_threshold: int = 3
    restart_period_ms: int = 900_000
    restart_delay_ms: int = 0
    restart_backoff_factor: float = 2.0
    restart_delay_limit_ms: int = 30_000
    retry_period_on_failure_ms: int = 600_000
    embedded_failure_action: EmbeddedFailureAction = "recover"
    already_running_action: AlreadyRunningAction = "restart"
    critical: bool = True
    starts_after: tuple[str, ...] = ()
    """Resources of the group that come online before this one and go offline after it. `starts_after` only sets the
    order, and is not a dependency."""
    pending_timeout_ms: int = 180_000
    deadlock_timeout_ms: int = 300_000
    looks_alive_poll_interval_ms: int = 5_000
    is_alive_poll_interval_ms: int = 60_000
    health_check: str = ""
    """An additional health check, in the form that `health_check.parse_health_check` reads. Empty: none."""
    health_check_user: str = "nobody"
    health_check_interval_ms: int = 10_000
    health_check_timeout_ms: int = 5_000
    health_check_failures: int = 3
    health_check_start_ms: int = 120_000
    ignored_ports: tuple[str, ...] = ()
    """TCP ports, such as `8080` or `600-1023`, that no other node probes and that no new owner must listen on."""
    config_test: str = ""
    """The command that tests the service's configuration on each possible owner. Empty: the built-in test, if any."""
    config_paths: tuple[str, ...] = ()
    """Files and directories that are compared between possible owners, in addition to those that nodes find."""
    config_paths_excluded: tuple[str, ...] = ()
    drift_delay_s: int = 3600
    disposable_paths: tuple[str, ...] = ()
    """Files and directories on the node's own disk whose content may stay behind when the group leaves the node."""
    separate_monitor: bool = False
    stop_failure_action: StopFailureAction = "end"
    checkpoints: tuple[Checkpoint, ...] = ()
    """The files that are replicated with the resource between nodes."""
    delete_requires_all_nodes: bool = False
    """True if the type requires that every node learns of the deletion. Therefore the resource can be deleted only if
    no node is down."""
    acceptable_loss: AcceptableLoss = "none"
    disposable_data: bool = False
    """True if the replicated data are only a cache."""
    standbys: int = MAX_STANDBYS
    synchronous_standbys: int = 1
    required_standbys: int = 0
    asynchronous_nodes: tuple[str, ...] = ()
    never_primary_nodes: tuple[str, ...] = ()
    is_replicated: bool = False
    """True if the type runs a replica on each possible owner, of which one is the primary."""
    keeps_acknowledged_changes: bool = True
    """False if the type acknowledges changes before a replica has them."""
    required_proof: ProofLevel = "lease"
    """The evidence that a lost node has stopped which the type requires, because the kernel may be unable to undo
    all its effects within the stop timeout (design §4)."""
    can_be_suspended: bool = False
    """True if the type allows that the resource is frozen while its node has no lease (design §4 rule 15)."""
    can_be_cloned: bool = field(default=False, name="can_have_copies")
    """True if the type allows a resource with these properties in a cloned group."""
    tries_values: bool = False
    """True if the nodes validate new properties before they are stored."""

    def __post_init__(self) -> None:
        set_frozen_field(self, "stored_properties", with_stored_names(self.type, self.stored_properties))

    @property
    def properties(self) -> Mapping[str, PropertyValue]:
        """Return the type-specific properties under the names that users see."""
        return with_current_names(self.type, self.stored_properties)

    @property
    def may_lose_anything(self) -> bool:
        """True if the group never waits for missing replicas, and overwrites them when they return.

        Version 2.0 demanded `acceptable_loss=any` of every type that loses its newest changes in a failover. So for
        such a type, that value is nobody's consent to lose more.
        """
        return self.disposable_data or (self.acceptable_loss == "any" and self.keeps_acknowledged_changes)

    def ignores_port(self, port: int) -> bool:
        """Return True if `ignored_ports` contains the port."""
        return any(port in parse_port_range(text) for text in self.ignored_ports)


class FailResourceRequest(Value, frozen=True, kw_only=True):
    """A request to treat a resource as failed, or to restart it. It expires when the group is reassigned."""

    id: str
    number: int
    author: str = ""
    is_restart: bool = False
    """If true, the resource is stopped gracefully and restarted, which does not count as a failure."""


CORE_GROUP_ID: Final = "636f7265-0000-4000-8000-000000000001"
"""The id of the core group, which holds the cluster's virtual IP and name. A cluster has at most one."""
CORE_ADDRESS_RESOURCE_ID: Final = "636f7265-0000-4000-8000-000000000002"
"""The id of the resource for the cluster's virtual IP."""


INSTANCES_ON_ALL_NODES: Final = 64
"""Maximum number of instances. This value means one on every node."""


class GroupSpec(Value, frozen=True, kw_only=True):
    """The configuration of a resource group. `common_properties.groups` describes its fields."""

    id: str
    name: str
    description: str = ""
    managed_by: str = ""
    """The label of the configuration file that manages this object, or empty."""
    preferred_owners: tuple[int, ...] = ()
    auto_failback_type: int = 0
    failover_threshold: int | None = None
    """The number of failovers allowed within `failover_period_h`. None means the current number of nodes minus 1."""
    failover_period_h: int = 6
    failback_window_start: int = -1
    failback_window_end: int = -1
    failback_stable_s: int = 0
    priority: int = 2000
    required_proof: ProofLevel = "lease"
    suspend_timeout_s: int = field(default=60, name="suspend_limit_s")
    anti_affinity_class_names: tuple[str, ...] = ()
    anti_affinity_enforced: bool = False
    affinity_class_names: tuple[str, ...] = ()
    affinity_enforced: bool = False
    spread_class_names: tuple[str, ...] = ()
    separation_level: SeparationLevel = "node"
    preferred_site: str = ""
    reads_from: str = ""
    """The name of a group with replicas, from which the clients of this group read. Empty: none."""
    instances: int = field(default=1, name="copies")
    """The number of instances: on how many nodes the group runs concurrently (`model.resources.clones`)."""
    needs_instance_of: tuple[str, ...] = field(default=(), name="needs_copy_of")
    """Names of the cloned groups that must have a working instance on the owner."""
    needs_checks: tuple[str, ...] = ()
    """The names of the checks that the owner should pass. They move the group, and never stop it."""
    needs_labels: tuple[str, ...] = ()
    """The labels that the owner must have."""
    sticky: bool = True
    demand: dict[str, int] = {}
    locked_from_moving: bool = False
    """If true, the group is not moved, drained or failed back. If its owner is lost, it still starts elsewhere."""
    cold_start_setting: int = 0
    group_start_delay_ms: int = 0
    depends_on: tuple[tuple[str, ...], ...] = ()
    """The ids of groups and group sets that must be ready before this group starts. Each part lists alternatives, of
    which one must be ready."""

    @property
    def is_core(self) -> bool:
        """True for the core group, which holds the cluster's own virtual IP.

        The core group starts first, but other groups do not wait for it.
        """
        return self.id == CORE_GROUP_ID

    @property
    def is_cloned(self) -> bool:
        """Return True for a cloned group. Only its instances run, and the group itself has no owner."""
        return self.instances > 1

    @property
    def start_rank(self) -> tuple[bool, int, str]:
        """Return the sort key for the start order: the group with the cluster's IP first, then by priority."""
        return not self.is_core, -self.priority, self.id


class GroupMoveRequest(Value, frozen=True, kw_only=True):
    """A request to move a group. If `to` is 0, the cluster selects the best node."""

    id: str
    to: int = 0
    reason: str = ""
    author: str = ""
    return_on_error: bool = False
    """If true, the group goes back if it does not come online on the target node. A group with replicas always does."""
    queue: bool = False
    """If true, the request waits until the group can move."""
    cancels: bool = False
    """If true, this request cancels a move: the group stays on its owner, or returns to it."""
    starts: bool = False
    """If true, the user only requested a start, and the owner could not run the group."""

    @property
    def is_immediate(self) -> bool:
        """True if the move must happen before the group starts. False for queued moves and cancellations."""
        return not self.queue and not self.cancels


class GroupSetSpec(Value, frozen=True, kw_only=True):
    """The configuration of a group set: groups that act as one start dependency."""

    id: str
    name: str
    description: str = ""
    managed_by: str = ""
    """The label of the configuration file that manages this object, or empty."""
    groups: tuple[str, ...] = ()
    is_global: bool = False
    startup_setting: int = 1
    startup_count: int | None = None
    """The number of groups that must be online before the set is ready. 0: a majority. None: all."""
    startup_delay_s: int = 20
    depends_on: tuple[tuple[str, ...], ...] = ()
    """The ids of group sets that must be ready before the groups of this set start."""


class GroupIntent(Value, frozen=True, kw_only=True):
    """The desired state of a group and its resources, with pending requests such as a move.

    Only a request changes the desired state. Failures, failovers, drains, moves and shutdowns keep it.
    """

    persistent_state: bool = False
    own_states: dict[str, bool] = {}
    """The desired states of single resources, by id. Any other resource has the desired state of the group."""
    stopped_on: tuple[int, ...] = ()
    """The nodes on which no instance of the group should run."""
    move: GroupMoveRequest | None = None
    clear_failures: int = 0
    """This number rises when an administrator brings the group online or moves it. Earlier failures are then not
    counted any more."""
    fail: dict[str, FailResourceRequest] = {}
    """The newest request to treat a resource as failed, by resource."""
    maintenance: Maintenance | None = None
    resource_maintenance: dict[str, ResourceMaintenance] = {}
    """The maintenance of single resources, by id."""
    online_requested_at_s: float = 0.0
    """The wall time of the newest request to bring the group online, in seconds. This time is used for the start order
    only."""
    ignore_start_order: bool = False
    """If true, the newest request to bring the group online does not wait for dependencies or the start order."""
    accepted_loss: DataLossApproval | None = None
    """The latest decision to continue without missing replicas."""
    replica_requests: dict[int, ReplicaRequest] = {}
    """The newest request to restart or rebuild a replica, by node."""
    accepted_drift: dict[str, dict[int, float]] = {}
    """The differences between nodes that a person has accepted: the `Difference.version` of each file or package."""


class Reason(Value, frozen=True, kw_only=True):
    """A structured reason for a decision: a message code from `model.messages.reasons`, and its placeholder values."""

    code: str
    node: int = 0
    subject: str = ""
    detail: str = ""


class Assignment(Value, frozen=True, kw_only=True):
    """The cluster's decision on which node owns a group, and whether the group may run there.

    `number` increases with every change, and is the fencing token.
    """

    group: str
    owner: int
    incarnation: str
    """The incarnation of the owner for which the assignment is valid. After a restart, the node must wait for a new
    assignment."""
    number: int
    phase: AssignmentPhase = "run"
    to: int = 0
    """The node to which the group moves after it has stopped."""
    cause: str = ""
    reasons: tuple[Reason, ...] = ()
    failovers: tuple[float, ...] = ()
    """The failovers that count against the threshold, as the coordinator's wall times in seconds."""
    failed_starts: tuple[float, ...] = ()
    """The failovers that only searched for a node that can start the group. They count until the group works."""
    clear_failures: int = 0
    at_s: float = 0.0
    """The coordinator's Unix time of the assignment. Used for delays and display, never for leases."""
    drained_from: int = 0
    previous_owner: int = field(default=0, name="former")
    returns_to: int = 0
    """The node to which the group returns if it does not come online on `owner`, as the move requested."""
    no_failback_to: tuple[Reason, ...] = ()
    """The nodes to which the group does not fail back, each with its incarnation. The group was moved away by hand, or
    failed there."""
    operation: str = ""
    """ID of the change or failure that caused this assignment. It correlates the group's log lines across nodes, and
    no decision uses it."""

    @property
    def is_moving(self) -> bool:
        """True if the group is stopping for a move, or is waiting for the selection of a new primary."""
        return self.phase in {"stop", "choose"}


class ListeningPort(Value, frozen=True, kw_only=True, order=True):
    """A TCP port on which a process of a resource listens."""

    address: str
    """The IP address that the socket is bound to: `0.0.0.0` or `::` for all addresses of the node."""
    port: int

    @property
    def text(self) -> str:
        """The address and the port as `ss` shows them, such as `0.0.0.0:80` or `[::]:80`."""
        return f"[{self.address}]:{self.port}" if ":" in self.address else f"{self.address}:{self.port}"


class ProcessObservation(Value, frozen=True, kw_only=True):
    """What the resource host sees of the processes of an online resource."""

    ports: tuple[ListeningPort, ...] = ()
    """The ports outside the kernel's ephemeral range on which they listen, sorted."""
    is_complete: bool = False
    """True if the resource has had the time to open its ports."""
    hang: str = ""
    """Why the processes seem to hang. Empty if they do not."""


class ResourceFlags(Value, frozen=True, kw_only=True):
    """Additional status of a resource beyond its state, such as a lock or a partial failure.

    The flags are cleared when the resource has completely stopped.
    """

    embedded: str = ""
    """Describes a failure inside the resource while it keeps running. Empty if there is none."""
    locked: str = ""
    """The reason why the resource must not be brought online, taken offline or moved. Empty if it is not locked."""
    network_failure: bool = False
    """True if the resource failed because its network failed."""
    transient_failure: bool = False
    """True if a client caused the failure. The restart then does not count."""
    found: str = ""
    """Parts of the resource that already ran before the cluster brought it online, so that the cluster did not start
    them."""
    maintained: bool = False
    """True if the resource is in maintenance, so that its failed health checks are ignored."""
    check: HealthCheckResult | None = None
    """The result of the additional health check. None without a check, or before its first attempt finishes."""
    waits_for_network: bool = False
    """True while an address of the resource is missing, and is expected back."""
    disk_hangs: bool = False
    """True if the resource cannot stop, because its disk hangs."""
    is_reserved: bool = False
    """True while the resource holds a SCSI-3 reservation of each of its disks."""
    unsaved_checkpoint: str = ""
    """The path of a checkpoint that could not be saved after the resource had stopped. The daemon sets it."""
    waiting_properties: tuple[str, ...] = ()
    """Changed properties that take effect only when the online resource is next started."""
    processes: ProcessObservation | None = None
    """None in a stored status, which has only the conclusions. So a start causes no further write."""


EMPTY_RESOURCE_FLAGS: Final = ResourceFlags()


MIN_SERVING_RUN_S: Final = 2.0
"""A program that fails within this time after its start has not served anybody."""


class ResourceStatus(Value, frozen=True, kw_only=True):
    """The status of one resource, as the node that owns its group reports it."""

    state: ResourceState
    detail: str = ""
    restarts: int = 0
    """The number of restarts on this node within the period before the last failure, with the one that is planned."""
    restart_at_s: float = 0.0
    """The Unix time of the next planned restart, or 0.0. Never used for lease decisions."""
    failures: int = 0
    """The number of failures on this node since the counts were last cleared."""
    exhausted: bool = False
    """True if the resource failed and is not restarted on this node any more."""
    retries: int = 0
    """The number of late retries since the resource last worked for a while."""
    retry_at_s: float = 0.0
    """The Unix time of the next retry after all restarts were used up, or 0.0. Never used for lease decisions."""
    changed_at_s: float = 0.0
    """The wall time of the last change of state, by the owner's clock. 0.0 means unknown."""
    is_spare: bool = False
    """True if the resource cannot run on this node, and the group uses an alternative. The group counts as online."""
    withdrawn: Reason | None = None
    """Why an instance keeps this resource offline, so that other instances get the traffic."""
    last_failure: str = ""
    failed_at_s: float = 0.0
    fail_request: str = ""
    """ID of the last executed request to fail the resource."""
    flags: ResourceFlags = EMPTY_RESOURCE_FLAGS
    proven_digests: tuple[str, ...] = ()
    """Digests of the type and private properties with which the resource was online on any node, the newest first
    (`model.resources.probation`)."""
    started_with: str = ""
    """The digest with which the resource was started; empty if it does not run."""
    proven_checks: tuple[str, ...] = ()
    """The health checks that have passed on any node, each with the digest of the group, the newest first."""
    check_is_proven: bool = False
    """True if the current health check is in `proven_checks`, so that its failure fails the resource."""
    ports: tuple[ListeningPort, ...] = ()
    """The fixed ports on which the resource listens when it works, sorted. They are kept while it is offline, and each
    owner inherits them. Empty: none, or not known yet."""
    ports_node: int = 0
    """The node on which all of `ports` were last open. 0: none."""
    ports_digest: str = ""
    """The digest of the settings with which they were open."""
    missing_ports: tuple[int, ...] = ()
    """Those of `ports` on which the resource does not listen on this node, although it is online."""
    hang: str = ""
    """Why the processes of the online resource seem to hang. Empty if they do not."""
    start_ms: int = 0
    """How long the last start of the resource took, on any node. 0: not known."""
    stop_ms: int = 0
    """How long the last stop of the resource took, on any node. 0: not known."""
    is_crash_looping: bool = False
    """True if its last runs on this node failed right after their start, until one has lasted `MIN_SERVING_RUN_S`."""

    @property
    def completed_restarts(self) -> int:
        """The number of restarts on this node within the restart period, excluding one that is still pending."""
        return self.restarts - bool(self.restart_at_s)

    def last_failure_age_s(self, wall_s: float) -> float:
        """Return the seconds from the last failure until the Unix time `wall_s`; 0.0 if that is unknown or negative."""
        return max(wall_s - self.failed_at_s, 0.0) if self.failed_at_s else 0.0

    def restarts_still_count(self, spec: ResourceSpec, wall_s: float) -> bool:
        """Return True if the restart period of `spec` has not passed since the last failure."""
        return not spec.restart_period_ms or self.last_failure_age_s(wall_s) < spec.restart_period_ms / 1000

    @property
    def awaits_check(self) -> bool:
        """True if the resource is online, but must still pass a health check that has passed in an earlier run."""
        check = self.flags.check
        return self.state == "online" and self.check_is_proven and not (check is not None and check.has_passed)

    @property
    def awaits_node_check(self) -> bool:
        """True if this resource of a cloned group is kept offline until its node passes a node-level check."""
        return self.withdrawn is not None and self.withdrawn.code != "server_not_ready"

    @property
    def working_state(self) -> ResourceState:
        """The state shown to users. An online resource appears as starting while `awaits_check` is true."""
        return "starting" if self.awaits_check else self.state

    @property
    def serving_state(self) -> ResourceState:
        """Like `working_state`, but a restart in a crash loop is still starting. For reports, not for decisions."""
        return "starting" if self.is_crash_looping and self.state == "online" else self.working_state


class GroupStatus(Value, frozen=True, kw_only=True):
    """The status of one group, as its owner reports it.

    The status becomes stale when the group is reassigned or the owner restarts.
    """

    group: str
    incarnation: str
    number: int
    resources: dict[str, ResourceStatus] = {}
    stopped: bool = False
    """True if the owner has executed the stop order. Nothing of the group runs, or starts again under this
    assignment."""
    gives_up: Reason | None = None
    """The reason why the owner cannot keep the group. The coordinator should then move it to another node."""
    gave_up: Reason | None = None
    """What `gives_up` was when the stop order came. It stays when the group has left the node."""
    is_first_start: bool = False
    """True if the owner gives up a group that has not worked since it was brought online."""
    intent: int = 0
    """The revision of the group's intent that the owner has applied. The report says nothing about later requests."""
    clear_failures: int = 0
    """The value of `clear_failures` in the intent that the owner has applied. Failure counts in a report with an older
    value are not used."""
    addresses: dict[str, tuple[str, ...]] = {}
    """The virtual IPs that the group holds, by resource (`core.failover.addresses`)."""


def display_state(state: ResourceState) -> DisplayResourceState:
    """Map an internal resource state for display: `cannot_here` is offline, and `cannot_anywhere` is failed."""
    if state == "cannot_here":
        return "offline"
    if state == "cannot_anywhere":
        return "failed"
    return state


def group_state(states: list[ResourceState]) -> GroupState:
    """Return the state of a group, calculated from the states of its resources."""
    if any(state in {"failed", "cannot_anywhere", "unable_to_stop"} for state in states):
        return "failed"
    if "starting" in states:
        return "starting"
    if "stopping" in states:
        return "stopping"
    if all(state in {"offline", "cannot_here"} for state in states):
        return "offline"
    if all(state == "online" for state in states):
        return "online"
    return "partly_online"


def should_be_online(spec: ResourceSpec, intent: GroupIntent) -> bool:
    """Return True if the resource should be online. Its own desired state overrides that of its group."""
    return intent.own_states.get(spec.id, intent.persistent_state)


def should_group_be_online(intent: GroupIntent) -> bool:
    """Return True if any resource of the group should be online."""
    return intent.persistent_state or any(intent.own_states.values())


def is_in_desired_state(members: Iterable[ResourceSpec], intent: GroupIntent, status: GroupStatus) -> bool:
    """Return True if every resource of a group is in its desired state.

    Non-critical resources that have failed permanently, and unused alternatives in "or" dependencies, are ignored.
    """
    return all(
        (known := status.resources.get(spec.id)) is not None
        and (
            known.state == ("online" if should_be_online(spec, intent) else "offline")
            or (known.exhausted and not spec.critical)
            or known.is_spare
        )
        for spec in members
    )
