"""Serialize the claim, which records the node that holds the tie-breaker disk or directory, as one sector.

The sector is overwritten in place, which is not atomic on all storage. So a reader that finds a wrong checksum must
retry before it treats the sector as corrupt.
"""

from __future__ import annotations

import hashlib
import json
from typing import Final

from quorate.ports.quorum_storage import RaftPosition, StorageClaim

CLAIM_BLOCK_BYTES: Final = 512
_DIGEST_BYTES: Final = 16
_VERSION: Final = 1


class CorruptClaimBlock(Exception):
    """Raised if the block that records the holder of the quorum storage is corrupt or has an unknown version."""


def encode(claim: StorageClaim, *, yielded: bool) -> bytes:
    """Serialize the record of the quorum storage's holder as one disk sector. Raises ValueError if too large."""
    body = json.dumps(
        [
            *(_VERSION, claim.cluster, claim.node, claim.start, claim.renewal),
            *(claim.progress.term, claim.progress.index, int(yielded)),
        ]
    ).encode()
    room = CLAIM_BLOCK_BYTES - _DIGEST_BYTES
    if len(body) > room:
        raise ValueError("the claim is too large for one block")
    body = body.ljust(room)
    return body + _digest(body)


def decode(block: bytes) -> tuple[StorageClaim, bool] | None:
    """Parse the sector that records which node holds the quorum storage. Return (record, is_released).

    Return None if the sector was never written. May raise CorruptClaimBlock.
    """
    if not block.strip(b"\0"):
        return None
    body, digest = block[: CLAIM_BLOCK_BYTES - _DIGEST_BYTES], block[CLAIM_BLOCK_BYTES - _DIGEST_BYTES :]
    if len(block) != CLAIM_BLOCK_BYTES or digest != _digest(body):
        raise CorruptClaimBlock("the claim record is damaged: its checksum is wrong")
    try:
        version, cluster, node, start, renewal, term, index, yielded = json.loads(body)
        claim = StorageClaim(str(cluster), int(node), str(start), int(renewal), RaftPosition(int(term), int(index)))
    except (ValueError, TypeError, ArithmeticError, RecursionError) as problem:
        raise CorruptClaimBlock(f"the claim record is damaged: {problem}") from problem
    if version != _VERSION:
        raise CorruptClaimBlock(f"the claim record has the unknown version {version}")
    return claim, bool(yielded)


def _digest(body: bytes) -> bytes:
    return hashlib.sha256(body).digest()[:_DIGEST_BYTES]
