"""The commands `cluster stop` and `cluster destroy`.

One transaction tells all running nodes to stop, so no group fails over. Each node exits only after all nodes have
recorded their stop, because the store needs a quorum until then. After `cluster destroy`, each node also archives its
files.
"""

from __future__ import annotations

from quorate.control.cluster.properties import cluster_record
from quorate.control.execution.blocked_units import blocked_unit_warnings
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.wait import WaitCondition
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import DestroyClusterRequest
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import Guard, Write, unchanged_guard
from quorate.model.text.formatting import pluralize
from quorate.schema.cluster import DestroyRequest


def stop_cluster(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Stop every node that is up. Groups that should be online come online again when the cluster starts."""
    cluster = cluster_record(view).record
    guards, writes = _stop_node_writes(view, change_context.at_s)
    done = ChangeResult(id=cluster.id, name=cluster.name, operation=change_context.id)
    if not writes:
        return no_change(replace(done, changed=False, operation=""))
    change = Transaction(tuple(guards), tuple(writes), done)
    return with_audit(change, change_context, "stop", "cluster")


def destroy_cluster(
    view: ClusterView, request: DestroyRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Stop every node and destroy the cluster. Each node archives its files, and then belongs to no cluster."""
    known = cluster_record(view)
    cluster = known.record
    if cluster.destroyed is not None:
        operation = cluster.destroyed.id
        return no_change(ChangeResult(id=cluster.id, name=cluster.name, changed=False, operation=operation))
    if not request.force:
        raise Refused(
            [
                error(
                    "destruction_not_confirmed",
                    where="cluster",
                    override="--yes",
                    cluster=cluster.name,
                    nodes=pluralize(len(view.nodes), "node"),
                    groups=pluralize(len(view.stored_groups), "group"),
                )
            ]
        )
    guards, writes = _stop_node_writes(view, change_context.at_s)
    destroyed = replace(
        cluster,
        destroyed=DestroyClusterRequest(
            id=change_context.id, author=change_context.author, reason=change_context.reason, at=change_context.at
        ),
    )
    change = Transaction(
        guards=(unchanged_guard(keys.SPEC_CLUSTER, known), *guards),
        writes=(put(keys.SPEC_CLUSTER, destroyed), *writes),
        result=ChangeResult(
            id=cluster.id,
            name=cluster.name,
            operation=change_context.id,
            warnings=(*_unreached_warnings(view), *blocked_unit_warnings(view, "the machines")),
        ),
    )
    return with_audit(change, change_context, "destroy", "cluster")


def until_all_nodes_left(view: ClusterView, done: ChangeResult) -> WaitCondition:
    """Return a wait condition that is met when every node has stopped and left the cluster."""
    del view, done
    return lambda view: "pending" if view.authority.up() else "done"


def running_node_warnings(view: ClusterView) -> tuple[Problem, ...]:
    """Return a warning for each node that has not left the cluster yet."""
    names = [node_name(view, node) for node in sorted(view.authority.up())]
    return tuple(warning("node_still_up", where=f"node.{name}", node=name) for name in names)


def _stop_node_writes(view: ClusterView, at_s: float) -> tuple[list[Guard], list[Write]]:
    guards: list[Guard] = []
    writes: list[Write] = []
    for node in sorted(view.authority.up()):
        intent, known = view.node_intent(node), view.node_intents.get(node)
        if intent.stopping and not intent.restarting:
            continue
        key = f"{keys.INTENT_NODE}{node}"
        guards.append(unchanged_guard(key, known))
        writes.append(put(key, replace(intent, stopping=True, restarting=False, requested_at_s=at_s)))
    return guards, writes


def _unreached_warnings(view: ClusterView) -> tuple[Problem, ...]:
    down = [node_name(view, node) for node in sorted(view.nodes) if node not in view.authority.up()]
    return tuple(warning("node_not_reached", where=f"node.{name}", node=name) for name in down)
