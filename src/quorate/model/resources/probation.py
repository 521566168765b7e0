"""Identifies the settings with which a resource has passed its probation (decision 0091).

A resource must have been online with its present configuration before its failure may move other resources. This module
calculates the digest of these settings. The facts in `model.resources.workload` contain the digests with which a
resource was online. A health check has a probation of its own (decision 0214).
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Final

from quorate.model.base import Value, encode
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import ResourceSpec

DIGESTS_KEPT: Final = 4
"""The number of proven digests that are kept for a resource. So a change that is reverted needs no new probation."""


class _DigestInput(Value, frozen=True, kw_only=True):
    type: str
    properties: tuple[tuple[str, PropertyValue], ...]
    secrets: tuple[tuple[str, str], ...] = ()
    """The secrets, each with the id of the change that set it. A secret that is only encrypted again counts as
    unchanged."""


def digest_of(spec: ResourceSpec) -> str:
    """Return the digest of the resource's type and private properties.

    These settings decide if the resource can work at all.
    """
    secrets = tuple(sorted((name, secret.set_by) for name, secret in spec.secrets.items()))
    digest_input = _DigestInput(type=spec.type, properties=tuple(sorted(spec.properties.items())), secrets=secrets)
    return _digest(encode(digest_input))


def check_id_of(spec: ResourceSpec) -> str:
    """Return the digest of the settings that decide if the resource's health check can pass; empty without a check."""
    settings = (spec.health_check, spec.health_check_user, str(spec.health_check_timeout_ms))
    return _digest("\0".join(settings).encode()) if spec.health_check else ""


def group_digest_of(digests: Mapping[str, str]) -> str:
    """Return one digest for several resources, which are given by their ids and digests."""
    return _digest(encode(sorted(digests.items())))


def _digest(content: bytes) -> str:
    return hashlib.blake2s(content, digest_size=8).hexdigest()
