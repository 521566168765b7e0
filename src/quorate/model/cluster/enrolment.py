"""The request and response with which a machine becomes a node of an existing cluster (design §8).

`control.nodes.join` validates the request (`POST /v1/join`). Joining only registers the node. `core.authority` decides
later when the node becomes an active member.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.formats import TimestampOrEmpty, UnixTime
from quorate.model.security.shared_keys import NodeKeys

JOIN_TOO_SOON_ERROR_CODE: Final = "add_evict_delay"
"""Error code for a join soon after an eviction. It is temporary, so the joining machine waits and retries."""


class EnrolmentRequest(Value, frozen=True, kw_only=True):
    """A machine's request to join the cluster as a new node, authenticated by a join token."""

    secret: str
    """The secret of the token, in hexadecimal."""
    name: str
    """The name of the new node, in the form of a host name."""
    networks: dict[str, str]
    """The address with prefix length (`10.77.1.2/24`) on each network, by the name of the network."""
    certificate_request: str
    """The certificate signing request for the machine's key, in PEM format."""
    version: str
    """The version of Quorate on the machine."""
    addresses: tuple[str, ...] = ()
    """All of the machine's addresses with prefix lengths, used for cluster networks that `networks` lacks."""
    release: int = 1
    """The release of that version: a number that increases when records or messages between nodes change."""
    lowest_release: int = 1
    """The oldest release with which the software of the machine can work."""
    etcd: str = ""
    """The version of the machine's etcd; empty if it has none."""
    api_port: int = 7400
    """The TCP port of the node's REST API."""
    heartbeat_port: int = 7401
    """The UDP port on which the node receives heartbeats."""
    client_port: int = 7402
    """The TCP port on which the node's etcd member serves clients."""
    peer_port: int = 7403
    """The TCP port on which the node's etcd member talks to the other members."""
    time_s: UnixTime = 0.0
    """The wall time of the machine, in seconds since 1970. 0.0 means that its clock is not checked."""


class NodeCredentials(Value, frozen=True, kw_only=True):
    """The certificate that identifies a node, and the keys that all nodes share (design §8)."""

    certificate: str
    """The certificate in PEM."""
    keys: NodeKeys
    """The CAs and the keys for heartbeats and secrets. Keep them secret."""


class EnrolmentResponse(Value, frozen=True, kw_only=True):
    """The response to a successful join: the new node's number, the cluster's configuration and its credentials."""

    node: int
    """The number that the cluster has given the new node."""
    cluster: ClusterSpec
    """The cluster-wide configuration."""
    nodes: tuple[NodeSpec, ...]
    """The nodes of the cluster, with the addresses and keys that the new node needs to reach them."""
    credentials: NodeCredentials
    """The new node's certificate, and the shared keys."""


class TokenRecord(Value, frozen=True, kw_only=True):
    """The record of a join token, stored under the hash of the token's secret.

    `used_by` is the hash of the joining machine's public key. If the response is lost, that machine can reuse the token
    and gets the same node number.
    """

    created_at: str
    expires_s: int
    use: Literal["node", "witness"] = "node"
    """What a machine becomes with the token."""
    author: str = ""
    used_by: str = ""
    used_at: str = ""
    node: int = 0
    revoked_by: str = ""
    revoked_at: str = ""
    """The time at which the token was revoked, so that no machine can join with it. Empty if it was not revoked."""
    keys_number: int = 0
    """The generation of the cluster's shared keys when the token was created."""
    credential: str = ""
    """The author's password or certificate. An unused token is valid only as long as that is. Empty if root created
    the token on a node."""


class AuditRecord(Value, frozen=True, kw_only=True):
    """The audit log entry of one change: who made it, when and why. It is committed with the change."""

    at: TimestampOrEmpty
    """When the change was made. Empty if the record is damaged."""
    author: str
    """Who made the change."""
    verb: str
    """What was done, such as `create`, `set` or `move`. New versions add verbs."""
    kind: str
    """The kind of the changed object, such as `group` or `fence_device`."""
    object_id: str
    """The id of the changed object. For a node, this is its number."""
    object_name: str = ""
    """The name that the object had at that time. If several changes were made as one, their title."""
    reason: str = ""
    """The reason that `author` gave. Empty if there is none."""
    detail: str = ""
    """More about the change, as text. Often empty."""
    operation: str = ""
    """The ID of the move or drain that the change started, which a client can wait for."""
    left: int = 0
    """The number of the node that the group leaves, if the change moves a group. Otherwise 0."""
    objects: tuple[str, ...] = ()
    """The names of all objects, if several changes were made as one."""
