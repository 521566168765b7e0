"""Check whether quorum can be forced on this node, and plan the steps. Nothing is changed.

The calling process holds the node's lock file from the first check until it exits. Otherwise systemd could start the
node while the administrator reads the prompt, or while quorum is being forced.
"""

from __future__ import annotations

import contextlib
from pathlib import Path

from quorate.adapters.etcd.data_file import UnreadableDataFile, data_file_path, has_mismatched_wal, read_applied_index
from quorate.control.execution.names import unknown_name_error
from quorate.core.quorum.votes import majority_size
from quorate.model.base import LocalValue
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, Refused, error
from quorate.model.quorum.configuration import LIGHT_WITNESS_STORAGE_KINDS
from quorate.node.config.identity import Identity, SavedCluster, load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.etcd.member import archived_etcd_data_dirs, learner_marker_path, member_name
from quorate.node.etcd.rollback_guard import member_block_marker_path
from quorate.node.hardening import acquire_process_lock
from quorate.runtime import file_status


class ForceQuorumPlan(LocalValue):
    """The plan for a forced quorum: this node, and the voters that are declared lost."""

    identity: Identity
    saved_cluster: SavedCluster
    local_node: NodeSpec
    lost: tuple[NodeSpec, ...]
    quorum_lost: bool
    """True if the quorum resource has a vote and is declared lost."""
    light: bool = False
    """True if the cluster has a light witness that is not declared lost. This node must claim it first."""
    light_lost: bool = False
    """True if there is a light witness that is declared lost, so that its record cannot be written."""
    seed: Path | None = None
    """The data directory from which to create a new etcd member. None if the existing member can be elected."""
    data_at_s: float = 0.0
    """The Unix time of the last change to this node's etcd data."""

    @property
    def replaced_nodes(self) -> tuple[NodeSpec, ...]:
        """The lost nodes for which temporary etcd members are started, to give this node's etcd member a majority."""
        voters = 1 + len(self.lost) + int(self.quorum_lost)
        return self.lost[: majority_size(voters) - 1]

    @property
    def lost_names(self) -> tuple[str, ...]:
        """The names of all nodes and witnesses that are declared lost."""
        return (
            *(spec.name for spec in self.lost),
            *(("quorum resource",) if self.quorum_lost else ()),
            *(("the light witness",) if self.light_lost else ()),
        )


def build_force_quorum_plan(file_paths: FilePaths, without: tuple[str, ...]) -> ForceQuorumPlan:
    """Return the plan for a forced quorum. Raises Refused with all reasons why quorum cannot be forced.

    Nothing is changed, but the node's lock file is taken, so the node cannot start until this process exits.
    """
    identity = load_identity(file_paths)
    if identity is None:
        raise Refused([error("not_a_node", where=str(file_paths.identity))])
    problems: list[Problem] = []
    alone = acquire_process_lock(file_paths.sentinel_lock, 0.0)
    saved_cluster = load_saved_cluster(file_paths, identity)
    if alone is None:
        problems.append(error("node_runs"))
    own = next((spec for spec in saved_cluster.nodes if spec.node == identity.node), None)
    data = file_paths.store / member_name(identity.node)
    seed = _find_seed_directory(data, own) if own is not None and saved_cluster.quorum.model != "disk_only" else None
    if own is None or not (seed or (own.votes and file_status.is_dir(data))):
        problems.append(error("no_store_member", where=str(data), node=identity.name))
    lost, quorum_lost, named = _lost_voters(saved_cluster, identity, without)
    problems += named
    light = saved_cluster.quorum.kind in LIGHT_WITNESS_STORAGE_KINDS
    lacks_right = saved_cluster.quorum.model == "fenced_pair" and not file_status.exists(file_paths.pair_survivor)
    if not (lost or quorum_lost or seed or light or lacks_right or file_status.exists(member_block_marker_path(data))):
        problems.append(error("nothing_to_force", node=identity.name))
    if problems or own is None:
        raise Refused(problems)
    witness_lost = light and "quorum" in {name.casefold() for name in without}
    written = [path for path in (data_file_path(seed or data), file_paths.read_position) if file_status.exists(path)]
    data_at_s = min(path.stat().st_mtime for path in written or [data])
    plan = ForceQuorumPlan(
        identity,
        saved_cluster,
        own,
        lost,
        quorum_lost,
        light=light and not witness_lost,
        light_lost=witness_lost,
        seed=seed,
        data_at_s=data_at_s,
    )
    if seed is None and len(plan.replaced_nodes) < majority_size(1 + len(lost) + int(quorum_lost)) - 1:
        raise Refused([error("only_quorum_resource_left")])
    return plan


def _find_seed_directory(data: Path, own: NodeSpec) -> Path | None:
    """Return the etcd data directory from which to rebuild this node's member, or None if no rebuild is needed."""
    if own.votes or not own.weight:
        return data if has_mismatched_wal(data) else None
    directories = [*archived_etcd_data_dirs(data), *(() if file_status.exists(learner_marker_path(data)) else (data,))]
    voted = next(
        (directory for directory in reversed(directories) if file_status.exists(data_file_path(directory))), None
    )
    with contextlib.suppress(UnreadableDataFile):
        if voted is not None and read_applied_index(data) > read_applied_index(voted):
            return data  # the node had returned, and was catching up without a vote
    return voted


def _lost_voters(
    saved_cluster: SavedCluster, identity: Identity, without: tuple[str, ...]
) -> tuple[tuple[NodeSpec, ...], bool, list[Problem]]:
    problems: list[Problem] = []
    named = {name.casefold() for name in without}
    voters = [spec for spec in saved_cluster.nodes if spec.votes or spec.vote_pending]
    others = [spec for spec in voters if spec.node != identity.node]
    if identity.name.casefold() in named:
        problems.append(error("lost_node_is_this_node", where="without", node=identity.name))
    known = {spec.name.casefold() for spec in saved_cluster.nodes} | {"quorum"}
    problems += [unknown_name_error("node", name, known, "without") for name in without if name.casefold() not in known]
    unnamed = [spec.name for spec in others if spec.name.casefold() not in named]
    quorum_votes = bool(saved_cluster.quorum.votes or saved_cluster.quorum.vote_pending)
    if quorum_votes and "quorum" not in named:
        unnamed.append("quorum")
    if unnamed:
        problems.append(error("voter_not_named", where="without", voters=", ".join(unnamed)))
    rest = [spec.name for spec in saved_cluster.nodes if spec.node != identity.node and spec not in others]
    if saved_cluster.keeps_running and (unconfirmed := [name for name in rest if name.casefold() not in named]):
        problems.append(error("kept_running_not_named", where="without", nodes=", ".join(unconfirmed)))
    return tuple(others), quorum_votes, problems
