"""Issue a node's certificate, which is valid for all addresses and names of the node, and say when to renew it."""

from __future__ import annotations

import datetime as dt
import ssl
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Final

from quorate.certificates import Certificate, parse_certificate
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.text.formatting import pluralize

if TYPE_CHECKING:
    from quorate.adapters.pki import CertificateAndKey

LOOPBACK_NAMES: Final = ("127.0.0.1", "localhost")
RENEW_BEFORE_EXPIRY_DAYS: Final = 60


def certificate_names(node: NodeSpec) -> tuple[str, ...]:
    """Return all addresses and names of the node. The node's certificate must be valid for each of them."""
    return (node.fabric_address, *node.addresses.values(), *LOOPBACK_NAMES, node.name)


def issue_node_certificate(ca: CertificateAndKey, request: bytes, node: NodeSpec) -> bytes:
    """Return a new certificate for the node, signed by `ca`."""
    from quorate.adapters import pki

    return pki.issue_node_certificate(ca, request, node.name, certificate_names(node))


def parse_pem(text: str) -> Certificate:
    """Return the fields of a certificate in PEM. May raise ValueError."""
    return parse_certificate(ssl.PEM_cert_to_DER_cert(text))


def renewal_reason(certificate: Path, names: Iterable[str], now: dt.datetime) -> str:
    """Return why a certificate must be renewed, or "" if it need not be.

    `names` are the node's addresses and names, which the certificate must cover. Raises OSError or ValueError if the
    file cannot be read.
    """
    read = parse_pem(certificate.read_text())
    days = (read.expires_at - now).days
    if days < RENEW_BEFORE_EXPIRY_DAYS:
        return f"it expires in {pluralize(days, 'day')}" if days >= 0 else "it has expired"
    missing = sorted(address_or_name for address_or_name in set(names) - {""} if not read.is_valid_for(address_or_name))
    return f"it is not valid for {', '.join(missing)}" if missing else ""
