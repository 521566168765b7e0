"""Determine this machine's state without contacting a cluster.

This module also removes a machine from its cluster by force, by archiving the state directory.
"""

from __future__ import annotations

import enum
from pathlib import Path
from typing import Final

from quorate.files.unit_permissions import blocked_units
from quorate.model.base import Value
from quorate.model.problems import Problem, Refused, error, warning
from quorate.node.config.identity import load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.config.retired_state import archive_state, archived_states
from quorate.node.config.settings import load
from quorate.node.etcd.release_check import check_etcd_installed
from quorate.node.hardening import is_locked
from quorate.runtime import file_status


class MachineState(enum.IntEnum):
    """Whether a machine is installed, configured and running as a node. Uses Windows Failover Clustering's codes."""

    NOT_INSTALLED = 0
    NOT_CONFIGURED = 1
    NOT_RUNNING = 3
    RUNNING = 19


MACHINE_STATE_DESCRIPTIONS: Final = {
    MachineState.NOT_INSTALLED: "not installed: parts of the software are missing",
    MachineState.NOT_CONFIGURED: "not configured: this machine does not belong to a cluster",
    MachineState.NOT_RUNNING: "not running: this machine is a node, but its daemon is stopped",
    MachineState.RUNNING: "running: this machine is a node, and its daemon runs",
}


class LocalState(Value, frozen=True, kw_only=True):
    """The state of this machine, as `quorate node state` shows it."""

    value: int
    state: str
    description: str
    cluster: str = ""
    cluster_id: str = ""
    node: str = ""
    number: int = 0
    archived_states: tuple[str, ...] = ()
    """The state directories archived from this machine's earlier memberships."""
    problems: tuple[Problem, ...] = ()
    """Problems with corrupt or missing files, and warnings about systemd units that a previous cluster blocked."""


def local_state(file_paths: FilePaths) -> LocalState:
    """Return this machine's state. Problems are part of the result, and never raised."""
    problems: list[Problem] = []
    cluster, cluster_id, node, number = "", "", "", 0
    try:
        identity = load_identity(file_paths)
        if identity is not None:
            cluster, node, number = identity.cluster_name, identity.name, identity.node
            cluster_id = identity.cluster_id
            saved = load_saved_cluster(file_paths, identity)
            cluster = saved.cluster.name
            node = next((spec.name for spec in saved.nodes if spec.node == number), node)
    except Refused as refused:
        problems += refused.problems
    state = MachineState.NOT_CONFIGURED
    if file_status.exists(file_paths.identity):
        state = MachineState.RUNNING if is_locked(file_paths.sentinel_lock) else MachineState.NOT_RUNNING
    elif missing := _missing_etcd_problem(file_paths):
        state = MachineState.NOT_INSTALLED
        problems.append(missing)
    return LocalState(
        value=int(state),
        state=state.name.lower(),
        description=MACHINE_STATE_DESCRIPTIONS[state],
        cluster=cluster,
        cluster_id=cluster_id,
        node=node,
        number=number,
        archived_states=tuple(str(path) for path in archived_states(file_paths)),
        problems=(*problems, *blocked_unit_warnings(file_paths)),
    )


def blocked_unit_warnings(file_paths: FilePaths) -> list[Problem]:
    """Return a warning for each local systemd unit that is still blocked since this machine left a cluster."""
    blocked = blocked_units() if file_paths.owns_machine else {}
    return [warning("unit_stays_blocked", where="machine", unit=unit, file=str(path)) for unit, path in blocked.items()]


def _missing_etcd_problem(file_paths: FilePaths) -> Problem | None:
    try:
        return check_etcd_installed(load(file_paths.settings).etcd)
    except Refused:
        return None  # invalid settings do not mean that software is missing


def clean_up_node_state(file_paths: FilePaths, *, force: bool) -> Path | None:
    """Archive this machine's state directory and return its new path, or None if there is no state.

    Nothing is deleted. Raises Refused if the node is running, if `force` is not set, or if the rename fails.
    """
    where = str(file_paths.state)
    if is_locked(file_paths.sentinel_lock):
        raise Refused([error("node_runs", where=where)])
    state = local_state(file_paths)
    previous = archived_states(file_paths)
    if not file_status.is_dir(file_paths.state) or all(entry in previous for entry in file_paths.state.iterdir()):
        return None
    if not force:
        if not state.number:
            raise Refused([error("cleanup_of_unknown_node", where=where, override="--yes")])
        node, cluster = state.node, state.cluster
        raise Refused([error("cleanup_not_confirmed", where=where, override="--yes", node=node, cluster=cluster)])
    try:
        return archive_state(file_paths, f"node-{state.number}" if state.number else "unknown")
    except OSError as problem:
        why = problem.strerror or problem
        raise Refused([error("state_directory_not_renamed", where=where, directory=where, problem=why)]) from problem
