"""A person names the data of a replicated resource: the real tasks of coordinator and nodes carry that out."""

from __future__ import annotations

from typing import override

import pytest

from core.failover.test_replicated_groups import ReplicatedCluster, any_one_of
from quorate.control.execution.change import ChangeResult
from quorate.control.groups.adoption import adopt_data, until_data_adopted
from quorate.core.replication.adoption import MakeDataAuthoritative
from quorate.core.replication.replica import FollowPrimary, RebuildReplica
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.problems import Refused
from quorate.model.resources.workload import GroupIntent
from quorate.node.daemon.decisions.group_owner import LocalGroupManager
from quorate.node.daemon.decisions.outputs import ReplicaCommand
from quorate.schema.groups import AdoptionRequest

DONE = ChangeResult(id="g", name="g")


class AdoptingCluster(ReplicatedCluster):
    """The named data are an older copy of the same database, whose archive has the generation 7."""

    def __init__(self) -> None:
        super().__init__()
        self.problem = ""
        """Why the named data cannot be adopted."""
        self.rebuilt: list[int] = []
        self.waiting: dict[int, ReplicaCommand] = {}
        """The orders to copy from a primary that does not run yet."""
        self.change(type="postgresql")
        self.run()
        self.write(50, 2, 3)
        self.run()
        self.rebuilt.clear()

    @override
    def _obey_order(self, node: int, order: ReplicaCommand) -> None:
        self.waiting.pop(node, None)
        match order.step:
            case MakeDataAuthoritative() if self.problem:
                self.replicas[node] = replace(self.replicas[node], problem=self.problem)
            case MakeDataAuthoritative(adoption=adoption):
                self.replicas[node] = replace(
                    self.replicas[node], adoption=adoption, used_generation=7, position=(1, 10), problem=""
                )
            case RebuildReplica(primary=primary) if self.replicas[primary].in_force is None:
                self.waiting[node] = order
            case RebuildReplica(adoption=adoption):
                super()._obey_order(node, order)
                self.replicas[node] = replace(self.replicas[node], adoption=adoption)
                self.rebuilt.append(node)
            case FollowPrimary(primary=primary):
                assert self.replicas[node].adoption == self.replicas[primary].adoption
                super()._obey_order(node, order)
            case _:
                super()._obey_order(node, order)

    @override
    def _report(self, node: int, group_owner: LocalGroupManager) -> None:
        if node in self.waiting:
            self._obey_order(node, self.waiting[node])
        super()._report(node, group_owner)

    def set_online(self, online: bool) -> None:
        self.put(keys.INTENT_GROUP + "g", GroupIntent(persistent_state=online))
        self.run()

    def adopt(self, node: str) -> None:
        change = adopt_data(self.view, "g", AdoptionRequest(node=node), self._change_context("restored"))
        self.commit(change.guards, change.writes)

    def refusals(self, node: str) -> list[str]:
        with pytest.raises(Refused) as raised:
            self.adopt(node)
        return [problem.code for problem in raised.value.problems]


@pytest.mark.parametrize(("node", "required"), [(1, 0), (2, 0), (2, 1)])
def test_adopted_data_stay_although_a_lost_node_returns_with_newer_ones(node: int, required: int) -> None:
    cluster = AdoptingCluster()
    cluster.change(required_standbys=required)
    cluster.down(3)
    cluster.set_online(False)
    cluster.adopt(f"n{node}")
    is_done = until_data_adopted(cluster.view, DONE)
    assert is_done(cluster.view) == "pending"
    cluster.run()
    assert is_done(cluster.view) == "done"
    cluster.set_online(True)
    cluster.up(3)
    cluster.run()
    others = sorted({1, 2, 3} - {node})
    assert (cluster.view.assignments["g"].record.owner, sorted(cluster.rebuilt)) == (node, others)
    assert cluster.durability == (any_one_of(node, *others),)
    generation, changes = cluster.replicas[node].position
    assert generation > 7
    assert changes < 50


def test_group_waits_if_the_node_with_the_adopted_data_is_paused_after_the_decision() -> None:
    cluster = AdoptingCluster()
    cluster.set_online(False)
    cluster.adopt("n2")
    cluster.put(keys.INTENT_NODE + "2", NodeIntent(paused=True))
    cluster.set_online(True)
    assert "only n2 has the adopted data" in cluster.explanation()
    assert not cluster.rebuilt


def test_failed_adoption_costs_no_replica_its_data_and_another_one_replaces_it() -> None:
    cluster = AdoptingCluster()
    cluster.set_online(False)
    cluster.problem = "it has no database"
    cluster.adopt("n2")
    is_done = until_data_adopted(cluster.view, DONE)
    cluster.set_online(True)
    assert is_done(cluster.view) == "failed"
    assert "n2 has not adopted the new data" in cluster.explanation()
    assert not cluster.rebuilt
    assert all(state.in_force is None for state in cluster.replicas.values())
    cluster.set_online(False)
    cluster.problem = ""
    cluster.adopt("n1")
    cluster.set_online(True)
    assert cluster.durability == (any_one_of(1, 2, 3),)


def test_adoption_is_refused_while_a_primary_may_run() -> None:
    cluster = AdoptingCluster()
    assert cluster.refusals("n2") == ["adoption_while_running"]
    cluster.down(3)
    cluster.down(1)
    cluster.set_online(False)
    assert cluster.refusals("n2") == ["previous_primary_may_run"]
    cluster.confirm_off("n1")
    assert cluster.refusals("n3") == ["node_down"]
    cluster.adopt("n2")
    cluster.set_online(True)
    assert cluster.durability == (any_one_of(2),)
    assert cluster.replicas[2].in_force is not None


def test_adoption_is_refused_for_other_nodes_and_types() -> None:
    cluster = AdoptingCluster()
    cluster.set_online(False)
    cluster.change(possible_owners=(1, 2), never_primary_nodes=("n2",))
    assert cluster.refusals("n2") == ["adoption_on_other_node"]
    assert cluster.refusals("n3") == ["adoption_on_other_node"]
    cluster.change(type="redis")
    assert cluster.refusals("n1") == ["group_without_database"]
