"""Digests of the settings with which a resource has passed its probation (decision 0091).

A resource's failure may move other resources only after it has been online with its current configuration. The status
records in `model.resources.workload` list the digests with which it was online. A health check has its own probation
(decision 0214).
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from typing import Final

from quorate.model.base import Value, encode
from quorate.model.resources.clones import stored_id
from quorate.model.resources.node_values import general_values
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

    These settings decide if the resource can work at all. Node values get a second digest, after a colon.
    """
    secrets = tuple(sorted((name, secret.set_by) for name, secret in spec.secrets.items()))
    general = general_values(spec.properties)
    digest = _digest(encode(_DigestInput(type=spec.type, properties=tuple(sorted(general.items())), secrets=secrets)))
    return digest if general == spec.properties else f"{digest}:{_digest(encode(sorted(spec.properties.items())))}"


def is_proven(digest: str, proven: Iterable[str]) -> bool:
    """Return True if a resource has been online with these settings, apart from its node values.

    A wrong node value is a fault of one node, so it must not prevent a failover.
    """
    return any(one.partition(":")[0] == digest.partition(":")[0] for one in proven)


def check_id_of(spec: ResourceSpec) -> str:
    """Return the digest of the settings that decide if the resource's health check can pass; empty without a check."""
    settings = (spec.health_check, spec.health_check_user, str(spec.health_check_timeout_ms))
    return _digest("\0".join(settings).encode()) if spec.health_check else ""


def group_digest_of(digests: Mapping[str, str]) -> str:
    """Return one digest for several resources, which are given by their ids and digests."""
    return _digest(encode(sorted((stored_id(resource), digest) for resource, digest in digests.items())))


def _digest(content: bytes) -> str:
    return hashlib.blake2s(content, digest_size=8).hexdigest()
