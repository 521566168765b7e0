"""Determine which node settings a restore changes, and warn about settings that are never restored."""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.backup.restore_contents import RESTORED_NODE_PROPERTIES, BackupContents
from quorate.control.execution.group_state import removed_label_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, warning
from quorate.model.quorum.configuration import QuorumSpec


def changed_node_specs(view: ClusterView, wanted: BackupContents) -> Iterator[tuple[NodeSpec, NodeSpec]]:
    """Yield the current and the restored spec of each node that differs from the backup."""
    for saved in wanted.nodes:
        if (known := view.nodes.get(saved.node)) is not None:
            restored = replace(known.record, **{name: getattr(saved, name) for name in RESTORED_NODE_PROPERTIES})
            if restored != known.record:
                yield known.record, restored


def lost_label_problems(view: ClusterView, wanted: BackupContents, stopped: frozenset[str]) -> Iterator[Problem]:
    """Yield a problem for each node label that the restore would remove while a running group needs it.

    `stopped` holds the ids of the groups that the restore stops.
    """
    for current, restored in changed_node_specs(view, wanted):
        yield from removed_label_problems(view, current, restored, stopped)


def unrestored_setting_warnings(view: ClusterView, wanted: BackupContents, *, same_cluster: bool) -> Iterator[Problem]:
    """Yield warnings about settings that are never restored: node weights, quorum settings and user access."""
    for saved in wanted.nodes:
        if (known := view.nodes.get(saved.node)) is not None and known.record.weight != saved.weight:
            yield warning("node_weight_kept", where=known.record.name, node=known.record.name, weight=saved.weight)
    current = view.quorum.record if view.quorum is not None else QuorumSpec()
    if differences := [one for one in _settings(view, wanted.quorum or current) if one not in _settings(view, current)]:
        yield warning("quorum_settings_kept", where="quorum", settings=", ".join(differences))
    if not same_cluster:
        yield warning("access_not_restored", where="users")


def _settings(view: ClusterView, quorum: QuorumSpec) -> list[str]:
    node = node_name(view, quorum.lower_priority_node) if quorum.lower_priority_node else "none"
    storage = f"{quorum.kind or 'storage'}={quorum.path or 'none'}"
    return [f"model={quorum.model}", storage, f"dynamic_votes={quorum.dynamic_votes}", f"lower_priority_node={node}"]
