"""Digests that identify the known-good configurations of a resource.

A configuration is known-good once the resource has been online with it. Until then the resource is on *probation*: its
failure does not move the rest of its group. The health check settings have a separate digest.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from typing import Final

from quorate.model.base import Value, encode
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.node_overrides import without_overrides
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import ResourceSpec

MAX_KNOWN_GOOD_DIGESTS: Final = 4
"""How many known-good configuration digests are kept per resource, so that a reverted change needs no new probation."""


class _DigestInput(Value, frozen=True, kw_only=True):
    type: str
    properties: tuple[tuple[str, PropertyValue], ...]
    secrets: tuple[tuple[str, str], ...] = ()
    """The secrets, each with the id of the change that set it. A secret that is only encrypted again counts as
    unchanged."""


def settings_digest(spec: ResourceSpec) -> str:
    """Return a digest of a resource's type, properties and secrets.

    If the resource has per-node property overrides, append a colon and a second digest that includes them.
    """
    secrets = tuple(sorted((name, secret.set_by) for name, secret in spec.secrets.items()))
    general = without_overrides(spec.stored_properties)
    digest = _digest(encode(_DigestInput(type=spec.type, properties=tuple(sorted(general.items())), secrets=secrets)))
    return (
        digest
        if general == spec.stored_properties
        else f"{digest}:{_digest(encode(sorted(spec.stored_properties.items())))}"
    )


def is_known_good_digest(digest: str, proven: Iterable[str]) -> bool:
    """Return True if a resource's configuration `digest` is among the known-good digests in `proven`.

    Per-node overrides are ignored: a bad override affects only one node, so it must not prevent a failover.
    """
    return any(one.partition(":")[0] == digest.partition(":")[0] for one in proven)


def health_check_digest(spec: ResourceSpec) -> str:
    """Return a digest of the resource's health check target, user and timeout, or "" if it has no check."""
    settings = (spec.health_check, spec.health_check_user, str(spec.health_check_timeout_ms))
    return _digest("\0".join(settings).encode()) if spec.health_check else ""


def combined_digest(digests: Mapping[str, str]) -> str:
    """Combine the settings digests of several resources, keyed by resource id, into one digest."""
    return _digest(encode(sorted((strip_instance_suffix(resource), digest) for resource, digest in digests.items())))


def _digest(content: bytes) -> str:
    return hashlib.blake2s(content, digest_size=8).hexdigest()
