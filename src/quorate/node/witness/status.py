"""Return the state of a witness host, and remove the witness host from a cluster."""

from __future__ import annotations

import contextlib

from quorate.adapters.etcd.peers import PeerClient, PeerUnreachable
from quorate.core.quorum.votes import majority_size
from quorate.model.base import Value
from quorate.model.problems import Refused, error
from quorate.node.config.paths import FilePaths
from quorate.node.store_client import tls_context
from quorate.node.witness.files import WitnessDirectory, archive_directory, find_witness_directory, witness_directories
from quorate.runtime.threads import in_thread


class WitnessClusterStatus(Value, frozen=True, kw_only=True):
    """The state of one cluster on this witness host."""

    cluster_id: str
    cluster_name: str
    name: str
    address: str
    peer_port: int
    state: str
    """What the witness host does for this cluster.

    `votes`: its etcd member runs. `waiting`: the cluster has not added the member yet, or the nodes have not yet
    confirmed that its data is current. `lacks data`: the member's data is lost or was rolled back. `not served`: no
    witness process responds. `damaged`: the record or the keys are unreadable; `cluster_name` is then the cluster's
    ID, and there is no address."""
    member: str = ""
    """The ID of the etcd member whose data is on this machine, in hexadecimal."""
    nodes: tuple[str, ...] = ()
    problem: str = ""
    """Why the state is `damaged`."""


class WitnessHostStatus(Value, frozen=True, kw_only=True):
    """The states of all clusters on this witness host."""

    clusters: tuple[WitnessClusterStatus, ...]


class LeaveClusterResult(Value, frozen=True, kw_only=True):
    """The cluster that this witness host has left, and the directory with its archived data."""

    cluster_name: str
    kept: str


async def witness_states(file_paths: FilePaths) -> WitnessHostStatus:
    """Return the state of every cluster on this witness host."""
    return WitnessHostStatus(clusters=tuple([await _state(directory) for directory in witness_directories(file_paths)]))


async def leave_cluster(file_paths: FilePaths, cluster: str, *, force: bool) -> LeaveClusterResult:
    """Make this witness host leave a cluster, and archive the cluster's directory.

    Raise Refused if this witness host still has a vote. If the nodes cannot be asked, leave only with `force`.
    """
    directory = find_witness_directory(file_paths, cluster)
    state = await _state(directory)
    name = state.cluster_name
    if state.problem and not force:
        why = state.problem
        raise Refused([error("witness_vote_unchecked", where="cluster", override="--force", cluster=name, problem=why)])
    lists = {} if state.problem else await _nodes_that_list_member(directory)
    unreachable = [node for node in state.nodes if node not in lists]
    nodes_know = len(state.nodes) - len(unreachable) >= majority_size(len(state.nodes))
    if nodes_know:
        lists.pop("", None)  # a removed member keeps being restarted, and still lists itself
    if any(lists.values()):
        raise Refused([error("witness_votes", where="cluster", cluster=name)])
    if not nodes_know and not force:
        nodes = ", ".join(unreachable) or "any node"
        raise Refused([error("witness_vote_unknown", where="cluster", override="--force", cluster=name, nodes=nodes)])
    return LeaveClusterResult(cluster_name=name, kept=str(await in_thread(archive_directory, directory)))


async def _nodes_that_list_member(directory: WitnessDirectory) -> dict[str, bool]:
    """Ask each node whether this witness host is in its etcd member list. Return the answers by node name.

    Unreachable nodes are omitted. The key "" holds the answer of the witness host's own etcd member.
    """
    record = directory.read_record()
    own = f"https://{record.address}:{record.peer_port}"
    urls = {node.name: f"https://{node.fabric_address}:{node.peer_port}" for node in record.nodes} | {"": own}
    found: dict[str, bool] = {}
    async with contextlib.aclosing(PeerClient(tls_context(directory.pki))) as peers:
        for name, url in urls.items():
            with contextlib.suppress(PeerUnreachable):
                found[name] = any(own in member.peerURLs for member in await peers.members(url))
    return found


async def _state(directory: WitnessDirectory) -> WitnessClusterStatus:
    try:
        record, kept = directory.read_record(), directory.stored_member()
        peers = PeerClient(tls_context(directory.pki))
    except (Refused, OSError, ValueError) as problem:
        known = directory.path.name
        return WitnessClusterStatus(
            cluster_id=known,
            cluster_name=known,
            name="",
            address="",
            peer_port=0,
            state="damaged",
            problem=str(problem),
        )
    async with contextlib.aclosing(peers):
        try:
            response = await peers.probe(f"{record.address}:{record.peer_port}")
            state = "votes" if response.runs else response.witness_message
        except PeerUnreachable:
            state = "not served"
    return WitnessClusterStatus(
        cluster_id=record.cluster_id,
        cluster_name=record.cluster_name,
        name=record.name,
        address=record.address,
        peer_port=record.peer_port,
        state=state,
        member=f"{kept:x}" if kept else "",
        nodes=tuple(node.name for node in record.nodes),
    )
