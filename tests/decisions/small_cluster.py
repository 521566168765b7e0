"""A whole cluster in memory, for transcripts: the real tasks of coordinator and owners, on one cache that all share.

Heartbeats and leases are left out: the transcript says which nodes are up. The first node that is up is the
coordinator.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable, Iterator

from quorate.core.group_run import BringOnline, Command, ForceOffline, TakeOffline, UpdateSpec
from quorate.core.group_run.start_order import StartOrder
from quorate.core.replication.replica import ReplicaState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.dirty_groups import DirtyGroups
from quorate.model import keys
from quorate.model.base import Value, encode
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.records import Delete, Guard, KeyAbsent, KeyUnchanged, StorePosition, ValueEquals, WatchEvent, Write
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.replication import ReplicaStatus
from quorate.model.resources.workload import EMPTY_RESOURCE_FLAGS, Assignment, ResourceFlags, ResourceState
from quorate.node.daemon.decisions.coordinator import Coordinator
from quorate.node.daemon.decisions.group_owner import LocalGroupManager
from quorate.node.daemon.decisions.outputs import HostCommand

START_WALL_S = 1_800_000_000.0
"""08:00 in UTC."""
MAX_STEPS = 500


class SmallCluster:
    """Nodes are numbered from 1. `settle` runs until nothing changes any more, and yields every assignment."""

    def __init__(self) -> None:
        self.view = ClusterView()
        self.now = 1000.0
        self.failing: dict[tuple[str, int], ResourceState] = {}
        """Resources that reach this state instead of online, by resource and node. Node 0 means every node."""
        self.slow: set[str] = set()
        """Resources that stop slowly."""
        self.stuck: set[str] = set()
        """Resources that do not stop."""
        self.flags: dict[str, ResourceFlags] = {}
        self.errors: dict[str, str] = {}
        """What the resources in `failing` and `stuck` report, if it matters."""
        self.host_reports: list[tuple[float, int, str, ResourceState]] = []
        """Every state that a resource host has reported: wall time, node, resource and state."""
        self.watch: Callable[[Collection[str]], None] | None = None
        """Is called with the keys of each change."""
        self._revisions: dict[str, int] = {}
        self._revision = 1
        self._epoch = 0
        self._leader = 0
        self._lives: dict[int, int] = {}
        self._group_owners: dict[int, LocalGroupManager] = {}
        self._coordinator: Coordinator | None = None
        self.set_back_s = 0.0
        """By how many seconds the wall clocks were set back."""

    def wall_s(self) -> float:
        """Return the seconds since 1970."""
        return START_WALL_S + self.now - self.set_back_s - 1000.0

    # ---------------------------------------------------------------- the store

    def put(self, key: str, value: Value) -> None:
        """Write one key without a condition."""
        self._write([(key, encode(value))])

    def holds(self, guard: Guard) -> bool:
        """Return True if the condition of a transaction is met."""
        known = self._revisions.get(guard.key, 0)
        match guard:
            case KeyAbsent():
                return not known
            case KeyUnchanged(mod_revision=revision):
                return known == revision
            case ValueEquals():
                raise NotImplementedError

    def commit(self, guards: Iterable[Guard], writes: Iterable[Write]) -> None:
        """Carry out a transaction. All its conditions must be met, because nobody else writes in between."""
        broken = [guard for guard in guards if not self.holds(guard)]
        assert not broken, broken
        self._write([(write.key, None if isinstance(write, Delete) else write.value) for write in writes])

    def _write(self, content: list[tuple[str, bytes | None]]) -> None:
        self._revision += 1
        changes = []
        for key, value in content:
            changes.append(WatchEvent(key, value, self._revision))
            self._revisions[key] = self._revision
            if value is None:
                del self._revisions[key]
        self.view.apply(StorePosition(1, self._revision), changes)
        if self.watch is not None:
            self.watch([key for key, _ in content])

    # ---------------------------------------------------------------- nodes

    def up(self, node: int) -> None:
        """Let the node take part, with a new incarnation."""
        self._lives[node] = self._lives.get(node, 0) + 1
        self._group_owners[node] = LocalGroupManager(node, self.view, DirtyGroups(), self.wall_s)
        self._member(node, "up")
        self._lead()

    def down(self, node: int, proof: str = "lease_over") -> None:
        """Let the node fail, or leave (`released`)."""
        self._group_owners.pop(node, None)
        self._member(node, "down", proof)
        self._lead()

    def incarnation(self, node: int) -> str:
        """Return the present incarnation of a node."""
        return f"{node}.{self._lives.get(node, 0)}"

    def _member(self, node: int, state: str, proof: str = "") -> None:
        incarnation, known = self.incarnation(node), self.view.authority.members.get(node)
        at_s = known.record.at_s if known is not None and known.record.state == state == "down" else self.wall_s()
        record = MemberRecord(node=node, state=state, incarnation=incarnation, proof=proof, at_s=at_s)
        self.put(keys.member_key(node), record)

    def _lead(self) -> None:
        leader = min(self._group_owners, default=0)
        if leader and leader != self._leader:
            self._leader, self._epoch = leader, self._epoch + 1
            self.put(keys.COORDINATOR, CoordinatorRecord(node=leader, epoch=self._epoch))
            self._coordinator = Coordinator(leader, self.view, self.wall_s)
        elif not leader:
            self._leader, self._coordinator = 0, None

    # ---------------------------------------------------------------- the duties

    def settle(self) -> Iterator[Assignment]:
        """Let every node do what is due until nothing is left. Yield every assignment."""
        for _ in range(MAX_STEPS):
            before = self._revision
            if self._coordinator is not None:
                request, decided, _ = self._coordinator.assign(set(self.view.groups))
                if request is not None:
                    self.commit(request.guards, request.writes)
                yield from (made.assignment for made in decided)
            busy = False
            for node, group_owner in sorted(self._group_owners.items()):
                busy = self._own(node, group_owner) or busy
            if self._revision == before and not busy:
                return
        raise AssertionError("it never settles")

    def _own(self, node: int, group_owner: LocalGroupManager) -> bool:
        order, busy = StartOrder(self.view, self.wall_s()), False
        for group in sorted(self.view.groups, key=lambda g: (-self.view.groups[g].record.priority, g)):
            for output in group_owner.run(group, self.now, self.incarnation(node), order, lease_valid=True, up=True):
                if isinstance(output, HostCommand):
                    self._obey(node, group, output.command)
                    busy = busy or not isinstance(output.command, UpdateSpec)
        request = group_owner.report_status(math.inf)  # without pauses
        if request is not None:
            self.commit(request.guards, request.writes)
        return busy

    def _obey(self, node: int, group: str, command: Command) -> None:
        match command:
            case BringOnline(spec=spec):
                own = strip_instance_suffix(spec.id)
                state = self.failing.get((own, node)) or self.failing.get((own, 0)) or "online"
                detail = "" if state == "online" else self.errors.get(own, "it does not start")
                self._host_reports(node, group, spec.id, state, detail, self.flags.get(spec.id, EMPTY_RESOURCE_FLAGS))
            case TakeOffline(resource=resource) | ForceOffline(resource=resource) if resource in self.stuck:
                self._host_reports(node, group, resource, "unable_to_stop", self.errors[resource], EMPTY_RESOURCE_FLAGS)
            case TakeOffline(resource=resource) | ForceOffline(resource=resource):
                self._host_reports(
                    node, group, resource, "stopping" if resource in self.slow else "offline", "", EMPTY_RESOURCE_FLAGS
                )
            case UpdateSpec():
                return

    def replica_reports(self, resource: str, node: int, state: ReplicaState) -> None:
        """Let the host of a replica report its state, and write that into the store."""
        self._group_owners[node].replicas.on_report(resource, state)
        status = ReplicaStatus(
            incarnation=self.incarnation(node),
            number=state.number,
            data=state.data,
            position=state.position,
            complete=state.complete,
            has_data=state.complete,
            problem=state.problem,
            details=state.details,
            followers=tuple(state.followers),
        )
        self.put(keys.replica_status_key(node, resource), status)

    def reports(self, resource: str, state: ResourceState, detail: str) -> None:
        """Let the host of a running resource report this state."""
        group = self.view.resources[resource].record.group
        owner = self.view.assignments[group].record.owner
        self._host_reports(owner, group, resource, state, detail, self.flags.get(resource, EMPTY_RESOURCE_FLAGS))

    def _host_reports(
        self, node: int, group: str, own: str, state: ResourceState, detail: str, flags: ResourceFlags
    ) -> None:
        self.host_reports.append((self.wall_s(), node, own, state))
        self._group_owners[node].on_resource_state(group, own, state, detail, flags)

    def due_s(self) -> float | None:
        """Return the next time at which something is due, on the clock of `now`."""
        deadlines = [
            due for group_owner in self._group_owners.values() for due in group_owner.due.values() if due > self.now
        ]
        next_check_s = self._coordinator.next_check_s if self._coordinator is not None else None
        if next_check_s is not None:
            deadlines.append(max(self.now + 0.001, next_check_s - START_WALL_S + self.set_back_s + 1000.0))
        return min(deadlines, default=None)
