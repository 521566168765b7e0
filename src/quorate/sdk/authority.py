"""The facility with which the replicas of one resource prove who they are to each other, as a protocol.

Each resource has a certificate authority of its own (decision 0225). Its certificates open nothing else, so a type can
give them to the user that runs its server. The type never gets the key of the authority.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Protocol

from quorate.sdk.facilities import FacilityError


class NoCredentials(FacilityError):
    """Raised if this node cannot read the keys of the cluster."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Credentials:
    """What one replica needs for TLS with the other replicas. Certificates, keys and lists are PEM."""

    authorities: str
    """The authorities that the replica must accept. There are several while the cluster replaces its keys."""
    issuers: tuple[str, ...]
    """The common name of each of these authorities. End connections whose certificate has another issuer."""
    revocation_lists: str
    """An empty list of revoked certificates for each authority, for a server that demands such lists."""
    certificate: str
    """The certificate of this replica, as server and as client. It names no address, and it never expires."""
    key: str = field(repr=False)
    """The private key of the certificate. Only the user of the server may read it."""
    passwords: tuple[str, ...] = field(repr=False)
    """A random password for each authority, the same on all nodes. A server demands the first; a client tries all."""


class Authority(Protocol):
    """Gives the replica of this node its certificate. It needs neither the cluster database nor another node."""

    async def credentials(self, common_name: str) -> Credentials:
        """Return the present credentials of this replica, with this name in its certificate. Raises NoCredentials.

        The result stays equal until the cluster replaces its keys, for example after an eviction. The call is cheap. So
        ask every second, and if the result has changed, write the files again and let the server load them.
        """
        ...
