"""Hold back a cluster that is rebuilt from a backup, until the old machines are certainly off.

During the hold, no node takes a group (`core.placement.state`), and no alert or backup is sent or written.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.control.cluster.properties import cluster_record
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.core.fencing.targets import tested_form
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterIntent, NodeSpec, RebuildHold
from quorate.model.kinds import key_of
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import unchanged_guard
from quorate.model.text.formatting import join_names


def hold_for(old_nodes: Iterable[NodeSpec]) -> RebuildHold:
    """Return the hold for a rebuild from a backup with these nodes."""
    return RebuildHold(machines=tuple(f"{one.name} ({', '.join(one.addresses.values())})" for one in old_nodes))


def not_new_problems(view: ClusterView) -> list[Problem]:
    """Return an error unless the cluster is new, or its rebuild is still on hold. A hold stops nothing that runs."""
    is_used = bool(view.stored_groups or view.fence_devices or view.alert_receivers)
    return [error("rebuild_needs_new_cluster", where="cluster")] if is_used and view.rebuild_hold is None else []


def begin_rebuild(view: ClusterView, hold: RebuildHold, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Put a new cluster on hold. Raises Refused if it is not new."""
    cluster, known = cluster_record(view).record, view.cluster_intent
    if problems := not_new_problems(view):
        raise Refused(problems)
    intent = replace(known.record if known is not None else ClusterIntent(), rebuild_hold=hold)
    change = Transaction(
        (unchanged_guard(keys.INTENT_CLUSTER, known),),
        (put(keys.INTENT_CLUSTER, intent),),
        ChangeResult(id=cluster.id, name=cluster.name),
    )
    return with_audit(change, change_context, "rebuild", "cluster")


def require_fence_tests(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Let each fence device that is created or changed from now on count only after a test.

    The devices in the backup of another cluster point at the machines of that cluster.
    """
    cluster, devices = cluster_record(view).record, [known.record for known in view.fence_devices.values()]
    nodes = [known for known in view.nodes.values() if known.record.tested_fence_devices is None]

    def with_current_devices(spec: NodeSpec) -> NodeSpec:
        forms = tuple(tested_form(device, spec.node) for device in devices if str(spec.node) in device.plugs)
        return replace(spec, tested_fence_devices=forms)

    change = Transaction(
        tuple(unchanged_guard(key_of(known.record), known) for known in nodes),
        tuple(put(key_of(known.record), with_current_devices(known.record)) for known in nodes),
        ChangeResult(id=cluster.id, name=cluster.name),
    )
    return (
        with_audit(change, change_context, "restore", "cluster", "new fence devices need a test") if nodes else change
    )


def confirm_old_cluster_off(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Confirm that the machines of the original cluster are off, which ends the hold of a rebuilt cluster."""
    cluster, known, hold = cluster_record(view).record, view.cluster_intent, view.rebuild_hold
    if known is None or hold is None:
        return no_change(ChangeResult(id=cluster.id, name=cluster.name, changed=False))
    with_data = (view.groups[one.record.group] for one in view.stored_resources.values() if one.record.is_replicated)
    stopped = {one.record.name for one in with_data if not view.intent(one.record.id).persistent_state}
    warnings = tuple(warning("rebuilt_without_data", where=f"group.{name}", group=name) for name in sorted(stopped))
    change = Transaction(
        (unchanged_guard(keys.INTENT_CLUSTER, known),),
        (put(keys.INTENT_CLUSTER, replace(known.record, rebuild_hold=None)),),
        ChangeResult(id=cluster.id, name=cluster.name, warnings=warnings),
    )
    return with_audit(change, change_context, "confirm-old-cluster-off", "cluster", ", ".join(hold.machines))


def rebuild_problems(view: ClusterView) -> list[Problem]:
    """Return an error while a rebuilt cluster is on hold."""
    hold = view.rebuild_hold
    return [error("rebuild_unconfirmed", where="cluster", machines=join_names(hold.machines))] if hold else []


def refuse_during_rebuild(view: ClusterView) -> None:
    """Raise Refused while a rebuilt cluster is on hold."""
    if problems := rebuild_problems(view):
        raise Refused(problems)
