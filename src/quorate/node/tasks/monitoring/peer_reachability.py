"""Probe the other nodes to detect three conditions that are not recorded in etcd.

- A node has not been admitted to the cluster, but its etcd member works and so counts toward quorum.
- Two nodes persistently miss each other's heartbeats (`core.network.blocked_heartbeats`).
- A voter's heartbeats arrive, but its etcd member does not respond, for example because of a firewall.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.adapters.etcd.errors import EtcdError, NoResponse, NotSent
from quorate.core.explain.remedies import firewall_remedy
from quorate.core.network.blocked_heartbeats import BlockedPairTimers, path_report_delay_s
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.problems import Problem, error
from quorate.node.context import NodeContext
from quorate.runtime.clock import boot_time_s

CHECK_INTERVAL_S: Final = 1.0
MIN_ETCD_PROBE_INTERVAL_TICKS: Final = 5
MAX_ETCD_PROBE_INTERVAL_TICKS: Final = 30
"""The maximum number of check rounds between probes of responsive etcd members. Larger clusters probe less often."""
MAX_MISSED_ETCD_PROBES: Final = 3
STATUS_REPORT_DELAY_S: Final = 1.0


def _unreachable_problem(view: ClusterView, node: int, failure: str) -> Problem:
    spec = view.nodes[node].record
    why = failure or f"{spec.fabric_address}:{spec.client_port} does not respond"
    steps = firewall_remedy(spec)
    return error("store_member_unreached", where=f"node.{spec.name}", node=spec.name, why=why, steps=steps)


class PeerReachabilityTask:
    """Checks that this node can reach the other nodes and their etcd members."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._view = context.view
        self._etcd_client = context.etcd_client
        self._blocked_pair_timers = BlockedPairTimers()
        self._checks = 0
        self._missed: dict[int, int] = {}
        """For each voter that is up, how many consecutive requests its etcd member has missed."""

    def problems(self) -> tuple[Problem, ...]:
        """Return a problem for each voter that is up, but whose etcd member this node cannot reach."""
        return tuple(
            _unreachable_problem(
                self._view, node, self._etcd_client.connection_failure(self._context.member_url_of(node))
            )
            for node, count in self._missed.items()
            if count >= MAX_MISSED_ETCD_PROBES
        )

    async def run(self) -> None:
        """Check the other nodes every second, until the task is cancelled."""
        while True:
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)
            await self.check()

    async def check(self) -> None:
        """Check once for blocked heartbeats and unreachable etcd members, and put the results in the cache."""
        view, timings = self._view, self._context.timings
        last_turn_s = path_report_delay_s(view, max(view.nodes, default=0), timings)
        view.observed = replace(
            view.observed,
            blocked_pairs=self._blocked_pair_timers.update(
                view, boot_time_s(), timings.takeover_bound_s + STATUS_REPORT_DELAY_S, last_turn_s
            ),
        )
        nodes = sorted(view.authority.voters & view.authority.joins.keys() - view.authority.up().keys())
        results = await asyncio.gather(*(self._serves(node) for node in nodes))
        view.observed = replace(
            view.observed,
            unadmitted_members=frozenset(node for node, serves in zip(nodes, results, strict=True) if serves),
        )
        self._checks += 1
        every = max(
            MIN_ETCD_PROBE_INTERVAL_TICKS, 0 if self._missed else min(len(view.nodes), MAX_ETCD_PROBE_INTERVAL_TICKS)
        )
        if self._checks % every == 0:
            await self._context.defer_to_leases()
            await self._check_members()

    async def _check_members(self) -> None:
        # If this node is cut off from the store, its cache is stale and may list a dead node as up.
        heard = {one.peer.node for one in self._context.heard() if not one.silent}
        nodes = sorted(self._view.voters_up() & self._view.authority.up().keys() & heard)
        results = await asyncio.gather(*(self._responds(node) for node in nodes))
        missed = {
            node: self._missed.get(node, 0) + 1 for node, responds in zip(nodes, results, strict=True) if not responds
        }
        self._missed = missed

    async def _responds(self, node: int) -> bool:
        try:
            await self._etcd_client.status(self._context.member_url_of(node))
        except NotSent, NoResponse:
            return False
        except EtcdError:
            return True  # a member that rejects the request is reachable
        return True

    async def _serves(self, node: int) -> bool:
        try:
            status = await self._etcd_client.status(self._context.member_url_of(node))
        except EtcdError:
            return False
        return status.leader != 0 and not status.isLearner
