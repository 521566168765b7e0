"""Read the few fields of a certificate that the service needs (X.509, RFC 5280, section 4; DER, ITU-T X.690).

The library that signs certificates could also read them, but it would take 10 MB of the service's memory. All functions
of this module expect certificates in the form DER.
"""

from __future__ import annotations

import hashlib
import ipaddress
from typing import Final

TIME_FORMAT: Final = "%Y-%m-%dT%H:%M:%SZ"
"""The format of times in UTC for people. A later time is a greater text."""

_SEQUENCE: Final = 0x30
_VERSION: Final = 0xA0
_VALIDITY, _PUBLIC_KEY = 3, 5
"""The positions of two fields in the list: serial number, signature algorithm, issuer, validity, subject, public key.
"""
_SHORT_TIME: Final = 0x17
_DNS_NAME, _IP_ADDRESS = 0x82, 0x87


def public_key_hash(certificate: bytes) -> str:
    """Return the SHA-256 of a certificate's public key in hexadecimal. Raises ValueError if it is not a certificate."""
    _, begin, _, end = _field(certificate, _PUBLIC_KEY)
    return hashlib.sha256(certificate[begin:end]).hexdigest()


def end_of_validity(certificate: bytes) -> str:
    """Return when a certificate expires, as YYYYMMDDhhmmssZ. Raises ValueError if the bytes are not a certificate."""
    _, _, begin, _ = _field(certificate, _VALIDITY)
    _, _, begin = _element(certificate, begin)
    return _time(certificate, begin)


def start_of_validity(certificate: bytes) -> str:
    """Return from when a certificate is valid, as YYYYMMDDhhmmssZ. Raises ValueError like `end_of_validity`."""
    _, _, begin, _ = _field(certificate, _VALIDITY)
    return _time(certificate, begin)


def period_of_validity(certificate: bytes) -> tuple[str, str]:
    """Return when a certificate begins and ends, in `TIME_FORMAT`. Raises ValueError like `end_of_validity`."""
    begin, end = (
        f"{at[:4]}-{at[4:6]}-{at[6:8]}T{at[8:10]}:{at[10:12]}:{at[12:]}"
        for at in (start_of_validity(certificate), end_of_validity(certificate))
    )
    return begin, end


def _time(certificate: bytes, at: int) -> str:
    kind, begin, end = _element(certificate, at)
    # A year before 2050 has two digits in a certificate. Later years have four digits (RFC 5280, section 4.1.2.5).
    return ("20" if kind == _SHORT_TIME else "") + certificate[begin:end].decode("ascii")


def is_valid_for(certificate: bytes, address_or_name: str) -> bool:
    """Return True if a node's own certificate is valid for an address or host name of the node.

    The function only searches the whole certificate for the bytes of the address or name. Therefore `is_valid_for` must
    not be used to check the certificate of another machine.
    """
    try:
        kind, name = _IP_ADDRESS, ipaddress.ip_address(address_or_name).packed
    except ValueError:
        kind, name = _DNS_NAME, address_or_name.encode()
    return bytes((kind, len(name))) + name in certificate


def _field(certificate: bytes, number: int) -> tuple[int, int, int, int]:
    """Return the kind of a field of the certificate, its start, the start of its content, and its end."""
    _, start, _ = _element(certificate, 0, _SEQUENCE)
    _, at, _ = _element(certificate, start, _SEQUENCE)
    kind, _, end = _element(certificate, at)
    at = end if kind == _VERSION else at
    for _ in range(number):
        _, _, at = _element(certificate, at)
    kind, start, end = _element(certificate, at, _SEQUENCE)
    return kind, at, start, end


def _element(data: bytes, at: int, expected: int | None = None) -> tuple[int, int, int]:
    """Return the kind of the DER element at position `at`, the start of its content, and its end."""
    if at + 2 > len(data):
        raise ValueError("the certificate is incomplete")
    kind, size, start = data[at], data[at + 1], at + 2
    if size & 0x80:
        count = size & 0x7F
        size = int.from_bytes(data[start : start + count])
        start += count
    if (expected is not None and kind != expected) or start + size > len(data):
        raise ValueError("this is not a certificate")
    return kind, start, start + size
