"""The API that issues TLS credentials, with which the replicas of a resource authenticate each other.

Each resource has its own CA. The certificates grant access to nothing else, so the resource type may
give them to an unprivileged server. The resource type never gets the CA's private key.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Protocol

from quorate.sdk.facilities import FacilityError


class NoCredentials(FacilityError):
    """Raised if no TLS credentials can be issued, because this node cannot read the cluster's keys."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Credentials:
    """The mutual TLS credentials of one replica of a replicated resource. Certificates, keys and CRLs are in PEM."""

    authorities: str
    """The CA certificates that the replica must trust. There are several during a key rotation."""
    issuers: tuple[str, ...]
    """The common name of each of these CAs. Close connections whose certificate has another issuer."""
    revocation_lists: str
    """An empty CRL for each CA, for servers that require CRLs."""
    certificate: str
    """The replica's server and client certificate. It contains no address and never expires."""
    key: str = field(repr=False)
    """The certificate's private key. Only the user that runs the server may read it."""
    passwords: tuple[str, ...] = field(repr=False)
    """A random password for each CA, the same on all nodes. A server requires the first; a client tries them all."""


class Authority(Protocol):
    """Issues the TLS credentials of this node's replica of a resource, without contacting etcd or another node."""

    async def credentials(self, common_name: str) -> Credentials:
        """Return this replica's current credentials, issued for `common_name`. May raise NoCredentials.

        The result changes only when the cluster rotates its keys, for example after an eviction. The call is cheap, so
        poll every second. If the result has changed, rewrite the files and reload the server.
        """
        ...
