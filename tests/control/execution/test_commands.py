"""Commands on the fake of the store: written records, refusals, and faults of the store."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import pytest
from fakes.store_memory import Fault
from in_memory.commands_run import Command, make_group, make_resource, problems_of, properties_of, run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.execution import executor
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.executor import ChangeOutcomeUnknown, TemporarilyRefused
from quorate.control.groups import group as groups
from quorate.control.groups import resource as resources
from quorate.control.groups import resource_definition as resource_writing
from quorate.control.groups.move import move_group
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.control.queries.objects import show_group, show_node, show_resource
from quorate.control.queries.status import cluster_status
from quorate.core.authority.timings import WIDE_TIMINGS
from quorate.core.placement.choose import rank_nodes
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import NodeIntent
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.problems import error
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import PropertyChange
from quorate.schema.groups import MoveRequest, NewGroup
from quorate.schema.nodes import DrainRequest, ResumeRequest
from quorate.schema.resources import NewResource, ResourceChange


async def refused(world: NodeInMemory, command: Command) -> dict[str, str]:
    """Return the text of each problem by its code, and check that nothing was written."""
    problems = await problems_of(world, run(world, command))
    return {problem.code: f"{problem.what} | {problem.remedy}" for problem in problems}


def online(world: NodeInMemory, name: str = "web") -> Command:
    return lambda view, change_context: groups.start_group(view, name, change_context)


def offline(name: str = "web") -> Command:
    return lambda view, change_context: groups.stop_group(view, name, change_context)


def move(to: str = "") -> Command:
    return lambda view, change_context: move_group(view, "web", MoveRequest(to=to), change_context)


async def running(world: NodeInMemory) -> None:
    """Create group `web` with resources `addr` and `site`, online on node 1."""
    await make_group(world, preferred_owners=("node1", "node2"))
    await make_resource(world, "addr")
    await make_resource(world, "site", depends_on="[addr]")
    await world.assign("web", 1)
    await run(world, online(world))
    await world.report_desired_states("web")


async def test_new_group_lists_its_preferred_owners_in_order_and_has_a_unique_name(world: NodeInMemory) -> None:
    await make_group(world, preferred_owners=("node2", "NODE1"), failback="immediate")
    made = show_group(world, "WEB")
    assert (made.preferred_owners, made.failback, made.state) == (("node2", "node1"), "immediate", "offline")
    assert "name_in_use" in await refused(world, lambda v, o: groups.create_group(v, NewGroup(name="Web"), o))


async def test_setting_the_preferred_owners_replaces_the_whole_list(world: NodeInMemory) -> None:
    await make_group(world, preferred_owners=("node1", "node2"))

    def set_to(names: list[str] | None, called: str = "preferred_owners") -> Command:
        request = PropertyChange(properties={called: list(names) if names is not None else None})
        return lambda v, o: groups.change_group(v, "web", request, o)

    def shown() -> tuple[str, ...]:
        listed = {p.name: p for p in properties_of(world, "group", "web").objects[0].properties}["preferred_owners"]
        group = show_group(world, "web")
        assert listed.value == listed.effective == group.properties["preferred_owners"] == list(group.preferred_owners)
        assert listed.source == ("set" if group.preferred_owners else "default")
        return group.preferred_owners

    assert (await run(world, set_to(["node3", "NODE1"]))).changed
    assert shown() == ("node3", "node1")
    assert not (await run(world, set_to(["node3", "node1"]))).changed
    found = await refused(world, set_to(["node1", "nod2"], "PreferredOwnerNodes"))
    assert found.keys() == {"name_unknown"}
    assert "did you mean node2?" in found["name_unknown"]
    await run(world, set_to(["node2"], "PreferredOwnerNodes"))
    assert shown() == ("node2",)
    await run(world, set_to(None))
    assert shown() == ()
    await run(world, set_to(["node3"]))
    await run(world, set_to([]))
    assert shown() == ()


async def test_group_cannot_move_to_a_node_that_is_no_possible_owner_of_its_resources(world: NodeInMemory) -> None:
    await running(world)

    def candidates() -> list[int]:
        group = world.view.groups[world.group_id("web")].record
        return [one.node for one in rank_nodes(world.view, group, "move", owner=1).candidates]

    assert candidates() == [1, 2, 3]
    request = ResourceChange(possible_owners=("node1", "node3"))
    await run(world, lambda v, o: resource_writing.change_resource(v, "site", request, o))
    assert "not a possible owner of resource site" in (await refused(world, move("node2")))["node_cannot_own"]
    assert candidates() == [1, 3]


async def test_views_show_the_owner_of_a_group_and_the_group_of_a_resource(world: NodeInMemory) -> None:
    await running(world)
    await world.assign("web", 2, number=2)
    await world.report_states("web", {"addr": "online", "site": "starting"})
    group, site = show_group(world, "web"), show_resource(world, "site")
    assert (group.state, group.owner) == ("starting", "node2")
    assert (site.state, site.owner, site.group) == ("starting", "node2", "web")


async def test_preferred_owners_of_a_new_group_can_be_a_property_but_not_given_twice(world: NodeInMemory) -> None:
    await make_group(world, properties={"preferred_owners": ["node3", "node2"]})
    assert show_group(world, "web").preferred_owners == ("node3", "node2")
    twice = NewGroup(name="db", preferred_owners=("node1",), properties={"preferred_owners": ["node2"]})
    wrong = NewGroup(name="db", properties={"preferred_owners": "node2"})
    for request, code in ((twice, "property_given_twice"), (wrong, "property_kind")):
        found = await refused(world, lambda v, o, request=request: groups.create_group(v, request, o))
        assert found.keys() == {code}


async def test_new_group_is_refused_with_all_errors_together(world: NodeInMemory) -> None:
    request = NewGroup(
        name="-", preferred_owners=("node1", "nod2"), failback="immediately", properties={"Priority": 9999, "prio": 1}
    )
    found = await refused(world, lambda v, o: groups.create_group(v, request, o))
    assert found.keys() == {"name_form", "name_unknown", "property_choice", "property_range", "property_unknown"}
    assert "did you mean node2?" in found["name_unknown"]


async def test_group_can_be_deleted_only_if_it_is_offline_and_with_resources_only_by_force(world: NodeInMemory) -> None:
    await running(world)

    def delete(*, force: bool) -> Command:
        return lambda v, o: groups.delete_group(v, "web", o, with_resources=force)

    assert (await refused(world, delete(force=False))).keys() == {"group_not_offline", "group_not_empty"}
    assert (await refused(world, delete(force=True))).keys() == {"group_not_offline"}
    await run(world, offline())
    assert (await refused(world, delete(force=True))).keys() == {"group_not_offline"}, "intent alone stops nothing"
    await world.report_desired_states("web")
    await run(world, delete(force=True))
    left = {**world.view.groups, **world.view.resources, **world.view.assignments}
    assert not left
    assert not world.view.facts
    await make_group(world)  # its name is free again


async def test_unknown_group_name_is_refused_with_the_most_similar_name(world: NodeInMemory) -> None:
    await make_group(world)
    assert "did you mean web?" in (await refused(world, online(world, "wep")))["name_unknown"]


async def test_group_on_a_paused_node_can_go_offline_but_not_online(world: NodeInMemory) -> None:
    await running(world)
    await run(world, lambda v, o: nodes.pause_node(v, "node1", o))
    await run(world, offline())
    await world.report_desired_states("web")
    assert "node1 is paused" in (await refused(world, online(world)))["owner_cannot"]


async def test_group_cannot_come_online_if_no_node_has_the_capacity(world: NodeInMemory) -> None:
    await running(world)
    await run(world, offline())
    await world.report_desired_states("web")
    request = PropertyChange(properties={"demand": ["memory=1"]})
    await run(world, lambda v, o: groups.change_group(v, "web", request, o))
    refusals = await refused(world, online(world))
    assert "memory" in refusals["owner_cannot"]


async def test_rule_that_a_running_group_breaks_is_accepted_with_a_warning(world: NodeInMemory) -> None:
    await running(world)
    request = PropertyChange(properties={"demand": ["memory=1"]})
    done = await run(world, lambda v, o: groups.change_group(v, "web", request, o))
    assert [problem.code for problem in done.warnings] == ["rule_broken"]
    assert "rule_broken" in {problem.code for problem in cluster_status(world).problems}


async def test_move_is_refused_with_the_reason_if_the_target_node_is_paused_or_down(world: NodeInMemory) -> None:
    await running(world)
    await run(world, lambda v, o: nodes.pause_node(v, "node2", o))
    assert "node2 is paused" in (await refused(world, move("node2")))["node_cannot_own"]
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    assert "node3 is down" in (await refused(world, move("node3")))["node_cannot_own"]
    assert "node2 is paused; node3 is down" in (await refused(world, move()))["nowhere_to_go"]
    assert not (await run(world, move("node1"))).changed


async def test_second_move_of_a_group_is_refused_and_offline_cancels_the_first(world: NodeInMemory) -> None:
    await running(world)
    asked = await run(world, move("node3"), reason="maintenance")
    intent = world.view.intent(asked.id)
    assert intent.move is not None
    assert (intent.move.to, intent.move.reason, intent.move.author) == (3, "maintenance", "ann")
    assert "operation_under_way" in await refused(world, move("node2"))
    await run(world, offline())
    assert world.view.intent(asked.id).move is None


async def test_new_resource_is_refused_with_all_errors_together(world: NodeInMemory) -> None:
    await make_group(world)
    await make_resource(world, "addr")
    request = NewResource(
        name="ADDR",
        group="web",
        type="IP Adress",
        common={"RestartAction": 7, "restart-delay-ms": "soon"},
        depends_on="[adr] or [x] and [y]",
        possible_owners=("node9",),
    )
    found = await refused(world, lambda v, o: resource_writing.create_resource(v, request, o))
    assert found.keys() == {
        "name_in_use",
        "input_unknown",
        "name_unknown",
        "property_range",
        "property_kind",
        "dependency_form",
    }
    request = NewResource(name="a", group="web", type="ip_address", properties={"address": "10.1.1.300", "adress": 1})
    found = await refused(world, lambda v, o: resource_writing.create_resource(v, request, o))
    assert found.keys() == {"property_form", "type_property_unknown"}


async def test_new_resource_accepts_the_type_and_property_names_of_wsfc(world: NodeInMemory) -> None:
    await make_group(world)
    await make_resource(
        world,
        "addr",
        type="IP Address",
        properties={"Address": "10.77.9.100", "PrefixLength": 24},
        common={"RestartDelay": 0, "IsAlivePollInterval": 1000},
    )
    made = show_resource(world, "addr")
    assert made.type == "ip_address"
    assert made.properties == {"address": "10.77.9.100", "prefix_length": 24}
    assert (made.common["restart_delay_ms"], made.common["is_alive_poll_interval_ms"]) == (0, 1000)


async def test_dependency_that_is_circular_or_leads_to_another_group_is_refused(world: NodeInMemory) -> None:
    await make_group(world)
    await make_group(world, "other")
    await make_resource(world, "addr")
    await make_resource(world, "site", depends_on="[addr]")
    await make_resource(world, "far", group="other")

    def depend(name: str, expression: str) -> Command:
        request = ResourceChange(depends_on=expression)
        return lambda v, o: resource_writing.change_resource(v, name, request, o)

    assert "addr → site → addr" in (await refused(world, depend("addr", "[site]")))["circular_dependency"]
    assert "circular_dependency" in await refused(world, depend("addr", "[addr]"))
    assert "dependency_in_other_group" in await refused(world, depend("addr", "[far]"))
    await make_resource(world, "third")
    await run(world, depend("site", "[THIRD]"))
    assert show_resource(world, "site").depends_on == "[third]"


async def test_single_resource_can_go_offline_and_online_and_is_deleted_only_if_offline(world: NodeInMemory) -> None:
    await running(world)
    site = show_resource(world, "site")

    def take(verb: Callable[..., Transaction[ChangeResult]]) -> Command:
        return lambda v, o: verb(v, "site", o)

    def delete() -> Command:
        return lambda v, o: resources.delete_resource(v, "site", o, drop_dependencies=False)

    assert "resource_not_offline" in await refused(world, delete())
    await run(world, take(resources.stop_resource))
    group = world.group_id("web")
    assert world.view.intent(group).own_states == {site.id: False}
    assert "resource_not_offline" in await refused(world, delete()), "still online"
    await run(world, take(resources.start_resource))
    assert world.view.intent(group).own_states == {}
    await run(world, take(resources.stop_resource))
    await world.report_desired_states("web")
    await run(world, delete())
    assert site.id not in world.view.intent(group).own_states
    found = await refused(world, take(resources.stop_resource))
    assert "name_unknown" in found


async def test_starting_one_resource_of_an_offline_group_starts_only_its_dependencies(world: NodeInMemory) -> None:
    await running(world)
    await make_resource(world, "third")
    await run(world, offline())
    await world.report_desired_states("web")
    await run(world, lambda v, o: resources.start_resource(v, "site", o))
    states = {name: show_resource(world, name).desired_state for name in ("addr", "site", "third")}
    assert states == {"addr": "online", "site": "online", "third": "offline"}


async def test_resource_with_dependents_can_be_deleted_only_by_force(world: NodeInMemory) -> None:
    await make_group(world)
    await make_resource(world, "addr")
    await make_resource(world, "site", depends_on="[addr]")

    def delete(*, force: bool) -> Command:
        return lambda v, o: resources.delete_resource(v, "addr", o, drop_dependencies=force)

    assert "depend on resource addr: site" in (await refused(world, delete(force=False)))["dependent_resource_exists"]
    await run(world, delete(force=True))
    assert show_resource(world, "site").depends_on == ""


async def test_node_can_be_drained_resumed_and_stopped(world: NodeInMemory) -> None:
    await run(world, lambda v, o: nodes.drain_node(v, "node2", DrainRequest(target="node3"), o))
    intent = world.view.node_intent(2)
    assert (intent.paused, bool(intent.drain), intent.drain_target) == (True, True, 3)
    again = await run(world, lambda v, o: nodes.drain_node(v, "node2", DrainRequest(target="3"), o))
    assert not again.changed
    await run(world, lambda v, o: nodes.resume_node(v, "node2", ResumeRequest(), o))
    assert show_node(world, "node2").state == "up"
    found = await refused(world, lambda v, o: nodes.drain_node(v, "node2", DrainRequest(target="node2"), o))
    assert found.keys() == {"target_is_drained"}
    await run(world, lambda v, o: nodes.stop_node(v, "node2", o))
    assert show_node(world, "node2").state == "stopping"


async def test_node_restarts_only_if_something_starts_it_again(world: NodeInMemory) -> None:
    found = await refused(world, lambda v, o: nodes.restart_node(v, "node2", o))
    assert "quorate node stop node2 --wait" in found["node_cannot_restart"]
    await world.put((keys.node_status_key(2, "software"), SoftwareInfo(can_restart=True)))
    await run(world, lambda v, o: nodes.restart_node(v, "node2", o))
    assert world.view.node_intent(2) == NodeIntent(stopping=True, restarting=True, requested_at_s=world.now_s)
    assert not (await run(world, lambda v, o: nodes.restart_node(v, "node2", o))).changed
    await run(world, lambda v, o: nodes.stop_node(v, "node2", o))
    assert world.view.node_intent(2) == NodeIntent(stopping=True, requested_at_s=world.now_s), (
        "the newer request counts"
    )
    assert (await refused(world, lambda v, o: nodes.restart_node(v, "node2", o))).keys() == {"node_stopping"}


async def test_node_stop_warns_if_the_store_would_lose_its_majority(world: NodeInMemory) -> None:
    stopped = await run(world, lambda v, o: nodes.stop_node(v, "node2", o))
    assert not stopped.warnings
    await world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a")))
    both = await run(world, lambda v, o: nodes.stop_node(v, "node3", o))
    assert [problem.code for problem in both.warnings] == ["no_spare_vote_after_stop"], "node2 gives its vote up, too"
    for node in (2, 3):
        await world.put((f"{keys.INTENT_NODE}{node}", NodeIntent()))
    after_loss = await run(world, lambda v, o: nodes.stop_node(v, "node3", o))  # node2 lost power
    assert after_loss.warnings == both.warnings
    await world.put((f"{keys.INTENT_NODE}3", NodeIntent()), (keys.SPEC_QUORUM, QuorumSpec(dynamic_votes=False)))
    (lost,) = (await run(world, lambda v, o: nodes.stop_node(v, "node3", o))).warnings
    assert lost.code == "stop_stops_all_groups"
    assert "the groups on the other nodes stop, too" in lost.what


async def test_change_is_recorded_with_its_author_and_reason(world: NodeInMemory) -> None:
    await run(world, lambda v, o: nodes.pause_node(v, "node1", o), reason="new disk")
    snapshot = await world.store.read(prefixes=[keys.AUDIT])
    text = snapshot.items[0].value.decode()
    assert '"author":"ann"' in text
    assert '"reason":"new disk"' in text


@pytest.mark.parametrize("fault", [Fault.LOST_ANSWER, Fault.NEVER_EXECUTED, Fault.ALARM_AFTER_EXECUTION])
async def test_change_is_made_only_once_if_the_response_of_the_store_is_lost(world: NodeInMemory, fault: Fault) -> None:
    world.store.inject(fault)
    await make_group(world)
    audits = await world.store.read(prefixes=[keys.AUDIT])
    assert len(audits.items) == 1
    assert len(world.view.groups) == 1


async def test_change_that_the_store_executes_late_does_not_undo_a_newer_one(world: NodeInMemory) -> None:
    await make_group(world)
    world.store.inject(Fault.LATE_EXECUTION)
    await run(world, online(world))
    await run(world, offline())
    world.engine.flush_late()
    assert not world.view.intent(world.group_id("web")).persistent_state


async def test_command_waits_for_a_store_that_is_away_for_a_moment(world: NodeInMemory) -> None:
    """After an eviction, the two remaining members restart for new keys. The next command was refused then."""
    world.store.inject(Fault.UNAVAILABLE, Fault.UNAVAILABLE)
    await make_group(world)
    assert world.group_id("web")


async def test_read_waits_for_a_store_that_is_away_for_a_moment(world: NodeInMemory) -> None:
    """With the profile `wide`, one attempt has time for only one member. A silent member then refused every change."""
    await running(world)
    world.store.inject(Fault.UNAVAILABLE, Fault.UNAVAILABLE)
    assert not (await run(world, online(world))).changed


@pytest.mark.usefixtures("in_virtual_time")
@pytest.mark.parametrize("is_change", [True, False])
async def test_command_waits_for_the_slower_elections_of_the_profile_wide(world: NodeInMemory, is_change: bool) -> None:
    """After the pause of a virtual machine, etcd keeps a dead connection for 5 s, and may then need an election."""
    await running(world)
    await world.put((keys.SPEC_CLUSTER, replace(world.view.cluster_spec, profile="wide")))
    away_s = 5 + 2 * WIDE_TIMINGS.store_election_s
    world.store.inject(*[Fault.UNAVAILABLE] * round(away_s / executor.STORE_RETRY_DELAY_S))
    await (make_group(world, "other") if is_change else run(world, online(world)))


async def test_command_reports_an_unreachable_store_and_an_unknown_outcome(
    world: NodeInMemory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(executor, "COMMIT_TIMEOUT_S", 0.2)
    monkeypatch.setattr(executor, "STORE_RETRY_PERIOD_S", 0)
    world.store.inject(Fault.UNAVAILABLE)
    with pytest.raises(TemporarilyRefused) as caught:
        await make_group(world)
    assert caught.value.problems[0].code == "store_unavailable"
    world.store.inject(*[Fault.NEVER_EXECUTED, *[Fault.UNAVAILABLE] * 200])
    with pytest.raises(ChangeOutcomeUnknown) as unknown:
        await make_group(world)
    assert unknown.value.problems[0].code == "outcome_unknown"


async def test_command_is_decided_again_if_another_change_was_faster(world: NodeInMemory) -> None:
    await make_group(world)
    stale = world.view
    calls = 0

    def racing(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        nonlocal calls
        calls += 1
        change = groups.start_group(view, "web", change_context)
        if calls == 1:
            intent = next(write for write in change.writes if write.key.startswith(keys.INTENT_GROUP))
            world.engine.engine.commit((), [intent])  # another command is faster
            world.engine.wake()
        return change

    assert stale is world.view
    await run(world, racing)
    assert calls == 2
    assert world.view.intent(world.group_id("web")).clear_failures == 2


async def test_status_proposes_how_the_cluster_can_survive_one_more_loss(world: NodeInMemory) -> None:
    """The status once proposed to start missing voters, although none was missing and node3 would soon vote."""

    def remedy() -> str:
        problems = {problem.code: problem.remedy for problem in cluster_status(world).problems}
        return problems.get("store_no_further_loss", "")

    third = world.view.nodes[3].record
    await world.put((f"{keys.SPEC_NODE}3", replace(third, votes=0)))
    assert remedy() == "wait up to a minute: node3 will get a vote; if not, see /var/log/quorate/service.log there"
    await world.put((f"{keys.SPEC_NODE}3", replace(third, votes=0, weight=0)))
    assert remedy().startswith("add a node or a witness")
    await world.put((f"{keys.SPEC_NODE}3", third))
    assert remedy() == ""
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    assert remedy() == "start node3"


async def test_status_shows_problems_of_the_store_first(world: NodeInMemory) -> None:
    world.store_complaints = (error("store_no_space", member="node-2"),)
    assert next(problem.code for problem in cluster_status(world).problems) == "store_no_space"


async def test_program_without_a_user_is_refused_with_examples_of_the_missing_setting(world: NodeInMemory) -> None:
    def create(request: NewResource, view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        return resource_writing.create_resource(view, request, change_context)

    await make_group(world)
    program: dict[str, PropertyValue] = {"command_line": "/bin/sleep 9"}
    for properties in (program, program | {"user": ""}):
        request = NewResource(name="site", group="web", type="generic_application", properties=properties)
        found = await refused(world, partial(create, request))
        assert found.keys() == {"property_required"}
        assert "user=www-data" in found["property_required"]
        assert "user=root" in found["property_required"]
    await make_resource(world, "site")
    change = ResourceChange(properties={"user": None})
    found = await refused(world, lambda v, o: resource_writing.change_resource(v, "site", change, o))
    assert found.keys() == {"property_required"}


async def test_command_does_not_report_a_state_that_the_store_cannot_confirm(
    world: NodeInMemory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without a majority, `group start --wait` once reported a stopped group as online."""
    monkeypatch.setattr(executor, "STORE_RETRY_PERIOD_S", 0)
    await running(world)
    assert not (await run(world, online(world))).changed
    world.store.inject(Fault.UNAVAILABLE)
    with pytest.raises(TemporarilyRefused) as caught:
        await run(world, online(world))
    assert [problem.code for problem in caught.value.problems] == ["store_unavailable"]
