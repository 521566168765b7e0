"""Check which properties of a resource can be stored as secrets."""

from __future__ import annotations

from collections.abc import Iterable

from quorate.model.problems import Problem, error
from quorate.model.resources.resource_type import Manifest


def non_secret_property_problems(manifest: Manifest, given_as_secret: Iterable[str]) -> list[Problem]:
    """Return a problem for each property that was given as a secret, but that the type stores as plaintext.

    Refuse such a request before other validation, whose messages could echo the value.
    """
    secrets = ", ".join(one.name for one in manifest.properties if one.secret) or "none"
    clear = dict.fromkeys(found.name for found in map(manifest.find, given_as_secret) if found and not found.secret)
    kind = manifest.name
    return [
        error("property_not_secret", where=f"properties.{name}", property=name, type=kind, secrets=secrets)
        for name in clear
    ]
