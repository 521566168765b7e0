"""`quorum show`, `quorum set` and `quorum show --without` with fakes: responses, written records and refusals."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, run
from in_memory.node_in_memory import NodeInMemory, faces_world, node_spec

from quorate.control.cluster.quorum import set_quorum
from quorate.control.execution.change import ChangeResult
from quorate.control.execution.executor import execute, new_change_context
from quorate.control.groups.group import start_group
from quorate.control.nodes.pause_drain_stop import stop_node
from quorate.control.queries.quorum import check_voter_loss, show_quorum
from quorate.control.queries.stale_data import store_outage_problem, store_outage_remedy
from quorate.control.queries.status import cluster_status
from quorate.core.authority.messages import Peer, PeerObservation, SentinelReport
from quorate.core.quorum.quorum_health import forced_out_voters
from quorate.core.quorum.votes import ClearForcedQuorum, NodeVote, StoreMember, VoteState, next_vote_step
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import NodeIntent, NodeSpec
from quorate.model.problems import Problem, Refused, error
from quorate.model.quorum.configuration import ForcedQuorum, QuorumSpec, QuorumStorageStatus
from quorate.schema.quorum import QuorumRequest, QuorumView

PATH = "/srv/quorum"


@pytest.fixture
async def two(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    """Provide two nodes that are up."""
    async with faces_world(tmp_path, nodes=2) as world:
        yield world


async def with_disk(world: NodeInMemory, holder: int = 1, **fields: object) -> None:
    """Add a quorum resource that votes. Every node sees which node controls its storage."""
    spec = QuorumSpec(model="node_and_disk_majority", kind="directory", path=PATH, votes=1, member="a1", **fields)
    statuses = [
        (
            keys.node_status_key(node, "quorum"),
            QuorumStorageStatus(
                incarnation=f"{node}.a", controls_storage=node == holder, runs=node == holder, seen_holder=holder
            ),
        )
        for node in world.view.nodes
    ]
    await world.put((keys.SPEC_QUORUM, spec), *statuses)


async def down(world: NodeInMemory, node: int) -> None:
    await world.put((keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a")))


async def change(world: NodeInMemory, request: QuorumRequest, problems: tuple[Problem, ...] = ()) -> ChangeResult:
    change_context = new_change_context(world, "root", "")
    return await execute(
        world, lambda view, change_context: set_quorum(view, request, problems, change_context), change_context
    )


async def refused(world: NodeInMemory, request: QuorumRequest, problems: tuple[Problem, ...] = ()) -> set[str]:
    """Return the codes of all problems, and check that nothing was written."""
    before = world.view.quorum_spec
    with pytest.raises(Refused) as reported:
        await change(world, request, problems)
    assert world.view.quorum_spec == before
    assert all(problem.remedy for problem in reported.value.problems)
    return {problem.code for problem in reported.value.problems}


def group_records(world: NodeInMemory) -> tuple[object, ...]:
    """Return all records that decide where groups run, with their revisions."""
    view = world.view
    return dict(view.groups), dict(view.intents), dict(view.assignments), dict(view.node_intents)


def losses(shown: QuorumView) -> dict[str, str]:
    return {voter.name: voter.quorum_if_lost for voter in shown.voters}


async def test_cluster_with_two_voters_cannot_lose_either_of_them(two: NodeInMemory) -> None:
    shown = show_quorum(two)
    assert (shown.model, shown.type, shown.needed, shown.further_losses) == ("node_majority", 1, 2, 0)
    assert set(losses(shown).values()) == {"lost"}
    assert "The cluster does not survive the loss of another voter." in shown.sentences
    assert "If node1 or node2 is lost, all groups stop." in shown.sentences


@pytest.mark.parametrize(
    ("spec", "number"),
    [
        (QuorumSpec(model="light_witness", kind="share", path=PATH), 2),
        (QuorumSpec(model="node_and_disk_majority", kind="directory", path=PATH), 3),
        (QuorumSpec(model="disk_only", kind="directory", path=PATH), 3),
    ],
)
async def test_quorum_type_is_2_with_a_share_and_3_with_a_storage(
    two: NodeInMemory, spec: QuorumSpec, number: int
) -> None:
    await two.put((keys.SPEC_QUORUM, spec))
    assert show_quorum(two).type == number


async def test_two_nodes_with_a_quorum_resource_can_lose_one_of_the_three_votes(two: NodeInMemory) -> None:
    await with_disk(two)
    shown = show_quorum(two)
    assert (shown.type, shown.holder, shown.further_losses, shown.settled) == (3, "node1", 1, True)
    assert losses(shown) == {"node1": "kept", "node2": "kept", "quorum resource": "kept"}
    assert any("survives the loss of any one of these voters" in sentence for sentence in shown.sentences)
    await down(two, 2)
    shown = show_quorum(two)
    assert losses(shown) == {"node1": "lost", "node2": "kept", "quorum resource": "lost"}


async def test_witness_host_has_its_own_name_among_the_voters(two: NodeInMemory) -> None:
    await with_disk(two)
    await two.put(
        (
            keys.SPEC_QUORUM,
            QuorumSpec(model="node_and_disk_majority", kind="witness", path="w:7422", votes=1, member="a1"),
        )
    )
    assert losses(show_quorum(two)).keys() == {"node1", "node2", "witness host"}
    assert check_voter_loss(two, ("node2", "witness host")).quorum == "lost"


async def test_would_hold_reports_if_the_quorum_survives_a_loss_and_changes_nothing(two: NodeInMemory) -> None:
    await with_disk(two)
    revision = two.view.position.revision
    assert check_voter_loss(two, ("node2",)).answer == 0
    assert check_voter_loss(two, ("node1",)).answer == 0  # node2 takes over the storage
    assert check_voter_loss(two, ("quorum",)).answer == 0
    assert check_voter_loss(two, ("node1", "quorum")).answer == 1
    assert two.view.position.revision == revision


async def test_quorum_is_lost_with_the_only_node_that_reaches_the_quorum_storage(two: NodeInMemory) -> None:
    await with_disk(two)
    await two.put((keys.node_status_key(2, "quorum"), QuorumStorageStatus(incarnation="2.a", reached=False)))
    assert check_voter_loss(two, ("node1",)).answer == 1
    assert check_voter_loss(two, ("node2",)).answer == 0


async def test_would_hold_refuses_names_that_do_not_exist(two: NodeInMemory) -> None:
    with pytest.raises(Refused) as reported:
        check_voter_loss(two, ("web", "quorum", ""))
    codes = {problem.code for problem in reported.value.problems}
    assert codes == {"name_unknown", "no_quorum_resource", "node_name_empty"}


async def test_would_hold_describes_only_the_first_of_very_many_unknown_names(two: NodeInMemory) -> None:
    """To describe all of them would keep the daemon busy for seconds."""
    with pytest.raises(Refused) as reported:
        check_voter_loss(two, tuple(f"web{number}" for number in range(8_000)))
    assert [problem.code for problem in reported.value.problems] == ["name_unknown"] * 10 + ["more_problems"]


async def test_new_quorum_model_is_recorded_immediately_and_waits_for_its_storage(
    two: NodeInMemory,
) -> None:
    await make_group(two)
    await two.assign("web", 1)
    await run(two, lambda v, o: start_group(v, "web", o))
    await two.report_desired_states("web")
    before = group_records(two)
    done = await change(two, QuorumRequest(model="node_and_disk_majority", directory=PATH + "/"))
    assert done.changed
    assert group_records(two) == before
    spec = two.view.quorum_spec
    assert (spec.model, spec.kind, spec.path, spec.votes) == ("node_and_disk_majority", "directory", PATH, 0)
    shown = show_quorum(two)
    assert not shown.settled
    assert shown.waiting == "node1 has not checked the quorum storage yet"
    assert any(problem.code == "quorum_resource_waits" for problem in cluster_status(two).problems)
    assert not (await change(two, QuorumRequest(directory=PATH))).changed


async def test_status_reports_a_delayed_change_of_votes_in_every_quorum_model(two: NodeInMemory) -> None:
    """After a change to node_majority, the status once did not say why the old quorum resource still had a vote."""
    two.delayed_votes = "the quorum resource still votes"
    assert two.view.quorum_spec.model == "node_majority"
    assert "vote_change_waits" in {problem.code for problem in cluster_status(two).problems}


async def test_quorum_view_reports_a_quorum_storage_that_the_nodes_do_not_share(two: NodeInMemory) -> None:
    await change(two, QuorumRequest(model="node_and_disk_majority", directory=PATH))
    statuses = [
        (
            keys.node_status_key(node, "quorum"),
            QuorumStorageStatus(incarnation=f"{node}.a", controls_storage=True, seen_holder=node),
        )
        for node in (1, 2)
    ]
    await two.put(*statuses)
    assert "the quorum storage is not shared" in show_quorum(two).waiting


async def test_invalid_quorum_settings_are_refused_with_all_errors_together(two: NodeInMemory) -> None:
    assert await refused(two, QuorumRequest(model="disk")) == {"input_unknown"}
    assert await refused(two, QuorumRequest(model="node_and_disk_majority")) == {"quorum_storage_missing"}
    assert await refused(two, QuorumRequest(model="node_majority", directory=PATH)) == {"quorum_storage_unused"}
    unfit = error("quorum_storage_without_locks", path="/mnt", type="nfs")
    request = QuorumRequest(
        model="node_and_disk_majority", directory="quorum", device="/dev/sdz", lower_priority_node="nobody"
    )
    assert await refused(two, request, (unfit,)) == {
        "quorum_storage_without_locks", "quorum_storage_twice", "quorum_path_relative", "name_unknown",
    }  # fmt: skip


async def test_unsafe_quorum_changes_are_refused_with_the_reason(two: NodeInMemory) -> None:
    await with_disk(two)
    assert await refused(two, QuorumRequest(directory="/srv/other")) == {"quorum_storage_in_use"}
    await down(two, 2)
    assert await refused(two, QuorumRequest(model="node_majority")) == {"quorum_resource_needed"}
    assert await refused(two, QuorumRequest(model="disk_only")) == {"voters_down"}


async def test_node_with_lower_quorum_priority_can_be_set_and_cleared(two: NodeInMemory) -> None:
    await change(two, QuorumRequest(lower_priority_node="node2", dynamic_votes=False))
    assert (two.view.quorum_spec.lower_priority_node, two.view.quorum_spec.dynamic_votes) == (2, False)
    assert show_quorum(two).lower_priority_node == "node2"
    await change(two, QuorumRequest(lower_priority_node=""))
    assert two.view.quorum_spec.lower_priority_node == 0


def test_node_without_store_reports_for_how_long_and_if_its_groups_were_stopped() -> None:
    assert store_outage_problem(1.0, lease_over=True) is None
    runs, ended = store_outage_problem(39.0, lease_over=False), store_outage_problem(39.0, lease_over=True)
    assert runs is not None
    assert ended is not None
    assert "39 s" in runs.what
    assert "stopped" not in runs.what
    assert "the node runs no resources" in ended.what


def test_node_without_store_names_the_voters_that_it_does_not_hear() -> None:
    nodes = [NodeSpec(node=node, name=f"n{node}", addresses={"a": f"10.0.0.{node}"}) for node in (1, 2, 3)]

    def report(*heard: int, idle: int = 0) -> SentinelReport:
        peers = tuple(
            PeerObservation(Peer(n, f"{n}.a"), 1, up=True, acting=False, silent=n not in heard, log_in_use=n != idle)
            for n in (2, 3)
        )
        return SentinelReport(1, 9.0, "1.a", 9.0, "", 0, acting=False, heard=peers)

    def remedy(*heard: int) -> str:
        return store_outage_remedy(report(*heard), nodes, nodes[0])

    assert remedy() == "no heartbeats arrive from n2, n3. Start them, or repair the network to them"
    assert remedy(2).startswith("heartbeats arrive from a majority")
    assert "open TCP ports 7402 and 7403 between the nodes" in remedy(2)
    stopped = store_outage_remedy(report(2, idle=2), nodes, nodes[0])
    assert stopped == (
        "this node waits for n3, because the etcd member of n2 does not run, or has no majority. "
        "Start it, or repair the network to it"
    )
    assert "the etcd member of n1 does not run" in store_outage_remedy(
        report(2), nodes, nodes[0], member_is_running=False
    )
    assert "open TCP" in store_outage_remedy(report(2, 3), nodes, nodes[0], member_is_running=False)
    unreachable = store_outage_remedy(None, nodes, nodes[0], missing_addresses=("10.0.0.1",))
    assert unreachable.startswith("the other nodes know this machine by 10.0.0.1, but no active interface has")
    alone = store_outage_remedy(report(), nodes[:1], nodes[0])
    assert "etcd.log" in alone, "no firewall keeps a node from its own database"


def test_node_that_has_never_reached_the_store_reports_this_from_its_start() -> None:
    runs = store_outage_problem(1.0, lease_over=False, has_responded=False)
    alone = store_outage_problem(1.0, lease_over=True, has_responded=False)
    assert runs is not None
    assert alone is not None
    assert (runs.code, alone.code) == ("store_unread", "store_unread_and_no_lease")
    assert "has not responded to this node since its start 1 s ago" in runs.what
    assert "lease" not in runs.what
    assert alone.what.endswith("The node has no lease: it runs no resources until the cluster database responds")


async def test_node_stop_warns_of_a_lost_majority_if_the_quorum_resource_does_not_run(two: NodeInMemory) -> None:
    async def warned() -> list[str]:
        done = await run(two, lambda v, o: stop_node(v, "node2", o))
        return [problem.code for problem in done.warnings]

    await with_disk(two)
    assert await warned() == []
    await two.put(
        (
            keys.node_status_key(1, "quorum"),
            QuorumStorageStatus(incarnation="1.a", controls_storage=True, runs=False, seen_holder=1),
        )
    )
    await two.put((keys.INTENT_NODE + "2", NodeIntent()))
    assert await warned() == ["stop_stops_all_groups"]


async def test_forced_quorum_ends_when_the_lost_nodes_are_evicted(tmp_path: Path) -> None:
    """The cluster once waited for the votes of evicted nodes, and the warning stayed for ever."""
    async with faces_world(tmp_path) as world:
        for node in (2, 3):
            lost = MemberRecord(node=node, state="down", incarnation=f"{node}.a", proof="confirmed")
            await world.put(
                (f"{keys.SPEC_NODE}{node}", replace(node_spec(node), votes=0)), (keys.member_key(node), lost)
            )
        await world.put((keys.FORCED_QUORUM, ForcedQuorum(at="now", author="ann", node=1, without=(2, 3))))

        def step() -> object:
            up, known = world.view.authority.up(), world.view.nodes.values()
            votes = {n.record.node: NodeVote(bool(n.record.votes), False, 1, n.record.node in up) for n in known}
            members = (StoreMember(1, 1, learner=False),)
            return next_vote_step(
                VoteState("node_majority", votes, members, forced_without=forced_out_voters(world.view))
            )

        (reported,) = [problem for problem in cluster_status(world).problems if problem.code == "quorum_forced"]
        assert (
            reported.remedy
            == "start the lost nodes, and they get the current data. Or evict them: quorate node evict NODE"
        )
        assert step() is None
        await world.delete(f"{keys.SPEC_NODE}2", f"{keys.SPEC_NODE}3")
        assert step() == ClearForcedQuorum()
        await world.delete(keys.FORCED_QUORUM)
        assert "quorum_forced" not in {problem.code for problem in cluster_status(world).problems}


async def test_loss_of_a_needed_quorum_storage_is_not_said_to_stop_the_groups(two: NodeInMemory) -> None:
    await with_disk(two)
    await two.put(*((f"{keys.SPEC_NODE}{node}", replace(node_spec(node), votes=node - 1)) for node in (1, 2)))
    said = show_quorum(two).sentences
    assert "If the quorum resource is lost, the groups keep running, but the cluster cannot be changed." in said
    assert "If node2 is lost, all groups stop." in said
