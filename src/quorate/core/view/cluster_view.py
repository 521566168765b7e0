"""Cache the whole cluster database in the daemon's memory, kept current by an etcd watch (design §5).

The cache has one table for each kind of object. `apply` decodes only the records that changed, and returns the groups
whose placement must be re-evaluated. The records about membership and leases are in `ClusterView.authority`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Iterable, Iterator, Mapping
from typing import Any, Final

from quorate.core.authority.authority_view import AuthorityView, Versioned
from quorate.core.view.dirty_groups import DirtyGroups
from quorate.core.view.observations import Observations
from quorate.core.view.occupancy import NodeLoadTracker, current_allocation
from quorate.model import keys
from quorate.model.backup.archive import BackupStatus
from quorate.model.backup.checkpoint import CheckpointState
from quorate.model.base import CorruptData, LocalValue, Value, decode
from quorate.model.cluster.checks import CheckReport, CheckSpec
from quorate.model.cluster.drills import Drill
from quorate.model.cluster.fault_domains import FaultDomainTree
from quorate.model.cluster.fencing import FenceDevice, FenceHistory
from quorate.model.cluster.lease_expiry import LeaseExpiryStatus
from quorate.model.cluster.membership import ClusterFormationRecord, NodeFailureHistory, WatchdogStatus
from quorate.model.cluster.nodes import ClusterIntent, ClusterSpec, EvictedNode, NodeIntent, NodeSpec, RebuildHold
from quorate.model.cluster.procedures import Procedure
from quorate.model.cluster.rolling_update import RollingUpdate
from quorate.model.cluster.topology import HeartbeatPathsStatus, NetworkSpec, NodeAdaptersStatus
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.history.planned_moves import PlannedMoves
from quorate.model.kinds import NODE, Kind, kind_of, kind_of_key, name_of
from quorate.model.monitoring.alerts import Alert, AlertReceiver
from quorate.model.monitoring.emergency_checks import EmergencyChecksStatus
from quorate.model.monitoring.incident import Incident
from quorate.model.monitoring.service_probes import ServiceProbesStatus
from quorate.model.quorum.configuration import (
    QUORUM_RESOURCE_VOTER_ID,
    TIE_BREAKER_KINDS,
    ForcedQuorum,
    QuorumSpec,
    QuorumStorageStatus,
)
from quorate.model.quorum.store_member import EtcdMemberStatus
from quorate.model.quorum.witness_host import EnrolledWitness
from quorate.model.records import KeyValue, StorePosition, WatchEvent
from quorate.model.resources.clones import (
    INSTANCE_SEPARATOR,
    can_be_cloned,
    instance_group_spec,
    instance_id,
    instance_intent,
    instance_node,
    instance_resource_spec,
    strip_instance_suffix,
)
from quorate.model.resources.local_state import LocalState
from quorate.model.resources.names import full_name
from quorate.model.resources.readiness import ReadinessStatus
from quorate.model.resources.registered_type import RegisteredType
from quorate.model.resources.replication import ReplicaStatus, ReplicationRecord
from quorate.model.resources.type_reports import ResourceTypesStatus
from quorate.model.resources.units import UnitsStatus
from quorate.model.resources.unmanaged import UnmanagedServersStatus
from quorate.model.resources.workload import Assignment, GroupIntent, GroupSetSpec, GroupSpec, GroupStatus, ResourceSpec
from quorate.model.security.cluster_certificate import ClusterCertificate
from quorate.model.security.sessions import ConsoleSession, PasswordRecord, SignInLink
from quorate.model.security.shared_keys import KeyRotation, KeyRotationProgress
from quorate.model.security.users import MetricsEndpoint, UserCertificate

_NO_CLUSTER = ClusterSpec(name="", id="")


class _Record(LocalValue):
    key: str
    value: bytes | None
    revision: int

    def raw(self) -> Versioned[bytes] | None:
        return None if self.value is None else Versioned(self.value, self.revision)

    def put_raw(self, table: dict[str, Versioned[bytes]]) -> None:
        if self.value is None:
            table.pop(self.key, None)
        else:
            table[self.key] = Versioned(self.value, self.revision)

    def read[V](self, kind: type[V]) -> Versioned[V] | None:
        return None if self.value is None else Versioned(decode(self.value, kind, self.key), self.revision)

    def put[T, V](self, table: dict[T, Versioned[V]], at: T, kind: type[V]) -> None:
        if self.value is None:
            table.pop(at, None)
        else:
            table[at] = Versioned(decode(self.value, kind, self.key), self.revision)


_NESTED: Final = frozenset({keys.SPEC, "intent/"})
"""Key prefixes below which the second path segment determines the record type."""
_TABLES: Final[dict[str, Callable[[ClusterView, str, _Record], None]]] = {
    keys.NAME_INDEX: lambda view, _, record: record.put_raw(view.name_index),
    keys.INTENT_NODE: lambda view, name, record: record.put(view.node_intents, int(name), NodeIntent),
    keys.NODE_FAILURES: lambda view, name, record: record.put(view.node_failures, int(name), NodeFailureHistory),
    keys.INCIDENT: lambda view, name, record: record.put(view.incidents, name, Incident),
    keys.PLANNED_MOVES: lambda view, name, record: record.put(view.planned_moves, int(name), PlannedMoves),
    keys.DRILL: lambda view, name, record: record.put(view.drills, name, Drill),
    keys.PROCEDURE: lambda view, name, record: record.put(view.procedures, name, Procedure),
    keys.USER: lambda view, name, record: record.put(view.users, name, UserCertificate),
    keys.PASSWORD: lambda view, name, record: record.put(view.passwords, name, PasswordRecord),
    keys.SESSION: lambda view, name, record: record.put(view.sessions, name, ConsoleSession),
    keys.SIGN_IN_LINK: lambda view, name, record: record.put(view.sign_in_links, name, SignInLink),
    keys.WITNESS: lambda view, name, record: record.put(view.witnesses, name, EnrolledWitness),
    keys.ALERT: lambda view, name, record: record.put(view.alerts, name, Alert),
    keys.FENCING: lambda view, name, record: record.put(view.fence_histories, int(name), FenceHistory),
    keys.EVICTED_NODE: lambda view, name, record: record.put(view.evicted, int(name), EvictedNode),
}
"""Update functions, by key prefix, for the records from which nothing else is derived."""
_STATUS_TABLES: Final[dict[str, Callable[[ClusterView, str, _Record], None]]] = {
    "quorum": lambda view, node, record: record.put(view.quorum_statuses, int(node), QuorumStorageStatus),
    "adapters": lambda view, node, record: record.put(view.adapters, int(node), NodeAdaptersStatus),
    "software": lambda view, node, record: record.put(view.software, int(node), SoftwareInfo),
    "watchdog": lambda view, node, record: record.put(view.watchdogs, int(node), WatchdogStatus),
    "lapses": lambda view, node, record: record.put(view.lapses, int(node), LeaseExpiryStatus),
    "metrics": lambda view, node, record: record.put(view.metrics_endpoints, int(node), MetricsEndpoint),
    "units": lambda view, node, record: record.put(view.units, int(node), UnitsStatus),
    "servers": lambda view, node, record: record.put(view.servers, int(node), UnmanagedServersStatus),
    "types": lambda view, node, record: record.put(view.types, int(node), ResourceTypesStatus),
    "probes": lambda view, node, record: record.put(view.service_probes, int(node), ServiceProbesStatus),
    "emergency": lambda view, node, record: record.put(view.emergency_checks, int(node), EmergencyChecksStatus),
    "store": lambda view, node, record: record.put(view.store_members, int(node), EtcdMemberStatus),
    "keys": lambda view, node, record: record.put(view.key_statuses, int(node), KeyRotationProgress),
}
_TOUCH_ALL: Final = frozenset(
    {keys.MEMBER, keys.COORDINATOR, keys.JOIN_REQUEST, keys.CLUSTER_FORMATION, keys.INTENT_CLUSTER, keys.INTENT_NODE}
    | {keys.SPEC_CLUSTER, keys.SPEC_NODE, keys.SPEC_GROUP_SET, keys.SPEC_RESOURCE_TYPE, keys.SPEC_CHECK}
)
"""The keys and prefixes whose records can change the decision about any group."""


class ClusterView:
    """In-memory cache of the cluster database at one etcd revision."""

    def __init__(self) -> None:
        self.authority = AuthorityView(frozenset())
        self.cluster: Versioned[ClusterSpec] | None = None
        self.rolling_update: Versioned[RollingUpdate] | None = None
        self.cluster_intent: Versioned[ClusterIntent] | None = None
        self.formed: Versioned[ClusterFormationRecord] | None = None
        self.nodes: dict[int, Versioned[NodeSpec]] = {}
        self.evicted: dict[int, Versioned[EvictedNode]] = {}
        self.software: dict[int, Versioned[SoftwareInfo]] = {}
        self.node_failures: dict[int, Versioned[NodeFailureHistory]] = {}
        self.watchdogs: dict[int, Versioned[WatchdogStatus]] = {}
        self.lapses: dict[int, Versioned[LeaseExpiryStatus]] = {}
        self.metrics_endpoints: dict[int, Versioned[MetricsEndpoint]] = {}
        self.units: dict[int, Versioned[UnitsStatus]] = {}
        """What each node reports about the systemd units of resources."""
        self.servers: dict[int, Versioned[UnmanagedServersStatus]] = {}
        self.types: dict[int, Versioned[ResourceTypesStatus]] = {}
        """The resource types that each node cannot use."""
        self.service_probes: dict[int, Versioned[ServiceProbesStatus]] = {}
        """What each node reports about its probes of virtual IPs."""
        self.readiness: dict[int, Versioned[ReadinessStatus]] = {}
        """What each node has found about the resources that it could own. It may be stale (`core.readiness`)."""
        self.failed_readiness: dict[str, tuple[int, ...]] = {}
        """The nodes whose report has a failed check, by resource. It lets placement skip all other resources."""
        self.registered_types: dict[str, Versioned[RegisteredType]] = {}
        self.incidents: dict[str, Versioned[Incident]] = {}
        self.planned_moves: dict[int, Versioned[PlannedMoves]] = {}
        """The outcomes of requested moves, by the revision of the request."""
        self.drills: dict[str, Versioned[Drill]] = {}
        self.procedures: dict[str, Versioned[Procedure]] = {}
        """The running and the recently ended procedures, by group."""
        self.users: dict[str, Versioned[UserCertificate]] = {}
        """The certificates of users, by the hash of the public key."""
        self.passwords: dict[str, Versioned[PasswordRecord]] = {}
        self.sessions: dict[str, Versioned[ConsoleSession]] = {}
        self.sign_in_links: dict[str, Versioned[SignInLink]] = {}
        self.alert_receivers: dict[str, Versioned[AlertReceiver]] = {}
        """The receivers of alerts, by name in lower case."""
        self.alerts: dict[str, Versioned[Alert]] = {}
        self.checks: dict[str, Versioned[CheckSpec]] = {}
        """The checks, by name in lower case."""
        self.check_reports: dict[str, dict[int, Versioned[CheckReport]]] = {}
        """Each node's last result of each node check, by check and node. It may be stale
        (`core.eligibility.checks`)."""
        self.fence_devices: dict[str, Versioned[FenceDevice]] = {}
        self.fence_histories: dict[int, Versioned[FenceHistory]] = {}
        self.emergency_checks: dict[int, Versioned[EmergencyChecksStatus]] = {}
        self.fault_domains: Versioned[FaultDomainTree] | None = None
        self.node_intents: dict[int, Versioned[NodeIntent]] = {}
        self.groups: dict[str, Versioned[GroupSpec]] = {}
        """All groups, including assigned clone instances; so do `intents`, `resources` and `resources_of`."""
        self.stored_groups: dict[str, Versioned[GroupSpec]] = {}
        self.stored_resources: dict[str, Versioned[ResourceSpec]] = {}
        """The groups and resources as configured, without clone instances."""
        self.instances: dict[str, dict[int, str]] = {}
        """For each cloned group: the ids of its instances that have an assignment, by node."""
        self.cloned_groups: dict[str, GroupSpec] = {}
        """The cloned groups, by lowercase name."""
        self.clone_dependents: dict[str, GroupSpec] = {}
        """The stored groups that need an instance of a cloned group on their node."""
        self.sets: dict[str, Versioned[GroupSetSpec]] = {}
        self.intents: dict[str, Versioned[GroupIntent]] = {}
        self.resources: dict[str, Versioned[ResourceSpec]] = {}
        self.resources_of: dict[str, dict[str, ResourceSpec]] = {}
        self._name_counts: dict[str, int] = {}
        self.name_index: dict[str, Versioned[bytes]] = {}
        """The id of the object that has a name, by `keys.name_index_key`."""
        self.assignments: dict[str, Versioned[Assignment]] = {}
        self.last_assigned: Versioned[bytes] | None = None
        self.last_specified: Versioned[bytes] | None = None
        self.facts: dict[tuple[int, str], Versioned[GroupStatus]] = {}
        self._statuses_of: dict[str, dict[int, Versioned[GroupStatus]]] = {}
        """The same statuses indexed by group, because few of a cluster's many nodes report on any one group."""
        self.occupancy = NodeLoadTracker()
        self.backup: Versioned[BackupStatus] | None = None
        self.checkpoints: dict[tuple[str, str], Versioned[CheckpointState]] = {}
        """The states of checkpoints, by resource and checkpoint."""
        self.replication: dict[str, Versioned[ReplicationRecord]] = {}
        """Each replicated resource's record of its primary, synchronous standbys and out-of-sync replicas."""
        self.replicas: dict[str, dict[int, Versioned[ReplicaStatus]]] = {}
        """What each node reports about its replica, by resource and node."""
        self.local_state: dict[str, Versioned[LocalState]] = {}
        """The data that only one node has on its own disk, by resource."""
        self.quorum: Versioned[QuorumSpec] | None = None
        self.forced: Versioned[ForcedQuorum] | None = None
        self.quorum_statuses: dict[int, Versioned[QuorumStorageStatus]] = {}
        self.networks: dict[str, Versioned[NetworkSpec]] = {}
        self.adapters: dict[int, Versioned[NodeAdaptersStatus]] = {}
        self.store_members: dict[int, Versioned[EtcdMemberStatus]] = {}
        self.key_change: Versioned[KeyRotation] | None = None
        self.cluster_certificate: Versioned[ClusterCertificate] | None = None
        self.key_statuses: dict[int, Versioned[KeyRotationProgress]] = {}
        """What each node reports about its keys, by node; `QUORUM_RESOURCE_VOTER_ID` stands for a witness host."""
        self.witnesses: dict[str, Versioned[EnrolledWitness]] = {}
        self.observed = Observations()
        """The latest of what this node knows without the store. Its daemon replaces the value as a whole."""
        self.corrupt: dict[str, str] = {}
        self.readers: dict[str, str] = {}
        """For each group whose clients read from replicas: the name of the group with the replicas, in lower case."""
        self._affected = DirtyGroups()
        """Collects the result of `apply` while it runs."""
        self._revisions: dict[str, int] = {}
        self._complete_revision = 0
        """Replaces the revisions of deleted keys: an event up to this revision is ignored as a duplicate."""

    @property
    def paths(self) -> Mapping[int, Versioned[HeartbeatPathsStatus]]:
        """Each node's stored report of the peers whose heartbeats it receives on each network."""
        return self.authority.paths

    @property
    def position(self) -> StorePosition:
        """The etcd position (revision) up to which the cache is complete."""
        return self.authority.position

    def group_statuses(self, group: str) -> Iterator[tuple[int, GroupStatus]]:
        """Yield each node's status of a group, ordered by node number."""
        for node, known in sorted(self._statuses_of.get(group, {}).items()):
            if node in self.nodes:
                yield node, known.record

    def reset(self, position: StorePosition, items: Iterable[KeyValue]) -> None:
        """Replace the contents of this view with the result of a full read of the store."""
        kept = list(items)
        for table in vars(self).values():
            if isinstance(table, dict):
                table.clear()
        self.cluster_intent = self.formed = self.backup = self.quorum = self.forced = self.key_change = None
        self.cluster_certificate = self.fault_domains = self.last_assigned = self.last_specified = None
        self.rolling_update = None
        self._complete_revision = 0
        self.occupancy.clear()
        self.authority.reset(position, kept)
        for item in kept:
            self._update_key(item.key, item.value, item.mod_revision)
        self._affected.take(())

    def apply(self, position: StorePosition, changes: Iterable[WatchEvent]) -> DirtyGroups:
        """Apply watch events from the store. Return the groups whose placement they can affect."""
        kept = list(changes)
        self.authority.apply(position, kept)
        for change in kept:
            self._update_key(change.key, change.value, change.mod_revision)
            if change.value is None and self._revisions.get(change.key) == change.mod_revision:
                del self._revisions[change.key]
                self.corrupt.pop(change.key, None)
                self._complete_revision = max(self._complete_revision, change.mod_revision - 1)
        affected, self._affected = self._affected, DirtyGroups()
        return affected

    def copy_with_writes(self, writes: Iterable[tuple[str, bytes | None]]) -> ClusterView:
        """Return a copy of this view with `writes` applied, for what-if calculations.

        A value of None deletes the key. This view does not change.
        """
        made = ClusterView()
        for name, content in vars(self).items():
            if isinstance(content, dict):
                content = content.copy()  # nested tables are copy-on-write
            setattr(made, name, content)
        made._affected, made.authority = DirtyGroups(), self.authority.copy()
        made.occupancy = self.occupancy.copy()
        made.apply_writes(writes)
        return made

    def apply_writes(self, writes: Iterable[tuple[str, bytes | None]]) -> None:
        """Apply further writes to a view that `copy_with_writes` has returned."""
        for key, value in writes:
            revision = max(self.position.revision, self._revisions.get(key, 0)) + 1
            self.authority.update_key(key, value, revision)
            self._update_key(key, value, revision)
        self._affected.take(())

    def _update_key(self, key: str, value: bytes | None, revision: int) -> None:
        if revision <= self._revisions.get(key, self._complete_revision) or not key.startswith(keys.CACHED_PREFIXES):
            return
        self._revisions[key] = revision
        try:
            self._store(_Record(key, value, revision))
            self.corrupt.pop(key, None)
        except (CorruptData, ValueError) as error:
            self.corrupt[key] = str(error)

    def _store(self, record: _Record) -> None:
        first, slash, name = record.key.partition("/")
        prefix = first + slash
        if prefix in _NESTED:
            second, slash, name = name.partition("/")
            prefix += second + slash
        match prefix:
            case keys.STATUS:
                self._store_status(name, record)
            case keys.ASSIGNMENT:
                self._store_assignment(name, record)
            case keys.INTENT_GROUP:
                record.put(self.intents, name, GroupIntent)
                self._group_changed(name)
            case keys.SPEC_GROUP:
                self._store_group(name, record.read(GroupSpec))
            case keys.SPEC_RESOURCE:
                self._store_resource(name, record)
            case keys.SPEC_NODE:
                self._store_node(int(name), record)
            case keys.CHECKPOINT:
                resource, _, own = name.partition("/")
                record.put(self.checkpoints, (resource, own), CheckpointState)
            case keys.REPLICATION:
                record.put(self.replication, name, ReplicationRecord)
                self._touch_group_of(name)
            case keys.LOCAL_STATE:
                record.put(self.local_state, name, LocalState)
                self._touch_group_of(name)
            case _ if prefix in _TABLES:
                _TABLES[prefix](self, name, record)
            case _ if slash and (kind := kind_of_key(record.key)) is not None:
                record.put(self._table(kind), name, kind.spec)
            case _ if not slash:
                self._store_singleton(record)
            case _:
                pass
        if prefix in _TOUCH_ALL:
            self._affected.everything = True

    def _store_status(self, name: str, record: _Record) -> None:
        node, _, rest = name.partition("/")
        if rest.startswith("group/"):
            group = rest.removeprefix("group/")
            record.put(self.facts, (int(node), group), GroupStatus)
            _replace_entry(self._statuses_of, group, int(node), self.facts.get((int(node), group)))
            self._affected.ids.add(group)
            if (known := self.assignments.get(group)) is not None and known.record.phase != "run":
                self._update_occupancy(group)
        elif rest.startswith("replica/"):
            resource = rest.removeprefix("replica/")
            _replace_entry(self.replicas, resource, int(node), record.read(ReplicaStatus))
            self._touch_group_of(resource)
        elif rest.startswith("check/"):
            _replace_entry(self.check_reports, rest.removeprefix("check/"), int(node), record.read(CheckReport))
            self._affected.ids.update(group for group, known in self.groups.items() if known.record.needs_checks)
        elif rest == "readiness":
            self._store_readiness(int(node), record)
        elif rest in _STATUS_TABLES:
            _STATUS_TABLES[rest](self, node, record)
            if rest in {"units", "servers", "software", "types"}:
                self._affected.everything = True

    def _store_readiness(self, node: int, record: _Record) -> None:
        record.put(self.readiness, node, ReadinessStatus)
        results = self.readiness[node].record.resources if node in self.readiness else {}
        failed = {own for own, result in results.items() if any(one.is_checked for one in result.findings)}
        for resource in failed | {own for own, nodes in self.failed_readiness.items() if node in nodes}:
            others = set(self.failed_readiness.pop(resource, ())) - {node}
            if nodes := others | ({node} if resource in failed else set()):
                self.failed_readiness[resource] = tuple(sorted(nodes))
            self._touch_group_of(resource)

    def _store_singleton(self, record: _Record) -> None:
        match record.key:
            case keys.LAST_SPEC_WRITE:
                self.last_specified = record.raw()
            case keys.ASSIGNMENT_WRITE_GUARD:
                self.last_assigned = record.raw()
            case keys.INTENT_CLUSTER:
                self.cluster_intent = record.read(ClusterIntent)
            case keys.ROLLING_UPDATE:
                self.rolling_update = record.read(RollingUpdate)
            case keys.CLUSTER_FORMATION:
                self.formed = record.read(ClusterFormationRecord)
            case keys.KEY_ROTATION:
                self.key_change = record.read(KeyRotation)
            case keys.CLUSTER_CERTIFICATE:
                self.cluster_certificate = record.read(ClusterCertificate)
            case keys.FORCED_QUORUM:
                self.forced = record.read(ForcedQuorum)
            case keys.SPEC_QUORUM:
                self.quorum = record.read(QuorumSpec)
                self._update_voters()
            case keys.SPEC_FAULT_DOMAINS:
                self.fault_domains = record.read(FaultDomainTree)
            case keys.BACKUP_STATUS:
                self.backup = record.read(BackupStatus)
            case keys.SPEC_CLUSTER:
                self.cluster = record.read(ClusterSpec)
            case _:
                pass

    def _store_assignment(self, group: str, record: _Record) -> None:
        record.put(self.assignments, group, Assignment)
        if (at := instance_node(group)) and (record.value is None or group not in self.groups):
            _replace_entry(self.instances, strip_instance_suffix(group), at, None if record.value is None else group)
            self._derive_instance(group)
        self._update_occupancy(group)
        self._affected.ids.add(group)

    def _store_node(self, node: int, record: _Record) -> None:
        record.put(self.nodes, node, NodeSpec)
        self._update_voters()
        for instances in self.instances.values():  # an instance's name contains the name of its node
            if (instance := instances.get(node)) is not None:
                self._derive_instance(instance)

    def _store_group(self, group: str, known: Versioned[GroupSpec] | None) -> None:
        if (previous := self.stored_groups.get(group)) is not None and previous.record.is_cloned:
            self.cloned_groups = {name: spec for name, spec in self.cloned_groups.items() if spec.id != group}
            self._affected.ids.update(self.clone_dependents)
        self.clone_dependents.pop(group, None)
        if known is None:
            self.groups.pop(group, None)
            self.stored_groups.pop(group, None)
        else:
            self.groups[group] = self.stored_groups[group] = known
            if known.record.is_cloned:
                self.cloned_groups[known.record.name.casefold()] = known.record
            if known.record.needs_instance_of:
                self.clone_dependents[group] = known.record
        source = known.record.reads_from.casefold() if known is not None else ""
        if source != self.readers.get(group, ""):
            others = {reader: name for reader, name in self.readers.items() if reader != group}
            self.readers = {**others, group: source} if source else others
        self._group_changed(group)

    def _group_changed(self, group: str) -> None:
        self._derive_instances(group)
        self._update_occupancy(group)
        self._affected.ids.add(group)

    def _derive_instances(self, group: str) -> None:
        for instance in self.instances.get(group, {}).values():
            self._derive_instance(instance)

    def _derive_instance(self, instance: str) -> None:
        """Rebuild a clone instance's cached spec, desired state and resources from those of the cloned group."""
        node, stored = instance_node(instance), self.stored_groups.get(strip_instance_suffix(instance))
        for resource in self.resources_of.pop(instance, {}):
            self.resources.pop(resource, None)
        self.intents.pop(instance, None)
        if stored is None or instance not in self.assignments:
            self.groups.pop(instance, None)
        else:
            name = self.nodes[node].record.name if node in self.nodes else str(node)
            self.groups[instance] = Versioned(instance_group_spec(stored.record, node, name), stored.revision)
            if (intent := self.intents.get(stored.record.id)) is not None:
                wanted = instance_intent(intent.record, node) if stored.record.is_cloned else GroupIntent()
                self.intents[instance] = Versioned(wanted, intent.revision)
            members = self.resources_of[instance] = {}
            for spec in filter(can_be_cloned, self.resources_of.get(stored.record.id, {}).values()):
                made = members[instance_id(spec.id, node)] = instance_resource_spec(spec, node)
                self.resources[made.id] = Versioned(made, self.resources[spec.id].revision)
        self._update_occupancy(instance)
        self._affected.ids.add(instance)

    def _touch_group_of(self, resource: str) -> None:
        if (known := self.resources.get(resource)) is not None:
            self._affected.ids.add(known.record.group)

    def _update_occupancy(self, group: str) -> None:
        spec, assignment = self.groups.get(group), self.assignments.get(group)
        if spec is None or assignment is None:
            self.occupancy.put(group, None)
            return
        group_status = self.group_status(assignment.record)
        self.occupancy.put(group, current_allocation(spec.record, self.intent(group), assignment.record, group_status))

    def _update_voters(self) -> None:
        votes = {node: (known.record.votes, known.record.vote_pending) for node, known in self.nodes.items()}
        quorum = self.quorum_spec
        votes[QUORUM_RESOURCE_VOTER_ID] = (quorum.votes, quorum.vote_pending)
        self.authority.voters = frozenset(voter for voter, (has, _) in votes.items() if has)
        self.authority.pending_voters = frozenset(voter for voter, (_, pending) in votes.items() if pending)
        self.authority.has_tie_breaker = quorum.kind in TIE_BREAKER_KINDS

    def _store_resource(self, resource: str, record: _Record) -> None:
        previous = self.resources.pop(resource, None)
        if previous is not None:
            del self.stored_resources[resource]
            _replace_entry(self.resources_of, previous.record.group, resource, None)
            if (count := self._name_counts.pop(name := previous.record.name.casefold())) > 1:
                self._name_counts[name] = count - 1
            self._affected.ids.add(previous.record.group)
            self._derive_instances(previous.record.group)
        if (known := record.read(ResourceSpec)) is not None:
            spec = known.record
            self.resources[resource] = self.stored_resources[resource] = known
            _replace_entry(self.resources_of, spec.group, resource, spec)
            self._name_counts[spec.name.casefold()] = self._name_counts.get(spec.name.casefold(), 0) + 1
            self._affected.ids.add(spec.group)
            self._derive_instances(spec.group)

    # ---------------------------------------------------------------- queries

    def _table[S: Value](self, kind: Kind[S]) -> dict[Any, Versioned[S]]:
        table: dict[Any, Versioned[S]] = vars(self).setdefault(kind.table, {})
        return table

    def known(self, key: str) -> Versioned[Any] | None:
        """Return the stored record of the configured object with this key, and its revision."""
        if (kind := kind_of_key(key)) is None or kind.is_single:
            return getattr(self, kind.table) if kind is not None else None
        own = key.removeprefix(kind.prefix)
        return self._table(kind).get(int(own) if kind is NODE and own.isdecimal() else own)

    def spec(self, key: str) -> Value | None:
        """Return the record that applies to the configured object with this key: the stored one, or a default."""
        known, kind = self.known(key), kind_of_key(key)
        return known.record if known is not None else kind.default if kind is not None else None

    def specs[S: Value](self, kind: Kind[S]) -> dict[str, S]:
        """Return the records of all objects of a kind, by their keys. Clone instances have no records."""
        if kind.is_single:
            return {kind.prefix: spec} if isinstance(spec := self.spec(kind.prefix), kind.spec) else {}
        return {f"{kind.prefix}{own}": known.record for own, known in self._table(kind).items()}

    def named[S: Value](self, kind: Kind[S], names: Container[str]) -> list[S]:
        """Return the records of a kind whose names are among the case-folded `names`."""
        records = self.specs(kind).values() if kind.is_single else (one.record for one in self._table(kind).values())
        return [spec for spec in records if name_of(spec).casefold() in names]

    def display_name(self, spec: Value) -> str:
        """Return the name of any configured object as users see it."""
        return self.resource_name(spec) if isinstance(spec, ResourceSpec) else name_of(spec) or kind_of(spec).noun

    def corrupt_revision(self, key: str) -> int | None:
        """Return the etcd revision of `key` if its value is corrupt, otherwise None."""
        return self._revisions.get(key) if key in self.corrupt or key in self.authority.corrupt else None

    @property
    def quorum_spec(self) -> QuorumSpec:
        """The quorum configuration; the default if an administrator has configured none."""
        return self.quorum.record if self.quorum is not None else QuorumSpec()

    @property
    def cluster_spec(self) -> ClusterSpec:
        """The cluster's spec; the defaults before this view has read the store."""
        return self.cluster.record if self.cluster is not None else _NO_CLUSTER

    @property
    def rebuild_hold(self) -> RebuildHold | None:
        """The hold of a rebuilt cluster, until a person confirms that the old machines are off; otherwise None."""
        return self.cluster_intent.record.rebuild_hold if self.cluster_intent is not None else None

    @property
    def active_receivers(self) -> Mapping[str, Versioned[AlertReceiver]]:
        """The alert receivers that may get messages now, by name in lower case."""
        return self.alert_receivers if self.rebuild_hold is None else {}

    def quorum_status(self, node: int) -> QuorumStorageStatus | None:
        """Return a node's report about the quorum storage; None if the node has made none since it last joined."""
        return self._current_status(self.quorum_statuses, node)

    def store_member_status(self, node: int) -> EtcdMemberStatus | None:
        """Return a node's report about its etcd member; None if the node has made none since it last joined."""
        return self._current_status(self.store_members, node)

    def _current_status[F: (QuorumStorageStatus, EtcdMemberStatus)](
        self, table: dict[int, Versioned[F]], node: int
    ) -> F | None:
        known, member = table.get(node), self.authority.up().get(node)
        if known is None or member is None or known.record.incarnation != member.record.incarnation:
            return None
        return known.record

    def quorum_holder(self) -> int:
        """Return the node that controls the quorum storage, according to the nodes' reports; 0 if no node does."""
        statuses = ((node, self.quorum_status(node)) for node in sorted(self.nodes))
        return next(
            (node for node, group_status in statuses if group_status is not None and group_status.controls_storage), 0
        )

    def quorum_member_report(self) -> QuorumStorageStatus | None:
        """Return the status of the etcd member on the quorum storage or witness host; None if no node reports it.

        The report comes from the node that controls the quorum storage, or from any node that reaches the witness host.
        """
        if self.quorum_spec.kind != "witness":
            holder = self.quorum_holder()
            return self.quorum_status(holder) if holder else None
        statuses = [
            group_status
            for node in sorted(self.nodes)
            if (group_status := self.quorum_status(node)) is not None and group_status.reached
        ]
        return next((status for status in statuses if status.runs), statuses[0] if statuses else None)

    def voters_up(self) -> frozenset[int]:
        """Return the voters that are up. Voters whose vote is still pending are not included."""
        return self.authority.voters & self.able_to_vote()

    def able_to_vote(self) -> frozenset[int]:
        """Return the ids of all potential etcd voters that work now: nodes, and the witness or quorum storage.

        A node counts if it is up or joining, and its etcd member works.
        """
        failing = {
            node
            for node in self.store_members
            if (member_report := self.store_member_status(node)) and member_report.fails
        }
        up = (self.authority.up().keys() | self.observed.unadmitted_members & self.authority.joins.keys()) - failing
        up -= self.authority.awaiting_fencing()
        quorum_report = self.quorum_member_report()
        if quorum_report is not None and quorum_report.runs:
            up.add(QUORUM_RESOURCE_VOTER_ID)
        return frozenset(up)

    def intent(self, group: str) -> GroupIntent:
        """Return the desired state of a group; the default if nobody has set one."""
        known = self.intents.get(group)
        return known.record if known else GroupIntent()

    def node_intent(self, node: int) -> NodeIntent:
        """Return the desired state that an administrator has set for a node, such as paused; the default if none."""
        known = self.node_intents.get(node)
        return known.record if known else NodeIntent()

    def owner_is_up(self, assignment: Assignment) -> bool:
        """Return True if the group's owner is up, and has not rejoined the cluster since it got the group."""
        known = self.authority.members.get(assignment.owner)
        return known is not None and (known.record.state, known.record.incarnation) == ("up", assignment.incarnation)

    def group_status(self, assignment: Assignment) -> GroupStatus | None:
        """Return the status that the owner has reported for this `assignment`; None if it has not reported yet."""
        known = self.facts.get((assignment.owner, assignment.group))
        if known is None:
            return None
        group_status = known.record
        current = group_status.incarnation == assignment.incarnation and group_status.number == assignment.number
        return group_status if current else None

    def readers_of(self, groups: Iterable[str]) -> set[str]:
        """Return the groups that are configured to serve reads from the replicas of any of `groups`."""
        if not self.readers:
            return set()
        names = {self.groups[group].record.name.casefold() for group in groups if group in self.groups}
        return {reader for reader, source in self.readers.items() if source in names}

    def groups_affected_by(self, groups: Collection[str]) -> set[str]:
        """Return the groups whose placement or clone instances may be affected by a change to one of `groups`."""
        stored = {strip_instance_suffix(group) for group in groups} if self.instances or self.cloned_groups else set()
        names = {name for name, spec in self.cloned_groups.items() if spec.id in stored}
        stored |= {
            own for own, spec in self.clone_dependents.items() if names & {n.casefold() for n in spec.needs_instance_of}
        }
        specs = (self.groups[group].record for group in groups if group in self.groups)
        classes = {name.casefold() for spec in specs for name in spec.affinity_class_names}
        bound = (known.record for known in self.groups.values() if known.record.affinity_enforced) if classes else ()
        companions = {spec.id for spec in bound if not classes.isdisjoint(map(str.casefold, spec.affinity_class_names))}
        return companions | self.readers_of(groups) | stored

    def assigned_ids(self, group: str) -> list[str]:
        """Return the ids of the group's clone instances, preceded by `group` itself if it has a placement record."""
        instances = [instance for _, instance in sorted(self.instances.get(group, {}).items())]
        return [group, *instances] if group in self.assignments else instances

    def group_name(self, group: str) -> str:
        """Return the name of a group or clone instance. The instance need not currently exist."""
        spec, node = self.groups[strip_instance_suffix(group)].record, instance_node(group)
        return (
            f"{spec.name}{INSTANCE_SEPARATOR}{self.nodes[node].record.name if node in self.nodes else node}"
            if node
            else spec.name
        )

    def find_resource(self, group: str, name: str) -> ResourceSpec | None:
        """Return the resource with this name (case-insensitive) in the group with this id."""
        folded = name.casefold()
        return next((one for one in self.resources_of.get(group, {}).values() if one.name.casefold() == folded), None)

    def full_name(self, spec: ResourceSpec) -> str:
        """Return the name of a resource with its group, such as `web/address`."""
        group = self.groups.get(spec.group)
        return full_name(group.record.name if group is not None else spec.group, spec.name)

    def resource_name(self, spec: ResourceSpec) -> str:
        """Return a resource's display name, prefixed with its group if the name alone is ambiguous."""
        folded, known = spec.name.casefold(), self.resources.get(spec.id)
        is_counted = known is not None and known.record.name.casefold() == folded
        is_ambiguous = self._name_counts.get(folded, 0) > is_counted or INSTANCE_SEPARATOR in spec.id
        return self.full_name(spec) if is_ambiguous else spec.name

    def find[N: (GroupSpec, GroupSetSpec, NetworkSpec, FenceDevice, AlertReceiver)](
        self, table: dict[str, Versioned[N]], name: str
    ) -> N | None:
        """Return the object in `table` with this name, compared case-insensitively."""
        folded = name.casefold()
        return next((known.record for known in table.values() if known.record.name.casefold() == folded), None)


def _replace_entry[T, V](tables: dict[str, dict[T, V]], group: str, at: T, entry: V | None) -> None:
    """Set `tables[group][at]` to `entry`, or delete it if `entry` is None. The inner dict is copied on write."""
    table = tables.get(group, {}).copy()
    table.pop(at, None)
    if entry is not None:
        table[at] = entry
    tables[group] = table
    if not table:
        del tables[group]
