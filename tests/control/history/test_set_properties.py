"""Set properties of several objects with one command, and list all properties."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, properties_of, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.execution.change import ChangeResult
from quorate.control.groups import group_sets
from quorate.control.history.set_properties import set_properties
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.checks import CheckSpec
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.kinds import key_of
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.problems import Refused
from quorate.model.resources.properties import PropertyValue
from quorate.schema.group_sets import GroupSetRequest
from quorate.schema.properties import ObjectPropertiesRequest, PropertyView, SetPropertiesRequest


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await made.put((keys.SPEC_NETWORK + "n1", NetworkSpec(id="n1", name="a", prefixes=("127.0.1.0/24",))))
        await make_group(made)
        tier = GroupSetRequest(name="tier", groups=("web",))
        await run(made, lambda v, o: group_sets.create_group_set(v, tier, o))
        for name in ("site", "log"):
            await make_resource(made, name)
        yield made


def one(kind: str, name: str = "", **given: PropertyValue) -> ObjectPropertiesRequest:
    return ObjectPropertiesRequest(kind=kind, name=name, properties=given)


async def set_all(world: NodeInMemory, *objects: ObjectPropertiesRequest) -> ChangeResult:
    request = SetPropertiesRequest(objects=objects)
    return await run(world, lambda v, o: set_properties(v, request, o))


async def test_one_command_sets_properties_of_several_classes_in_one_transaction(world: NodeInMemory) -> None:
    before = world.engine.engine.revision
    done = await set_all(
        world,
        one("group", "WEB", priority=3000),
        one("resource", "site", restart_threshold=1, command_line="/bin/sleep 8"),
        one("resource", "log", RestartDelay=7),
        one("set", "tier", StartupCount=1, is_global=True),
        one("cluster", add_evict_delay_s=10),
        one("node", "node2", site="north"),
        one("network", "a", metric=5),
        one("interface", "node1 - a", description="left port"),
    )
    assert world.engine.engine.revision == before + 1
    assert done.changed
    view = world.view
    group = view.groups[world.group_id("web")].record
    site, log = (next(r for r in view.resources_of[group.id].values() if r.name == name) for name in ("site", "log"))
    assert (group.priority, site.restart_threshold, site.properties["command_line"]) == (3000, 1, "/bin/sleep 8")
    assert (log.restart_delay_ms, view.nodes[2].record.site) == (7, "north")
    assert view.cluster is not None
    assert view.cluster.record.add_evict_delay_s == 10
    assert (view.networks["n1"].record.metric, view.networks["n1"].record.auto_metric) == (5, False)
    (tier,) = (known.record for known in view.sets.values())
    assert (tier.startup_count, tier.is_global, tier.groups) == (1, True, (group.id,))
    assert view.networks["n1"].record.interface_descriptions == {1: "left port"}


async def test_nothing_changes_and_all_errors_are_reported_if_one_property_is_wrong(world: NodeInMemory) -> None:
    before = world.engine.engine.revision
    with pytest.raises(Refused) as caught:
        await set_all(
            world,
            one("cluster", add_evict_delay_s=10),
            one("group", "web", priority=5000, Id="x"),
            one("group", "wep", priority=1),
            one("resource", "site", restart_threshold=-1, colour="red"),
            one("castle", "high", walls=1),
            one("network", "a", role="castle"),
        )
    assert world.engine.engine.revision == before
    assert [(problem.code, problem.where) for problem in caught.value.problems] == [
        ("property_range", "group/web.properties.priority"),
        ("property_read_only", "group/web.properties.Id"),
        ("name_unknown", "group/wep.group"),
        ("property_range", "resource/site.common.restart_threshold"),
        ("property_unknown", "resource/site.common.colour"),
        ("input_unknown", "castle/high.kind"),
        ("property_choice", "network/a.properties.role"),
    ]


async def test_object_that_is_given_twice_gets_the_properties_of_both_entries(world: NodeInMemory) -> None:
    await set_all(world, one("group", "web", priority=10), one("group", "web", sticky=False))
    spec = world.view.groups[world.group_id("web")].record
    assert (spec.priority, spec.sticky) == (10, False)
    assert not (await set_all(world, one("group", "web", priority=10))).changed


def of(world: NodeInMemory, kind: str, name: str, wanted: str) -> PropertyView:
    (found,) = properties_of(world, kind, name).objects
    return next(entry for entry in found.properties if entry.name == wanted)


async def test_property_list_names_the_source_of_each_value(world: NodeInMemory) -> None:
    def shown_property(kind: str, name: str, wanted: str) -> tuple[PropertyValue, PropertyValue, str]:
        found = of(world, kind, name, wanted)
        return found.value, found.effective, found.source

    assert shown_property("group", "web", "priority") == (2000, 2000, "default")
    assert shown_property("group", "web", "failover_threshold") == (4294967295, 2, "nodes")
    assert shown_property("resource", "site", "is_alive_poll_interval_ms") == (60_000, 60_000, "type")
    assert shown_property("cluster", "alpha", "same_subnet_delay_ms") == (0, 50, "profile")
    assert shown_property("cluster", "alpha", "cross_site_threshold") == (0, 3, "profile")
    await set_all(
        world,
        one("group", "web", priority=1),
        one("cluster", preferred_site="north", cluster_enforced_anti_affinity=True),
        one("resource", "site", is_alive_poll_interval_ms=70),
    )
    assert shown_property("group", "web", "priority") == (1, 1, "set")
    assert shown_property("group", "web", "preferred_site") == ("", "north", "cluster")
    assert shown_property("group", "web", "anti_affinity_enforced") == (False, True, "cluster")
    assert shown_property("resource", "site", "is_alive_poll_interval_ms") == (70, 70, "set")
    assert shown_property("group", "web", "id") == (world.group_id("web"), world.group_id("web"), "shown")


async def test_property_list_contains_every_property_of_every_class(world: NodeInMemory) -> None:
    from quorate.model.common_properties import PROPERTY_SCHEMAS

    others = (CheckSpec(name="c"), FenceDevice(name="f", agent="a"), AlertReceiver(name="r", mode="mail", target=""))
    await world.put(*((key_of(spec), spec) for spec in others))
    found = (await asyncio.to_thread(properties_of, world, "", "")).objects
    assert {one.kind for one in found} == set(PROPERTY_SCHEMAS)
    for one_object in found:
        defined = PROPERTY_SCHEMAS[one_object.kind]
        assert [p.name for p in one_object.properties] == [d.name for d in (*defined.settable, *defined.read_only)]
        assert [p.name for p in one_object.properties if p.read_only and p.value is None] == [], one_object.name
    with pytest.raises(Refused) as caught:
        properties_of(world, "group", "wep")
    assert "did you mean web?" in caught.value.problems[0].remedy


async def test_audit_record_names_every_changed_object_and_its_new_values(world: NodeInMemory) -> None:
    await set_all(world, one("group", "web", priority=9), one("cluster", add_evict_delay_s=1))
    records = [
        decode(item.value, AuditRecord, item.key) for item in (await world.store.read(prefixes=(keys.AUDIT,))).items
    ]
    assert records[-1].object_name == "group/web, cluster"
    assert records[-1].detail == "group/web: priority=9; cluster: add_evict_delay_s=1"
