"""Let a joining machine, which has no heartbeat key yet, test whether it can reach a node's heartbeat port.

The node issues a *permit*: a nonce and its MAC under the heartbeat key. The machine sends the permit and a payload, and
the node echoes only the payload. A reply is shorter than its request and is never a valid request, which rules out
amplification attacks and loops. Rotating the heartbeat keys invalidates the permit.
"""

from __future__ import annotations

from _blake2 import blake2s
from _operator import _compare_digest as same_in_constant_time
from collections.abc import Iterable
from typing import Final

MAGIC: Final = b"QP"
MAC_KEY_BYTES: Final = 32
NONCE_BYTES: Final = 16
MAC_BYTES: Final = 16
PERMIT_BYTES: Final = len(MAGIC) + NONCE_BYTES + MAC_BYTES
ECHO_PAYLOAD_BYTES: Final = 21


def create_permit(random: bytes, key: bytes) -> bytes:
    """Create a permit that lets a joining machine probe the heartbeat port. `random` is the nonce."""
    return MAGIC + random + _mac(random, key)


def build_probe_reply(datagram: bytes, keys: Iterable[bytes]) -> bytes:
    """Return the payload to echo for a connectivity probe, or b"" if the probe is not authenticated."""
    if datagram[: len(MAGIC)] != MAGIC or len(datagram) < PERMIT_BYTES + ECHO_PAYLOAD_BYTES:
        return b""
    random, mac = datagram[len(MAGIC) : len(MAGIC) + NONCE_BYTES], datagram[len(MAGIC) + NONCE_BYTES : PERMIT_BYTES]
    if not any(same_in_constant_time(mac, _mac(random, key)) for key in keys):
        return b""
    return datagram[PERMIT_BYTES : PERMIT_BYTES + ECHO_PAYLOAD_BYTES]


def _mac(random: bytes, key: bytes) -> bytes:
    return blake2s(random, key=key, digest_size=MAC_BYTES, person=b"quorateP").digest()
