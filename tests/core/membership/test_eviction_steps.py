"""Test the decisions of an eviction: the order of its steps, their guards, and what an evicted node may still do."""

from __future__ import annotations

import pytest
from fakes.store_engine import MAX_REQUEST_BYTES, MAX_TXN_OPS
from in_memory.small_views import Cluster

from quorate.control.rules.nodes import vote_removal_problems
from quorate.core.authority import purposes
from quorate.core.authority.membership import Membership
from quorate.core.authority.messages import Peer, PeerObservation, SentinelDesiredState, SentinelReport
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.core.membership.admission_rules import admission_obstacle, nodes_barred_from_joining
from quorate.core.membership.eviction_steps import (
    EvictionTransaction,
    EvictionWait,
    is_ready_for_eviction,
    next_eviction_step,
    pinned_resources,
    vote_removal_obstacle,
)
from quorate.core.quorum.light_witness_view import is_evicted_and_down
from quorate.model import keys
from quorate.model.base import decode, encode
from quorate.model.cluster.membership import JoinRequest
from quorate.model.cluster.nodes import EvictedNode, EvictionRequest, NodeIntent, NodeSpec
from quorate.model.quorum.configuration import QuorumSpec, QuorumStorageStatus
from quorate.model.records import Delete, KeyUnchanged, Put, StorePosition, WatchEvent
from quorate.model.resources.workload import GroupSpec, ResourceSpec
from quorate.model.security.shared_keys import KeyRotation

AT = "2027-01-15T08:00:00.000Z"


def asked(cluster: Cluster, node: int = 3, *, force: bool = False) -> None:
    cluster.node(node, eviction=EvictionRequest(id="e", author="ann", reason="sold", force=force))


def voting(cluster: Cluster, node: int, votes: int = 1, *, pending: bool = False) -> None:
    spec = NodeSpec(node=node, name=f"n{node}", votes=votes, vote_pending=pending)
    cluster.put(f"{keys.SPEC_NODE}{node}", spec)


def step(cluster: Cluster, member: int | None = None, node: int = 3) -> EvictionWait | EvictionTransaction:
    return next_eviction_step(cluster.view, node, member, ["fact/3/node"], AT, 1000.0)


def apply(cluster: Cluster, made: EvictionTransaction) -> None:
    """Execute all writes at one revision, as the store does."""
    cluster.revision += 1
    changes = [
        WatchEvent(write.key, write.value if isinstance(write, Put) else None, cluster.revision)
        for write in made.writes
    ]
    cluster.view.apply(StorePosition(1, cluster.revision), changes)


def test_a_node_that_is_up_is_never_removed() -> None:
    cluster = Cluster()
    asked(cluster, force=True)
    assert step(cluster) == EvictionWait()
    assert not is_evicted_and_down(cluster.view, 3)


def test_node_is_not_removed_without_a_request_to_evict_it() -> None:
    cluster = Cluster()
    cluster.member(3, up=False)
    assert step(cluster) == EvictionWait()


def test_eviction_removes_the_etcd_member_then_the_vote_then_the_records() -> None:
    cluster = Cluster()
    cluster.member(3, up=False)
    asked(cluster)
    assert step(cluster, member=0xAB) == EvictionWait(), "core.votes takes the member away"
    assert is_evicted_and_down(cluster.view, 3)
    assert isinstance(step(cluster), EvictionWait), "the record of its vote goes before the rest"
    voting(cluster, 3, 0, pending=True)
    assert isinstance(step(cluster), EvictionWait)
    voting(cluster, 3, 0)
    last = step(cluster)
    assert isinstance(last, EvictionTransaction)
    assert last.removes
    apply(cluster, last)
    assert 3 not in cluster.view.nodes
    assert 3 not in cluster.view.authority.members
    gone = cluster.view.evicted[3].record
    assert gone == EvictedNode(node=3, name="n3", at=AT, at_s=1000.0, author="ann", reason="sold")
    assert Delete("fact/3/node") in last.writes
    assert Delete(keys.name_index_key("node", "n3")) in last.writes


def test_every_eviction_starts_a_replacement_of_the_shared_keys() -> None:
    """An evicted node keeps the keys of both CAs."""
    cluster = Cluster()
    for node, number in ((3, 2), (2, 3)):
        cluster.member(node, up=False)
        voting(cluster, node, 0)
        asked(cluster, node)
        last = step(cluster, node=node)
        assert isinstance(last, EvictionTransaction)
        apply(cluster, last)
        assert cluster.view.key_change is not None
        assert cluster.view.key_change.record == KeyRotation(number=number)


def test_last_step_of_an_eviction_is_guarded_by_the_records_it_depends_on() -> None:
    cluster = Cluster()
    cluster.member(3, up=False)
    voting(cluster, 3, 0)
    asked(cluster)
    last = step(cluster)
    assert isinstance(last, EvictionTransaction)
    guarded = {guard.key for guard in last.guards}
    assert guarded >= {keys.COORDINATOR, f"{keys.SPEC_NODE}3", f"{keys.INTENT_NODE}3", keys.member_key(3)}


@pytest.mark.parametrize(("groups", "description"), [(MAX_TXN_OPS, ""), (400, "x" * 4000)], ids=["many", "large"])
def test_every_step_of_an_eviction_fits_into_a_transaction_in_a_large_cluster(groups: int, description: str) -> None:
    cluster = Cluster()
    cluster.member(3, up=False)
    asked(cluster)
    voting(cluster, 3, 0)
    for name in map(str, range(groups)):
        cluster.put(
            keys.SPEC_GROUP + name, GroupSpec(id=name, name=name, preferred_owners=(3, 1), description=description)
        )
    statuses = [keys.group_status_key(3, group) for group in cluster.view.groups]
    while isinstance(made := next_eviction_step(cluster.view, 3, None, statuses, AT, 1000.0), EvictionTransaction):
        assert max(len(made.writes), len(made.guards)) <= MAX_TXN_OPS
        assert sum(len(write.value) for write in made.writes if isinstance(write, Put)) < MAX_REQUEST_BYTES
        apply(cluster, made)
        statuses = sorted({*statuses} - {write.key for write in made.writes})
    assert 3 not in cluster.view.nodes
    assert not statuses
    assert {known.record.preferred_owners for known in cluster.view.groups.values()} == {(1,)}


def test_node_that_never_started_can_be_evicted() -> None:
    cluster = Cluster(2)
    voting(cluster, 3, 0)
    asked(cluster)
    last = step(cluster)
    assert isinstance(last, EvictionTransaction)
    assert last.removes


def test_eviction_removes_the_node_from_owner_lists_but_never_the_last_entry() -> None:
    cluster = Cluster()
    cluster.group("g", preferred_owners=(3, 1))
    cluster.resource("both", possible_owners=(3, 1))
    cluster.resource("only", possible_owners=(3,))
    assert pinned_resources(cluster.view, 3) == ("only",)
    cluster.member(3, up=False)
    voting(cluster, 3, 0)
    asked(cluster)
    last = step(cluster)
    assert isinstance(last, EvictionTransaction)
    written = {write.key: write.value for write in last.writes if isinstance(write, Put)}
    assert decode(written[f"{keys.SPEC_GROUP}g"], GroupSpec).preferred_owners == (1,)
    assert decode(written[f"{keys.SPEC_RESOURCE}both"], ResourceSpec).possible_owners == (1,)
    assert f"{keys.SPEC_RESOURCE}only" not in written, "empty would mean every node"


@pytest.mark.parametrize(
    ("nodes", "down", "evicted", "allowed"),
    [
        (3, (), 3, True),
        (3, (3,), 3, True),
        (3, (2,), 3, False),
        (2, (), 2, True),
        (5, (4, 5), 5, True),
        (5, (4, 5), 1, False),
        (4, (3, 4), 4, True),
        (4, (3, 4), 1, False),
    ],
)
def test_vote_can_be_removed_only_if_the_other_voters_keep_a_majority(
    nodes: int, down: tuple[int, ...], evicted: int, allowed: bool
) -> None:
    cluster = Cluster(nodes)
    for node in down:
        cluster.member(node, up=False)
    assert (vote_removal_obstacle(cluster.view, evicted) == "") is allowed


@pytest.mark.parametrize(
    ("nodes", "down", "with_pending"),
    [
        (4, (4, 5), False),  # two of the three other voters are up, but only two of four with the pending one
        (3, (4,), True),
    ],
)
def test_vote_can_be_removed_only_if_the_others_have_a_majority_with_a_pending_vote(
    nodes: int, down: tuple[int, ...], with_pending: bool
) -> None:
    cluster = Cluster(nodes)
    voting(cluster, nodes + 1, 0)
    cluster.member(nodes + 1)
    for node in down:
        cluster.member(node, up=False)
    assert vote_removal_obstacle(cluster.view, 3) == ""
    voting(cluster, nodes + 1, 0, pending=True)
    assert (vote_removal_obstacle(cluster.view, 3) == "") is with_pending


@pytest.mark.parametrize(("opened", "allowed"), [(True, True), (False, False)])
def test_one_of_two_nodes_can_be_evicted_only_if_the_light_witness_lets_the_other_one_go_on(
    *, opened: bool, allowed: bool
) -> None:
    cluster = Cluster(2)
    cluster.put(keys.SPEC_QUORUM, QuorumSpec(model="light_witness", kind="share", path="/srv"))
    for node in (1, 2):
        incarnation = cluster.view.authority.members[node].record.incarnation
        status = QuorumStorageStatus(
            incarnation=incarnation, reached=True, record_opened=opened, problem="" if opened else "older"
        )
        cluster.put(keys.node_status_key(node, "quorum"), status)
    assert (vote_removal_obstacle(cluster.view, 2) == "") is allowed


def test_a_node_that_is_up_counts_as_up_while_its_vote_is_pending() -> None:
    cluster = Cluster(2)
    voting(cluster, 3, 0, pending=True)
    cluster.member(3)
    assert vote_removal_obstacle(cluster.view, 2) == ""
    assert vote_removal_problems(cluster.view, cluster.view.nodes[2].record) == []
    cluster.member(3, up=False)
    assert vote_removal_obstacle(cluster.view, 2)
    assert vote_removal_problems(cluster.view, cluster.view.nodes[2].record)[0].code == "store_would_lose_majority"


def test_evicted_node_leaves_when_it_owns_no_group_or_the_eviction_is_forced() -> None:
    cluster = Cluster()
    cluster.group()
    cluster.assigned(3)
    assert not is_ready_for_eviction(cluster.view, 3)
    asked(cluster)
    assert not is_ready_for_eviction(cluster.view, 3)
    asked(cluster, force=True)
    assert is_ready_for_eviction(cluster.view, 3)
    asked(cluster)
    cluster.assigned(1, number=2)
    assert is_ready_for_eviction(cluster.view, 3)


def test_groups_leave_a_node_that_is_being_evicted_although_they_prefer_it() -> None:
    cluster = Cluster()
    cluster.group(preferred_owners=(3,))
    cluster.assigned(3)
    asked(cluster)
    made = cluster.carry_out()
    assert (made.phase, made.to, made.cause) == ("stop", 1, "drained")
    assert all(reason.node != 3 or reason.code != "preferred_owner" for reason in made.reasons)


# ---------------------------------------------------------------- what an evicted node may still do


def test_node_that_is_being_evicted_is_not_admitted() -> None:
    cluster = Cluster()
    cluster.member(3, up=False)
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b"))
    assert nodes_barred_from_joining(cluster.view, 0.0) == frozenset()
    asked(cluster)
    assert nodes_barred_from_joining(cluster.view, 0.0) == {3}
    assert admission_obstacle(cluster.view, 4, 0.0) is not None, "a stranger"


def started(cluster: Cluster, node: int, heard: tuple[PeerObservation, ...] = ()) -> tuple[Membership, SentinelReport]:
    membership = Membership(node, FAST_TIMINGS, boot_id="boot", new_incarnation=lambda: f"{node}.z", now=0.0)
    membership.can_host = True
    report = SentinelReport(
        serial=0, now=0.0, incarnation="", lease_until=0.0, ended="", released_epoch=0, acting=False, heard=heard,
        order=SentinelDesiredState(serial=0),
    )  # fmt: skip
    membership.adopt(report)
    return membership, report


def test_evicted_node_ends_its_resources_and_neither_joins_nor_forms_a_cluster() -> None:
    cluster = Cluster()
    change = WatchEvent(f"{keys.SPEC_NODE}3", None, cluster.revision + 1)
    gone = WatchEvent(keys.member_key(3), None, cluster.revision + 1)
    cluster.view.apply(StorePosition(1, cluster.revision + 1), [change, gone])
    membership, report = started(cluster, 3)
    for now in (0.0, 1.0, 5.0, 60.0):
        made = membership.step(now, cluster.view.authority, report, frozenset())
        assert made.requests == ()
        assert made.order.end_all
        assert not made.order.up


def test_late_admission_of_a_node_is_void_once_the_node_is_evicted() -> None:
    """The node's records may be deleted while the coordinator's request is on its way.

    So the request is guarded by the node's specification.
    """
    cluster = Cluster()
    cluster.member(3, up=False)
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b"))
    peer = PeerObservation(Peer(3, "3.b"), 1, up=False, acting=False, silent=False, acknowledged=True)
    other = PeerObservation(Peer(2, "2.a"), 1, up=True, acting=False, silent=False, heard=(1,), mutual=(1, 3))
    membership = Membership(1, FAST_TIMINGS, boot_id="b", new_incarnation=lambda: "1.a", now=0.0)
    order = SentinelDesiredState(serial=1, incarnation="1.a", up=True, epoch=1, coordinator=1)
    asked_for = []
    for now in (0.0, 0.01, 0.02, 0.03):
        report = SentinelReport(
            serial=order.serial, now=now, incarnation="1.a", lease_until=now + 1, ended="", released_epoch=0,
            acting=True, heard=(other, peer), order=order,
        )  # fmt: skip
        membership.adopt(report)
        made = membership.step(now, cluster.view.authority, report, frozenset())
        order = made.order
        asked_for += [request for request in made.requests if request.purpose == purposes.AdmitNode(3)]
    assert asked_for
    listing = KeyUnchanged(f"{keys.SPEC_NODE}3", cluster.view.nodes[3].revision)
    assert all(listing in getattr(request, "guards", ()) for request in asked_for)


def test_record_that_was_deleted_before_a_full_read_counts_as_changed() -> None:
    """After the deletion of a node's record, no old transaction can declare that node down any more (rule 8)."""
    view = Cluster().view.authority
    assert not view.changed_since(keys.member_key(9), view.position.revision)
    assert view.changed_since(keys.member_key(9), view.position.revision - 1)
    assert not view.changed_since(keys.member_key(2), view._revisions[keys.member_key(2)])
    assert view.changed_since(keys.member_key(2), view._revisions[keys.member_key(2)] - 1)


def test_node_intent_of_a_previous_version_can_be_read() -> None:
    assert decode(b'{"paused":true}', NodeIntent) == NodeIntent(paused=True)
    assert b"eviction" not in encode(NodeIntent())
