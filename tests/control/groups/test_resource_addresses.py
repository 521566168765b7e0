"""The address of a resource may not be that of a node, because the resource would take it away from the node."""

from __future__ import annotations

import pytest
from in_memory.commands_run import make_group, make_resource, problems_of, run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.groups.resource_definition import change_resource
from quorate.model import keys
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.resources.properties import PropertyValue
from quorate.schema.resources import ResourceChange


async def test_address_of_a_node_is_refused_for_a_new_and_for_an_existing_resource(world: NodeInMemory) -> None:
    own = next(iter(world.view.nodes[2].record.addresses.values()))
    await make_group(world, "web")

    async def create(address: str) -> None:
        await make_resource(world, "front", type="IP Address", properties={"address": address, "prefix_length": 24})

    async def change(address: str) -> None:
        wanted = ResourceChange(properties={"address": address})
        await run(world, lambda view, change_context: change_resource(view, "front", wanted, change_context))

    (problem,) = await problems_of(world, create(own))
    assert (problem.code, problem.where) == ("address_of_node", "properties.address")
    await create("192.0.2.80")
    (problem,) = await problems_of(world, change(own))
    assert problem.what == f"{own} is the address of node2"
    await change("192.0.2.81")


@pytest.mark.parametrize(
    ("properties", "is_refused"),
    [
        ({"address": "192.0.2.255/24"}, True),
        ({"address": "192.0.2.0/24"}, True),
        ({"address": "192.0.2.127", "subnet_mask": "255.255.255.128"}, True),
        ({"address": "2001:db8::/64"}, True),
        ({"address": "198.51.100.255"}, True),
        ({"address": "198.51.100.0/32"}, True),
        ({"address": "192.0.2.255/23"}, False),
        ({"address": "192.0.2.255/31"}, False),
        ({"address": "192.0.2.0/32"}, False),
        ({"address": "2001:db8::ff/120"}, False),
    ],
)
async def test_network_and_broadcast_address_of_a_subnet_are_refused(
    world: NodeInMemory, properties: dict[str, PropertyValue], is_refused: bool
) -> None:
    await world.put((keys.SPEC_NETWORK + "n", NetworkSpec(id="n", name="front", prefixes=("198.51.100.0/24",))))
    await make_group(world, "web")
    creating = make_resource(world, "front", type="ip_address", properties=properties)
    if is_refused:
        assert [one.code for one in await problems_of(world, creating)] == ["address_of_subnet"]
    else:
        await creating
