"""Read and write the two files that a node needs to start: its identity and its saved cluster configuration.

`identity.json` never changes after `cluster create` or `node join`. `replica.json` caches the cluster configuration,
for use until etcd responds. If either file is corrupt or belongs to another cluster, the node refuses to start and
leaves the file in place (design §2).
"""

from __future__ import annotations

import os
from pathlib import Path

from quorate.files.paths import create_directory, fsync_directory
from quorate.model.base import CorruptData, Value, decode, encode
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.problems import Refused, error
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.security.users import UserCertificate
from quorate.node.config.paths import FilePaths
from quorate.runtime import file_status


class Identity(Value, frozen=True, kw_only=True):
    """The identity of a node. `cluster create` or `node join` writes it once."""

    cluster_id: str
    cluster_name: str
    node: int
    name: str
    store_generation: int = 1


class SavedCluster(Value, frozen=True, kw_only=True):
    """The cluster's nodes and settings as last read from the store, kept on disk for the next start."""

    cluster_id: str
    cluster: ClusterSpec
    nodes: tuple[NodeSpec, ...]
    users: dict[str, UserCertificate] = {}
    """The API users, by the hash of their public keys."""
    quorum: QuorumSpec = QuorumSpec()
    core_group: dict[str, bytes] = {}
    """The records of the core group, by store key. Set only until the cluster is first formed."""
    networks_without_heartbeats: tuple[str, ...] = ()
    """Names of the networks whose role excludes heartbeats."""
    epoch: int = 0
    """A coordinator epoch that identifies the latest forced quorum known to this node; 0 if there is none."""
    keeps_running: bool = False
    """True if a node may keep its groups running without a majority. A forced quorum must know that."""
    abandoned: bool = False
    """True if this node's etcd member has data from before a forced quorum, and so must not run."""


def write_file_atomically(path: Path, data: bytes, *, mode: int = 0o600) -> None:
    """Replace a file atomically and durably."""
    create_directory(path.parent)
    temporary = path.with_name(path.name + ".new")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode)
    try:
        rest = data
        while rest:  # on a nearly full disk, `write` may be short without raising
            rest = rest[os.write(descriptor, rest) :]
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
    temporary.replace(path)
    fsync_directory(path.parent)


def load_identity(file_paths: FilePaths) -> Identity | None:
    """Return this node's identity, or None if the machine belongs to no cluster.

    Raises Refused if the identity file is corrupt or unreadable.
    """
    try:
        return decode(file_paths.identity.read_bytes(), Identity, str(file_paths.identity))
    except FileNotFoundError, NotADirectoryError:
        return None
    except PermissionError as problem:
        where = str(file_paths.identity)
        raise Refused([error("identity_unreadable", where=where, file=where, problem=problem.strerror)]) from problem
    except (CorruptData, OSError) as problem:
        raise Refused([error("identity_damaged", where=str(file_paths.identity), problem=problem)]) from problem


def load_saved_cluster(file_paths: FilePaths, identity: Identity) -> SavedCluster:
    """Load the saved cluster configuration.

    Raises Refused if replica.json is corrupt or belongs to another cluster.
    """
    try:
        saved = decode(file_paths.saved_cluster.read_bytes(), SavedCluster, str(file_paths.saved_cluster))
    except (CorruptData, OSError) as problem:
        raise Refused([error("replica_damaged", where=str(file_paths.saved_cluster), problem=problem)]) from problem
    if saved.cluster_id != identity.cluster_id:
        where, own = str(file_paths.saved_cluster), identity.cluster_id
        raise Refused([error("foreign_data", where=where, file=where, other=saved.cluster_id, cluster=own)])
    return saved


def save_cluster(file_paths: FilePaths, saved: SavedCluster) -> None:
    """Save the cluster configuration for the next start, if it has changed."""
    data = encode(saved)
    if not file_status.exists(file_paths.saved_cluster) or file_paths.saved_cluster.read_bytes() != data:
        write_file_atomically(file_paths.saved_cluster, data)
