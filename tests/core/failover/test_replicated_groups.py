"""A group with a replicated resource: the real tasks of coordinator and nodes, and replicas that only count changes."""

from __future__ import annotations

from itertools import product
from typing import Any, override

import pytest

from decisions.group_stage import Undemanding
from decisions.small_cluster import SmallCluster
from quorate.control.execution import wait
from quorate.control.execution.change import ChangeContext
from quorate.control.groups.group import start_group
from quorate.control.groups.replicas import rebuild_replica
from quorate.control.local_time import decision_time_at
from quorate.control.nodes.confirm_off import confirm_node_off
from quorate.core.authority import purposes
from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.step_context import CommitRequest, ResponseOutcome
from quorate.core.explain.group import explain_group
from quorate.core.explain.remedies import steps_to_make_nodes_eligible
from quorate.core.explain.replicas import describe_replicas
from quorate.core.failover.replica_reports import POSITION_REPORT_TIMEOUT_S
from quorate.core.forecast.losses import predict_loss
from quorate.core.forecast.no_failover_target import find_groups_without_target
from quorate.core.forecast.simulate import predict
from quorate.core.group_run.probation import is_on_probation
from quorate.core.placement.choose import placement_violation
from quorate.core.placement.state import PlacementState
from quorate.core.replication.adoption import MakeDataAuthoritative
from quorate.core.replication.durability import ActiveSyncSetting, ApplySyncSetting
from quorate.core.replication.replica import (
    CloseReplica,
    CreateInitialData,
    FollowPrimary,
    OpenReplica,
    RebuildReplica,
    RejectOldPrimary,
    ReplicaState,
)
from quorate.core.view.dirty_groups import DirtyGroups
from quorate.core.view.reasons import format_reason
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.problems import Refused
from quorate.model.records import CommitResult, StorePosition
from quorate.model.resources.replication import PRIMARY_ONLY_QUORUM, CommitQuorum, DurabilityRecord, Lag, ReplicaDetails
from quorate.model.resources.workload import (
    GroupIntent,
    GroupMoveRequest,
    GroupSpec,
    Reason,
    ResourceSpec,
    ResourceState,
)
from quorate.node.daemon.decisions.group_owner import LocalGroupManager
from quorate.node.daemon.decisions.outputs import ReplicaCommand
from quorate.node.daemon.decisions.replicas import POSITION_REPORT_INTERVAL_S, ReplicaManager
from quorate.schema.groups import ReplicaActionRequest
from quorate.schema.nodes import ConfirmPowerOffRequest


class ReplicatedCluster(SmallCluster):
    """Three nodes, and a group with a replicated resource. A replica gets all changes of the primary it follows."""

    def __init__(self) -> None:
        super().__init__()
        self.replicas: dict[int, ReplicaState] = {}
        self.silent: set[int] = set()
        """Nodes whose replicas do nothing."""
        self.has_data: set[int] = set()
        """Nodes that had data before the resource was created."""
        self.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
        for number in (1, 2, 3):
            self.put(f"{keys.SPEC_NODE}{number}", NodeSpec(node=number, name=f"n{number}"))
            self.up(number)
        self.put(keys.SPEC_GROUP + "g", GroupSpec(id="g", name="g", preferred_owners=(1, 2, 3)))
        self.put(keys.SPEC_RESOURCE + "r", ResourceSpec(id="r", name="r", type="t", group="g", is_replicated=True))
        self.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=True))

    def run(self) -> None:
        """Let all nodes do what is due, until nothing changes any more."""
        for _ in range(30):
            list(self.settle())

    @override
    def _own(self, node: int, group_owner: LocalGroupManager) -> bool:
        busy = super()._own(node, group_owner)
        if node in self.silent:
            return busy
        self._report(node, group_owner)
        for wanted in group_owner.replicas.step("g", self.now, self.incarnation(node), frozenset()):
            busy = True
            if isinstance(wanted, ReplicaCommand):
                self._obey_order(node, wanted)
            elif isinstance(wanted, CommitRequest) and all(map(self.holds, wanted.guards)):
                self.commit(wanted.guards, wanted.writes)
                answered = ResponseOutcome(
                    self.now, CommitResult(StorePosition(1, self.view.position.revision), succeeded=True)
                )
                assert isinstance(wanted.purpose, purposes.ReportReplica)
                group_owner.replicas.on_outcome(wanted.purpose.resource, wanted, answered)
        return busy

    def _report(self, node: int, group_owner: LocalGroupManager) -> None:
        """Report the replica of a node. A primary runs where the resource is online."""
        state = self.replicas.get(node)
        if state is None:
            return
        run = group_owner.runs.get("g")
        online = run is not None and run.resources["r"].state == "online"
        if online and state.in_force is None:
            record = self.view.replication["r"].record
            position = (record.generation, 1 + sum(state.position[1:]))
            state = replace(state, position=position, number=self.view.assignments["g"].record.number)
            state = replace(state, in_force=ActiveSyncSetting(setting=record.durability[-1].setting, since=position))
        elif not online:
            state = replace(state, in_force=None, followers={})
        running = self.replicas.keys() & self._group_owners.keys()
        followers = {other: state.position for other in state.followers if other in running}
        for other in followers:
            self.replicas[other] = replace(self.replicas[other], position=state.position)
        state = replace(state, followers=followers)
        self.replicas[node] = state
        group_owner.replicas.on_report("r", state)

    def _obey_order(self, node: int, order: ReplicaCommand) -> None:
        state = self.replicas.get(node, ReplicaState())
        match order.step:
            case OpenReplica():
                state = replace(state, has_data=node in self.has_data)
            case CloseReplica():
                del self.replicas[node]
                self._group_owners[node].replicas.forget(frozenset({"r"}))
                return
            case CreateInitialData():
                state = replace(state, data=f"data of {node}", complete=True)
            case RejectOldPrimary(number=number) | MakeDataAuthoritative(number=number):
                state = replace(state, number=number)
            case FollowPrimary(primary=primary, number=number) | RebuildReplica(primary=primary, number=number):
                source = self.replicas[primary]
                state = replace(state, number=number, data=source.data, position=source.position)
                state = replace(state, complete=True, is_exact=True, fits=True)
                self.replicas[primary] = replace(source, followers={**source.followers, node: state.position})
            case ApplySyncSetting(setting=setting):
                in_force = ActiveSyncSetting(setting=setting, since=state.position)
                state = replace(state, in_force=in_force, order=order.number)
        self.replicas[node] = state

    def write(self, count: int, *copied_to: int) -> None:
        """Let the primary write changes, and let only some replicas get them."""
        owner = self.view.assignments["g"].record.owner
        generation, order = self.replicas[owner].position
        for node in (owner, *copied_to):
            self.replicas[node] = replace(self.replicas[node], position=(generation, order + count))

    def lose_data(self, node: int) -> None:
        """Take the group offline, delete the data of a replica, and bring the group online again."""
        self.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=False))
        self.run()
        self.replicas[node] = replace(self.replicas[node], complete=False, position=(), is_exact=False)
        self.run()
        self.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=True))
        self.run()

    def explanation(self) -> str:
        """Return what the group waits for, and what would help."""
        found = explain_group(self.view, "g", decision_time_at(self.view, self.wall_s(), {}, {}))
        return "; ".join((*found.waits_for, *found.why_not_running, *found.what_would_help))

    def change(self, **values: Any) -> None:
        """Change settings of the replicated resource."""
        self.put(keys.SPEC_RESOURCE + "r", replace(self.view.resources["r"].record, **values))

    def move(self, to: int) -> None:
        """Let a person move the group, and let the nodes do that."""
        self.put(keys.INTENT_GROUP + "g", replace(self.view.intent("g"), move=GroupMoveRequest(id=f"to {to}", to=to)))
        self.run()

    def disconnect(self, node: int, **state: Any) -> None:
        """Let a replica stop following the primary. It then has this state."""
        primary = self.replicas[self.owner]
        followers = {other: position for other, position in primary.followers.items() if other != node}
        self.replicas[self.owner] = replace(primary, followers=followers)
        self.replicas[node] = replace(self.replicas[node], **state)
        self.run()

    @property
    def owner(self) -> int:
        return self.view.assignments["g"].record.owner

    @property
    def in_force(self) -> CommitQuorum | None:
        """The setting by which the primary works; None if no primary runs."""
        in_force = self.replicas[self.owner].in_force
        return in_force.setting if in_force is not None else None

    def accept_loss(self) -> None:
        """Let a person run `quorate group start g --accept-loss`."""
        change = start_group(self.view, "g", self._change_context("burnt down"), accept_loss=True)
        self.commit(change.guards, change.writes)

    def rebuild(self, node: str) -> None:
        """Let a person run `quorate replica rebuild g --node NODE`, and let the nodes do that."""
        change = rebuild_replica(self.view, "g", ReplicaActionRequest(node=node), self._change_context(""))
        self.commit(change.guards, change.writes)
        self.run()

    def confirm_off(self, node: str) -> None:
        """Let a person confirm that a node is off."""
        request = ConfirmPowerOffRequest(name=node)
        change = confirm_node_off(self.view, node, request, frozenset(), self._change_context(""))
        self.commit(change.guards, change.writes)

    def _change_context(self, reason: str) -> ChangeContext:
        audit_id = f"{self.view.position.revision:026}"
        return ChangeContext("ann", reason, "", self.wall_s(), audit_id, audit_id, types=Undemanding())

    @property
    def durability(self) -> tuple[DurabilityRecord, ...]:
        return self.view.replication["r"].record.durability


def any_one_of(primary: int, *members: int) -> DurabilityRecord:
    return DurabilityRecord(
        primary=primary, setting=CommitQuorum(members=members, copies=1) if members else PRIMARY_ONLY_QUORUM
    )


def test_new_group_creates_data_once_and_copies_them_to_the_other_nodes() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    assert cluster.view.assignments["g"].record.owner == 1
    assert {state.data for state in cluster.replicas.values()} == {"data of 1"}
    assert cluster.durability == (any_one_of(1, 2, 3),)


def test_replica_with_every_change_becomes_primary_before_the_preferred_one() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.write(5, 3)
    cluster.down(1)
    cluster.run()
    made = cluster.view.assignments["g"].record
    assert (made.owner, made.phase) == (3, "run")
    assert cluster.view.replication["r"].record.generation == 2
    assert cluster.durability == (any_one_of(3, 2),)


def test_group_waits_while_a_replica_that_may_have_more_is_unreachable() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.write(5, 3)
    cluster.down(1)
    cluster.down(3)
    cluster.run()
    assert cluster.view.assignments["g"].record.phase == "choose"
    cluster.up(3)
    cluster.run()
    assert cluster.view.assignments["g"].record.owner == 3


def test_last_replica_continues_alone_only_after_that_is_recorded() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.down(2)
    cluster.down(3)
    cluster.run()
    assert cluster.durability == (any_one_of(1),)
    cluster.down(1)
    cluster.up(2)
    cluster.run()
    assert cluster.view.assignments["g"].record.phase == "choose"


def test_explanation_names_the_replicas_for_which_the_group_waits() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.down(1)
    cluster.down(3)
    cluster.run()
    explained = explain_group(cluster.view, "g", decision_time_at(cluster.view, cluster.wall_s(), {}, {}))
    assert "may be only on n1, or on n3" in " ".join(explained.waits_for)


def without_two_nodes() -> ReplicatedCluster:
    """Return a cluster whose group waits: the changes of n1 are on n3 only, and both were lost."""
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.write(5, 3)
    cluster.down(1)
    cluster.down(3)
    cluster.run()
    return cluster


def test_accepted_loss_is_refused_until_the_previous_primary_has_certainly_ended() -> None:
    cluster = without_two_nodes()
    with pytest.raises(Refused) as refused:
        cluster.accept_loss()
    assert [problem.code for problem in refused.value.problems] == ["previous_primary_may_run"]
    assert "quorate node confirm-off n1" in refused.value.problems[0].remedy
    cluster.confirm_off("n1")
    cluster.accept_loss()
    cluster.run()
    made = cluster.view.assignments["g"].record
    assert (made.owner, made.phase) == (2, "run")
    words = [format_reason(cluster.view, reason) for reason in made.reasons]
    assert "ann accepted the loss of changes that only missing replicas have: burnt down" in words


def test_replica_that_returns_after_an_accepted_loss_can_get_the_data_of_the_new_primary() -> None:
    cluster = without_two_nodes()
    cluster.confirm_off("n1")
    cluster.accept_loss()
    cluster.run()
    cluster.up(3)
    cluster.up(1)
    cluster.run()
    cluster.rebuild("n1")
    cluster.rebuild("n3")
    assert cluster.view.assignments["g"].record.owner == 2
    assert len({state.position for state in cluster.replicas.values()}) == 1
    assert cluster.durability == (any_one_of(2, 1, 3),)


def test_accepted_loss_holds_for_one_choice_only() -> None:
    cluster = without_two_nodes()
    cluster.confirm_off("n1")
    cluster.accept_loss()
    cluster.run()
    cluster.down(2, "fenced")
    cluster.up(3)
    cluster.run()
    assert cluster.view.assignments["g"].record.phase == "choose"


def test_loss_cannot_be_accepted_if_no_replica_is_missing() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    with pytest.raises(Refused) as refused:
        cluster.accept_loss()
    assert [problem.code for problem in refused.value.problems] == ["no_loss_to_accept"]


def roles(cluster: ReplicatedCluster) -> tuple[str, ...]:
    found = describe_replicas(cluster.view, "g")
    assert found is not None
    return (found.acknowledged, *(one.role for one in found.replicas))


def test_replicas_are_not_complete_while_changes_can_be_on_the_primary_alone() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    ((resource, known),) = cluster.view.replication.items()
    earlier = replace(known.record.durability[-1], setting=CommitQuorum())
    record = replace(known.record, durability=(earlier, *known.record.durability))
    cluster.view.replication[resource] = Versioned(record, known.revision)
    assert roles(cluster)[1:] == ("primary", "catching_up", "catching_up")


def test_description_says_which_node_has_the_primary_and_who_has_each_change() -> None:
    cluster = ReplicatedCluster()
    assert describe_replicas(cluster.view, "g") is None
    cluster.run()
    waits = "each change is on node n1 and on 1 of n2, n3 before it is acknowledged"
    assert roles(cluster) == (waits, "primary", "complete", "complete")
    cluster.down(2)
    cluster.run()
    waits = "each change is on node n1 and on n3 before it is acknowledged"
    assert roles(cluster) == (waits, "primary", "node_down", "complete")
    cluster.down(3)
    cluster.run()
    alone = "the primary works alone: only node n1 has every change"
    assert roles(cluster) == (alone, "primary", "node_down", "node_down")
    cluster.down(1)
    cluster.up(2)
    cluster.run()
    assert roles(cluster)[1:] == ("node_down", "answered", "node_down")


def test_group_continues_with_the_newest_replica_if_a_loss_is_acceptable() -> None:
    cluster = ReplicatedCluster()
    cluster.change(acceptable_loss="any")
    cluster.run()
    cluster.write(5, 3)
    cluster.down(1)
    cluster.down(3)
    cluster.run()
    made = cluster.view.assignments["g"].record
    assert (made.owner, made.phase) == (2, "run")
    assert "loss_acceptable" in {reason.code for reason in made.reasons}
    cluster.up(1)
    cluster.up(3)
    cluster.run()
    assert cluster.view.assignments["g"].record.owner == 2
    assert len({state.position for state in cluster.replicas.values()}) == 1


def test_newest_replica_is_awaited_if_its_node_is_up() -> None:
    """The loss of changes is acceptable, but a replica that is only slow must not lose them."""
    cluster = ReplicatedCluster()
    cluster.change(acceptable_loss="any")
    cluster.run()
    cluster.write(5, 3)
    cluster.silent.add(3)
    cluster.down(1)
    cluster.run()
    assert cluster.view.assignments["g"].record.phase == "choose"
    cluster.silent.clear()
    cluster.run()
    assert cluster.view.assignments["g"].record.owner == 3
    cluster.write(5, 2)
    cluster.silent.add(2)
    cluster.down(3)
    cluster.up(1)
    cluster.run()
    cluster.now += POSITION_REPORT_TIMEOUT_S + 1
    cluster.run()
    assert cluster.view.assignments["g"].record.owner == 1


def test_only_the_preferred_nodes_have_a_replica_if_the_number_is_limited() -> None:
    cluster = ReplicatedCluster()
    cluster.change(standbys=1)
    cluster.run()
    assert cluster.replicas.keys() == {1, 2}
    refused = placement_violation(cluster.view, cluster.view.groups["g"].record, 3)
    assert refused == Reason(code="no_replica", node=3, subject="r")
    (step,) = steps_to_make_nodes_eligible(PlacementState(cluster.view), cluster.view.groups["g"].record, (refused,))
    assert step.endswith("quorate resource set 'g/r' --standbys NUMBER")
    cluster.down(1)
    cluster.run()
    assert cluster.view.assignments["g"].record.owner == 2
    assert cluster.replicas.keys() == {1, 2}, "a lost node keeps its replica"


def test_replica_that_is_not_needed_any_more_is_used_until_the_others_are_in_sync() -> None:
    cluster = ReplicatedCluster()
    cluster.change(standbys=1)
    cluster.run()
    cluster.silent.add(3)
    cluster.put(keys.SPEC_GROUP + "g", GroupSpec(id="g", name="g", preferred_owners=(1, 3)))
    cluster.run()
    assert cluster.durability == (any_one_of(1, 2),)
    cluster.silent.clear()
    cluster.run()
    assert cluster.durability == (any_one_of(1, 3),)
    assert cluster.replicas.keys() == {1, 3}


def test_group_does_not_move_to_a_node_whose_replica_is_out_of_sync() -> None:
    cluster = ReplicatedCluster()
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=False))
    cluster.run()
    cluster.silent.add(2)
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=True))
    cluster.run()
    group = cluster.view.groups["g"].record
    assert placement_violation(cluster.view, group, 2) == Reason(code="replica_incomplete", node=2, subject="r")
    assert placement_violation(cluster.view, group, 3) is None


def test_group_of_readers_runs_where_a_replica_is_and_leaves_the_primary() -> None:
    cluster = ReplicatedCluster()
    cluster.put(keys.SPEC_GROUP + "readers", GroupSpec(id="readers", name="readers", reads_from="G"))
    cluster.put(keys.INTENT_GROUP + "readers", GroupIntent(persistent_state=True))
    readers = cluster.view.groups["readers"].record
    missing = Reason(code="no_replica_to_read", node=2, subject="G")
    assert placement_violation(cluster.view, readers, 2) == missing
    cluster.run()
    placed = [cluster.view.assignments[group].record.owner for group in ("g", "readers")]
    assert placed == [1, 2]

    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=True, move=GroupMoveRequest(id="m", to=2)))
    cluster.run()
    placed = [cluster.view.assignments[group].record.owner for group in ("g", "readers")]
    assert placed[0] == 2
    assert placed[1] != 2

    # A group cannot read from itself: it would leave its own primary again and again.
    cluster.put(keys.SPEC_GROUP + "g", replace(cluster.view.groups["g"].record, reads_from="g"))
    before = cluster.view.assignments["g"].record.number
    cluster.run()
    assert cluster.view.assignments["g"].record.number == before


def test_proof_must_be_about_the_previous_primary_and_not_about_a_later_owner() -> None:
    """A group of priority 0 is put on hold on another node. Then somebody brings it online."""
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.down(2)
    cluster.down(3)
    cluster.run()  # now n1 works alone
    cluster.put(keys.SPEC_GROUP + "g", GroupSpec(id="g", name="g", priority=0))
    cluster.down(1)
    cluster.up(2)
    cluster.run()
    assert cluster.view.assignments["g"].record.phase == "hold"
    cluster.put(keys.SPEC_GROUP + "g", GroupSpec(id="g", name="g"))
    cluster.put(keys.INTENT_GROUP + "g", replace(cluster.view.intent("g"), clear_failures=1))
    cluster.up(3)
    cluster.run()
    now = cluster.view.assignments["g"].record
    assert (now.phase, now.owner != 1) == ("choose", True)
    with pytest.raises(Refused) as refused:
        cluster.accept_loss()
    assert [problem.code for problem in refused.value.problems] == ["previous_primary_may_run"]


def test_switchover_waits_until_the_replica_has_caught_up() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    record, group = cluster.view.replication["r"].record, cluster.view.groups["g"].record
    behind = replace(record.durability[-1], setting=CommitQuorum(members=(2,), copies=1))
    cluster.put(keys.REPLICATION + "r", replace(record, durability=(behind,)))
    assert placement_violation(cluster.view, group, 2) is None
    assert placement_violation(cluster.view, group, 3) == Reason(code="replica_behind", node=3, subject="r")


@pytest.mark.parametrize("state", ["cannot_here", "cannot_anywhere"])
@pytest.mark.parametrize("has_new_setting", [False, True])
def test_move_that_fails_goes_back_by_default(state: ResourceState, has_new_setting: bool) -> None:
    cluster = running()
    if has_new_setting:  # so the resource is on probation, and its failure causes no failover
        cluster.change(stored_properties={"ssl": "on"})
    cluster.failing["r", 3] = state
    cluster.move(3)
    made = cluster.view.assignments["g"].record
    assert (made.owner, made.cause, cluster.in_force) == (1, "returned", CommitQuorum(members=(2, 3), copies=1))


def test_move_goes_back_although_the_failed_primary_has_begun_a_new_generation() -> None:
    class FailsAfterPromotion(ReplicatedCluster):
        @override
        def _obey_order(self, node: int, order: ReplicaCommand) -> None:
            if self.owner != 3 or isinstance(order.step, RejectOldPrimary):  # nobody can follow it
                super()._obey_order(node, order)
            if node == self.owner == 3 and self.view.assignments["g"].record.cause == "returned":
                self.replicas[3] = replace(self.replicas[3], position=(2, 1))

    cluster = FailsAfterPromotion()
    cluster.run()
    cluster.failing["r", 3] = "cannot_here"
    cluster.move(3)
    assert (cluster.owner, cluster.view.replication["r"].record.generation) == (1, 3)


def test_previous_primary_need_not_catch_up_with_a_primary_that_does_not_run() -> None:
    cluster = running()
    cluster.move(3)
    cluster.reports("r", "cannot_anywhere", "a wrong setting")
    cluster.run()
    record = replace(cluster.view.replication["r"].record, durability=(any_one_of(1, 2, 3), any_one_of(3, 2)))
    cluster.put(keys.REPLICATION + "r", record)
    assert (cluster.owner, placement_violation(cluster.view, cluster.view.groups["g"].record, 1)) == (3, None)


def running(**values: object) -> ReplicatedCluster:
    """Return a cluster whose resource has these settings, and runs."""
    cluster = ReplicatedCluster()
    cluster.change(**values)
    cluster.run()
    return cluster


def test_commits_wait_for_as_many_replicas_as_are_wanted_and_follow() -> None:
    cluster = running(synchronous_standbys=2)
    assert roles(cluster)[0] == "each change is on node n1 and on n2 and n3 before it is acknowledged"
    cluster.down(3)
    cluster.run()
    assert cluster.in_force == CommitQuorum(members=(2,), copies=1)


def test_new_database_in_strict_mode_runs_but_acknowledges_nothing_until_a_replica_follows() -> None:
    cluster = ReplicatedCluster()
    cluster.change(required_standbys=1, possible_owners=(1,))
    cluster.run()
    assert cluster.in_force == CommitQuorum(copies=1)
    assert "its commits wait: they need 1 replica" in cluster.explanation()
    cluster.change(possible_owners=())
    cluster.run()
    assert (cluster.durability, cluster.explanation()) == ((any_one_of(1, 2, 3),), "")


def test_replica_that_was_away_while_commits_waited_takes_over_without_a_loss() -> None:
    cluster = running(required_standbys=1, standbys=1)
    cluster.down(2)
    cluster.run()
    assert cluster.durability == (any_one_of(1, 2),)
    assert "start node n2; or allow commits with fewer replicas: quorate resource set r req" in cluster.explanation()
    cluster.down(1)
    cluster.up(2)
    cluster.run()
    assert (cluster.owner, cluster.in_force) == (2, CommitQuorum(copies=1))


def test_primary_that_waits_goes_on_alone_when_the_strict_mode_is_switched_off() -> None:
    cluster = running(required_standbys=1, standbys=1)
    cluster.down(2)
    cluster.run()
    cluster.change(required_standbys=0)
    cluster.run()
    assert (cluster.in_force, cluster.durability) == (PRIMARY_ONLY_QUORUM, (any_one_of(1),))


def test_only_member_gets_a_new_base_backup_in_strict_mode() -> None:
    cluster = running(required_standbys=1, standbys=1)
    cluster.disconnect(2, fits=False)
    assert cluster.replicas[2].fits
    assert cluster.durability == (any_one_of(1, 2),)


def test_primary_in_strict_mode_that_no_replica_follows_starts_but_acknowledges_nothing() -> None:
    cluster = running(required_standbys=1)
    replicas, spec = cluster._group_owners[1].replicas, cluster.view.resources["r"].record
    replicas.on_report("r", replace(cluster.replicas[1], in_force=None, is_not_followed=True))
    (request,) = replicas.step("g", cluster.now, cluster.incarnation(1), frozenset())
    assert isinstance(request, CommitRequest)
    cluster.commit(request.guards, request.writes)
    promotion = replicas.promotion(spec, cluster.incarnation(1))
    assert promotion is not None
    assert (promotion.setting, cluster.durability[-2]) == (CommitQuorum(copies=1), any_one_of(1))


def test_accepted_loss_does_not_end_the_strict_mode() -> None:
    cluster = running(required_standbys=1)
    cluster.down(1, "fenced")
    cluster.down(3)
    cluster.run()
    cluster.accept_loss()
    cluster.run()
    assert (cluster.owner, cluster.in_force) == (2, CommitQuorum(copies=1))


def test_asynchronous_replica_is_no_member_but_can_get_the_primary() -> None:
    cluster = running(asynchronous_nodes=("N3",))
    assert (cluster.durability, roles(cluster)[3]) == ((any_one_of(1, 2),), "asynchronous")
    cluster.move(3)
    assert cluster.durability == (any_one_of(3, 1, 2),)


def test_replica_that_is_never_primary_is_not_chosen_although_it_is_the_newest() -> None:
    cluster = running(never_primary_nodes=("n3",))
    assert placement_violation(cluster.view, cluster.view.groups["g"].record, 3) == Reason(
        code="never_primary", node=3, subject="r"
    )
    cluster.write(5, 3)  # nobody has acknowledged these changes
    cluster.down(1)
    cluster.run()
    assert (cluster.owner, cluster.durability) == (2, (any_one_of(2),))


def test_replica_that_alone_has_every_change_is_primary_only_until_another_one_has_them() -> None:
    cluster = running()
    cluster.write(5, 3)
    cluster.down(1)
    cluster.change(never_primary_nodes=("n3",))
    cluster.run()
    assert (cluster.owner, cluster.view.assignments["g"].record.previous_owner) == (2, 3)
    assert cluster.replicas[2].position[1] > 5


def test_group_waits_if_only_a_replica_that_is_never_primary_is_left() -> None:
    cluster = running(never_primary_nodes=("n3",), acceptable_loss="any")
    cluster.silent.add(2)
    cluster.down(1)
    cluster.run()
    cluster.down(2)
    cluster.run()
    assert "n3 is in never_primary_nodes" in cluster.explanation()
    assert "quorate resource set 'r' never_primary_nodes=" in cluster.explanation()


def test_first_data_are_not_created_on_a_node_that_is_never_primary() -> None:
    cluster = ReplicatedCluster()
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=False))
    cluster.run()
    cluster.change(never_primary_nodes=("n1",))
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=True))
    cluster.run()
    assert {state.data for state in cluster.replicas.values()} == {"data of 2"}


def predicted_move(cluster: ReplicatedCluster) -> tuple[int, list[str]]:
    """Return where the group would go if n1 were lost, and what its clients would wait for."""
    time = decision_time_at(cluster.view, cluster.wall_s(), {}, {})
    move = predict_loss(cluster.view, {1}, time, needs_majority=False).prediction.steps[0]
    return move.target, [format_reason(cluster.view, reason) for reason in move.delays]


@pytest.mark.parametrize(
    ("node", "details", "words"),
    [
        (2, ReplicaDetails(stall="it is paused"), "it is stalled"),
        (1, ReplicaDetails(lags={"n2": Lag(size_bytes=1 << 20, age_s=90)}), "it is 1 MiB, 90 s behind"),
    ],
)
def test_forecast_says_that_a_failover_waits_for_a_member_that_is_far_behind(
    node: int, details: ReplicaDetails, words: str
) -> None:
    cluster = running()
    assert predicted_move(cluster) == (2, [])
    cluster.replicas[node] = replace(cluster.replicas[node], details=details)
    cluster.now += POSITION_REPORT_INTERVAL_S
    cluster.run()
    assert predicted_move(cluster) == (3, [f"the failover waits until n2 has replayed its WAL ({words})"])
    refused = placement_violation(cluster.view, cluster.view.groups["g"].record, 2)
    assert refused == Reason(code="replica_behind", node=2, subject="r")
    cluster.change(synchronous_standbys=2)  # now n3 alone has every change
    cluster.run()
    assert predicted_move(cluster) == (3, [])


def test_replica_that_counts_again_reports_that_immediately() -> None:
    """After a full resync, a disk learns its position a moment later. Until then, the status names no failover."""
    cluster = running()
    whole = cluster.replicas[2]
    cluster.now += POSITION_REPORT_INTERVAL_S
    cluster.disconnect(2, position=(0,))
    assert not cluster.view.replicas["r"][2].record.has_reliable_position
    cluster.replicas[2] = whole
    cluster.run()
    assert cluster.view.replicas["r"][2].record.has_reliable_position


def test_forecast_says_that_commits_would_wait_after_a_failover() -> None:
    target, (delay,) = predicted_move(running(required_standbys=1, asynchronous_nodes=("n3",)))
    assert (target, delay.startswith("commits then wait")) == (2, True)


def test_group_leaves_an_owner_that_has_lost_its_data() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.lose_data(1)
    made = cluster.view.assignments["g"].record
    assert (made.owner, made.phase) == (2, "run")
    assert "replica_data_lost" in {reason.code for reason in made.reasons}
    assert cluster.durability == (any_one_of(2, 1, 3),), "the former owner gets a new copy"


def test_loss_can_be_accepted_if_the_only_in_sync_replica_has_lost_its_data() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.down(2)
    cluster.down(3)
    cluster.run()
    cluster.lose_data(1)
    cluster.up(2)
    cluster.run()
    explanation = cluster.explanation()
    assert "the data of resource r on n1 are missing" in explanation
    assert "mount their disk" in explanation
    assert "--accept-loss" in explanation
    assert "start the nodes" not in explanation
    cluster.accept_loss()
    cluster.run()
    assert roles(cluster)[1:3] == ("diverged", "primary"), "its disk may only be unmounted"
    cluster.rebuild("n1")
    assert cluster.durability == (any_one_of(2, 1),)


def test_explanation_says_how_to_begin_again_if_no_node_has_the_data() -> None:
    cluster = ReplicatedCluster()
    cluster.change(standbys=0)
    cluster.run()
    intact = cluster.replicas[1]
    cluster.lose_data(1)
    assert "quorate resource delete 'r'" in cluster.explanation()
    assert "--accept-loss" not in cluster.explanation()
    cluster.replicas[1] = replace(intact, number=cluster.replicas[1].number, in_force=None)  # the disk is mounted
    cluster.run()
    assert cluster.view.assignments["g"].record.phase == "run"


def test_readers_leave_a_node_whose_replica_is_not_wanted_any_more() -> None:
    cluster = ReplicatedCluster()
    cluster.put(keys.SPEC_GROUP + "readers", GroupSpec(id="readers", name="readers", reads_from="g"))
    cluster.put(keys.INTENT_GROUP + "readers", GroupIntent(persistent_state=True))
    cluster.run()
    assert cluster.view.assignments["readers"].record.owner == 2
    cluster.change(standbys=0)
    cluster.run()
    assert cluster.view.assignments["readers"].record.owner == 1


def test_forecast_says_that_an_in_sync_replica_takes_over() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.write(5)  # the replicas have not reported these changes yet
    time = decision_time_at(cluster.view, cluster.wall_s(), {}, {})
    reports = dict(cluster.view.replicas["r"])
    assert find_groups_without_target(cluster.view, time).without == {}
    assert cluster.view.replicas["r"] == reports, "predicted answers must never count in a real choice"
    loss = predict_loss(cluster.view, {1}, time, needs_majority=False)
    assert [(step.what, step.target) for step in loss.prediction.steps] == [("move", 2), ("start", 2)]

    moved = cluster.view.copy_with_writes(
        [(keys.INTENT_GROUP + "g", encode(GroupIntent(persistent_state=True, move=GroupMoveRequest(id="m", to=3))))]
    )
    steps = predict(cluster.view, moved, time).steps
    assert [(step.what, step.target) for step in steps] == [("move", 3), ("stop", 1), ("start", 3)]


def test_forecast_says_that_the_group_waits_if_only_the_primary_has_every_change() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.change(standbys=0)
    cluster.run()
    time = decision_time_at(cluster.view, cluster.wall_s(), {}, {})
    assert find_groups_without_target(cluster.view, time).without == {1: ("g",)}


def test_explanation_says_why_the_first_data_cannot_be_created() -> None:
    class WithoutDirectory(ReplicatedCluster):
        @override
        def _obey_order(self, node: int, order: ReplicaCommand) -> None:
            self.replicas[node] = ReplicaState(
                problem="no such folder" if isinstance(order.step, CreateInitialData) else ""
            )

    cluster = WithoutDirectory()
    cluster.run()
    found = explain_group(cluster.view, "g", decision_time_at(cluster.view, cluster.wall_s(), {}, {}))
    assert "the replica of resource r on n1 has a problem: no such folder" in found.why_not_running


def test_primary_that_no_replica_follows_records_continuing_alone_before_it_starts() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    replicas, spec = cluster._group_owners[1].replicas, cluster.view.resources["r"].record
    replicas.on_report("r", replace(cluster.replicas[1], in_force=None, is_not_followed=True))
    assert replicas.promotion(spec, cluster.incarnation(1)) is None
    (request,) = replicas.step("g", cluster.now, cluster.incarnation(1), frozenset())
    assert isinstance(request, CommitRequest)
    cluster.commit(request.guards, request.writes)
    assert cluster.durability == (any_one_of(1, 2, 3), any_one_of(1))
    promotion = replicas.promotion(spec, cluster.incarnation(1))
    assert promotion is not None
    assert promotion.setting == PRIMARY_ONLY_QUORUM


@pytest.mark.parametrize("late", [1, 2, 3])
def test_switchover_waits_a_moment_for_replicas_that_respond_late(late: int) -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.silent = {late}
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=True, move=GroupMoveRequest(id="m", to=2)))
    cluster.run()
    assert cluster.view.assignments["g"].record.phase == "choose"
    cluster.silent = set()
    cluster.run()
    assert cluster.durability == (any_one_of(2, 1, 3),)


def test_switchover_continues_without_a_replica_that_stays_unreachable() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.silent = {3}
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=True, move=GroupMoveRequest(id="m", to=2)))
    cluster.run()
    cluster.now += 1.1
    cluster.run()
    assert (cluster.view.assignments["g"].record.owner, cluster.view.assignments["g"].record.phase) == (2, "run")


def test_no_data_are_created_while_the_group_is_offline() -> None:
    cluster = ReplicatedCluster()
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=False))
    cluster.run()
    assert not any(state.complete for state in cluster.replicas.values())


@pytest.mark.parametrize("has_reported", [False, True])
def test_new_group_waits_for_the_node_with_the_data_and_begins_there(has_reported: bool) -> None:
    cluster = ReplicatedCluster()
    cluster.change(standbys=1)
    cluster.has_data = {3}
    if has_reported:
        cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=False))
        cluster.run()
    cluster.down(3)
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=True))
    cluster.run()
    assert not any(state.complete for state in cluster.replicas.values())
    assert "may exist on nodes that have not reported yet: n3" in cluster.explanation()
    cluster.up(3)
    cluster.run()
    assert {state.data for state in cluster.replicas.values()} == {"data of 3"}


def test_new_group_that_is_started_on_another_node_creates_no_data_on_its_first_owner() -> None:
    cluster = ReplicatedCluster()
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=False))
    cluster.run()
    cluster.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=True, move=GroupMoveRequest(id="m", to=2)))
    cluster._own(1, cluster._group_owners[1])  # the owner sees the request before the coordinator
    cluster.run()
    assert [state.data for state in cluster.replicas.values()] == ["data of 2"] * 3
    assert cluster.view.assignments["g"].record.owner == 2


@pytest.mark.parametrize("is_tried", [False, True])
def test_tried_change_of_a_running_database_does_not_forbid_its_failover(is_tried: bool) -> None:
    """It may run for months without a restart. On probation, it would stay on a disk that is full or hangs."""
    cluster = ReplicatedCluster()
    cluster.change(tries_values=is_tried)
    cluster.run()
    cluster.change(stored_properties={"access": "new"})
    cluster.run()
    assert is_on_probation(cluster.view, cluster.view.resources["r"].record) != is_tried


def test_person_chooses_the_first_data_if_several_nodes_have_data() -> None:
    cluster = ReplicatedCluster()
    cluster.has_data = {1, 2}
    cluster.run()
    assert "r" not in cluster.view.replication
    assert "quorate resource set 'g/r' --possible-owner NODE" in cluster.explanation()
    assert wait.until_group_online("g")(cluster.view) == "failed"  # a command that waits must say that immediately
    cluster.change(possible_owners=(2,))
    assert wait.until_group_online("g")(cluster.view) == "pending"
    cluster.run()
    cluster.change(possible_owners=())
    cluster.run()
    cluster.rebuild("n1")
    assert [state.data for state in cluster.replicas.values()] == ["data of 2"] * 3


@pytest.mark.parametrize("states", list(product(("off", "silent", "lost", "answers"), repeat=2)))
@pytest.mark.parametrize("is_alone", [False, True])
def test_explanation_proposes_to_give_up_data_only_if_waiting_cannot_help(
    states: tuple[str, str], is_alone: bool
) -> None:
    """The node of the primary is off. It has every change, so nobody must be told to begin again."""
    cluster = ReplicatedCluster()
    cluster.run()
    if is_alone:
        cluster.put(keys.REPLICATION + "r", replace(cluster.view.replication["r"].record, durability=(any_one_of(1),)))
    cluster.down(1)
    for node, state in enumerate(states, 2):
        if state == "off":
            cluster.down(node)
        elif state == "silent":
            cluster.replicas[node] = replace(cluster.replicas[node], is_exact=False)
        elif state == "lost":
            cluster.replicas[node] = replace(cluster.replicas[node], complete=False, position=(), is_exact=False)
    cluster.run()
    explanation = cluster.explanation()
    assert "delete" not in explanation
    needs_decision = "answers" in states and (is_alone or bool({"off", "lost"} & set(states)))
    assert ("--accept-loss" in explanation) == needs_decision


def test_lasting_problem_of_the_primary_stands_beside_its_promise() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.replicas[1] = replace(cluster.replicas[1], problem="commits do not wait")
    cluster.run()
    assert roles(cluster)[0].endswith("but the primary has a problem: commits do not wait")


def test_primary_that_stops_continues_without_a_replica_that_is_lost_meanwhile() -> None:
    """A file system on a replicated disk writes when it is unmounted, so its stop would wait for ever."""
    cluster = ReplicatedCluster()
    cluster.run()
    now, replicas = cluster.view.assignments["g"].record, ReplicaManager(1, cluster.view, DirtyGroups())
    cluster.put(keys.ASSIGNMENT + "g", replace(now, phase="stop", to=2, number=now.number + 1))
    replicas.on_report("r", replace(cluster.replicas[1], followers={}))

    request = next(replicas.step("g", cluster.now, now.incarnation, frozenset()))

    assert isinstance(request, CommitRequest)
    cluster.commit(request.guards, request.writes)
    assert cluster.durability[-1] == any_one_of(1)


def test_primary_does_not_rely_on_a_base_backup_before_its_node_notes_it_is_whole() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.silent.add(3)
    cluster.put(keys.replica_status_key(3, "r"), replace(cluster.view.replicas["r"][3].record, complete=False))
    cluster.run()
    assert cluster.durability == (any_one_of(1, 2),)


def test_replica_whose_new_base_backup_is_lost_immediately_gets_another_one() -> None:
    cluster = ReplicatedCluster()
    cluster.run()
    cluster.silent.add(3)
    cluster.disconnect(3)
    replicas, whole = ReplicaManager(3, cluster.view, DirtyGroups()), cluster.replicas[3]

    def steps_after(*states: ReplicaState) -> list[type]:
        for state in states:
            replicas.on_report("r", state)
        wanted = replicas.step("g", cluster.now, cluster.incarnation(3), frozenset())
        return [type(one.step) for one in wanted if isinstance(one, ReplicaCommand)]

    lost = replace(whole, complete=False, fits=False)
    assert [steps_after(lost), steps_after(lost), steps_after(whole, lost)] == [[RebuildReplica], [], [RebuildReplica]]
