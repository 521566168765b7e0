"""The cluster's own address and name: the core group, its DNS names, and the certificate that all nodes have."""

from __future__ import annotations

import pytest
from in_memory.commands_run import Command, make_group, make_resource, problems_of, properties_of, refused, run
from in_memory.node_in_memory import NodeInMemory

from quorate.adapters import pki
from quorate.control.cluster import certificate
from quorate.control.cluster.properties import change_cluster, rename_cluster
from quorate.control.cluster.rotate_keys import start_key_rotation
from quorate.control.cluster.users import api_endpoint_urls, server_key_hashes
from quorate.control.groups import group_sets
from quorate.control.nodes.evict import evict_node
from quorate.control.queries.status import cluster_status
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.workload import (
    CORE_ADDRESS_RESOURCE_ID,
    CORE_GROUP_ID,
    Assignment,
    GroupStatus,
    ResourceStatus,
)
from quorate.model.security.shared_keys import KeyRotation
from quorate.node.keys.certificate_signer import issue_cluster_certificate
from quorate.schema.changes import PropertyChange, RenameRequest
from quorate.schema.cluster import CustomCertificate
from quorate.schema.group_sets import GroupDependencyRequest, GroupSetRequest
from quorate.schema.nodes import EvictRequest


def set_cluster(**values: str) -> Command:
    return lambda view, change_context: change_cluster(view, PropertyChange(properties=dict(values)), change_context)


def rename(name: str) -> Command:
    return lambda view, change_context: rename_cluster(view, RenameRequest(name=name), change_context)


def shown_address(world: NodeInMemory) -> object:
    (shown,) = properties_of(world, "cluster", "").objects
    return next(one.value for one in shown.properties if one.name == "address")


async def test_cluster_gets_its_address_in_a_core_group_that_should_be_online(world: NodeInMemory) -> None:
    assert shown_address(world) == ""
    await run(world, set_cluster(address="127.0.1.100", description="ours"))
    group, address = world.view.groups[CORE_GROUP_ID].record, world.view.resources[CORE_ADDRESS_RESOURCE_ID].record
    assert (group.name, address.name, address.group) == ("cluster", "cluster-address", CORE_GROUP_ID)
    assert (address.properties["address"], address.properties["prefix_length"]) == ("127.0.1.100", 24)
    assert world.view.intent(CORE_GROUP_ID).persistent_state
    assert world.view.cluster_spec.description == "ours"
    assert shown_address(world) == cluster_status(world).address == "127.0.1.100"
    assert api_endpoint_urls(world.view)[0] == "https://127.0.1.100:7400"
    assert not (await run(world, set_cluster(address="127.0.1.100"))).changed


async def test_only_resources_of_the_core_group_are_core_resources(world: NodeInMemory) -> None:
    await run(world, set_cluster(address="127.0.1.100"))
    await make_group(world)
    await make_resource(world, "site")
    shown = properties_of(world, "resource", "").objects
    found = {one.name: each.value for one in shown for each in one.properties if each.name == "core_resource"}
    assert found == {"cluster-address": True, "site": False}


async def test_core_group_takes_a_free_name_if_other_groups_have_its_usual_name(world: NodeInMemory) -> None:
    await make_group(world, "Cluster")
    await make_resource(world, "cluster-address", "Cluster")
    await run(world, set_cluster(address="127.0.1.100"))
    assert world.view.groups[CORE_GROUP_ID].record.name == "cluster-2"
    assert world.view.resources[CORE_ADDRESS_RESOURCE_ID].record.name == "cluster-address"


@pytest.mark.parametrize(
    ("address", "code"),
    [
        ("10.77.9.1", "core_address_elsewhere"),
        ("127.0.1.255", "core_address_elsewhere"),
        ("x", "property_form"),
        ("127.0.1.2", "core_address_of_node"),
    ],
)
async def test_address_that_cannot_move_between_the_nodes_is_refused(
    world: NodeInMemory, address: str, code: str
) -> None:
    assert await refused(world, set_cluster(address=address)) == {code}


async def test_address_is_not_removed_while_clients_may_use_it(world: NodeInMemory) -> None:
    await run(world, set_cluster(address="127.0.1.100"))
    (problem,) = await problems_of(world, run(world, set_cluster(address="")))
    assert "quorate group stop cluster --wait" in problem.remedy


async def test_no_group_and_no_group_set_can_wait_for_the_core_group(world: NodeInMemory) -> None:
    await run(world, set_cluster(address="127.0.1.100"))
    await make_group(world)
    waits = GroupDependencyRequest(depends_on="[cluster]")
    in_set = GroupSetRequest(name="all", groups=("cluster", "web"))
    assert await refused(world, lambda v, c: group_sets.set_group_dependency(v, "web", waits, c)) == {
        "core_group_awaited"
    }
    assert await refused(world, lambda v, c: group_sets.create_group_set(v, in_set, c)) == {"core_group_awaited"}


async def test_dns_names_of_the_core_group_follow_the_name_of_the_cluster(world: NodeInMemory) -> None:
    await run(world, rename("alpha"))
    await run(world, set_cluster(address="127.0.1.100"))
    for resource, name in (("name", "Alpha.example.com"), ("other", "db.example.com")):
        properties = {"name": name, "address": "127.0.1.100", "server": "127.0.1.53", "key_name": "k", "key": "a2V5"}
        await make_resource(world, resource, "cluster", type="network_name", properties=properties)
    renamed = await run(world, rename("Beta"))
    assert [problem.code for problem in renamed.warnings] == ["name_being_published"]
    found = {known.record.name: known.record.properties.get("name") for known in world.view.resources.values()}
    assert found == {"cluster-address": None, "name": "beta.example.com", "other": "db.example.com"}
    assert await refused(world, rename("New York")) == {"property_form"}


# ------------------------------------------------------------------ certificate


async def made_certificate(world: NodeInMemory) -> None:
    """Make the certificate that the coordinator makes."""
    names = certificate.subject_alt_names(world.view)
    text, key = issue_cluster_certificate(world.signer._file_paths.pki, names)
    record = certificate.build_certificate_record(world.view, text, key, world.secret_keys, "cluster", from_site=False)
    await world.put((keys.CLUSTER_CERTIFICATE, record))


def given(world: NodeInMemory, *names: str) -> Command:
    text, key = issue_cluster_certificate(world.signer._file_paths.pki, names)
    request = CustomCertificate(certificate=text, key=key)
    assert pki.is_key_pair(text.encode(), key.encode())
    return lambda view, change_context: certificate.use_custom_certificate(view, request, change_context)


async def test_certificate_is_renewed_for_a_new_address_before_its_end_and_after_an_eviction(
    world: NodeInMemory,
) -> None:
    now_s = world.wall_time_s()
    assert not certificate.needs_new_certificate(world.view, now_s), "without an address, no certificate is needed"
    await run(world, set_cluster(address="127.0.1.100"))
    assert certificate.needs_new_certificate(world.view, now_s)
    await made_certificate(world)
    current = world.view.cluster_certificate
    assert current is not None
    assert current.record.public_key in server_key_hashes(world.view)
    assert not certificate.needs_new_certificate(
        world.view, current.record.expires_s - certificate.RENEW_BEFORE_EXPIRY_S - 1
    )
    assert certificate.needs_new_certificate(
        world.view, current.record.expires_s - certificate.RENEW_BEFORE_EXPIRY_S + 1
    )
    await run(world, start_key_rotation)
    assert not certificate.needs_new_certificate(world.view, now_s), "the shared keys are still being replaced"
    await world.put((keys.KEY_ROTATION, KeyRotation(number=2, step="done")))
    assert certificate.needs_new_certificate(world.view, now_s)
    await made_certificate(world)
    await run(world, set_cluster(address="127.0.1.101"))
    assert certificate.needs_new_certificate(world.view, now_s)


async def test_certificate_of_the_site_stays_and_its_problems_are_reported(world: NodeInMemory) -> None:
    await run(world, set_cluster(address="127.0.1.100"))
    done = await run(world, given(world, "cluster.example.com"))
    assert [problem.code for problem in done.warnings] == ["site_certificate_names"]
    await run(world, given(world, "127.0.1.100"))
    assert not certificate.needs_new_certificate(world.view, world.wall_time_s())
    assert certificate.custom_certificate_warnings(world.view, world.wall_time_s()) == []
    evicted = await run(world, lambda v, c: evict_node(v, "node3", EvictRequest(), c))
    assert "site_certificate_known" in [problem.code for problem in evicted.warnings]
    await world.put((keys.KEY_ROTATION, KeyRotation(number=2, step="done")))
    assert "site_certificate_known" in {problem.code for problem in cluster_status(world).problems}
    await run(world, certificate.reset_certificate)
    assert certificate.needs_new_certificate(world.view, world.wall_time_s())


def test_certificate_and_key_of_different_pairs_do_not_belong_together() -> None:
    first, second = pki.create_ca("first"), pki.create_ca("second")
    assert pki.is_key_pair(first.certificate, first.key)
    assert not pki.is_key_pair(first.certificate, second.key)
    assert not pki.is_key_pair(b"no certificate", first.key)


async def test_changed_address_is_used_immediately_and_dns_names_lead_to_it(world: NodeInMemory) -> None:
    await run(world, set_cluster(address="127.0.1.100"))
    for name, address in (("www.example.com", "127.0.1.100"), ("other.example.com", "127.0.1.99")):
        values = {"name": name, "address": address, "server": "127.0.0.1", "key_name": "k", "key": "c2VjcmV0"}
        await make_resource(world, name, "cluster", type="network_name", properties=values)
    status = GroupStatus(
        group=CORE_GROUP_ID,
        incarnation="1.a",
        number=1,
        resources={CORE_ADDRESS_RESOURCE_ID: ResourceStatus(state="online")},
    )
    owner = Assignment(group=CORE_GROUP_ID, owner=1, incarnation="1.a", number=1)
    await world.put((f"{keys.ASSIGNMENT}{CORE_GROUP_ID}", owner), (keys.group_status_key(1, CORE_GROUP_ID), status))
    changed = await run(world, set_cluster(address="127.0.1.101"))
    assert world.view.intent(CORE_GROUP_ID).fail[CORE_ADDRESS_RESOURCE_ID].id == changed.operation, (
        "the address is restarted"
    )
    names = {known.record.name: known.record.properties.get("address") for known in world.view.resources.values()}
    assert names == {
        "cluster-address": "127.0.1.101",
        "www.example.com": "127.0.1.101",
        "other.example.com": "127.0.1.99",
    }


async def test_changed_address_that_could_not_come_online_is_tried_again(world: NodeInMemory) -> None:
    await run(world, set_cluster(address="127.0.1.100"))
    tried = world.view.intent(CORE_GROUP_ID).clear_failures
    await run(world, set_cluster(address="127.0.1.101"))
    assert world.view.intent(CORE_GROUP_ID).clear_failures > tried


async def test_core_group_waits_for_no_other_group(world: NodeInMemory) -> None:
    await run(world, set_cluster(address="127.0.1.100"))
    await make_group(world)
    waits = GroupDependencyRequest(depends_on="[web]")
    assert await refused(world, lambda v, c: group_sets.set_group_dependency(v, "cluster", waits, c)) == {
        "core_group_waits"
    }


@pytest.mark.parametrize(
    ("at_s", "code"), [(0.0, "site_certificate_too_new"), (9_000_000_000.0, "site_certificate_expired")]
)
async def test_certificate_of_the_site_that_is_not_valid_now_is_refused(
    world: NodeInMemory, at_s: float, code: str
) -> None:
    command = given(world, "127.0.1.100")
    assert await refused(world, lambda view, context: command(view, replace(context, at_s=at_s))) == {code}
