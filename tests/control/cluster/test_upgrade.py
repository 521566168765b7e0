"""Raise the functional level of the cluster, and check the software of nodes and joining machines."""

from __future__ import annotations

import pytest
from in_memory.commands_run import problems_of, run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.cluster.alert_receivers import create_receiver
from quorate.control.cluster.properties import upgrade_functional_level
from quorate.control.execution.change import ChangeResult
from quorate.control.execution.executor import DryRunFinished, execute, execute_with_snapshot, new_change_context
from quorate.control.nodes import join as enrolment
from quorate.control.nodes import join_tokens as tokens
from quorate.control.queries.objects import show_node
from quorate.control.queries.status import cluster_status
from quorate.core.membership.versions import PROPERTY_FUNCTIONAL_LEVELS
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.cluster.membership import JoinRequest, MemberRecord
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.problems import Refused
from quorate.schema.alerts import NewAlertReceiver
from quorate.schema.tokens import TokenRequest
from quorate.wire.join_token import decode_token


@pytest.fixture(autouse=True)
async def _created_by_version_1_0(world: NodeInMemory) -> None:
    await world.put((keys.SPEC_CLUSTER, replace(world.view.cluster_spec, functional_level=3)))


async def upgrade(world: NodeInMemory, *, preview: bool = False) -> ChangeResult:
    return await execute(world, upgrade_functional_level, new_change_context(world, "ann", "", preview=preview))


async def refused(world: NodeInMemory) -> list[str]:
    return [problem.where for problem in await problems_of(world, upgrade(world))]


async def install(world: NodeInMemory, node: int, release: int) -> None:
    software = SoftwareInfo(version=f"0.{release}.0", release=release, lowest_release=3)
    await world.put((keys.node_status_key(node, "software"), software))


async def test_functional_level_rises_only_if_all_nodes_are_up_with_the_new_release(world: NodeInMemory) -> None:
    assert not (await upgrade(world)).changed, "there is nothing newer"
    await install(world, 1, 4)
    assert await refused(world) == ["node.node2", "node.node3"]
    await install(world, 2, 4)
    await install(world, 3, 4)
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    assert await refused(world) == ["node.node3"]
    await world.put((keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.b")))
    with pytest.raises(DryRunFinished) as seen:
        await upgrade(world, preview=True)
    assert isinstance(seen.value.result, ChangeResult)
    assert [problem.code for problem in seen.value.result.warnings] == ["level_would_rise"]
    assert cluster_status(world).functional_level == 3
    before = len(world.recent_events(1000))
    assert (await upgrade(world)).changed
    events = [(event.kind, event.data) for event in world.recent_events(1000)[before:]]
    assert events == [("cluster_changed", {"fields": "functional_level"})]
    status = cluster_status(world)
    assert (status.functional_level, status.highest_release, status.lowest_release) == (4, 4, 3)
    assert show_node(world, "node3").release == 4
    assert not (await upgrade(world)).changed


async def test_status_names_a_node_that_does_not_run_the_installed_version_yet(world: NodeInMemory) -> None:
    await world.put((keys.node_status_key(2, "software"), SoftwareInfo(version="0.1", installed_version="0.2")))
    (found,) = (one for one in cluster_status(world).problems if one.code == "node_runs_previous_version")
    assert found.remedy == "use 0.2, while all groups keep running: quorate node upgrade node2 --wait"


async def test_status_names_a_node_whose_resources_lack_the_fixes_of_its_version(world: NodeInMemory) -> None:
    await world.put((keys.node_status_key(2, "software"), SoftwareInfo(has_old_hosts=True)))
    (found,) = (one for one in cluster_status(world).problems if one.code == "resources_run_previous_version")
    assert found.remedy.endswith("quorate node restart node2 --wait")


async def test_status_names_a_node_that_is_not_admitted_because_of_its_software(world: NodeInMemory) -> None:
    await world.put(
        (keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")),
        (
            keys.join_request_key(3),
            JoinRequest(node=3, incarnation="3.b", software=SoftwareInfo(release=5, lowest_release=4)),
        ),
    )
    reported = {problem.code: problem.what for problem in cluster_status(world).problems}
    assert "node3 is not admitted: release 5" in reported["software_incompatible"]


async def test_node_is_shown_as_joining_from_its_request_until_its_admission(world: NodeInMemory) -> None:
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    assert show_node(world, "node3").state == "down"
    await world.put((keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b")))
    assert show_node(world, "node3").state == "joining"
    await world.put((keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.b")))
    assert show_node(world, "node3").state == "up"


@pytest.mark.parametrize(("release", "fits"), [(2, False), (3, True), (4, True), (5, False)])
async def test_machine_can_join_only_with_compatible_software(world: NodeInMemory, release: int, *, fits: bool) -> None:
    fingerprint = world.signer.fingerprint()
    made = await run(
        world,
        lambda v, o: tokens.create_token(
            v, o, TokenRequest(hours=1), fingerprint=fingerprint, secret=world.entropy(16)
        ),
    )
    request = EnrolmentRequest(
        secret=decode_token(made.token).secret.hex(),
        name="node4",
        networks={"a": "127.0.1.9/24", "b": "127.0.2.9/24"},
        certificate_request="",
        version=f"0.{release}.0",
        release=release,
        lowest_release=max(release - 1, 2),
    )
    key = enrolment.token_key(request.secret)

    async def enrol() -> enrolment.JoinResult:
        return await execute_with_snapshot(
            world,
            (key,),
            lambda v, snapshot, o: enrolment.enroll_node(v, request, snapshot.get(key), "hash", o),
            new_change_context(world, "machine", "join"),
        )

    if fits:
        assert (await enrol()).node.node == 4
    else:
        with pytest.raises(Refused, match=f"release {release} "):
            await enrol()
        assert 4 not in world.view.nodes


async def test_new_property_needs_the_next_level(world: NodeInMemory, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(PROPERTY_FUNCTIONAL_LEVELS, ("alert receiver", "alive_every_s"), 4)
    monitor = NewAlertReceiver(
        name="m", properties={"mode": "webhook", "target": "http://127.0.0.1:9/", "alive_every_s": 60}
    )
    found = await problems_of(world, run(world, lambda view, made: create_receiver(view, monitor, made)))
    assert [one.code for one in found] == ["property_needs_level"]
    for node in (1, 2, 3):
        await install(world, node, 4)
    await upgrade(world)
    await run(world, lambda view, made: create_receiver(view, monitor, made))
    assert "alerts_only_heartbeats" in {one.code for one in cluster_status(world).problems}
