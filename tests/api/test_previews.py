"""Previews and forecasts through the REST interface change nothing."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import httpx2
import pytest
from in_memory.commands_run import Command, make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.api.listeners.server import ApiServer
from quorate.api.routes import ROUTES
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.executor import DryRunFinished, execute, new_change_context
from quorate.control.groups import group as groups
from quorate.control.groups.resource import fail_resource
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.control.queries import forecast as foreseeing
from quorate.control.queries.explain import explain_node_view, explain_resource_view
from quorate.control.queries.status import cluster_status
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Refused
from quorate.model.quorum.configuration import QuorumSpec, QuorumStorageStatus
from quorate.output.actions import action_effects
from quorate.output.forecast import forecast_page, preview_page
from quorate.schema.changes import PropertyChange
from quorate.schema.groups import NewGroup
from quorate.schema.nodes import DrainRequest
from quorate.schema.previews import ForecastStepKind, Preview


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await make_group(made)
        await make_resource(made, "site")
        await run(made, lambda v, o: groups.start_group(v, "web", o))
        await made.assign("web", 1, cause="created")
        await made.report_desired_states("web")
        yield made


async def preview(world: NodeInMemory, command: Command) -> Preview:
    with pytest.raises(DryRunFinished) as previewed:
        await execute(world, command, new_change_context(world, "ann", "", preview=True))
    return foreseeing.preview_change(world, previewed.value.changed_view, "x")


async def test_preview_of_a_drain_shows_the_steps_by_name_and_changes_nothing(world: NodeInMemory) -> None:
    before = world.view.position
    found = await preview(world, lambda v, o: nodes.drain_node(v, "node1", DrainRequest(), o))
    assert [(s.what, s.group, s.source, s.target, s.resources) for s in found.steps] == [
        ("move", "web", "node1", "node2", ()),
        ("stop", "web", "node1", "node1", ("site",)),
        ("start", "web", "node2", "node2", ("site",)),
    ]
    assert found.steps[0].why[0] == "the node that ran the group was drained, stopped or evicted"
    assert not found.unserved
    assert world.view.position == before
    assert not world.view.node_intent(1).drain


async def report_durations(world: NodeInMemory, start_ms: int, stop_ms: int) -> None:
    """Report how long the resource of the group took to start and to stop."""
    group = world.group_id("web")
    status = world.view.facts[1, group].record
    resources = {r: replace(one, start_ms=start_ms, stop_ms=stop_ms) for r, one in status.resources.items()}
    await world.put((keys.group_status_key(1, group), replace(status, resources=resources)))


async def test_preview_says_how_long_a_group_is_away_if_that_is_known(world: NodeInMemory) -> None:
    def drain(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        return nodes.drain_node(view, "node1", DrainRequest(), change_context)

    unknown = await preview(world, drain)
    assert [step.downtime_ms for step in unknown.steps] == [0, 0, 0]
    assert "away" not in str((preview_page(unknown), action_effects(unknown)))
    await report_durations(world, 1800, 450)
    known = await preview(world, drain)
    assert [step.downtime_ms for step in known.steps] == [2250, 0, 0]
    assert "moves from node1 to node2, and is away for about 2.2 s" in str(preview_page(known))
    assert action_effects(known).rows[0].effect == "moves to node2"
    assert ("Interruption", "about 2.2 s, as last time") in action_effects(known).details
    restart = await preview(world, lambda v, o: fail_resource(v, "site", o))
    assert "site comes online on node1 after about 2.2 s" in str(preview_page(restart))
    assert action_effects(restart).rows[0].effect == "restarts"
    assert ("Interruption", "about 2.2 s, as last time") in action_effects(restart).details


async def test_preview_still_holds_after_other_measurements(world: NodeInMemory, tmp_path: Path) -> None:
    server = ApiServer()
    assert not await server.start(world, tmp_path / "service.sock", (), None)
    transport = httpx2.AsyncHTTPTransport(uds=str(tmp_path / "service.sock"))
    async with httpx2.AsyncClient(transport=transport, base_url="http://local") as http:
        seen = (await http.post("/v1/nodes/node1/drain", params={"preview": "true"})).json()["preview"]
        await report_durations(world, 1800, 450)
        now = (await http.post("/v1/nodes/node1/drain", params={"preview": "true"})).json()["preview"]
        assert (seen["steps"][0]["downtime_ms"], now["steps"][0]["downtime_ms"]) == (0, 2250)
        assert (await http.post("/v1/nodes/node1/drain", params={"if_preview": seen["digest"]})).is_success
    await server.stop()


async def test_preview_of_a_drain_that_cannot_proceed_names_the_causes(world: NodeInMemory) -> None:
    for node in ("node2", "node3"):
        await run(world, lambda v, o, node=node: nodes.pause_node(v, node, o))
    found = await preview(world, lambda v, o: nodes.drain_node(v, "node1", DrainRequest(), o))
    assert not found.steps
    assert [(one.group, one.node) for one in found.waiting] == [("web", "node1")]
    assert {"no other node can take the group", "node2 is paused"} <= set(found.waiting[0].why)
    other = await preview(world, lambda v, o: groups.create_group(v, NewGroup(name="new"), o))
    assert not other.waiting


async def test_preview_refuses_what_the_change_itself_would_refuse(world: NodeInMemory) -> None:
    with pytest.raises(Refused):
        await preview(world, lambda v, o: groups.stop_group(v, "nobody", o))
    before = world.engine.engine.revision
    wrong = PropertyChange(properties={"priority": 5000, "colour": "red"})
    with pytest.raises(Refused) as caught:
        await preview(world, lambda v, o: groups.change_group(v, "web", wrong, o))
    assert {problem.code for problem in caught.value.problems} == {"property_range", "property_unknown"}
    right = PropertyChange(properties={"priority": 4000})
    await preview(world, lambda v, o: groups.change_group(v, "web", right, o))
    assert world.engine.engine.revision == before


async def test_every_change_has_the_preview_option_except_backup_restore_and_credentials() -> None:
    questions = {  # they change nothing
        *("/v1/can-run", "/v1/nodes/{name}/can-run", "/v1/nodes/{name}/log", "/v1/nodes/{name}/resource-log"),
        *("/v1/alert-receivers/{name}/test", "/v1/configuration/compare"),
        *("/v1/validation/joining", "/v1/nodes/{name}/probes", "/v1/groups/{name}/check", "/v1/nodes/{name}/check"),
    }
    without = {route.path for route in ROUTES if route.changes and "preview" not in route.query} - questions
    assert without == {
        "/v1/cluster/restore", "/v1/tokens", "/v1/join", "/v1/witness-join", "/v1/users", "/v1/me/certificate",
        "/v1/sign-in-link", "/v1/cluster/backup", "/v1/witness-keys", "/v1/witness-log",
        "/v1/nodes/{name}/database-job", "/v1/fence/{name}/test",
        "/v1/resources/{name}/control",
    }  # fmt: skip


async def test_forecast_names_the_new_owner_or_the_unserved_groups_of_each_lost_node(world: NodeInMemory) -> None:
    found = foreseeing.preview_node_loss(world, "node1")
    assert (found.keeps_majority, found.further_losses) == (True, 0)
    assert [(s.what, s.target) for s in found.steps] == [("move", "node2"), ("start", "node2")]
    with pytest.raises(Refused, match="site"):
        foreseeing.preview_site_loss(world, "moon")
    with pytest.raises(Refused, match="node9"):
        foreseeing.preview_node_loss(world, "node1,node9")
    several = foreseeing.preview_node_loss(world, "node1,node2")
    assert (several.keeps_majority, several.of) == (False, "the loss of nodes node1, node2")
    assert [one.group for one in several.unserved] == ["web"]
    with pytest.raises(Refused, match="no quorum storage and no witness"):
        foreseeing.preview_quorum_loss(world)
    told = foreseeing.forecast_failures(world)
    assert [(loss.kind, loss.lost, [m.target for m in loss.moves]) for loss in told.losses] == [
        ("node", "node1", ["node2"]), ("node", "node2", []), ("node", "node3", []),
    ]  # fmt: skip
    table = forecast_page(told).sections[0].table
    assert table is not None
    assert [row[4] for row in table.rows] == ["web to node2", "-", "-"]
    web = told.losses[0].moves[0]
    steps: dict[ForecastStepKind, str] = {
        "hold": "on hold on",
        "stop": "offline on",
        "start": "online on",
        "stay": "stays on",
    }
    for what, words in steps.items():
        loss = replace(told.losses[0], moves=(replace(web, what=what),))
        shown = forecast_page(replace(told, losses=(loss,))).sections[0].table
        assert shown is not None
        assert shown.rows[0][4] == f"web {words} node2"


async def test_cluster_status_warns_if_a_group_has_no_failover_target(world: NodeInMemory) -> None:
    codes = [problem.code for problem in cluster_status(world).problems]
    assert "no_failover_target" not in codes
    for node in ("node2", "node3"):
        await run(world, lambda v, o, node=node: nodes.pause_node(v, node, o))
    told = [p.what for p in cluster_status(world).problems if p.code == "no_failover_target"]
    assert told == ["if node1 fails, no other node can run web"]
    loss = foreseeing.forecast_failures(world).losses[0]
    assert [one.group for one in loss.unserved] == ["web"]
    assert {"node2 is paused", "node3 is paused"} <= set(loss.unserved[0].why)


async def test_explanations_of_nodes_and_resources_name_groups_and_causes(world: NodeInMemory) -> None:
    node = explain_node_view(world, "node1")
    assert [(h.group, h.state) for h in node.hosts] == [("web", "online")]
    assert explain_node_view(world, "node2").elsewhere[0].group == "web"
    assert explain_resource_view(world, "site").headline == "site of group web runs on node1."
    for explain in (explain_node_view, explain_resource_view):
        with pytest.raises(Refused, match="nothing"):
            explain(world, "nothing")


@pytest.mark.parametrize("model", ["node_and_disk_majority", "light_witness"])
async def test_forecast_for_a_lost_witness_says_if_the_majority_remains(tmp_path: Path, model: str) -> None:
    async with faces_world(tmp_path, nodes=2) as world:
        light = model == "light_witness"
        kind = "share" if light else "directory"
        spec = QuorumSpec(model=model, kind=kind, path="/srv/q", votes=0 if light else 1)
        statuses = [
            (
                keys.node_status_key(node, "quorum"),
                QuorumStorageStatus(incarnation=f"{node}.a", reached=True, controls_storage=node == 1, runs=node == 1),
            )
            for node in (1, 2)
        ]
        await world.put((keys.SPEC_QUORUM, spec), *statuses)
        found = foreseeing.preview_quorum_loss(world)
        assert (found.keeps_majority, found.further_losses, found.steps) == (True, 0, ())
        losses = foreseeing.forecast_failures(world).losses
        assert [(loss.kind, loss.lost) for loss in losses][-1] == (
            "quorum",
            "light witness" if light else "quorum storage",
        )
        assert losses[-1].further_losses == 0


async def test_change_with_a_revision_is_refused_after_any_other_configuration_change(
    world: NodeInMemory, tmp_path: Path
) -> None:
    server, body = ApiServer(), {"properties": {"priority": 3000}}
    assert not await server.start(world, tmp_path / "service.sock", (), None)
    transport = httpx2.AsyncHTTPTransport(uds=str(tmp_path / "service.sock"))
    async with httpx2.AsyncClient(transport=transport, base_url="http://local") as http:
        read_at = world.view.position.revision
        await make_group(world, "another")
        late = await http.patch("/v1/groups/web", json=body, params={"if_revision": read_at})
        assert (late.status_code, late.json()["problems"][0]["code"]) == (409, "configuration_changed")
        now = await http.patch("/v1/groups/web", json=body, params={"if_revision": world.view.position.revision})
        assert now.is_success
    await server.stop()
