"""Decide how the cluster ends a rolling update whose client has rebooted its own machine."""

from __future__ import annotations

from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.records import Delete, Guard, Put, Write, unchanged_guard


def end_after_reboot(view: ClusterView) -> tuple[tuple[Guard, ...], tuple[Write, ...]] | None:
    """Return the transaction that resumes the last node and ends the update. None until that node has rebooted."""
    known = view.rolling_update
    if known is None or not (progress := known.record.progress).ends_by_itself:
        return None
    node = progress.remaining[0]
    member, intent, key = view.authority.up().get(node), view.node_intent(node), f"{keys.INTENT_NODE}{node}"
    if member is None or member.record.boot_id == progress.boot_id or intent.stopping:
        return None
    guards = (unchanged_guard(keys.ROLLING_UPDATE, known), unchanged_guard(key, view.node_intents.get(node)))
    if not progress.resumes or intent.eviction is not None:
        return guards, (Delete(keys.ROLLING_UPDATE),)
    resumed = intent.resumed(failback=known.record.id if progress.groups else "")
    return guards, (Delete(keys.ROLLING_UPDATE), Put(key, encode(resumed)))
