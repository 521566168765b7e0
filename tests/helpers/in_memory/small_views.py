"""Small cluster views, written in one line each, for tests of pure decisions."""

from __future__ import annotations

from quorate.core.failover.decide import decide_group
from quorate.core.failover.decision import Decision, DecisionResult
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.dirty_groups import DirtyGroups
from quorate.model import keys
from quorate.model.base import Value, encode
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.cluster.nodes import NodeIntent, NodeSpec
from quorate.model.cluster.topology import HeartbeatPathsStatus
from quorate.model.records import StorePosition, WatchEvent
from quorate.model.resources.workload import (
    Assignment,
    GroupIntent,
    GroupSpec,
    GroupStatus,
    Reason,
    ResourceSpec,
    ResourceStatus,
)


class Cluster:
    """A view that is written like a store. Nodes 1 to n are up, and node 1 is the coordinator."""

    def __init__(self, nodes: int = 3) -> None:
        self.view = ClusterView()
        self.dirty = DirtyGroups()
        self.revision = 1
        self.put(keys.COORDINATOR, CoordinatorRecord(node=1, epoch=1))
        for node in range(1, nodes + 1):
            self.put(f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}"))
            self.member(node)

    def put(self, key: str, value: Value) -> None:
        """Write one key."""
        self.revision += 1
        change = WatchEvent(key, encode(value), self.revision)
        self.dirty.add(self.view.apply(StorePosition(1, self.revision), [change]))

    def member(self, node: int, *, up: bool = True, incarnation_id: str = "a") -> None:
        """Record that a node is up or down."""
        record = MemberRecord(
            node=node,
            state="up" if up else "down",
            incarnation=f"{node}.{incarnation_id}",
            proof="" if up else "lease_over",
        )
        self.put(keys.member_key(node), record)

    def node(self, node: int, **intent: object) -> None:
        """Write the intent for a node."""
        self.put(f"{keys.INTENT_NODE}{node}", NodeIntent(**intent))

    def group(self, group: str = "g", *, online: bool = True, **spec: object) -> None:
        """Create a group that should be online."""
        self.put(keys.SPEC_GROUP + group, GroupSpec(id=group, name=group, **spec))
        self.intent(group, persistent_state=online)

    def intent(self, group: str = "g", **intent: object) -> None:
        """Write the intent for a group."""
        self.put(keys.INTENT_GROUP + group, GroupIntent(**intent))

    def resource(self, name: str, group: str = "g", **spec: object) -> None:
        """Create a resource."""
        fields = {"type": "t", **spec}
        made = ResourceSpec(id=name, name=name, group=group, **fields)
        self.put(keys.SPEC_RESOURCE + name, made)

    def assigned(self, owner: int, group: str = "g", *, number: int = 1, **more: object) -> None:
        """Write an assignment for the present incarnation of the owner."""
        incarnation = self.view.authority.members[owner].record.incarnation
        made = Assignment(group=group, owner=owner, incarnation=incarnation, number=number, **more)
        self.put(keys.ASSIGNMENT + group, made)

    def status(
        self,
        group: str = "g",
        *,
        states: str = "online",
        changed_at_s: float = 0.0,
        stopped: bool = False,
        gives_up: Reason | None = None,
        resources: dict[str, ResourceStatus] | None = None,
    ) -> None:
        """Let the owner report one state for all resources of the group, or `resources`, under the assignment."""
        now = self.view.assignments[group].record
        members = self.view.resources_of.get(group, {})
        alike = {r: ResourceStatus(state=states, changed_at_s=changed_at_s) for r in members}
        made = GroupStatus(
            group=group,
            incarnation=now.incarnation,
            number=now.number,
            resources=resources or alike,
            stopped=stopped,
            gives_up=gives_up,
        )
        self.put(keys.group_status_key(now.owner, group), made)

    def decide(self, group: str = "g", wall_s: float = 1000.0) -> Decision | None:
        """Return what the coordinator decides about the group now, or None."""
        made = self.decision_result(group, wall_s).decisions
        return made[0] if made else None

    def decision_result(self, group: str = "g", wall_s: float = 1000.0, **time_fields: object) -> DecisionResult:
        """Return the decision with everything that the group waits for."""
        decision_time = DecisionTime(wall_s, **time_fields)
        return decide_group(PlacementState(self.view, wall_s), self.view.groups[group].record, decision_time)

    def carry_out(self, group: str = "g", wall_s: float = 1000.0) -> Assignment:
        """Decide, and write the assignment."""
        decision = self.decide(group, wall_s)
        assert decision is not None
        self.put(keys.ASSIGNMENT + group, decision.assignment)
        return decision.assignment


def paths_report(node: int, heard: dict[str, tuple[int, ...]], nodes: int) -> HeartbeatPathsStatus:
    """Return which nodes `node` hears on each network, in a cluster whose `nodes` have their first incarnation."""
    others = (other for other in range(1, nodes + 1) if other != node)
    missed = tuple(f"{other}.a" for other in others if any(other not in row for row in heard.values()))
    return HeartbeatPathsStatus(node=node, incarnation=f"{node}.a", heard=heard, missed=missed)
