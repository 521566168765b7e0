"""Defines the request and the answer with which a machine becomes a node of an existing cluster (design §8).

`control.nodes.join` checks the request, which arrives as `POST /v1/join`. A new node is not admitted yet:
`core.authority` decides when a node may take part.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.nodes import ClusterSpec, NodeSpec
from quorate.model.shared_keys import NodeKeys

ADD_EVICT_DELAY: Final = "add_evict_delay"
"""The code of the refusal because a node was evicted a moment ago. This refusal ends by itself, so a machine that joins
waits and asks again."""


class EnrolmentRequest(Value, frozen=True, kw_only=True):
    """The request of a machine to become a node."""

    secret: str
    """The secret of the token, in hexadecimal."""
    name: str
    networks: dict[str, str]
    """The address with prefix length (`10.77.1.2/24`) on each network, by the name of the network."""
    certificate_request: str
    version: str
    addresses: tuple[str, ...] = ()
    """All addresses of the machine with their prefix lengths. The cluster looks here if `networks` lacks one of its."""
    release: int = 1
    lowest_release: int = 1
    """The oldest release with which the software of the machine can work."""
    etcd: str = ""
    """The version of the machine's etcd; empty if it has none."""
    api_port: int = 7400
    heartbeat_port: int = 7401
    client_port: int = 7402
    peer_port: int = 7403
    time_s: float = 0.0
    """The wall time of the machine, in seconds since 1970. 0.0 means that its clock is not checked."""


class Credentials(Value, frozen=True, kw_only=True):
    """The certificate that identifies a node, and the keys that all nodes share (design §8)."""

    certificate: str
    """The certificate in PEM."""
    keys: NodeKeys


class EnrolmentAnswer(Value, frozen=True, kw_only=True):
    """The answer to a machine that has become node `node`.

    If the machine repeats its request, it gets the same node number.
    """

    node: int
    cluster: ClusterSpec
    nodes: tuple[NodeSpec, ...]
    credentials: Credentials


class TokenRecord(Value, frozen=True, kw_only=True):
    """The record of a join token, which is stored under the hash of the token's secret.

    `used_by` is the hash of the public key that used the token. If the answer to a machine was lost, the same machine
    can repeat its request and gets the same node number.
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
    """The number of the shared keys when the token was made. Records of older releases do not have this number, and it
    is then 0."""
    credential: str = ""
    """The password or certificate of the author. An unused token counts only as long as this does. Empty if root has
    made the token on a node, and in records of older releases."""


class AuditRecord(Value, frozen=True, kw_only=True):
    """The record of one change: who made it, when and why.

    The record is written in the same transaction as the change.
    """

    at: str
    author: str
    verb: str
    kind: str
    object_id: str
    object_name: str = ""
    reason: str = ""
    detail: str = ""
    operation: str = ""
    """The id of the move or drain that the change has begun. A client can wait for its end later."""
    left: int = 0
    """The node that the group leaves, if the change moves a group."""
    objects: tuple[str, ...] = ()
    """The names of all objects, if several changes were made as one."""
