"""Sites, racks and chassis: nodes move with them, and an export brings the same tree back."""

from __future__ import annotations

import pytest
from in_memory.commands_run import problems_of, properties_of, run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.cluster.fault_domains import (
    change_fault_domain,
    create_fault_domain,
    delete_fault_domain,
    import_fault_domains,
    list_fault_domains,
)
from quorate.control.execution.executor import new_change_context
from quorate.control.history.past_changes import read_history
from quorate.control.history.revert import revert_change
from quorate.control.nodes.properties import change_node
from quorate.control.queries.forecast import forecast_failures, preview_domain_loss
from quorate.model.base import decode, encode
from quorate.model.problems import Refused
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import PropertyChange
from quorate.schema.fault_domains import FaultDomainChange, FaultDomainList, FaultDomainView, NewFaultDomain


async def put_node(world: NodeInMemory, node: str, **properties: PropertyValue) -> None:
    await run(world, lambda v, c: change_node(v, node, PropertyChange(properties=properties), c))


async def create(world: NodeInMemory, name: str, parent: str = "") -> None:
    await run(world, lambda v, c: create_fault_domain(v, NewFaultDomain(name=name, parent=parent), c))


async def change(world: NodeInMemory, own: str, **fields: str) -> None:
    await run(world, lambda v, c: change_fault_domain(v, own, FaultDomainChange(**fields), c))


async def delete(world: NodeInMemory, name: str) -> None:
    await run(world, lambda v, c: delete_fault_domain(v, name, c))


async def load(world: NodeInMemory, tree: FaultDomainList) -> None:
    await run(world, lambda v, c: import_fault_domains(v, tree, c))


def place(world: NodeInMemory, node: int) -> tuple[str, ...]:
    spec = world.view.nodes[node].record
    return (spec.site, *spec.fault_domain)


async def test_nodes_move_with_their_rack_and_an_import_brings_the_exported_tree_back(world: NodeInMemory) -> None:
    await create(world, "north")
    await create(world, "rack1", "north")
    await create(world, "blade", "RACK1")
    await put_node(world, "node1", fault_domain=["blade"])
    await put_node(world, "node2", fault_domain=["Rack1"])
    await put_node(world, "node3", site="south", fault_domain=["rack2"])
    assert [place(world, n) for n in (1, 2, 3)] == [("north", "rack1", "blade"), ("north", "rack1"), ("south", "rack2")]
    exported = decode(encode(list_fault_domains(world)), FaultDomainList)
    assert [(one.kind, one.name, one.nodes) for one in exported.domains] == [
        ("site", "north", ()),
        ("rack", "rack1", ("node2",)),
        ("chassis", "blade", ("node1",)),
        ("site", "south", ()),
        ("rack", "rack2", ("node3",)),
    ]
    await change(world, "rack1", parent="south")
    await change(world, "rack1", name="rack9", location="cellar")
    assert [place(world, n) for n in (1, 2)] == [("south", "rack9", "blade"), ("south", "rack9")]
    await delete(world, "north")
    assert "north" not in {one.name for one in list_fault_domains(world).domains}
    await load(world, exported)
    assert list_fault_domains(world) == exported
    assert [place(world, n) for n in (1, 2, 3)] == [("north", "rack1", "blade"), ("north", "rack1"), ("south", "rack2")]


async def revert_newest(world: NodeInMemory) -> None:
    revision = str((await read_history(world)).changes[0].revision)
    await revert_change(world, revision, new_change_context(world, "bob", ""), force=False)


async def test_renamed_and_moved_racks_can_be_reverted_with_their_nodes(world: NodeInMemory) -> None:
    await create(world, "south")
    await put_node(world, "node1", site="north", fault_domain=["rack1"])
    await change(world, "rack1", name="rack2")
    await revert_newest(world)
    assert place(world, 1) == ("north", "rack1")
    await change(world, "rack1", parent="south")
    assert place(world, 1) == ("south", "rack1")
    await revert_newest(world)
    assert place(world, 1) == ("north", "rack1")


async def test_property_fault_domain_of_a_node_lists_the_fault_domains_that_contain_it(world: NodeInMemory) -> None:
    await put_node(world, "node1", site="north", fault_domain=["rack1", "blade"])
    (found,) = properties_of(world, "node", "node1").objects
    assert next(one.value for one in found.properties if one.alias == "FaultDomain") == [
        "north",
        "rack1",
        "blade",
    ]


async def test_fault_domains_cannot_be_in_two_places_or_vanish_with_their_nodes(world: NodeInMemory) -> None:
    await put_node(world, "node1", site="north", fault_domain=["rack1"])
    await put_node(world, "node2", fault_domain=["rack1"])
    assert [p.code for p in await problems_of(world, put_node(world, "node2", site="south"))] == [
        "fault_domain_elsewhere"
    ]
    too_deep = put_node(world, "node2", fault_domain=["rack1", "a", "b"])
    assert [p.code for p in await problems_of(world, too_deep)] == ["fault_domains_too_deep"]
    assert [p.code for p in await problems_of(world, delete(world, "rack1"))] == ["fault_domain_in_use"]
    assert [p.code for p in await problems_of(world, create(world, "Rack1", "nowhere"))] == [
        "name_in_use",
        "name_unknown",
    ]
    (unknown,) = await problems_of(world, create(world, "rack2", "nowhere"))
    assert "rack1" in unknown.remedy
    assert "rack2" not in unknown.remedy, "it does not exist yet"
    assert [p.code for p in await problems_of(world, change(world, "rack1", parent="rack1"))] == ["fault_domain_parent"]
    twice = FaultDomainList(
        domains=(
            FaultDomainView(name="a", kind="site", nodes=("node1", "node8")),
            FaultDomainView(name="b", kind="chassis", nodes=("node1",)),
        )
    )
    codes = {"name_unknown", "node_in_two_places", "chassis_without_rack"}
    assert {p.code for p in await problems_of(world, load(world, twice))} == codes


async def test_forecast_covers_the_loss_of_a_rack_with_several_nodes(world: NodeInMemory) -> None:
    for node, rack in ((1, "rack1"), (2, "rack1"), (3, "rack2")):
        await put_node(world, f"node{node}", fault_domain=[rack])
    found = forecast_failures(world)
    assert [(loss.kind, loss.lost, loss.keeps_majority) for loss in found.losses if loss.kind != "node"] == [
        ("rack", "rack1", False)
    ]
    assert not preview_domain_loss(world, "Rack1").keeps_majority
    assert preview_domain_loss(world, "rack2").keeps_majority
    await create(world, "empty")
    with pytest.raises(Refused) as refused:
        preview_domain_loss(world, "empty")
    assert [p.code for p in refused.value.problems] == ["fault_domain_empty"]
