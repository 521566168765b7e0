"""Data types for witness hosts: extra machines that add one quorum vote and run no groups (design §3).

`control.nodes.join_witness` validates their requests. `node.witness.witness_host` is the code that runs on them.
"""

from __future__ import annotations

from typing import Annotated

from quorate.model.base import Value, field
from quorate.model.formats import UnixTime, one_of
from quorate.model.quorum.etcd_versions import EtcdVersions
from quorate.model.security.shared_keys import KeyRotationProgress


class WitnessJoinRequest(Value, frozen=True, kw_only=True):
    """The request of a machine to become the witness host of a cluster."""

    secret: str
    """The secret of the token, in hexadecimal."""
    name: str
    """The name of the machine that becomes the witness host."""
    address: str
    """The address at which nodes reach the machine."""
    peer_port: int
    """The TCP port on which the machine's etcd member talks to the other members."""
    certificate_request: str
    """The certificate signing request for the machine's key, in PEM format."""
    release: int = 1
    """The release of the machine's Quorate: a number that increases when records or messages change."""
    etcd: str = ""
    """The version of the machine's etcd; empty if it has none."""
    time_s: UnixTime = 0.0
    """The wall time of the machine, in seconds since 1970. 0.0 means that its clock is not checked."""


class WitnessPeerNode(Value, frozen=True, kw_only=True):
    """One cluster node as a witness host knows it: name, addresses, ports and public key hash."""

    node: int
    """The number of the node, which is its id. It is never used again after an eviction."""
    name: str
    """The name, unique among nodes."""
    fabric_address: str
    """The extra IP address at which the node's etcd member is reachable over any cluster network."""
    addresses: dict[str, str]
    """The node's IP address on each network, by network name."""
    peer_port: int
    """The TCP port on which the node's etcd member talks to the other members."""
    api_port: int
    """The TCP port of the node's REST API."""
    public_key: str
    """The SHA-256 of the node's public key. The witness host identifies the node by it."""


class WitnessJoinResponse(Value, frozen=True, kw_only=True):
    """The response to a new witness host: its certificate and the CA in PEM, but no secret of the cluster."""

    cluster_id: str
    """The id of the cluster that the witness host has joined."""
    cluster_name: str
    """The name of that cluster."""
    profile: Annotated[str, one_of("default", "fast", "wide")]
    """The name of the set of timings that the witness host's etcd member must use."""
    nodes: tuple[WitnessPeerNode, ...]
    """The nodes that may connect to the witness host."""
    certificate: str
    """The certificate of the witness host."""
    authority: str
    """The certificates of the CA against which the witness host verifies the nodes."""
    key_progress: KeyRotationProgress
    """The key rotation and step that these certificates belong to."""


class EnrolledWitness(Value, frozen=True, kw_only=True):
    """The record of a witness host in the cluster database."""

    name: str
    address: str
    peer_port: int
    keys_number: int
    """The generation of the cluster's shared keys when the witness host joined."""

    @property
    def endpoint(self) -> str:
        """The witness host's `address:port`, as it appears in the quorum configuration."""
        return f"{self.address}:{self.peer_port}"


class WitnessKeysRequest(Value, frozen=True, kw_only=True):
    """A witness host's request for a new certificate from the cluster's current CA."""

    certificate_request: str
    """The certificate signing request in PEM format. Its key identifies the witness host."""
    key_progress: KeyRotationProgress
    """The witness host's progress in the rotation of the shared keys."""


class WitnessCertificates(Value, frozen=True, kw_only=True):
    """The certificates, in PEM, with which a witness host can communicate with the nodes."""

    key_progress: KeyRotationProgress
    """The key rotation and step that these certificates belong to."""
    certificate: str
    """The certificate of the witness host."""
    ca_certificates: str = field(name="authorities")
    """The certificates of the CAs against which the witness host verifies the nodes."""
    under_way: bool
    """True while a key rotation is in progress. The witness host must then poll again soon."""


class WitnessHostState(Value, frozen=True, kw_only=True):
    """The state that a witness host stores locally for each cluster that it serves."""

    cluster_id: str
    cluster_name: str
    profile: str
    name: str
    address: str
    peer_port: int
    nodes: tuple[WitnessPeerNode, ...]
    key_progress: KeyRotationProgress = KeyRotationProgress(number=1, step="done")
    etcd: EtcdVersions = EtcdVersions()
    """The version with which the member of this machine last ran, and the format of its data."""


class WitnessLogPosition(Value, frozen=True, kw_only=True):
    """The Raft log position of a witness host's etcd member, used to detect a disk that was rolled back.

    The witness host sends its position to the nodes. Each node replies with the highest position it has recorded.
    """

    member: str
    """The etcd member ID, in hex."""
    last_entry: int
    """The index of the last entry in the member's Raft log."""
    in_use: bool = False
    """True if the member runs with this log. Only then do the nodes remember the position."""


class WitnessStatus(Value, frozen=True, kw_only=True):
    """A witness host's status response while its etcd member is not running."""

    witness: str
    """`waiting`: no member runs yet. `lacks data`: the member ran here before, but its newer data is lost."""
    members: tuple[str, ...] | None = None
    """With `lacks data`: the hex IDs of the affected members. None from an older release."""
