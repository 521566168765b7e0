"""Find problems on the network paths between nodes: blocked heartbeats, MTU problems, cloned machines.

The problems are derived from reports that the nodes write to etcd. So the affected nodes are running and can reach
etcd, and the fault is in the network or in firewall rules.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.control.execution.lookup import duplicate_node_problems
from quorate.core.network.blocked_heartbeats import (
    NodePair,
    find_blocked_pairs,
    is_blocked_from_joining,
    one_way_peers,
    possibly_down_nodes,
)
from quorate.core.network.network_state import find_network_adapter
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label, node_name
from quorate.model.problems import Problem, error, warning


def heartbeat_path_problems(view: ClusterView, *, is_outdated: bool = False) -> list[Problem]:
    """Return the network problems between the nodes that are up, such as blocked heartbeats or a wrong MTU.

    `is_outdated` means that `view` is stale. Blocked heartbeats are then omitted, as the node may simply have failed.
    """
    blocked = [] if is_outdated else _blocked_heartbeat_problems(view)
    return [*blocked, *_mtu_warnings(view), *_strict_rp_filter_warnings(view), *duplicate_node_problems(view)]


def admission_blocked_problem(view: ClusterView, node: int) -> Problem | None:
    """Return a problem if `node` cannot join because its heartbeats with the leader are blocked; else None."""
    coordinator = view.authority.coordinator
    if node not in view.authority.joins or coordinator is None:
        return None
    if not is_blocked_from_joining(view, node):
        return None
    leader, name, port = coordinator.record.node, node_name(view, node), view.nodes[node].record.heartbeat_port
    where, other = f"node.{name}", node_name(view, leader)
    if node in one_way_peers(view, leader):
        return error("joining_node_hears_nothing", where=where, node=name, coordinator=other, port=port)
    if node in view.observed.unadmitted_members:
        return error("joining_node_not_heard", where=where, node=name, coordinator=other, port=port)
    # The node's admission request stays in the store even if the node dies.
    return error("joining_node_unreachable", where=where, node=name, coordinator=other, port=port)


def _blocked_heartbeat_problems(view: ClusterView) -> list[Problem]:
    dead, up, reported = possibly_down_nodes(view), len(view.authority.up()), find_blocked_pairs(view)
    pairs = {pair for pair in reported & view.observed.blocked_pairs if dead.isdisjoint(pair)}
    if up > 2 and len(pairs) == up * (up - 1):
        ports = sorted({known.record.heartbeat_port for known in view.nodes.values()})
        return [error("heartbeats_blocked_everywhere", where="cluster", ports=", ".join(map(str, ports)))]
    found = []
    for node in sorted({receiver for receiver, _ in pairs}):
        missing = sorted(sender for hearer, sender in pairs if hearer == node)
        hear_it = [other for other in missing if (other, node) not in reported]
        name, port, senders = node_name(view, node), view.nodes[node].record.heartbeat_port, _names(view, missing)
        where, hearers = f"node.{name}", _names(view, hear_it)
        if hear_it:
            found.append(
                error(
                    "heartbeats_blocked_one_way", where=where, node=name, port=port, senders=senders, receivers=hearers
                )
            )
        else:
            found.append(error("heartbeats_blocked", where=where, node=name, port=port, senders=senders))
    return found


def _mtu_warnings(view: ClusterView) -> list[Problem]:
    up = view.authority.up()
    found = []
    for network_id, network in sorted(view.networks.items(), key=lambda item: item[1].record.name):
        pairs: set[NodePair] = set()
        for node in up:
            if view.authority.reachable_peers(node) is not None:
                lost = view.paths[node].record.loses_large_packets.get(network_id, ())
                pairs |= {(min(node, other), max(node, other)) for other in lost if other in up}
        if pairs:
            name, nodes = network.record.name, _format_node_pairs(view, pairs, len(up))
            found.append(warning("network_loses_large_packets", where=f"network.{name}", network=name, nodes=nodes))
    return found


def _strict_rp_filter_warnings(view: ClusterView) -> list[Problem]:
    networks = [known.record for known in view.networks.values() if known.record.carries_heartbeats]
    strict = []
    for node, known in sorted(view.nodes.items()):
        own = known.record.addresses
        cards = [
            find_network_adapter(view, node, network, own[network.name]) for network in networks if network.name in own
        ]
        if len(cards) > 1 and any(card and card.strict_source_check for card in cards):
            strict.append(node)
    return [warning("strict_source_check", where="cluster", nodes=_names(view, strict))] if strict else []


def _format_node_pairs(view: ClusterView, pairs: set[NodePair], up: int) -> str:
    counts = {node: sum(node in pair for pair in pairs) for pair in pairs for node in pair}
    alone = sorted(node for node, count in counts.items() if count == up - 1) if up > 2 else []
    if len(alone) == 1 and len(pairs) == up - 1:
        return f"{node_label(view, alone[0])} and the other nodes"
    return ", ".join(f"{node_label(view, one)} and {node_label(view, other)}" for one, other in sorted(pairs))


def _names(view: ClusterView, nodes: Iterable[int]) -> str:
    return ", ".join(node_label(view, node) for node in nodes)
