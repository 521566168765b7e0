"""What people see of readiness and drift, who may see it, and which planned moves it refuses."""

from __future__ import annotations

import json

import pytest
from in_memory.command_line import CommandLine
from in_memory.commands_run import make_group, make_resource
from in_memory.two_nodes import TwoNodes

from quorate.api.call import ApiCall
from quorate.api.failure_reasons import failure_reasons
from quorate.api.handlers.readiness_handlers import cluster_status
from quorate.client import open_cluster
from quorate.control.backup.backup import take_backup
from quorate.control.execution.access import Caller
from quorate.control.execution.change import ChangeResult
from quorate.control.queries.cluster_metrics import cluster_metrics
from quorate.control.queries.readiness import show_readiness
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.readiness import ComparedItem, Finding, ResourceReadiness
from quorate.model.resources.workload import GroupStatus, ListeningPort, Reason, ResourceStatus
from quorate.model.security.users import Role
from quorate.output.cluster_summary import availability_indicator, readiness_indicator
from quorate.schema.api_operation import NoInput
from quorate.wire.backup_archive import read_archive

OUTPUT = 'unknown directive "lisen" in /etc/nginx/sites-enabled/shop:4'
FAILS = ResourceReadiness(findings=(Finding(code="config_test", what="nginx -t fails", output=OUTPUT),))


def run(nodes: TwoNodes, words: str, status: int = 0) -> str:
    """Run a command through node 1, which can reach node 2. Return all that it prints, on one line."""
    nodes.line.run(*words.split(), "--endpoint", f"https://127.0.0.1:{nodes.first.port}", status=status)
    return " ".join(nodes.line.printed[-1].split())


@pytest.fixture
def resource(nodes: TwoNodes) -> str:
    """The id of the only resource of the group `web`, which is online on node1."""
    world = nodes.worlds[0]
    (found,) = world.view.resources_of[world.group_id("web")]
    nodes.do(world.delete(keys.member_key(3)))
    run(nodes, "group start web --wait")
    return found


def finds(nodes: TwoNodes, node: int, results: dict[str, ResourceReadiness]) -> None:
    nodes.worlds[node - 1].readiness = results
    nodes.do(nodes.worlds[0].report_readiness(node, results))


def test_unready_node_is_shown_in_status_preview_and_metrics(nodes: TwoNodes, resource: str) -> None:
    finds(nodes, 2, {resource: FAILS})
    assert f"web would not start on node2: nginx -t fails: {OUTPUT}" in run(nodes, "status")
    assert "but it would not start on node2: nginx -t fails" in run(nodes, "group move web --force --dry-run")
    checked = run(nodes, "validate --group web", 1)
    assert "node1 ready node2 not ready On node2" in checked
    assert f"nginx -t fails: {OUTPUT}" in checked
    metrics = cluster_metrics(nodes.worlds[0], frozenset({1, 2}), has_lease=True)
    (unready,) = (one for one in metrics if one.name == "quorate_cluster_group_unready_nodes")
    assert {one.labels["group"]: one.value for one in unready.samples} == {"web": 1, "database": 0}


def test_what_no_node_could_check_is_said_once(nodes: TwoNodes, resource: str) -> None:
    unknown = ResourceReadiness(findings=(Finding(code="no_config_test", what="there is no test", is_checked=False),))
    for node in (1, 2):
        finds(nodes, node, {resource: unknown})
    checked = run(nodes, "validate --group web")
    assert "node1 ready node2 ready On all nodes" in checked
    assert checked.count("there is no test") == 1


@pytest.mark.parametrize("words", ["group move web", "group move web --to node2", "node drain node1"])
def test_planned_move_to_an_unready_node_needs_force(nodes: TwoNodes, resource: str, words: str) -> None:
    finds(nodes, 2, {resource: FAILS})
    refusal = run(nodes, words, 2)
    assert "group web would not start on node2: nginx -t fails" in refusal
    assert f"quorate {words} --force" in refusal
    run(nodes, f"{words} --force")


def test_planned_move_checks_again_and_is_not_refused_for_a_fault_that_was_fixed(
    nodes: TwoNodes, resource: str
) -> None:
    finds(nodes, 2, {resource: FAILS})
    nodes.worlds[1].readiness = {}
    run(nodes, "group move web --to node2")
    assert (nodes.worlds[0].checked_groups, len(nodes.worlds[1].checked_groups)) == ([], 1)


@pytest.mark.parametrize("words", ["group move web", "node drain node1"])
def test_planned_move_finds_a_mistake_that_was_just_made(nodes: TwoNodes, resource: str, words: str) -> None:
    run(nodes, f"resource set {resource} config_test=/bin/true")
    finds(nodes, 2, {})
    nodes.worlds[1].readiness = {resource: FAILS}
    assert "nginx -t fails" in run(nodes, words, 2)


def test_node_stops_although_no_other_node_is_ready(nodes: TwoNodes, resource: str) -> None:
    finds(nodes, 2, {resource: FAILS})
    run(nodes, "node stop node1")


def test_drift_warns_until_it_is_accepted_and_no_digest_is_shown(nodes: TwoNodes, resource: str) -> None:
    now_s = nodes.worlds[0].now_s
    for node, age_s in ((1, 3 * 86_400), (2, 9 * 86_400)):
        item = ComparedItem(digest=f"5ec2e7{node}", changed_s=now_s - age_s, seen_s=now_s - age_s)
        finds(nodes, node, {resource: ResourceReadiness(items={"/etc/shop.cfg": item})})
    sentence = "/etc/shop.cfg on node2 differs from that on node1, where it changed 3 days ago"
    assert sentence in run(nodes, "status")
    assert "5ec2e7" not in run(nodes, "status --json") + run(nodes, "validate --group web --json")
    backup = nodes.do(take_backup(nodes.worlds[0], "ann", ""))
    assert not [one.key for one in read_archive(backup.archive, "backup").entries if b"5ec2e7" in one.value]
    run(nodes, "group move web --dry-run")
    run(nodes, "group set web --accept-drift")
    assert sentence not in run(nodes, "status")
    assert [one["state"] for one in json.loads(run(nodes, "validate --group web --json"))["drift"]] == ["accepted"]


@pytest.mark.parametrize(
    ("caller", "sees"),
    [
        (Caller("ann", Role.VIEWER), False),
        (Caller("ann", Role.OPERATOR), True),
        (Caller("ann", Role.ADMINISTRATOR, has_session=True), False),  # the console shares its cache with viewers
    ],
)
def test_only_operators_see_the_output_of_a_test(nodes: TwoNodes, resource: str, caller: Caller, *, sees: bool) -> None:
    async def nobody(*_: object, **__: object) -> None:
        return None

    finds(nodes, 2, {resource: FAILS})
    status = nodes.do(cluster_status(ApiCall(nodes.worlds[0], caller, {}, {}, NoInput(), nobody)))
    (text,) = (one.what for one in status.problems if one.code == "node_not_ready")
    assert ("lisen" in text) == sees
    with open_cluster("alpha") as cluster:
        assert [one.output for node in cluster.groups.readiness("web").nodes for one in node.findings] == [""]


def test_forecast_says_that_the_last_node_would_not_start_the_group(line: CommandLine) -> None:
    world = line.world
    line.do(make_group(world))
    made = line.do(make_resource(world, "shop"))
    line.run("group", "start", "web")
    line.do(world.assign("web", 1))
    line.do(world.report_desired_states("web"))
    for node in (2, 3):
        line.do(world.report_readiness(node, {made.id: FAILS}))
    forecast = " ".join(line.run("what-if").split())
    assert "without node1: group web moves, but it would not start on node2: nginx -t fails" in forecast
    assert "lisen" not in forecast


@pytest.mark.parametrize(
    ("address", "warns"), [("127.0.0.1", True), ("192.0.2.9", True), ("192.0.2.1", False), ("::", False)]
)
def test_server_that_does_not_listen_at_its_virtual_ip_is_named(
    line: CommandLine, address: str, *, warns: bool
) -> None:
    world = line.world
    line.do(make_group(world))
    line.do(make_resource(world, "ip", type="ip_address", properties={"address": "192.0.2.1"}))
    made = line.do(make_resource(world, "shop"))
    line.run("group", "start", "web")
    line.do(world.assign("web", 1))
    line.do(world.report_desired_states("web"))
    status = world.view.facts[1, world.group_id("web")].record
    listening = ResourceStatus(state="online", ports=(ListeningPort(address=address, port=8099),))
    changed = replace(status, resources={**status.resources, made.id: listening})
    line.do(world.put((keys.group_status_key(1, status.group), changed)))
    assert ("not at its virtual IP 192.0.2.1" in " ".join(line.run("status").split())) == warns


def test_failed_move_names_the_failure_and_not_the_health_check_on_the_next_node(line: CommandLine) -> None:
    world = line.world
    line.do(make_group(world))
    made = line.do(make_resource(world, "shop", common={"health_check": "tcp://127.0.0.1:80"}))
    line.run("group", "start", "web")
    group = world.group_id("web")
    failed = ResourceStatus(state="failed", last_failure="unknown directive")
    for node, cause, state in (
        (2, "moved", failed),
        (3, "resource_failed", ResourceStatus(state="online", check_is_proven=True)),
    ):
        line.do(world.assign("web", node, node, cause=cause, previous_owner=node - 1))
        status = GroupStatus(group=group, incarnation=f"{node}.a", number=node, resources={made.id: state})
        line.do(world.put((keys.group_status_key(node, group), status)))
    (problem,) = failure_reasons(world, ChangeResult(id=group, name="web"), world.now_s)
    assert (problem.code, "unknown directive" in problem.what) == ("group_failed_on_target", True)


def test_console_does_not_say_all_served_beside_an_unreachable_group_or_hide_an_unready_node(
    nodes: TwoNodes, resource: str
) -> None:
    finds(nodes, 2, {resource: FAILS})
    with open_cluster("alpha") as cluster:
        status = cluster.status()
    unreachable = replace(status.problems[0], code="group_unreachable", what="group web is not reached: refused")
    assert "is not reached" in repr(availability_indicator(replace(status, groups=(), problems=(unreachable,))))
    assert readiness_indicator(status) is not None


@pytest.mark.parametrize("repair", ["group start web", "resource set web/shop restart_delay_ms=7", "file", "reboot"])
def test_node_that_a_group_has_left_after_a_failure_is_named_until_something_changes(
    line: CommandLine, repair: str
) -> None:
    world = line.world
    line.do(make_group(world))
    made = line.do(make_resource(world, "shop"))
    line.run("group", "start", "web")
    line.do(world.assign("web", 1))
    line.do(world.report_desired_states("web"))
    status = world.view.facts[1, world.group_id("web")].record
    why = Reason(code="resource_failed_for_good", subject="shop", detail="no licence")
    failed = {made.id: ResourceStatus(state="offline", failed_at_s=world.now_s)}
    left = replace(status, incarnation="2.a", gave_up=why, resources=failed)
    line.do(world.put((keys.group_status_key(2, status.group), left)))
    assert "web may not start on node2, where resource shop failed" in " ".join(line.run("status").split())
    assert "no licence" in show_readiness(world, "web").nodes[1].findings[0].what
    if repair == "file":
        items = {"/etc/licence": ComparedItem(digest="1", changed_s=world.now_s + 1)}
        line.do(world.report_readiness(2, {made.id: ResourceReadiness(items=items)}))
    elif repair == "reboot":
        member = world.view.authority.members[2].record
        line.do(world.put((keys.member_key(2), replace(member, incarnation="2.b"))))
    else:
        line.run(*repair.split())
        line.do(world.report_desired_states("web"))
    assert "may not start" not in line.run("status")


def test_owner_on_which_the_group_has_failed_is_not_called_ready(line: CommandLine) -> None:
    world = line.world
    line.do(make_group(world))
    made = line.do(make_resource(world, "shop"))
    line.run("group", "start", "web")
    line.do(world.assign("web", 1))
    line.do(world.report_readiness(1, {}))
    for resource, readiness in ((ResourceStatus(state="online"), "ready"), (ResourceStatus(state="failed"), "unknown")):
        line.do(world.report_desired_states("web"))
        status = world.view.facts[1, world.group_id("web")].record
        changed = replace(status, resources={made.id: resource})
        line.do(world.put((keys.group_status_key(1, status.group), changed)))
        assert show_readiness(world, "web").nodes[0].state == readiness
