"""An operator confirms that a node is off: refusals, and the record, which is removed together with the suspicion."""

from __future__ import annotations

from collections.abc import Callable

from in_memory.commands_run import Command, problems_of
from in_memory.node_in_memory import NodeInMemory

from quorate.control.execution.change import ChangeResult
from quorate.control.execution.executor import execute, new_change_context
from quorate.control.nodes.confirm_off import confirm_node_off
from quorate.control.queries.objects import show_node
from quorate.control.queries.status import cluster_status
from quorate.core.authority.failure_detection import FailureDetector
from quorate.core.authority.messages import Peer, SentinelReport
from quorate.core.authority.renewal import renew_lease_via_store
from quorate.core.authority.step_context import CommitRequest, StepContext, power_off_attestation_of
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.model import keys
from quorate.model.base import decode, replace
from quorate.model.cluster.membership import MemberRecord, PowerOffAttestation, SuspicionRecord
from quorate.model.cluster.topology import HeartbeatPathsStatus
from quorate.model.records import Put
from quorate.schema.nodes import ConfirmPowerOffRequest

SUSPICION = SuspicionRecord(id="1.a.1", author=1, epoch=1)


def off(name: str = "node3", again: str = "node3", heard: frozenset[int] = frozenset()) -> Command:
    return lambda view, change_context: confirm_node_off(
        view, name, ConfirmPowerOffRequest(name=again), heard, change_context
    )


async def run(world: NodeInMemory, command: Command) -> ChangeResult:
    return await execute(world, command, new_change_context(world, "ann", "pulled the plug"))


async def refused(world: NodeInMemory, command: Command) -> set[str]:
    return {problem.code for problem in await problems_of(world, run(world, command))}


async def suspect(world: NodeInMemory, node: int = 3, incarnation: str = "3.a") -> None:
    record = MemberRecord(node=node, state="up", incarnation=incarnation, suspicion=SUSPICION)
    await world.put((keys.member_key(node), record))


async def test_status_names_a_suspected_node_until_it_is_declared_down(world: NodeInMemory) -> None:
    def codes() -> list[str]:
        return [one.code for one in cluster_status(world).problems if one.where == "node.node3"]

    assert codes() == []
    await suspect(world)
    assert codes() == ["node_suspected"]
    world.age_s = 30
    assert codes() == [], "without the cluster database, no takeover is under way"
    world.age_s = 0
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over")))
    assert codes() == ["node_not_up"]


async def test_confirm_off_is_refused_with_all_reasons_if_the_node_is_not_suspected(world: NodeInMemory) -> None:
    assert await refused(world, off(again="node2", heard=frozenset({3}))) == {
        "name_differs",
        "node_not_suspected",
        "node_is_heard",
    }
    assert await refused(world, off("node9")) == {"name_unknown"}


async def test_confirm_off_is_refused_while_another_node_hears_the_suspected_node(world: NodeInMemory) -> None:
    await suspect(world)
    assert await refused(world, off(heard=frozenset({3}))) == {"node_is_heard"}
    await world.put(
        (keys.node_status_key(2, "paths"), HeartbeatPathsStatus(node=2, incarnation="2.a", heard={"n1": (1, 3)}))
    )
    assert await refused(world, off(heard=frozenset({2}))) == {"node_is_heard"}
    await world.put(
        (keys.node_status_key(2, "paths"), HeartbeatPathsStatus(node=2, incarnation="2.a", heard={"n1": (1,)}))
    )
    assert (await run(world, off(heard=frozenset({2})))).changed


async def test_confirm_off_does_not_believe_a_node_that_was_lost_at_the_same_time(world: NodeInMemory) -> None:
    await suspect(world)
    await world.put(
        (keys.node_status_key(2, "paths"), HeartbeatPathsStatus(node=2, incarnation="2.a", heard={"n1": (1, 3)}))
    )
    assert (await run(world, off())).changed


async def test_confirm_off_is_recorded_with_author_time_and_reason(world: NodeInMemory) -> None:
    await suspect(world)
    assert (await run(world, off())).changed
    attestation = power_off_attestation_of(world.view.authority.members[3].record)
    assert attestation == PowerOffAttestation(
        kind="confirmed", by="ann", at=world.wall_time(), reason="pulled the plug"
    )
    shown = show_node(world, "node3")
    assert shown.suspected
    assert shown.attestation == f"confirmed by ann at {world.wall_time()}: pulled the plug"
    assert not (await run(world, off())).changed


async def step(world: NodeInMemory, node: int, act: Callable[[StepContext], None]) -> MemberRecord:
    """Let a node act on its present view. Write what it asks for, and return the record of node 3."""
    report = SentinelReport(
        serial=1, now=0.0, incarnation="", lease_until=9.0, ended="", released_epoch=0, acting=node == 1
    )
    context = StepContext(node, FAST_TIMINGS, 0.0, world.view.authority, report, f"{node}.a")
    act(context)
    (request,) = context.requests
    assert isinstance(request, CommitRequest)
    (write,) = request.writes
    assert isinstance(write, Put)
    await world.put((write.key, decode(write.value, MemberRecord)))
    return world.view.authority.members[3].record


async def test_new_suspicion_of_a_node_does_not_count_as_confirmed_off(world: NodeInMemory) -> None:
    """Somebody confirmed that a living node was off. The node clears the suspicion, then it is silent again."""

    def suspect_again(context: StepContext) -> None:
        suspicions, silent = FailureDetector(), Peer(3, "3.a")
        suspicions.start(silent, context)
        suspicions.record_order(1, context)
        suspicions.advance(context, frozenset({silent}), takeover=False)

    await suspect(world)
    await run(world, off())
    assert (
        await step(world, 3, lambda context: renew_lease_via_store(context, leads=False, proved_at=0.0))
    ).suspicion is None
    again = await step(world, 1, suspect_again)
    assert again.suspicion is not None
    assert power_off_attestation_of(again) is None
    assert (await run(world, off())).changed, "it can be confirmed, too"


async def test_confirm_off_changes_nothing_if_the_node_is_down_and_no_group_waits(world: NodeInMemory) -> None:
    await world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over")))
    assert not (await run(world, off())).changed


async def test_confirm_off_is_refused_for_a_live_node_behind_a_firewall(world: NodeInMemory) -> None:
    """Such a node is suspected again and again, and clears each suspicion through the store."""
    await suspect(world)
    world.view.observed = replace(world.view.observed, blocked_pairs=frozenset({(1, 3)}))
    assert await refused(world, off()) == {"node_is_alive"}
    world.view.observed = replace(world.view.observed, blocked_pairs=frozenset())
    assert (await run(world, off())).changed
