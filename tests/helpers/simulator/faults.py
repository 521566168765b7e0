"""Inject faults into a simulated cluster, and find the nodes that may lose their resources because of each fault."""

from __future__ import annotations

from functools import partial
from typing import Final

from quorate.model import keys
from quorate.model.base import decode, encode, replace
from quorate.model.cluster.nodes import ProfileName
from quorate.model.records import Put
from quorate.model.resources.workload import GroupIntent, GroupMoveRequest
from simulator.cluster import SimCluster
from simulator.node import SimNode
from simulator.options import Fault, FaultKind

TO_ALL: Final[tuple[FaultKind, ...]] = (
    *("heal", "stall_store", "elect", "cut_store", "stop_member", "move_group", "power_off_all", "cut_storage"),
    *("replay_heartbeats", "block_heartbeats", "silence"),
)
CUTS: frozenset[FaultKind] = frozenset({"cut", "cut_one_way", "cut_network", "partition"})


def inject(cluster: SimCluster, fault: Fault) -> None:
    """Inject a fault into the simulated cluster, and record which nodes the fault affects."""
    cluster.trace(0, f"fault: {fault.kind} {fault.nodes} {fault.duration_s:.2f} s {fault.network}")
    if fault.kind == "change_lease":  # this is no trouble, so it is no reason for any outage
        _change_lease(cluster, *fault.lease)
        return
    cluster.disturb(fault.duration_s)
    if fault.kind not in {"heal", "power_on"}:
        is_alone = fault.kind == "silence" and cluster.options.nothing_ends and not cluster.options.storage
        cluster.troubles.silence(fault.duration_s if is_alone and cluster.whole() else None)
    if cluster.options.nothing_ends and fault.kind not in {"heal", "power_on"} and not cluster.whole():
        cluster.counts[(0, "trouble came to a cluster that was not whole")] += 1
        cluster.troubles.affect(cluster.nodes, fault.duration_s)
    if fault.kind in CUTS:
        _cut(cluster, fault)
    elif fault.kind in TO_ALL:
        _to_all(cluster, fault)
    else:
        for node in [cluster.nodes[n] for n in fault.nodes]:
            if fault.kind == "put_disk_back":
                node.power_off()
                node.disk.put_back(cluster.chance.random())
                cluster.at(cluster.now + 0.5, node.power_on)
            elif fault.kind == "power_on":
                node.power_on()
            elif node.powered:
                _to_node(cluster, node, fault)
    cluster.media.settle(cluster.now)  # members notice a lost leader by themselves, not only when a request arrives
    cluster.troubles.affect(touched(cluster, fault), fault.duration_s)


def _to_node(cluster: SimCluster, node: SimNode, fault: Fault) -> None:
    duration_s = fault.duration_s
    match fault.kind:
        case "power_off":
            node.power_off()
        case "freeze_node":
            node.freeze(duration_s)
        case "suspend_node":
            node.suspend(duration_s)
        case "delay_heartbeats":
            cluster.attacker.delay(node.number, fault.network or cluster.options.networks[0], duration_s)
        case "lose_large_packets":
            cluster.media.small_ports.add((node.number, fault.network or cluster.options.networks[0]))
        case "fail_resource":
            node.host.fail_resource()
        case "leave" | "leave_for_good" if node.service.loop is not None:
            node.service.loop.leave()
            node.service.step()
            after_s = 1.0 + duration_s if fault.kind == "leave" else 2.0
            node.after(after_s, lambda: _switch_off(cluster, node, again=fault.kind == "leave"))
        case _:
            _to_process(cluster, node, fault)


def _to_process(cluster: SimCluster, node: SimNode, fault: Fault) -> None:
    now, duration_s = cluster.now, fault.duration_s
    match fault.kind:
        case "kill_service" | "break_channel":
            node.service.die()
        case "kill_sentinel":
            node.sentinel.die()
        case "replace_programs":
            node.sentinel.replace_program(duration_s)
        case "kill_host":
            node.host.die(cluster.chance.uniform(0.0, 0.05))
        case "hang_service":
            node.pause("service", duration_s)
        case "pause_sentinel":
            node.pause("sentinel", duration_s)
        case "pause_host":
            node.pause("host", duration_s)
        case "kill_storage_process":
            node.storage_process.die()
        case "break_host":
            node.host.break_connection(duration_s)
        case "lose_command":
            node.host.lose_next_command = True
        case "stall_channel":
            node.channel.stall(now + duration_s)
        case _:
            pass


def _to_all(cluster: SimCluster, fault: Fault) -> None:
    media, now = cluster.media, cluster.now
    match fault.kind:
        case "power_off_all":
            for node in cluster.nodes.values():
                node.power_off()
                cluster.at(now + 0.5 + cluster.chance.random() * fault.duration_s, node.power_on)
        case "heal":
            media.heal()
        case "stall_store":
            media.stall(now + fault.duration_s)
        case "elect":
            media.force_election(now)
        case "cut_store":
            for n in fault.nodes:
                media.keep_out(n, now + fault.duration_s)
        case "stop_member":
            for n in fault.nodes:
                media.stop_member(n, now + fault.duration_s)
        case "cut_storage":
            _cut_storage(cluster, fault)
        case "move_group":
            _move(cluster, fault)
        case "replay_heartbeats":
            cluster.attacker.replay()
        case "block_heartbeats":
            _block_heartbeats(cluster, fault)
        case "silence":
            _silence(cluster, fault)
        case _:
            pass


def _silence(cluster: SimCluster, fault: Fault) -> None:
    """Take all nodes off all networks. They return one after the other, the last one at the end of the fault."""
    media = cluster.media
    media.unplugged |= set(fault.nodes)
    cluster.troubles.cut(fault.nodes)
    for later, node in enumerate(reversed(fault.nodes)):
        early_s = fault.apart_s * cluster.chance.uniform(0.7, 1.0) if later else 0.0
        cluster.at(cluster.now + fault.duration_s - early_s, partial(media.unplugged.discard, node))
    cluster.at(cluster.now + fault.duration_s, lambda: cluster.troubles.cut(fault.nodes))


def _change_lease(cluster: SimCluster, profile: ProfileName, lease_ms: int) -> None:
    changed = replace(cluster.records().cluster_spec, profile=profile, lease_ms=lease_ms)
    cluster.store.execute((), (Put(keys.SPEC_CLUSTER, encode(changed)),))


def _block_heartbeats(cluster: SimCluster, fault: Fault) -> None:
    """Drop the heartbeats of some nodes in both directions, as a firewall does. The nodes still reach the store."""
    everyone = set(cluster.nodes)
    blocked = {pair for n in fault.nodes for other in everyone - {n} for pair in ((n, other), (other, n))}
    cluster.media.heartbeats_blocked |= blocked
    cluster.troubles.cut(everyone)


def _cut_storage(cluster: SimCluster, fault: Fault) -> None:
    """Cut some nodes off from the quorum storage for a while, together with a member that one of them runs there."""
    if cluster.options.storage == "witness":
        cluster.media.witness_cut |= set(fault.nodes)
        cluster.at(cluster.now + fault.duration_s, lambda: cluster.media.witness_cut.difference_update(fault.nodes))
        return
    if cluster.storage is None:
        return
    storage = cluster.storage
    storage.cut_off |= set(fault.nodes)
    cluster.at(cluster.now + fault.duration_s, lambda: storage.cut_off.difference_update(fault.nodes))


def _cut(cluster: SimCluster, fault: Fault) -> None:
    media = cluster.media
    networks = (fault.network,) if fault.network else cluster.options.networks
    inside, everyone = set(fault.nodes), set(cluster.nodes)
    pairs: list[tuple[int, int]] = []
    match fault.kind:
        case "cut_one_way":
            pairs = [(fault.nodes[0], fault.nodes[1])]
        case "cut":
            pairs = [(fault.nodes[0], fault.nodes[1]), (fault.nodes[1], fault.nodes[0])]
        case "cut_network":
            networks = networks[:1]
            pairs = [(one, other) for one in everyone for other in everyone]
        case _:
            pairs = [(one, other) for one in inside for other in everyone - inside]
            pairs += [(other, one) for one, other in pairs]
    for one, other in pairs:
        for network in networks:
            media.cut(one, other, network)
    cluster.troubles.cut(n for n in everyone if media.cut_off(n))


# -------------------------------------------------------------------- affected nodes


def touched(cluster: SimCluster, fault: Fault) -> set[int]:
    """Return the nodes whose resources a fault may end, if it is the only fault in a healthy cluster.

    Return all nodes if the fault leaves no majority.
    """
    everyone = set(cluster.nodes)
    hit = set(fault.nodes)
    match fault.kind:
        case "power_off" | "put_disk_back" | "kill_sentinel" | "leave" | "leave_for_good":
            lost = hit
        case "freeze_node" | "pause_sentinel":
            lost = {n for n in hit if fault.duration_s >= _first_suspected_s(cluster, n)}
        case "hang_service":
            return everyone if hit >= everyone else set()  # no node could take over the coordinator's role (rule 12)
        case "power_off_all" | "silence":
            return everyone
        case "cut" | "cut_one_way" | "cut_network" | "partition":
            lost = everyone - _kept(cluster)
        case _:
            return set()
    if cluster.storage is not None:
        return _touched_with_storage(cluster, lost)
    return lost if len(everyone - lost) > len(everyone) // 2 else everyone


def _first_suspected_s(cluster: SimCluster, node: int) -> float:
    """Return the shortest time after which another node suspects `node`."""
    return min(cluster.options.paces(other).of(node).suspicion_s for other in cluster.nodes if other != node)


def _touched_with_storage(cluster: SimCluster, lost: set[int]) -> set[int]:
    """Return the nodes that may lose their resources if the nodes in `lost` fail and there is a quorum storage.

    If the node that controls the quorum storage is lost, the other nodes may be without the store for longer than a
    lease.
    """
    everyone = set(cluster.nodes)
    holder = next((n for n, node in cluster.nodes.items() if node.storage_process.holds), 0)
    if holder in lost or not holder:
        return everyone if lost else set()
    rest = everyone - lost
    return lost if len(rest) + 1 > (len(everyone) + 1) // 2 else everyone


def _kept(cluster: SimCluster) -> set[int]:
    """Return the largest set of nodes that all reach one common node, which can then become coordinator."""
    best: set[int] = set()
    for n in cluster.nodes:
        reached = set(cluster.nodes) - cluster.media.cut_off(n)
        best = max(best, reached, key=len)
    return best


# -------------------------------------------------------------------- actions


def _switch_off(cluster: SimCluster, node: SimNode, *, again: bool) -> None:
    """Switch off a node that left, and switch it on again if `again` is True."""
    node.power_off()
    if again:
        cluster.at(cluster.now + 0.2, node.power_on)


def _move(cluster: SimCluster, fault: Fault) -> None:
    group = f"g{fault.nodes[0] % cluster.options.groups + 1}"
    key = keys.INTENT_GROUP + group
    items = cluster.engine.read(keys=[key]).items
    if items:
        intent = decode(items[0].value, GroupIntent, key)
        move = GroupMoveRequest(id=f"m{cluster.now:.3f}", to=fault.nodes[0])
        changed = replace(intent, move=move)
        cluster.store.execute((), (Put(key, encode(changed)),))
