"""Resource properties for failures, start order, locks and probation: refusals, views and states of the group."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.api.failure_reasons import failure_reasons
from quorate.control.execution import wait
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.executor import execute, new_change_context
from quorate.control.execution.stable_start import wait_for_new_health_checks, wait_until_stable
from quorate.control.groups import group as groups
from quorate.control.groups import resource as resources
from quorate.control.groups import resource_definition as resource_writing
from quorate.control.groups.move import move_group
from quorate.control.queries.explain import explain_group_view
from quorate.control.queries.objects import show_group, show_resource
from quorate.control.queries.status import cluster_status
from quorate.core.group_run import BringOnline, ForceOffline, GroupController
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.problems import Refused
from quorate.model.resources.health_check import HealthCheckResult
from quorate.model.resources.probation import health_check_digest, settings_digest
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import GroupStatus, ResourceFlags, ResourceStatus
from quorate.model.text.formatting import format_repeat_count
from quorate.node.daemon.host_connection import flags_from_report
from quorate.output.views import to_page
from quorate.schema.groups import MoveRequest
from quorate.schema.resources import ResourceChange
from quorate.wire import host_channel as channel


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await make_group(made)
        yield made


async def make(
    world: NodeInMemory, name: str, common: dict[str, PropertyValue] | None = None, **fields: object
) -> ChangeResult:
    return await make_resource(world, name, common=common or {}, **fields)


async def change(world: NodeInMemory, name: str, **fields: object) -> ChangeResult:
    request = ResourceChange(**fields)
    return await run(
        world, lambda view, change_context: resource_writing.change_resource(view, name, request, change_context)
    )


async def run_group(world: NodeInMemory) -> None:
    """Assign the group to node 1 if it has no owner, and request it online."""
    if world.group_id("web") not in world.view.assignments:
        await world.assign("web", 1)
    await run(world, lambda view, change_context: groups.start_group(view, "web", change_context))


async def report(world: NodeInMemory, node: int = 1, **statuses: ResourceStatus) -> None:
    group = world.group_id("web")
    ids = {spec.name: spec.id for spec in world.view.resources_of[group].values()}
    known = world.view.intents[group]
    reported = GroupStatus(
        group=group,
        incarnation=f"{node}.a",
        number=world.view.assignments[group].record.number,
        resources={ids[name]: status for name, status in statuses.items()},
        intent=known.revision,
        clear_failures=known.record.clear_failures,
    )
    await world.put((keys.group_status_key(node, group), reported))


class Owner:
    """The engine of node 1, which owns the group. Its host executes every command immediately."""

    def __init__(self, world: NodeInMemory) -> None:
        self.world = world
        self.run = GroupController(world.group_id("web"))
        self.now = 0.0

    def hears(self, state: channel.StateReport) -> None:
        """Process what a resource host reports."""
        self.run.record_state(state.resource_id, state.state.value, state.detail, flags_from_report(state))

    async def decides(self) -> list[str]:
        """Let a few seconds pass, and report each decision. Return the commands for the host."""
        view, group, reported = self.world.view, self.run.group, list[str]()
        for _ in range(4):
            self.now += 1.0
            commands, status, _ = self.run.step(
                *(self.now, view.assignments[group].record, view.resources_of[group], view.intent(group)),
                may_start=True,
                paused=False,
            )
            for command in commands:
                assert isinstance(command, BringOnline | ForceOffline)
                starts = isinstance(command, BringOnline)
                reported.append("online" if starts else "end")
                resource = command.spec.id if isinstance(command, BringOnline) else command.resource
                self.hears(said(resource, "online" if starts else "offline"))
            await self.world.put((keys.group_status_key(1, group), status))
        return reported


def said(resource: str, word: str, detail: str = "", failure: channel.FailureKind | None = None) -> channel.StateReport:
    return channel.StateReport(resource, 1, channel.ReportedState(word), detail, 1.0, failure=failure)


async def test_late_retries_may_come_sooner_than_the_end_of_the_restart_period(world: NodeInMemory) -> None:
    await make(world, "a", {"RetryPeriodOnFailure": 2_000})
    assert show_resource(world, "a").common["retry_period_on_failure_ms"] == 2_000


def problems_of_groups(world: NodeInMemory) -> list[str]:
    found = cluster_status(world).problems
    return [f"{one.severity.value}: {one.what}" for one in found if one.where.startswith(("group.", "resource."))]


async def test_group_that_should_be_online_and_is_not_is_an_error_with_its_cause(world: NodeInMemory) -> None:
    await make(world, "app")
    await make(world, "extra")
    await run_group(world)
    online = ResourceStatus(state="online")
    assert problems_of_groups(world) == ["error: group web should be online, but is offline"]
    await report(world, app=ResourceStatus(state="cannot_here", detail="no link"), extra=online)
    assert problems_of_groups(world) == [
        "error: group web should be online, but is partly online: resource app: no link"
    ]
    await report(world, app=ResourceStatus(state="failed", detail="it crashed", retry_at_s=30.0), extra=online)
    cause = "resource app: it crashed"
    assert problems_of_groups(world) == [f"error: group web should be online, but has failed on node1: {cause}"]
    await run(world, lambda view, change_context: resources.stop_resource(view, "app", change_context))
    await report(world, app=ResourceStatus(state="offline"), extra=online)
    assert problems_of_groups(world) == ["warning: group web should be online, but these resources are not: app"]


async def test_status_shows_restarts_and_warns_of_repeated_ones_for_a_while(world: NodeInMemory) -> None:
    await make(world, "app")
    await run_group(world)
    now_s = world.wall_time_s()
    for restarts, failed_at_s, warnings in ((1, now_s, 0), (3, now_s, 1), (3, now_s - 3600, 0)):
        await report(world, app=ResourceStatus(state="online", restarts=restarts, failed_at_s=failed_at_s))
        assert len(problems_of_groups(world)) == warnings
        assert f"app restarted {format_repeat_count(restarts)}" in str(to_page(cluster_status(world)))


async def test_failing_check_is_a_warning_if_it_is_new_and_an_outage_if_it_is_proven(world: NodeInMemory) -> None:
    made = await make(world, "app", {"health_check": "http://web/"})
    await run_group(world)
    check_id = health_check_digest(world.view.resources[made.id].record)
    flags = ResourceFlags(check=HealthCheckResult(check_id=check_id, state="failing", problem="HTTP status 404"))
    started = wait.until_group_online(world.group_id("web"))
    await report(world, app=ResourceStatus(state="online", flags=flags))
    (warning,) = await wait_for_new_health_checks(world, {made.id}, 0.0, until_passed=True)
    assert "has never passed: HTTP status 404" in warning.what
    assert problems_of_groups(world) == [f"warning: {warning.what}"]
    assert await wait_until_stable(world, {made.id}, started, 0.0) == "done"
    await report(world, app=ResourceStatus(state="online", flags=flags, check_is_proven=True))
    cause = "the health check of resource app has not passed since the start: HTTP status 404"
    assert problems_of_groups(world) == [f"error: group web should be online, but is starting: {cause}"]
    assert await wait_until_stable(world, {made.id}, started, 0.0) == "pending"
    explained = explain_group_view(world, "web")
    assert {show_group(world, "web").state, show_resource(world, "app").state, explained.state} == {"starting"}
    assert "quorate resource set app --health-check CHECK" in explained.what_would_help[0]


@pytest.mark.parametrize(("check", "warnings"), [("http://192.0.2.8:80/", 1), ("http://192.0.2.80/", 0)])
async def test_change_of_a_value_that_a_health_check_names_gives_a_warning(
    world: NodeInMemory, check: str, warnings: int
) -> None:
    await make(world, "address", type="ip_address", properties={"address": "192.0.2.8"})
    await make(world, "app", {"health_check": check})
    changed = await change(world, "address", properties={"address": "192.0.2.9"})
    assert [one.code for one in changed.warnings].count("health_check_names_old_value") == warnings


async def test_wait_that_fails_names_the_cause_without_its_consequences(world: NodeInMemory) -> None:
    await make(world, "disk")
    made = await make(world, "app", depends_on="[disk]")
    await run_group(world)
    await report(world, disk=ResourceStatus(state="cannot_here", detail="no disk"), app=ResourceStatus(state="offline"))
    (problem,) = failure_reasons(world, made, 0.0)
    assert "no disk" in problem.what


async def test_start_order_that_forms_a_circle_with_dependencies_is_refused(world: NodeInMemory) -> None:
    await make(world, "a")
    await make(world, "b", depends_on="[a]", starts_after=("A",))
    assert show_resource(world, "b").starts_after == ("a",)
    with pytest.raises(Refused) as caught:
        await change(world, "a", starts_after=("b", "c"))
    assert {problem.code for problem in caught.value.problems} == {
        "name_unknown",
        "circular_dependency",
    }
    with pytest.raises(Refused):
        await change(world, "a", starts_after=("a",))
    await change(world, "b", starts_after=())
    await change(world, "b", depends_on="")
    await change(world, "a", starts_after=("b",))
    with pytest.raises(Refused) as caught:
        await change(world, "b", depends_on="[a]")
    assert "a → b → a" in caught.value.problems[0].what
    await run(
        world,
        lambda view, change_context: resources.delete_resource(view, "b", change_context, drop_dependencies=False),
    )
    assert show_resource(world, "a").starts_after == ()


async def test_group_stays_online_if_a_resource_that_is_not_critical_fails(world: NodeInMemory) -> None:
    await make(world, "app")
    report_made = await make(world, "report", {"critical": False})
    await run_group(world)
    await report(world, app=ResourceStatus(state="online"), report=ResourceStatus(state="failed", restarts=1))
    assert show_group(world, "web").state == "online"
    assert wait.until_group_online(world.group_id("web"))(world.view) == "pending"
    failed = ResourceStatus(state="failed", detail="no paper", exhausted=True)
    await report(world, app=ResourceStatus(state="online"), report=failed)
    assert wait.until_group_online(world.group_id("web"))(world.view) == "done"
    assert show_group(world, "web").flags == ("on_probation", "failed_not_critical")
    reported = {problem.code: problem.what for problem in cluster_status(world).problems}
    assert "no paper" in reported["resource_failed_not_critical"]
    assert "group_not_online" not in reported
    assert any("not critical" in line for line in explain_group_view(world, "web").why_not_running)
    assert wait.until_resource_online(report_made.id)(world.view) == "failed"
    await change(world, "report", common={"critical": True})
    assert show_group(world, "web").state == "failed"


@pytest.mark.parametrize(("state", "shown"), [("cannot_here", "offline"), ("cannot_anywhere", "failed")])
async def test_resource_is_offline_if_it_cannot_run_on_its_node_and_failed_if_on_no_node(
    world: NodeInMemory, state: str, shown: str
) -> None:
    await make(world, "app")
    await run_group(world)
    await report(world, app=ResourceStatus(state=state, detail="no link", exhausted=True))
    found = show_resource(world, "app")
    assert (found.state, found.reported, found.detail) == (shown, state, "no link")
    assert show_group(world, "web").state == shown


async def test_failures_are_counted_for_this_node_and_others_until_they_are_cleared(world: NodeInMemory) -> None:
    await make(world, "app")
    await make(world, "log")
    await run_group(world)
    online = ResourceStatus(state="online", failures=2, last_failure="it crashed", failed_at_s=1_800_000_000.0)
    await report(world, app=online, log=ResourceStatus(state="online", failures=1))
    await world.assign("web", 2, number=2)
    await report(world, 2, app=ResourceStatus(state="online", failures=4))
    found = show_resource(world, "app")
    assert (found.failures.this_node, found.failures.other_nodes) == (4, 2)
    whole = show_group(world, "web").failures
    assert (whole.this_node, whole.other_nodes) == (4, 3)
    await report(world, 2, app=ResourceStatus(state="failed", failures=5, last_failure="out of memory"))
    assert show_resource(world, "app").last_failure == "out of memory"
    await run_group(world)
    assert show_resource(world, "app").failures.other_nodes == 0


@pytest.mark.parametrize("requested", [True, False], ids=["requested", "real"])
async def test_requested_failure_is_counted_and_handled_like_a_real_one(world: NodeInMemory, requested: bool) -> None:
    made = await make(world, "app", {"restart_threshold": 1})
    await run_group(world)
    owner = Owner(world)
    assert await owner.decides() == ["online"]
    found = []
    for _ in range(2):
        if requested:
            await fail(world, "app")
        else:
            owner.hears(said(made.id, "failed", "it crashed"))
        await owner.decides()
        shown = show_resource(world, "app")
        status = world.view.facts[1, world.group_id("web")].record
        found.append((shown.state, shown.failures.this_node, status.gives_up is not None))
    assert found == [("online", 1, False), ("failed", 2, True)]


async def test_resource_can_be_failed_on_request_only_while_it_is_online(world: NodeInMemory) -> None:
    made = await make(world, "app")
    await run_group(world)
    await report(world, app=ResourceStatus(state="failed"))
    with pytest.raises(Refused) as caught:
        await fail(world, "app")
    assert [problem.code for problem in caught.value.problems] == ["resource_not_online"]
    await report(world, app=ResourceStatus(state="online"))
    done = await fail(world, "app")
    condition = wait.until_resource_failed(made.id, done.operation)
    assert condition(world.view) == "pending"
    await report(world, app=ResourceStatus(state="failed", fail_request=done.operation))
    assert condition(world.view) == "done"
    await report(world, app=ResourceStatus(state="online"))
    later = await fail(world, "app")
    await world.assign("web", 2, number=2)
    assert wait.until_resource_failed(made.id, later.operation)(world.view) == "failed", "the group has changed hands"


async def fail(world: NodeInMemory, name: str) -> ChangeResult:
    command = new_change_context(world, "ann", "")
    return await execute(
        world, lambda view, change_context: resources.fail_resource(view, name, change_context), command
    )


LOCKED = ResourceStatus(state="online", flags=ResourceFlags(locked="a snapshot is made"))


async def test_locked_resource_prevents_move_and_offline_unless_the_lock_is_ignored(world: NodeInMemory) -> None:
    await make(world, "disk")
    await make(world, "db", depends_on="[disk]")
    await run_group(world)
    await report(world, disk=ResourceStatus(state="online"), db=LOCKED)
    assert show_resource(world, "db").flags == {"locked": "a snapshot is made", "on_probation": NEVER_ONLINE}
    assert "locked" in show_group(world, "web").flags

    def commands(*, ignore: bool) -> dict[str, Callable[[ClusterView, ChangeContext], Transaction[ChangeResult]]]:
        return {
            "disk offline": lambda v, o: resources.stop_resource(v, "disk", o, ignore_locked=ignore),
            "db online": lambda v, o: resources.start_resource(v, "db", o, ignore_locked=ignore),
            "move": lambda v, o: move_group(v, "web", MoveRequest(to="node2"), o, ignore_locked=ignore),
            "offline": lambda v, o: groups.stop_group(v, "web", o, ignore_locked=ignore),
        }

    for name, command in commands(ignore=False).items():
        with pytest.raises(Refused) as caught:
            await run(world, command)
        problem = caught.value.problems[0]
        assert (problem.code, problem.override) == ("resource_locked", "--ignore-locked"), name
    for command in commands(ignore=True).values():
        await run(world, command)
    with pytest.raises(Refused):
        await run(world, lambda v, o: groups.start_group(v, "web", o))
    await world.put((keys.member_key(1), MemberRecord(node=1, state="down", incarnation="1.a", proof="lease_over")))
    assert "locked" not in show_group(world, "web").flags
    await world.put((keys.member_key(1), MemberRecord(node=1, state="up", incarnation="1.b")))
    assert "locked" not in show_group(world, "web").flags, "the lock does not return with its node"


NEVER_ONLINE = "it has not been online yet with its current configuration"


async def test_failure_inside_a_resource_restarts_it_only_if_it_should_recover(
    world: NodeInMemory,
) -> None:
    made = await make(world, "vm", {"embedded_failure_action": "none"})
    await run_group(world)
    owner = Owner(world)
    assert await owner.decides() == ["online"]
    inside = said(made.id, "online", "a thread hangs", channel.FailureKind.EMBEDDED)
    owner.hears(inside)
    assert await owner.decides() == []
    assert show_resource(world, "vm").flags["embedded_failure"] == "a thread hangs"
    assert "embedded_failure" in show_group(world, "web").flags
    assert show_group(world, "web").state == "online"
    assert "embedded_failure" in {problem.code for problem in cluster_status(world).problems}
    owner.hears(said(made.id, "online"))
    assert await owner.decides() == []
    assert "embedded_failure" not in show_group(world, "web").flags
    assert "embedded_failure" not in {event.kind for event in world.recent_events(100)}
    await change(world, "vm", common={"embedded_failure_action": "recover"})
    owner.hears(inside)
    assert await owner.decides() == ["end", "online"]
    assert {"embedded_failure", "embedded_failure_cleared"} <= {event.kind for event in world.recent_events(100)}


async def test_failed_dns_update_is_shown_but_can_never_restart_a_network_name(world: NodeInMemory) -> None:
    properties = {
        "name": "www.example.com",
        "address": "192.0.2.7",
        "server": "192.0.2.53",
        "key_name": "k",
        "key": "a",
    }
    with pytest.raises(Refused) as caught:
        await make(world, "name", {"embedded_failure_action": "recover"}, type="network_name", properties=properties)
    assert [problem.code for problem in caught.value.problems] == ["cannot_recover"]
    made = await make(world, "name", type="network_name", properties=properties)
    with pytest.raises(Refused):
        await change(world, "name", common={"embedded_failure_action": "recover"})
    await change(world, "name", common={"embedded_failure_action": None})  # the default of the type
    await run_group(world)
    owner = Owner(world)
    assert await owner.decides() == ["online"]
    owner.hears(said(made.id, "online", "update failed: REFUSED", channel.FailureKind.EMBEDDED))
    assert await owner.decides() == []
    assert show_group(world, "web").state == "online"
    (shown,) = (one.what for one in cluster_status(world).problems if one.code == "embedded_failure")
    assert "update failed: REFUSED" in shown


async def test_probation_ends_after_a_start_on_any_node_and_returns_with_a_new_command(world: NodeInMemory) -> None:
    made = await make(world, "app")
    await run_group(world)
    exhausted = ResourceStatus(state="failed", detail="no such file", exhausted=True)
    await report(world, app=exhausted)
    assert show_group(world, "web").flags == ("failed_for_good", "on_probation")
    assert "resource_on_probation" in {problem.code for problem in cluster_status(world).problems}
    assert [one.code for one in cluster_status(world).problems if "no such file" in one.what] == ["group_failed"]
    assert any("on probation" in line for line in explain_group_view(world, "web").why_not_running)
    assert wait.until_group_online(world.group_id("web"))(world.view) == "failed", (
        "nobody takes it, and it is not tried"
    )
    digest = settings_digest(world.view.resources[made.id].record)
    await world.assign("web", 2, number=2)
    await report(world, 2, app=ResourceStatus(state="online", proven_digests=(digest,)))
    await world.assign("web", 1, number=3)
    assert "on_probation" not in show_resource(world, "app").flags
    await change(world, "app", common={"restart_threshold": 5})
    assert "on_probation" not in show_resource(world, "app").flags
    await change(world, "app", properties={"command_line": "/bin/sleep 8"})
    assert "on_probation" in show_resource(world, "app").flags


async def test_resource_on_probation_starts_only_after_the_command_in_its_remedy(world: NodeInMemory) -> None:
    """The remedies once ended with the correction of the configuration, after which nothing happened for an hour."""
    made = await make(world, "app", {"restart_action": 0})
    await run_group(world)
    owner = Owner(world)
    assert await owner.decides() == ["online"]
    await change(world, "app", properties={"command_line": "/bin/slep 8"})
    owner.hears(said(made.id, "failed", "no such file"))
    assert await owner.decides() == []
    (remedy,) = (one.remedy for one in cluster_status(world).problems if one.code == "resource_on_probation")
    assert "quorate resource start app" in remedy
    (step,) = explain_group_view(world, "web").what_would_help
    assert "then run: quorate group start web" in step
    await change(world, "app", properties={"command_line": "/bin/sleep 8"})
    assert await owner.decides() == []
    await run(world, lambda v, o: resources.start_resource(v, "app", o))
    assert await owner.decides() == ["online"]


async def test_program_that_already_runs_is_reported_and_only_some_types_can_adopt_it(
    world: NodeInMemory,
) -> None:
    with pytest.raises(Refused) as caught:
        await make(world, "app", {"already_running_action": "adopt"})
    assert [problem.code for problem in caught.value.problems] == ["cannot_adopt"]
    await make(world, "app", {"already_running_action": "fail"})
    with pytest.raises(Refused):
        await change(world, "app", common={"already_running_action": "adopt"})
    await run_group(world)
    found = ResourceStatus(state="cannot_anywhere", exhausted=True, flags=ResourceFlags(found="process 7 (sleep)"))
    await report(world, app=found)
    assert show_resource(world, "app").flags["was_running"] == "process 7 (sleep)"
    remedy = "stop the program that already runs there, then start the group: quorate group start web"
    assert remedy in explain_group_view(world, "web").what_would_help
    reported = {event.kind: event.what for event in world.recent_events(10)}
    assert "process 7 (sleep)" in reported["resource_was_running"]


@pytest.mark.parametrize(("first", "second"), [("192.0.2.7", "192.0.2.7"), ("2001:db8::7", "2001:DB8:0::7")])
async def test_same_address_twice_in_one_group_is_refused(world: NodeInMemory, first: str, second: str) -> None:
    assert not (await make(world, "first", type="ip_address", properties={"address": first})).warnings
    with pytest.raises(Refused, match="web/first"):
        await make(world, "second", type="ip_address", properties={"address": second})
    await make(world, "second", type="ip_address", properties={"address": "192.0.2.8"})
    with pytest.raises(Refused, match="web/first"):
        await change(world, "second", properties={"address": second})


async def test_properties_of_replicas_get_a_warning_if_the_type_has_no_replicas(world: NodeInMemory) -> None:
    made = await make(world, "app", {"standbys": 1})
    assert [(one.code, one.where) for one in made.warnings] == [("type_without_replicas", "common.standbys")]
    changed = await change(world, "app", common={"acceptable_loss": "any", "standbys": None})
    assert [(one.code, one.where) for one in changed.warnings] == [("type_without_replicas", "common.acceptable_loss")]


async def test_check_whose_user_is_missing_gets_advice_about_the_user(world: NodeInMemory) -> None:
    made = await make(world, "app", {"health_check": "command:/bin/true", "health_check_user": "nobdy"})
    await run_group(world)
    check_id = health_check_digest(world.view.resources[made.id].record)
    result = HealthCheckResult(check_id=check_id, state="failed", problem="user nobdy: this node has no such user")
    status = ResourceStatus(state="online")
    await report(world, app=replace(status, flags=replace(status.flags, check=result)))
    (remedy,) = (one.remedy for one in cluster_status(world).problems if one.code == "health_check_never_passed")
    assert remedy.endswith("quorate resource set app --health-check-user USER")


async def test_preferred_owner_that_is_no_possible_owner_gets_one_warning(world: NodeInMemory) -> None:
    await make_group(world, "db", preferred_owners=("node3",))
    codes = []
    for name in ("first", "second"):
        made = await make_resource(world, name, "db", possible_owners=("node1", "node2"))
        codes.append([one.code for one in made.warnings].count("preferred_owner_impossible"))
    assert codes == [1, 0]
