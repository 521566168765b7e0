"""Encode and decode join tokens, with which a new node finds and joins its cluster (design §8).

A token is a base32 string of a version, API endpoints, the CA's fingerprint, a 128-bit secret, the expiry time and a
checksum. The checksum only detects typos. The cluster validates a token by looking up the hash of the secret in its
database.
"""

from __future__ import annotations

import base64
import hashlib
import ipaddress
import struct
import zlib
from typing import Final

from quorate.model.base import LocalValue

TOKEN_FORMAT_VERSION: Final = 1
SECRET_BYTES: Final = 16
FINGERPRINT_BYTES: Final = 32
MAX_ENDPOINTS: Final = 16
"""Maximum number of endpoints in a token. One reachable endpoint is enough, and a token must fit on one line."""


class BadToken(ValueError):
    """Raised if a string is not a join token. The message says why."""


class JoinToken(LocalValue):
    """A decoded join token.

    `expires_s` is a Unix timestamp, used only in messages: the cluster decides whether the token has expired.
    """

    endpoints: tuple[tuple[str, int], ...]
    fingerprint: bytes
    secret: bytes
    expires_s: int


def secret_hash(secret: bytes) -> str:
    """Return the SHA-256 of a token's secret. The cluster looks up tokens by this hash."""
    return hashlib.sha256(b"quorate join token\0" + secret).hexdigest()


def encode_token(token: JoinToken) -> str:
    """Encode a token as a base32 string."""
    if len(token.secret) != SECRET_BYTES or len(token.fingerprint) != FINGERPRINT_BYTES:
        raise ValueError("secret or fingerprint of the wrong length")
    endpoints = token.endpoints[:MAX_ENDPOINTS]
    parts = [struct.pack("!BB", TOKEN_FORMAT_VERSION, len(endpoints))]
    for host, port in endpoints:
        packed = ipaddress.ip_address(host).packed
        parts.append(struct.pack("!B", len(packed)) + packed + struct.pack("!H", port))
    parts += [token.fingerprint, token.secret, struct.pack("!Q", token.expires_s)]
    body = b"".join(parts)
    return base64.b32encode(body + struct.pack("!I", zlib.crc32(body))).decode().rstrip("=").lower()


def decode_token(token_text: str) -> JoinToken:
    """Parse a token string. May raise BadToken."""
    text = "".join(token_text.split()).upper()
    try:
        raw = base64.b32decode(text + "=" * (-len(text) % 8))
    except ValueError as problem:  # characters beyond ASCII do not raise binascii.Error
        raise BadToken("it has wrong characters or a wrong length") from problem
    if len(raw) < 6:
        raise BadToken("it is too short")
    body, checksum = raw[:-4], raw[-4:]
    if struct.pack("!I", zlib.crc32(body)) != checksum:
        raise BadToken("it is incomplete or has a typing error: its checksum does not match")
    if body[0] != TOKEN_FORMAT_VERSION:
        raise BadToken(f"it has version {body[0]}, but this release reads version {TOKEN_FORMAT_VERSION}")
    try:
        return _parse(body)
    except (struct.error, ValueError, IndexError) as problem:
        raise BadToken("its content has the wrong length") from problem


def _parse(body: bytes) -> JoinToken:
    at = 2
    endpoints: list[tuple[str, int]] = []
    for _ in range(body[1]):
        length = body[at]
        host = ipaddress.ip_address(body[at + 1 : at + 1 + length])
        (port,) = struct.unpack_from("!H", body, at + 1 + length)
        endpoints.append((str(host), port))
        at += 3 + length
    fingerprint = body[at : at + FINGERPRINT_BYTES]
    at += FINGERPRINT_BYTES
    secret = body[at : at + SECRET_BYTES]
    (expires_s,) = struct.unpack_from("!Q", body, at + SECRET_BYTES)
    if at + SECRET_BYTES + 8 != len(body):
        raise ValueError("length")
    return JoinToken(tuple(endpoints), fingerprint, secret, expires_s)
