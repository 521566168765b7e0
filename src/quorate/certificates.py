"""Parse DER certificates with the `cryptography` library.

The library is imported lazily, because the slow import would delay the daemon's first lease renewal. Call
`preload_cryptography` in a thread, so that the import does not block an event loop later.
"""

from __future__ import annotations

import datetime as dt
import importlib
import ipaddress
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from quorate.model.resources.properties import AnyIpAddress

TIME_FORMAT: Final = "%Y-%m-%dT%H:%M:%SZ"
"""Display format for UTC times, which sorts chronologically."""


class Certificate(NamedTuple):
    """The public key hash, validity period (UTC) and subject alternative names of an X.509 certificate."""

    key_hash: str
    """The SHA-256 of the public key, in hexadecimal."""
    begins_at: dt.datetime
    expires_at: dt.datetime
    addresses: frozenset[AnyIpAddress]
    names: frozenset[str]
    """The DNS names, in lower case."""

    @property
    def validity_period(self) -> tuple[str, str]:
        """The validity period (not before, not after), in `TIME_FORMAT`."""
        return self.begins_at.strftime(TIME_FORMAT), self.expires_at.strftime(TIME_FORMAT)

    def is_valid_for(self, address_or_name: str) -> bool:
        """Return True if the certificate has this address or DNS name, or a wildcard for the name."""
        try:
            return ipaddress.ip_address(address_or_name) in self.addresses
        except ValueError:
            name = address_or_name.lower()
            return not self.names.isdisjoint((name, f"*.{name.partition('.')[2]}"))


def preload_cryptography() -> None:
    """Import `cryptography.x509` now, so that no later call waits for the slow import."""
    importlib.import_module("cryptography.x509")


def parse_certificate(content: bytes) -> Certificate:
    """Parse a DER certificate without verifying its signature. Raises ValueError if it is malformed."""
    import hashlib

    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

    try:
        read = x509.load_der_x509_certificate(content)
        key = read.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        lists = [one.value for one in read.extensions if isinstance(one.value, x509.SubjectAlternativeName)]
        places = [place for one in lists for place in one]
        return Certificate(
            key_hash=hashlib.sha256(key).hexdigest(),
            begins_at=read.not_valid_before_utc,
            expires_at=read.not_valid_after_utc,
            addresses=frozenset(
                ipaddress.ip_address(str(one.value)) for one in places if isinstance(one, x509.IPAddress)
            ),
            names=frozenset(one.value.lower() for one in places if isinstance(one, x509.DNSName)),
        )
    except Exception as problem:  # the library raises many exception types, and the input is untrusted
        raise ValueError(f"this is not a valid certificate: {problem}") from problem
