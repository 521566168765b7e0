"""A machine joins from other subnets: networks that it may add, and networks that are refused as mistakes."""

from __future__ import annotations

from in_memory.node_in_memory import NodeInMemory

from quorate.control.nodes.join_networks import network_problems, new_networks, with_detected_networks
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import ClusterSpec


def unfabricated(world: NodeInMemory) -> ClusterSpec:
    assert world.view.cluster is not None
    return replace(world.view.cluster.record, fabric_prefix="")


def codes(world: NodeInMemory, cluster: ClusterSpec, **networks: str) -> dict[str, str]:
    return {problem.code: problem.remedy for problem in network_problems(world.view, cluster, networks)}


async def test_machine_in_other_subnets_can_join_with_only_its_own_networks(world: NodeInMemory) -> None:
    cluster, given = unfabricated(world), {"west": "10.9.1.4/24", "west two": "fd00:9::4/64"}
    assert network_problems(world.view, cluster, given) == []
    found = new_networks(world.view, cluster, given)
    assert [(spec.name, spec.prefixes, spec.role) for spec in found] == [
        ("west", ("10.9.1.0/24",), "both"),
        ("west two", ("fd00:9::/64",), "both"),
    ]


async def test_join_with_a_wrong_name_of_a_known_network_is_refused_with_the_right_name(world: NodeInMemory) -> None:
    found = codes(world, unfabricated(world), aa="127.0.1.44/24")
    assert "--network a=127.0.1.44/24" in found["network_overlaps"]


async def test_machine_that_names_no_network_joins_with_its_addresses_in_the_subnets(world: NodeInMemory) -> None:
    own = ("172.17.0.1/16", "nonsense", "127.0.1.44/24", "127.0.2.44/24", "127.0.2.45/24")
    named = {"b": "127.0.2.45/24"}
    request = EnrolmentRequest(secret="", name="n4", networks=named, certificate_request="", version="", addresses=own)
    assert with_detected_networks(unfabricated(world), request).networks == {"a": "127.0.1.44/24", **named}


async def test_join_with_an_invalid_network_name_is_refused(world: NodeInMemory) -> None:
    assert codes(world, unfabricated(world), **{"-west": "10.9.1.4/24"}).keys() == {"name_form"}


async def test_machine_in_other_subnets_cannot_join_a_cluster_with_fabric_addresses(world: NodeInMemory) -> None:
    assert world.view.cluster is not None
    cluster = replace(world.view.cluster.record, fabric_prefix="10.255.0.0/16")
    found = codes(world, cluster, west="10.9.1.4/24")
    assert "--no-fabric" in found["network_unknown"]
    assert new_networks(world.view, cluster, {"west": "10.9.1.4/24"}) == ()


async def test_machine_without_networks_of_its_own_must_name_every_known_network(world: NodeInMemory) -> None:
    assert "network_missing" in codes(world, unfabricated(world), a="127.0.1.44/24")
    assert new_networks(world.view, unfabricated(world), {"a": "127.0.1.44/24"}) == ()


async def test_address_without_prefix_length_is_refused_with_the_complete_form(world: NodeInMemory) -> None:
    found = codes(world, unfabricated(world), a="127.0.1.44", b="127.0.2.44/24")
    assert found == {"network_address_form": "write the address like 127.0.1.44/24"}


async def test_join_with_the_address_of_a_failed_node_proposes_to_replace_that_node(world: NodeInMemory) -> None:
    cluster, own = unfabricated(world), {"a": "127.0.1.3/24", "b": "127.0.2.44/24"}
    assert codes(world, cluster, **own) == {"address_in_use": "give an address that belongs to this machine"}
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    assert "quorate node replace node3" in codes(world, cluster, **own)["address_of_lost_node"]
