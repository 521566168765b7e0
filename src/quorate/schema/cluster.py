"""API requests and responses for the cluster as a whole."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.nodes import EvictedNode
from quorate.model.formats import TimestampOrEmpty
from quorate.model.security.shared_keys import NodeKeys
from quorate.schema.objects import Freshness


class DestroyRequest(Value, frozen=True, kw_only=True):
    """The request to destroy the cluster."""

    force: bool = False
    """Must be true, to confirm that the cluster should really be destroyed."""


class CustomCertificate(Value, frozen=True, kw_only=True):
    """The request to serve a custom TLS certificate at the cluster's virtual IP. Both fields are in PEM format."""

    certificate: str
    """The certificate, followed by the intermediate certificates."""
    key: str
    """The private key of the certificate. It is never shown again."""


class ClusterCertificateView(Value, frozen=True, kw_only=True):
    """The TLS certificate that clients see at the cluster's virtual IP."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    names: tuple[str, ...] = ()
    """The addresses and DNS names of the cluster. Empty if the cluster has no address of its own."""
    certificate: str = ""
    """The certificate in PEM format. Empty if the cluster has none, or is still issuing it."""
    expires_at: TimestampOrEmpty = ""
    """When the certificate expires. Empty if there is none."""
    is_custom: bool = False
    """True if an administrator provided the certificate."""


class KeysResponse(Value, frozen=True, kw_only=True):
    """The response to a machine that requests the cluster's shared keys.

    A current node gets the keys. An evicted node gets the record of its eviction instead.
    """

    held: NodeKeys | None = None
    """The shared keys, if the machine is a node of the cluster."""
    evicted: EvictedNode | None = None
    """The record of the machine's eviction, if the machine was a node and has been evicted."""
