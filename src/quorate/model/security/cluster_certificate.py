"""The TLS certificate that all nodes present at the cluster's virtual IP."""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value, field
from quorate.model.security.secret import Secret

CERTIFICATE_ASSOCIATED_DATA: Final = "cluster/certificate"
"""Associated data for encrypting the private key, so that it cannot be decrypted for another purpose."""


class ClusterCertificate(Value, frozen=True, kw_only=True):
    """The TLS certificate for the cluster's virtual IP, with its encrypted private key."""

    certificate: str
    """The certificate and the intermediate certificates, as PEM."""
    key: Secret
    public_key: str
    """SHA-256 of the public key, which client contexts pin to recognize the cluster."""
    names: tuple[str, ...]
    """The addresses and DNS names for which the certificate was issued or verified."""
    expires_s: float
    keys_number: int
    """The generation of the shared keys when the private key was created or imported. Nodes evicted later know it."""
    is_custom: bool = field(default=False, name="from_site")
    """True if an administrator supplied the certificate, False if the cluster issued it."""
