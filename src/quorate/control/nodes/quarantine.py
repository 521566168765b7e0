"""The command that ends a node's quarantine: its exclusion from the cluster after repeated failures."""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.records import unchanged_guard


def clear_quarantine(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Clear the recorded failures of a node, so that it can be admitted immediately."""
    node = find_or_refuse(find_node, view, name)
    known = view.node_failures.get(node.node)
    done = ChangeResult(id=str(node.node), name=node.name)
    if known is None or not known.record.failures:
        return no_change(replace(done, changed=False))
    key = f"{keys.NODE_FAILURES}{node.node}"
    change = Transaction((unchanged_guard(key, known),), (put(key, replace(known.record, failures=())),), done)
    return with_audit(change, change_context, "clear-quarantine", "node")
