"""Keep a site that returns from a power loss from forming the cluster while another site is silent.

While these nodes were off, somebody may have forced quorum at the other site. A second cluster would then run the same
groups, and acknowledge changes that it drops when the sites meet. Nothing here can tell that from a broken link, so the
nodes wait until they hear the other site.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.core.authority.forced_epoch import timeline_of
from quorate.core.authority.messages import PeerObservation
from quorate.core.failover.cold_start import CLEAN_STOP_PROOFS
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.problems import Problem, error
from quorate.model.text.formatting import join_names


def awaited_nodes(view: ClusterView, node: int, boot_id: str, heard: Iterable[PeerObservation]) -> tuple[int, ...]:
    """Return the nodes of the silent sites. One node of each site must be heard before `node` forms the cluster."""
    authority, sites = view.authority, {n: known.record.site.casefold() for n, known in view.nodes.items()}
    voters = authority.voters & sites.keys()
    # A light witness and a fenced pair decide for themselves who may start alone.
    if len(set(sites.values())) < 2 or not voters or authority.has_tie_breaker:
        return ()
    timeline = timeline_of(authority.epoch)
    peers = [one for one in heard if not one.silent and one.epoch and timeline_of(one.epoch) == timeline]
    boot_ids = {node: boot_id} | {one.peer.node: one.boot_id for one in peers}
    members = {n: known.record for n, known in authority.members.items()}
    # Quorum may be forced only while all other voters are off, so one that has not rebooted rules it out.
    if any(one.acting for one in peers) or any(members[n].boot_id == boot_ids.get(n) for n in voters & members.keys()):
        return ()
    if all(one.state == "down" and one.proof in CLEAN_STOP_PROOFS for one in members.values()):
        return ()  # the whole cluster was shut down, so no site was lost
    present = {sites.get(n) for n in boot_ids}
    # Not only the voters count: a node that was cut off may have lost its vote since, without knowing it.
    silent = (n for n in sorted(sites) if sites[n] not in present and view.nodes[n].record.weight)
    return tuple(n for n in silent if not _is_declared_lost(view, n))


def _is_declared_lost(view: ClusterView, node: int) -> bool:
    """Return True if quorum was forced here, and the node has not joined since."""
    member = view.authority.members.get(node)
    return view.forced is not None and (member is None or member.revision <= view.forced.revision)


def silent_site_problems(view: ClusterView) -> list[Problem]:
    """Return an error while this node waits for a silent site."""
    names = [node_name(view, node) for node in view.observed.awaited_nodes]
    return [error("other_site_silent", where="quorum", nodes=join_names(names))] if names else []
