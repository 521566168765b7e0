"""Find the nodes that an operator would have to fence manually before their groups could fail over."""

from __future__ import annotations

from quorate.core.fencing.required_proof import required_proof_level
from quorate.core.fencing.targets import fence_levels
from quorate.core.fencing.watchdog_proof import watchdog_timeout_s
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.resources.proofs import ProofLevel


def missing_secrets(device: FenceDevice) -> tuple[str, ...]:
    """Return the names of a fence device's secret parameters that have no value, for example after a restore."""
    return tuple(sorted(name for name, secret in device.secrets.items() if secret.missing))


def can_fence_automatically(view: ClusterView, node: int, level: ProofLevel) -> bool:
    """Return True if a fence device or a watchdog can stop `node` as reliably as `level` requires."""
    # A fence device gives the strongest proof, but it does not work without its password.
    if any(not any(missing_secrets(device) for device in level) for level in fence_levels(view, node)):
        return True
    member = view.authority.members.get(node)  # a node that is down is judged by its last incarnation
    armed_s = watchdog_timeout_s(view, node, member.record.incarnation) if member is not None else 0.0
    return level == "watchdog" and armed_s > 0.0


def nodes_needing_manual_fencing(view: ClusterView, group: str) -> tuple[int, ...]:
    """Return the group's possible owners that an operator would have to fence manually if they failed."""
    level = required_proof_level(view, group)
    if level == "lease":
        return ()
    members = view.resources_of.get(group, {}).values()
    able = [n for n in sorted(view.nodes) if all(not m.possible_owners or n in m.possible_owners for m in members)]
    return tuple(node for node in able if not can_fence_automatically(view, node, level))
