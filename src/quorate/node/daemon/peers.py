"""Keep peer addresses up to date in the heartbeat sender (the sentinel process) and in the etcd client."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from quorate.core.authority.forced_epoch import peers_on_older_timeline
from quorate.core.network.discovery import network_metrics
from quorate.core.quorum.recovery import nodes_with_etcd_leader
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import TIE_BREAKER_MODELS
from quorate.node.context import NodeContext
from quorate.wire import sentinel_channel as channel

VOTER_DISCOVERY_DELAY_S: Final = 3.0
"""If the known voters have not responded for this long, the votes may have moved to other nodes."""


class PeerEndpoints:
    """Keeps the sentinel's peer addresses and the etcd client's endpoints up to date."""

    def __init__(self, context: NodeContext, trusts_own_member: Callable[[], bool]) -> None:
        """`trusts_own_member()` returns True once the local etcd member's data has been verified."""
        self._context = context
        self._trusts_own_member = trusts_own_member
        self._last_sent: channel.SetPeerAddresses | None = None
        self._silent_nodes: frozenset[int] = frozenset()
        self._working: frozenset[int] = frozenset()
        """The nodes whose heartbeats show a working etcd member, while this node cannot reach the store."""
        self._replaced: frozenset[int] = frozenset()

    def publish(self) -> None:
        """Send changed node addresses to the sentinel, and update the etcd client's endpoints."""
        context = self._context
        nodes, view = context.nodes(), context.view
        quiet = context.non_heartbeat_networks()
        peers = channel.SetPeerAddresses(
            {spec.node: {n: a for n, a in spec.addresses.items() if n not in quiet} for spec in nodes},
            {spec.node: spec.fabric_address for spec in nodes},
            network_metrics(view),
            context.saved_cluster.cluster.route_history_length,
        )
        if peers != self._last_sent and context.connected:
            self._last_sent = peers
            context.send_to_sentinel(peers)
        self.update_endpoints()

    def on_report(self) -> None:
        """Reorder the etcd client's endpoints if the latest heartbeats show a change in the reachable peers."""
        context = self._context
        heard = {one.peer.node for one in context.heard() if not one.silent}
        silent_nodes = frozenset(spec.node for spec in context.nodes()) - heard - {context.node}
        searches = not context.cache_updated_at or context.cache_age_s() >= VOTER_DISCOVERY_DELAY_S
        working = nodes_with_etcd_leader(context.known_epoch, context.heard()) if searches else frozenset()
        replaced = frozenset(one.peer.node for one in peers_on_older_timeline(context.known_epoch, context.heard()))
        if (silent_nodes, working, replaced) != (self._silent_nodes, self._working, self._replaced):
            self._silent_nodes, self._working, self._replaced = silent_nodes, working, replaced
            self.update_endpoints()

    def update_endpoints(self) -> None:
        """Update the etcd client's endpoints. Unreachable, failed or unverified members are tried last."""
        context = self._context
        specs = {spec.node: spec.client_url for spec in context.nodes()}
        doubtful = [url for node, url in specs.items() if node in self._silent_nodes]
        if not self._trusts_own_member() and len(self._silent_nodes) + 1 < len(specs):
            doubtful.append(specs.get(context.node, ""))  # this node's member has not been compared yet
        store_statuses = ((node, context.view.store_member_status(node)) for node in specs)
        doubtful += [specs[node] for node, status in store_statuses if status is not None and status.fails]
        context.etcd_client.set_endpoints(self.endpoints(), doubtful)

    def endpoints(self) -> list[str]:
        """Return the client endpoints of all etcd members, with this node's first (design §3)."""
        context = self._context
        ordered = sorted(context.nodes(), key=lambda spec: (spec.node != context.node, spec.node))
        found = [spec.client_url for spec in ordered if self._has_member(spec)]
        if found and not self._has_member(ordered[0]):  # otherwise, all such nodes would lose their member together
            first = context.node % len(found)
            found = found[first:] + found[:first]
        holder = context.storage_holder
        if context.quorum_spec.votes:  # the quorum resource is the last, because its member has no additional data
            found += [
                f"https://{spec.fabric_address}:{spec.quorum_client_port}" for spec in ordered if spec.node == holder
            ]
        return found

    def _has_member(self, spec: NodeSpec) -> bool:
        quorum = self._context.quorum_spec
        light = quorum.model in TIE_BREAKER_MODELS and bool(spec.weight)  # the peer may have continued alone
        may_vote = bool(spec.votes) or spec.vote_pending or light or spec.node in self._working
        return may_vote and spec.node not in self._replaced
