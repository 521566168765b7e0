"""A node gives up its store when it hears of a later forced quorum, and never goes back to a replaced one."""

from __future__ import annotations

from pathlib import Path

import pytest
from in_memory.node_context import SmallNode
from in_memory.task_context import GivenContext

from quorate.core.authority.forced_epoch import forced_epoch
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.quorum.recovery import plan_force_quorum
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.cluster.membership import CoordinatorRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.records import Put
from quorate.node.daemon.forced_quorum import split_brain_problems, stop_if_quorum_was_forced
from quorate.node.daemon.peers import PeerEndpoints
from quorate.node.daemon.watcher import SCHEMA_VERSION_RECORD, Watcher
from quorate.ports.store import StoreUnavailable
from quorate.wire.sentinel_channel import StopProcess

EARLIER, LATER = forced_epoch(900, 5000.0), forced_epoch(7, 6000.0)
NODES = [NodeSpec(node=n, name=f"n{n}", fabric_address=f"10.0.0.{n}", votes=int(n == 1)) for n in (1, 2, 3)]


def last_voter(own_epoch: int, heard_epoch: int) -> GivenContext:
    context = GivenContext(nodes=NODES)
    context.saved_cluster = replace(context.saved_cluster, epoch=own_epoch)
    context.heard_nodes = [
        PeerObservation(Peer(2, "2.a"), heard_epoch, up=False, acting=False, silent=False, log_led=True)
    ]
    return context


def endpoints(context: GivenContext) -> list[str]:
    peers = PeerEndpoints(context, lambda: True)
    peers.on_report()
    return peers.endpoints()


@pytest.mark.parametrize(("own", "heard"), [(7, EARLIER), (EARLIER, LATER), (LATER, forced_epoch(LATER, 0.0))])
def test_last_voter_stops_its_member_and_asks_only_the_forced_node(own: int, heard: int) -> None:
    context = last_voter(own, heard)
    assert stop_if_quorum_was_forced(context)
    assert StopProcess("etcd") in context.sent
    assert endpoints(context) == [NODES[1].client_url]
    assert not stop_if_quorum_was_forced(context), "the next service goes on"


@pytest.mark.parametrize(("own", "heard"), [(7, 9000), (0, LATER), (LATER, EARLIER), (LATER, LATER + 5)])
def test_node_keeps_its_member_without_proof_of_a_later_forced_quorum(own: int, heard: int) -> None:
    assert not stop_if_quorum_was_forced(last_voter(own, heard))


def test_forced_node_does_not_ask_the_member_of_a_lost_node() -> None:
    assert endpoints(last_voter(LATER, 7)) == [NODES[0].client_url]


async def test_replaced_store_is_not_read(tmp_path: Path) -> None:
    node = SmallNode(tmp_path)
    node.context.saved_cluster = replace(node.context.saved_cluster, epoch=LATER)
    coordinator = Put(keys.COORDINATOR, encode(CoordinatorRecord(node=2, epoch=7)))
    await node.context.store.commit([], [Put(keys.SCHEMA, SCHEMA_VERSION_RECORD), coordinator])
    with pytest.raises(StoreUnavailable, match="before a forced quorum"):
        await Watcher(node.context, node.decisions, ())._read_and_watch()


def test_force_is_not_proposed_beside_a_working_store_or_to_the_only_voter() -> None:
    assert plan_force_quorum(1, None, last_voter(7, 7).heard(), nodes=(1, 2, 3), voters=frozenset({3})) is None
    assert plan_force_quorum(1, None, (), nodes=(1, 2, 3), voters=frozenset({1})) is None


def test_force_is_not_proposed_on_a_node_without_data() -> None:
    assert plan_force_quorum(1, None, (), nodes=(1, 2), voters=frozenset({2}), has_data=False) is None


def test_forced_node_names_a_lost_node_that_does_not_give_up() -> None:
    context = last_voter(LATER, 7)
    assert not split_brain_problems(context)
    context.heard_nodes = [context.heard_nodes[0]._replace(up=True, acting=True)]
    assert [one.where for one in split_brain_problems(context)] == ["node.n2"]
