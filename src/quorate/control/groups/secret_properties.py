"""Check which properties of a resource can be stored as secrets."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from quorate.core.cluster_view import ClusterView
from quorate.core.membership.versions import functional_level
from quorate.model.problems import Problem, error
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest, secret_values

MORE_SECRETS_LEVEL: Final = 3
"""Below this functional level, a node may ignore the password of a file system, and most secrets of OCF agents."""


def secret_problems(
    view: ClusterView, manifest: Manifest, given: Mapping[str, PropertyValue], given_as_secret: Iterable[str]
) -> list[Problem]:
    """Return a problem for each secret that would be stored as plaintext, or that an older node would ignore.

    Refuse such a request before other validation, whose messages can echo a value that is not marked secret.
    """
    secrets = ", ".join(one.name for one in manifest.properties if one.secret) or "none"
    clear = dict.fromkeys(found.name for found in map(manifest.find, given_as_secret) if found and not found.secret)
    kind = manifest.name
    problems = [
        error("property_not_secret", where=f"properties.{name}", property=name, type=kind, secrets=secrets)
        for name in clear
    ]
    if functional_level(view) < MORE_SECRETS_LEVEL:
        newer = {one.name for one in manifest.properties if one.may_be_secret and "passw" not in one.name.lower()}
        problems += [
            error("secret_needs_level", where=f"properties.{name}", property=name, level=MORE_SECRETS_LEVEL)
            for name, value in secret_values(manifest, given).items()
            if value is not None and (name in newer or manifest.name == "file_system")
        ]
    return problems
