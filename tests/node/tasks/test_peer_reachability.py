"""A node reports a voter if the voter's heartbeats arrive and its etcd member cannot be reached."""

from __future__ import annotations

from pathlib import Path

from in_memory.node_in_memory import faces_world
from in_memory.task_context import GivenContext
from servers.http2_server import http2_server, refusal

from quorate.adapters.etcd.client import EtcdClient
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.quorum.store_member import EtcdMemberStatus
from quorate.node.tasks.monitoring.peer_reachability import (
    MAX_MISSED_ETCD_PROBES,
    MIN_ETCD_PROBE_INTERVAL_TICKS,
    PeerReachabilityTask,
)

NOBODY = "http://127.0.0.1:9"
"""Only root can listen on this port, so no process responds."""


async def test_node_with_heartbeats_but_an_unreachable_etcd_member_is_reported(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world, EtcdClient([NOBODY]) as etcd_client:
        for node in (1, 2, 3):
            spec = replace(world.view.nodes[node].record, votes=1)
            await world.put((f"{keys.SPEC_NODE}{node}", spec))
        heard = [
            PeerObservation(Peer(node, f"{node}.a"), 1, up=True, acting=False, silent=node == 3) for node in (2, 3)
        ]
        context = GivenContext(world.view, etcd_client=etcd_client)
        context.heard_nodes, context.urls = heard, dict.fromkeys((1, 2, 3), NOBODY)
        watch = PeerReachabilityTask(context)
        for _ in range(MIN_ETCD_PROBE_INTERVAL_TICKS * (MAX_MISSED_ETCD_PROBES - 1)):
            await watch.check()
        assert not watch.problems(), "once is no news"
        for _ in range(MIN_ETCD_PROBE_INTERVAL_TICKS):
            await watch.check()
        (told,) = watch.problems()  # node3 sends no heartbeats, so it may have ended
        assert (told.code, told.where) == ("store_member_unreached", "node.node2")
        assert told.what.endswith(f"from 127.0.0.1 to {NOBODY.partition('//')[2]} failed: connection refused")
        assert "7402 and 7403 between the nodes, for their fabric addresses such as 100.64.9.2" in told.remedy
        async with http2_server(lambda stream: refusal(stream, 14, "etcdserver: no leader")) as url:
            context.urls = dict.fromkeys((1, 2, 3), url)
            for _ in range(MIN_ETCD_PROBE_INTERVAL_TICKS):
                await watch.check()
        assert not watch.problems(), "the port is open now"
        context.urls = dict.fromkeys((1, 2, 3), NOBODY)
        for _ in range(MIN_ETCD_PROBE_INTERVAL_TICKS * MAX_MISSED_ETCD_PROBES):
            await watch.check()
        assert watch.problems()
        await world.put((keys.node_status_key(2, "store"), EtcdMemberStatus(node=2, incarnation="2.a", fails=True)))
        for _ in range(MIN_ETCD_PROBE_INTERVAL_TICKS):
            await watch.check()
        assert not watch.problems(), "node2 says itself why its database does not serve"
