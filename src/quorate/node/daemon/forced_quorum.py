"""Abandon this node's etcd data after an administrator has forced quorum on another node."""

from __future__ import annotations

from quorate.core.authority.forced_epoch import peers_on_newer_timeline, peers_on_older_timeline
from quorate.model.base import replace
from quorate.model.problems import Problem, error
from quorate.node.context import NodeContext
from quorate.runtime import file_status
from quorate.wire.sentinel_channel import MemberProgress, StopProcess


def stop_if_quorum_was_forced(context: NodeContext) -> bool:
    """If heartbeats show that quorum was forced without this node, stop all resources and etcd.

    Return True in that case; the daemon must then exit.
    """
    newer = {one.peer.node: one.epoch for one in peers_on_newer_timeline(context.known_epoch, context.heard())}
    if not newer:
        return False
    context.membership.give_up()
    context.membership.may_form = False
    context.send_to_sentinel(StopProcess("etcd"))
    context.send_to_sentinel(MemberProgress(None, in_use=False, led=False))
    nodes = tuple(replace(spec, votes=int(spec.node in newer), vote_pending=False) for spec in context.nodes())
    quorum = replace(context.quorum_spec, votes=0, vote_pending=False)
    context.saved_cluster = replace(
        context.saved_cluster, nodes=nodes, quorum=quorum, epoch=max(newer.values()), abandoned=True
    )
    context.saved_cluster_file.update(context.saved_cluster)
    return True


def may_start_without_other_sites(context: NodeContext) -> bool:
    """Return True if this node waits for a silent site, and a person has said that quorum was not forced there."""
    return bool(context.view.observed.awaited_nodes) and file_status.exists(context.file_paths.without_other_sites)


def split_brain_problems(context: NodeContext) -> list[Problem]:
    """Return an error for each node that may still run groups from before a forced quorum."""
    nodes = {one.peer.node for one in peers_on_older_timeline(context.known_epoch, context.heard()) if one.up}
    nodes |= set() if context.is_up() else context.membership.replaced_nodes
    names = (spec.name for spec in context.nodes() if spec.node in nodes)
    return [error("lost_node_still_runs", where=f"node.{name}", node=name) for name in names]
