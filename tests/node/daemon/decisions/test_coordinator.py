"""A transaction with assignments can be executed after its timeout, while the coordinator has decided again."""

from __future__ import annotations

from typing import Final

import pytest
from in_memory.small_views import Cluster

from quorate.control.execution import change
from quorate.control.groups.group import start_group
from quorate.core.authority.step_context import CommitRequest
from quorate.core.view.decision_time import wait_start_times
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import ClusterFormationRecord
from quorate.model.records import Put, StorePosition, WatchEvent
from quorate.model.resources.workload import Reason
from quorate.node.daemon.decisions.coordinator import Coordinator

Command = change.Transaction[change.ChangeResult]
MAX_OPERATIONS: Final = 2048
APART: Final = {"anti_affinity_class_names": ("apart",), "anti_affinity_enforced": True}


def formed(nodes: int = 3) -> Cluster:
    cluster = Cluster(nodes)
    cluster.put(keys.CLUSTER_FORMATION, ClusterFormationRecord(epoch=1, at_s=1.0))
    return cluster


def execute(cluster: Cluster, request: CommitRequest | Command, revisions: dict[str, int]) -> bool:
    """Return True if no guard of the request names a key that an earlier request has written. Then write it."""
    if any(one.key in revisions and getattr(one, "mod_revision", 0) != revisions[one.key] for one in request.guards):
        return False
    cluster.revision += 1
    changes = [WatchEvent(one.key, one.value, cluster.revision) for one in request.writes if isinstance(one, Put)]
    revisions.update({one.key: cluster.revision for one in changes})
    cluster.view.apply(StorePosition(1, cluster.revision), changes)
    return True


def decided(cluster: Cluster, group: str) -> CommitRequest:
    """Return the transaction of a coordinator that knows only what the store has now."""
    request, _, _ = Coordinator(1, cluster.view, lambda: 1000.0).assign({group})
    assert request is not None
    return request


@pytest.mark.parametrize("step", [1, -1])
def test_only_one_of_two_transactions_from_the_same_state_is_executed(step: int) -> None:
    """Simulation seed 40: each transaction started the last allowed instance of a group, on another node."""
    cluster, revisions = formed(), dict[str, int]()
    for group in "abc":
        cluster.group(group)
    assert execute(cluster, decided(cluster, "a"), revisions)
    first, second = [decided(cluster, "b"), decided(cluster, "c")][::step]
    assert execute(cluster, first, revisions)
    assert not execute(cluster, second, revisions)
    (missing,) = {"b", "c"} - cluster.view.assignments.keys()
    assert execute(cluster, decided(cluster, missing), revisions)


@pytest.mark.parametrize("step", [1, -1])
def test_group_is_not_started_while_it_is_put_beside_an_incompatible_group(step: int) -> None:
    """The coordinator may put an offline group anywhere, and the command checks only the owner that it knows."""
    cluster, revisions = formed(nodes=1), dict[str, int]()
    cluster.group("running", online=True, **APART)
    cluster.assigned(1, "running")
    cluster.group("new", online=False, **APART)
    asked = change.ChangeContext(author="ann", reason="", at="", at_s=1000.0, id="i", audit_id="a")
    both: list[CommitRequest | Command] = [decided(cluster, "new"), start_group(cluster.view, "new", asked)]
    first, second = both[::step]
    assert execute(cluster, first, revisions)
    assert not execute(cluster, second, revisions)


@pytest.mark.parametrize("step", [1, -1])
def test_start_and_failover_cannot_both_take_the_last_capacity(step: int) -> None:
    cluster, revisions = formed(nodes=2), dict[str, int]()
    node = cluster.view.nodes[1].record
    cluster.put(f"{keys.SPEC_NODE}1", replace(node, capacity={"memory": 1}))
    for group, owner in (("stopped", 1), ("lost", 2)):
        cluster.group(group, online=owner == 2, demand={"memory": 1})
        cluster.assigned(owner, group)
    cluster.member(2, up=False)
    asked = change.ChangeContext(author="ann", reason="", at="", at_s=1000.0, id="i", audit_id="a")
    both: list[CommitRequest | Command] = [decided(cluster, "lost"), start_group(cluster.view, "stopped", asked)]
    first, second = both[::step]
    assert execute(cluster, first, revisions)
    assert not execute(cluster, second, revisions)


def test_transaction_for_many_incompatible_groups_fits_into_the_limit_of_etcd() -> None:
    cluster = formed()
    for number in range(700):
        cluster.group(f"g{number}", anti_affinity_class_names=(f"pair{number // 2}",), anti_affinity_enforced=True)
    request, _, again = Coordinator(1, cluster.view, lambda: 1000.0).assign(set(cluster.view.groups))
    assert request is not None
    assert len(request.guards) <= MAX_OPERATIONS
    assert again == cluster.view.groups.keys(), "the groups that did not fit come next"


def test_new_coordinator_whose_clock_is_ahead_keeps_the_pause_between_failovers() -> None:
    cluster, wall_s = formed(), [9000.0]
    cluster.group(failover_threshold=1)
    cluster.resource("r")
    cluster.assigned(1, failovers=(1000.0,), at_s=1000.0)
    cluster.status(gives_up=Reason(code="resource_failed_for_good", subject="r"))
    coordinator = Coordinator(1, cluster.view, lambda: wall_s[0])
    for at_s in wait_start_times(cluster.view, [f"{keys.ASSIGNMENT}g"]):
        coordinator.future_times.note_written(at_s, wall_s[0])
    assert coordinator.assign({"g"})[0] is None
    wall_s[0] += 600
    assert coordinator.assign({"g"})[0] is not None


def test_group_that_waits_only_for_a_time_is_decided_again_without_any_change() -> None:
    cluster, clock = formed(), [1001.0]
    cluster.group("g", online=True)
    cluster.resource("r")
    cluster.assigned(2, cause="moved", returns_to=1)
    cluster.status(changed_at_s=1000.0)
    coordinator = Coordinator(1, cluster.view, lambda: clock[0])
    assert (coordinator.assign({"g"})[0], coordinator.next_check_s) == (None, 1002.0)
    clock[0] = 1002.0
    assert [one.assignment.returns_to for one in coordinator.assign(set())[1]] == [0]
