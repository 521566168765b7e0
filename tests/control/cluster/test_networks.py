"""Commands on networks and network interfaces: refusals, written records, views and events."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import Command, make_group, make_resource, refused, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.small_views import paths_report

from quorate.control.cluster import networks
from quorate.control.cluster.properties import change_cluster
from quorate.control.queries.networks import list_interfaces, list_networks, show_interface, show_network
from quorate.control.queries.status import cluster_status
from quorate.core.network.discovery import discover_networks, networks_without_heartbeats
from quorate.model import keys
from quorate.model.base import Value, replace
from quorate.model.cluster.topology import AdapterStatus, NodeAdaptersStatus
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import PropertyChange, RenameRequest


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    """Provide three nodes and networks a and b. Each node hears all others."""
    async with faces_world(tmp_path) as made:
        records: list[tuple[str, Value]] = []
        for spec in discover_networks(made.view).networks:
            records.append((keys.SPEC_NETWORK + spec.id, spec))
        await made.put(*records)
        await hear(made, a=("23", "13", "12"), b=("23", "13", "12"))
        for node in (1, 2, 3):
            cards = (
                AdapterStatus(name="eth0", hardware_address="02:00:00:00:00:01", addresses=(f"127.0.1.{node}/24",)),
                AdapterStatus(name="eth1", addresses=(f"127.0.2.{node}/24",)),
            )
            adapters = NodeAdaptersStatus(node=node, incarnation=f"{node}.a", adapters=cards)
            await made.put((keys.node_status_key(node, "adapters"), adapters))
        yield made


async def hear(world: NodeInMemory, **rows: tuple[str, str, str]) -> None:
    """Report which nodes each node hears on each network."""
    ids = {known.record.name: known.record.id for known in world.view.networks.values()}
    for node in (1, 2, 3):
        heard = {ids[name]: tuple(int(digit) for digit in words[node - 1]) for name, words in rows.items()}
        await world.put((keys.node_status_key(node, "paths"), paths_report(node, heard, 3)))


def setting(name: str, **properties: PropertyValue) -> Command:
    return lambda v, o: networks.change_network(v, name, PropertyChange(properties=properties), o)


def renaming(name: str, to: str) -> Command:
    return lambda v, o: networks.rename_network(v, name, RenameRequest(name=to), o)


async def address_on(world: NodeInMemory, address: str, **more: PropertyValue) -> None:
    await make_group(world)
    properties: dict[str, PropertyValue] = {"address": address, "prefix_length": 24, **more}
    await make_resource(world, "ip", type="ip_address", properties=properties)


async def test_networks_and_network_interfaces_are_listed_with_state_and_addresses(world: NodeInMemory) -> None:
    listed = list_networks(world).networks
    assert [(n.name, n.state, n.role_value, n.metric) for n in listed] == [("a", "up", 3, 100), ("b", "up", 3, 100)]
    assert listed[0].ipv4_addresses == ("127.0.1.0",)
    assert listed[0].ipv4_prefix_lengths == (24,)
    interface = show_interface(world, "NODE2 - eth0")
    assert (interface.node, interface.network, interface.state) == ("node2", "a", "up")
    assert interface.ipv4_addresses == ("127.0.1.2",)
    assert len(list_interfaces(world).interfaces) == 6


async def test_each_network_interface_has_its_own_id_and_its_own_pair_of_node_and_network(world: NodeInMemory) -> None:
    found = list_interfaces(world).interfaces
    assert len({interface.id for interface in found}) == len(found)
    assert len({(interface.node, interface.network) for interface in found}) == len(found)


async def test_status_shows_a_network_as_partitioned_if_a_node_is_cut_off(world: NodeInMemory) -> None:
    await hear(world, a=("2", "1", ""), b=("23", "13", "12"))
    assert show_network(world, "a").state == "partitioned"
    status = cluster_status(world)
    assert [network.state for network in status.networks] == ["partitioned", "up"]
    assert "network_not_up" in {problem.code for problem in status.problems}
    await run(world, setting("a", role="none"))  # as the remedy says where the nodes have left it
    assert "network_not_up" not in {problem.code for problem in cluster_status(world).problems}


async def test_each_change_of_a_network_is_reported_as_one_event(world: NodeInMemory) -> None:
    before = len(world.recent_events(1000))
    await hear(world, a=("2", "1", ""), b=("23", "13", "12"))
    await run(world, setting("b", description="new"))
    await run(world, renaming("b", "back"))
    reported = [(event.kind, event.subject) for event in world.recent_events(1000)[before:]]
    assert ("network_state", "a") in reported
    assert ("interface_state", "node3 - eth0") in reported
    assert [kind for kind, _ in reported].count("network_property") == 2
    states = [event.data.get("state") for event in world.recent_events(1000)[before:] if event.kind == "network_state"]
    assert states == ["partitioned"]


async def test_setting_a_network_metric_turns_the_automatic_metric_off(world: NodeInMemory) -> None:
    await run(world, setting("a", Metric=7))
    shown = show_network(world, "a")
    assert (shown.metric, shown.auto_metric) == (7, False)
    await run(world, setting("a", AutoMetric=True))
    shown = show_network(world, "a")
    assert (shown.metric, shown.auto_metric) == (100, True)
    assert await refused(world, setting("a", metric=7, auto_metric=True)) == {"metric_contradiction"}


async def test_new_default_role_applies_only_to_networks_that_are_found_later(world: NodeInMemory) -> None:
    request = PropertyChange(properties={"DefaultNetworkRole": "client"})
    await run(world, lambda v, o: change_cluster(v, request, o))
    for node in (1, 2):
        cards = (AdapterStatus(name="eth2", addresses=(f"192.0.2.{node}/24",)),)
        await world.put(
            (
                keys.node_status_key(node, "adapters"),
                NodeAdaptersStatus(node=node, incarnation=f"{node}.a", adapters=cards),
            )
        )
    await world.put(*[(keys.SPEC_NETWORK + spec.id, spec) for spec in discover_networks(world.view).networks])
    roles = {network.name: network.role for network in list_networks(world).networks}
    assert roles == {"a": "both", "b": "both", "network_1": "client"}


@pytest.mark.parametrize("given", [{"address": "127.0.1.77"}, {"address": "192.0.2.1", "network": "a"}])
async def test_network_with_an_address_resource_cannot_lose_its_client_role(
    world: NodeInMemory, given: dict[str, PropertyValue]
) -> None:
    await address_on(world, **given)
    assert await refused(world, setting("a", role="cluster")) == {"network_in_use"}
    assert await refused(world, setting("a", Role=0)) == {"network_in_use"}
    await run(world, setting("a", role=2))
    await run(world, setting("a", role="both"))


async def test_last_network_for_cluster_traffic_cannot_lose_that_role(world: NodeInMemory) -> None:
    await run(world, setting("a", role="client"))
    assert networks_without_heartbeats(world.view) == ("a",)
    for role in ("none", "client", "0", 2):
        assert await refused(world, setting("b", role=role)) == {"network_is_needed"}
    await run(world, setting("b", role="cluster"))
    assert show_network(world, "b").metric == 90


async def test_network_cannot_lose_its_cluster_role_if_the_only_other_one_is_down(world: NodeInMemory) -> None:
    await hear(world, a=("23", "13", "12"), b=("", "", ""))
    assert await refused(world, setting("a", role="client")) == {"network_is_needed"}


async def test_no_network_property_changes_if_one_of_the_given_ones_is_wrong(world: NodeInMemory) -> None:
    codes = await refused(
        world, setting("a", description="x", role="sometimes", metric=0, Foo=1, State=3, description_="y")
    )
    assert codes == {"property_choice", "property_range", "property_unknown", "property_read_only"}
    assert show_network(world, "a").description == ""
    await run(world, setting("a", description="x", role=1, metric=9))
    shown = show_network(world, "a")
    assert (shown.description, shown.role, shown.metric) == ("x", "cluster", 9)


async def test_new_name_of_a_network_replaces_the_old_one_everywhere(world: NodeInMemory) -> None:
    await run(world, renaming("a", "front"))
    assert show_network(world, "FRONT").state == "up"
    assert {name for known in world.view.nodes.values() for name in known.record.addresses} == {"front", "b"}
    assert world.view.cluster is not None
    assert world.view.cluster.record.networks == {"front": "127.0.1.0/24", "b": "127.0.2.0/24"}
    assert not discover_networks(world.view), "nothing is found anew under the old name"
    await run(world, renaming("front", "Front"))
    assert await refused(world, renaming("b", "FRONT")) == {"name_in_use"}
    assert await refused(world, renaming("b", "-")) == {"name_form"}
    assert await refused(world, renaming("zz", "y")) == {"name_unknown"}
    assert not (await run(world, renaming("Front", "Front"))).changed


async def test_only_the_description_of_a_network_interface_can_be_changed(world: NodeInMemory) -> None:
    def describe(**properties: PropertyValue) -> Command:
        return lambda v, o: networks.change_interface(v, "node2 - eth0", PropertyChange(properties=properties), o)

    await run(world, describe(Description="left socket"))
    assert show_interface(world, "node2 - eth0").description == "left socket"
    assert await refused(world, describe(name="other")) == {"property_read_only"}
    assert await refused(world, describe(description="right socket", role="both")) == {"property_unknown"}
    assert show_interface(world, "node2 - eth0").description == "left socket"
    await run(world, describe(description=""))
    assert show_interface(world, "node2 - eth0").description == ""


async def test_warning_about_a_single_network_ends_when_a_second_one_is_found(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        assert world.view.cluster is not None
        await world.put((keys.SPEC_CLUSTER, replace(world.view.cluster.record, networks={"a": "127.0.1.0/24"})))
        reported = list[str]()
        for count in (1, 2):
            for node in (1, 2, 3):
                cards = tuple(
                    AdapterStatus(name=f"eth{card}", addresses=(f"127.0.{card}.{node}/24",))
                    for card in range(1, count + 1)
                )
                status = NodeAdaptersStatus(node=node, incarnation=f"{node}.a", adapters=cards)
                await world.put((keys.node_status_key(node, "adapters"), status))
            await world.put(*((keys.SPEC_NETWORK + spec.id, spec) for spec in discover_networks(world.view).networks))
            reported += [
                problem.remedy for problem in cluster_status(world).problems if problem.code == "network_single"
            ]
        assert reported == ["connect the nodes to a second network. The cluster finds a new network automatically"], (
            "not after the second one was found"
        )


async def test_network_that_the_nodes_do_not_use_yet_is_proposed_as_the_second_one(world: NodeInMemory) -> None:
    await run(world, setting("b", role="none"))
    (told,) = [problem for problem in cluster_status(world).problems if problem.code == "network_single"]
    assert told.remedy == "let the nodes use network b, too: quorate network set b --role cluster"
