"""An unreadable record stops no other group's failover, and its own group never starts a second time."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.cluster.membership import ClusterFormationRecord, CoordinatorRecord
from quorate.model.records import KeyAbsent, KeyValue, Put, StorePosition, WatchEvent
from quorate.model.resources.workload import GroupMoveRequest
from quorate.node.daemon.decisions.coordinator import Coordinator

APART = {"anti_affinity_class_names": ("apart",), "anti_affinity_enforced": True}
# A cache keeps the last readable value of a watched record, and has no value after a full read.
both_caches = pytest.mark.parametrize("read_again", [False, True])


class Stored(Cluster):
    """Five nodes. Node 2 owns `web`, and node 3 owns `other`. The store checks guards as etcd does."""

    def __init__(self) -> None:
        self.items = dict[str, KeyValue]()
        super().__init__(5)
        self.put(keys.COORDINATOR, CoordinatorRecord(node=1, epoch=1, has_formed=True))
        self.put(keys.CLUSTER_FORMATION, ClusterFormationRecord(epoch=1, at_s=1.0))
        for owner, group in ((2, "web"), (3, "other")):
            self.group(group, preferred_owners=(owner, 4), **APART)
            self.resource(f"{group}-r", group)
            self.assigned(owner, group)
            self.status(group)

    def put(self, key, value) -> None:
        self.write(key, encode(value))

    def write(self, key: str, value: bytes) -> None:
        self.revision += 1
        self.items[key] = KeyValue(key, value, self.revision, self.revision)
        self.view.apply(StorePosition(1, self.revision), [WatchEvent(key, value, self.revision)])

    def damage(self, key: str, *, read_again: bool) -> None:
        self.write(key, b"{damaged")
        if read_again:
            self.view.reset(self.view.position, self.items.values())

    def coordinate(self) -> dict[str, int]:
        """Let the coordinator decide until nothing is left. Return the new owners."""
        owners = {}
        for _ in range(5):
            request, decided, _ = Coordinator(1, self.view, lambda: 1000.0).assign(set(self.view.groups))
            if request is None:
                return owners
            for guard in request.guards:
                stored = self.items[guard.key].mod_revision if guard.key in self.items else None
                assert stored == (None if isinstance(guard, KeyAbsent) else guard.mod_revision), guard
            for write in request.writes:
                assert isinstance(write, Put)
                self.write(write.key, write.value)
            owners |= {one.assignment.group: one.assignment.owner for one in decided}
        raise AssertionError("the coordinator never finishes")


@both_caches
@pytest.mark.parametrize(
    "key", ["assignment/other", "intent/group/other", "spec/group/other", "replication/other-r", "member/3"]
)
def test_only_the_group_of_the_record_waits(key: str, read_again: bool) -> None:
    cluster = Stored()
    cluster.intent("other", persistent_state=True, move=GroupMoveRequest(id="m"))
    cluster.member(2, up=False)
    cluster.member(3, up=False)
    cluster.damage(key, read_again=read_again)
    assert cluster.coordinate() == {"web": 4}
    if "other" in cluster.view.groups:
        assert [(one.code, one.subject) for one in cluster.decision_result("other").waits] == [
            ("record_unreadable", key)
        ]


@both_caches
@pytest.mark.parametrize("key", ["assignment/other", "member/3"])
def test_running_group_gets_no_second_owner(key: str, read_again: bool) -> None:
    cluster = Stored()
    cluster.damage(key, read_again=read_again)
    assert cluster.coordinate() == {}


@both_caches
def test_node_with_an_unreadable_member_record_is_passed_over(read_again: bool) -> None:
    cluster = Stored()
    cluster.member(2, up=False)
    cluster.damage("member/4", read_again=read_again)
    assert cluster.coordinate()["web"] in {1, 5}


@both_caches
def test_unreadable_instance_is_not_replaced_by_another(read_again: bool) -> None:
    cluster = Stored()
    cluster.group("proxy", instances=2)
    assert len(cluster.coordinate()) == 2
    cluster.damage(keys.ASSIGNMENT + cluster.view.assigned_ids("proxy")[0], read_again=read_again)
    cluster.member(2, up=False)
    assert cluster.coordinate() == {"web": 4}


@both_caches
def test_group_with_an_unreadable_record_is_not_preempted(read_again: bool) -> None:
    cluster = Stored()
    cluster.put(f"{keys.SPEC_NODE}3", replace(cluster.view.nodes[3].record, capacity={"memory": 1}))
    cluster.group("other", demand={"memory": 1}, priority=1000)
    cluster.group("big", demand={"memory": 1}, priority=3000)
    cluster.assigned(2, "big")
    cluster.member(2, up=False)
    cluster.damage("assignment/other", read_again=read_again)
    owners = cluster.coordinate()
    assert (owners["web"], "other" in owners) == (4, False)


@both_caches
@pytest.mark.parametrize("forms_again", [False, True])
def test_unreadable_record_of_the_last_cold_start_stops_nothing(read_again: bool, forms_again: bool) -> None:
    cluster = Stored()
    cluster.member(2, up=False)
    cluster.damage(keys.CLUSTER_FORMATION, read_again=read_again)
    if forms_again:
        cluster.put(keys.COORDINATOR, CoordinatorRecord(node=1, epoch=2, has_formed=True))
    assert cluster.coordinate() == {"web": 4}
    assert (keys.CLUSTER_FORMATION in cluster.view.corrupt) != forms_again, "only a real cold start is recorded"
