"""Find the nodes that an operator would have to fence manually before their groups could fail over."""

from __future__ import annotations

from quorate.core.fencing.required_proof import proof_level_on, required_proof_level
from quorate.core.fencing.targets import working_levels
from quorate.core.fencing.watchdog_proof import has_watchdog
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.resources.proofs import ProofLevel


def missing_secrets(device: FenceDevice) -> tuple[str, ...]:
    """Return the names of a fence device's secret parameters that have no value, for example after a restore."""
    return tuple(sorted(name for name, secret in device.secrets.items() if secret.missing))


def can_fence_automatically(view: ClusterView, node: int, level: ProofLevel) -> bool:
    """Return True if a fence device or a watchdog can stop `node` as reliably as `level` requires."""
    # A fence device gives the strongest proof, but it does not work without its password.
    if any(not any(missing_secrets(device) for device in level) for level in working_levels(view, node)):
        return True
    return level == "watchdog" and has_watchdog(view, node)


def nodes_needing_manual_fencing(view: ClusterView, group: str) -> tuple[int, ...]:
    """Return the group's possible owners that an operator would have to fence manually if they failed."""
    if required_proof_level(view, group) == "lease":
        return ()
    members = view.resources_of.get(group, {}).values()
    able = [n for n in sorted(view.nodes) if all(not m.possible_owners or n in m.possible_owners for m in members)]
    levels = {node: proof_level_on(view, group, node, in_doubt=False) for node in able}
    return tuple(node for node, level in levels.items() if not can_fence_automatically(view, node, level))
