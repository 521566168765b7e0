"""Refuse new values of a resource that would leak a password, open a database, or let nodes run different code.

A stored value stays valid, so that its resource can still be started, changed and restored.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, error, quote_name
from quorate.model.resources.database_jobs import POSTGRESQL_TYPE
from quorate.model.resources.node_overrides import override_property_name
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest
from quorate.model.resources.workload import ResourceSpec
from quorate.model.security.secret_rule import passwords_in_text

_SECRET_PLACES: Final = {
    "secret_environment": ("environment", "command_line", "command", "options"),
    "password": ("options",),
}
"""Secret properties, each with the ordinary ones whose passwords it can take. Other passwords only get a warning."""
_IMAGE_WITH_VERSION: Final = re.compile(r".*:(?!latest$)[^:/]+|[0-9a-f]{12,64}")
"""A name with a tag or a digest, or an image ID."""


def unsafe_value_problems(
    view: ClusterView, manifest: Manifest, before: ResourceSpec | None, after: ResourceSpec
) -> Iterator[Problem]:
    """Yield an error for each unsafe value that `before` does not have."""
    if _takes_over_without_access(after) and not (before is not None and _takes_over_without_access(before)):
        yield error("take_over_without_access", where="properties.access")
    for key, value in after.properties.items():
        name, where = override_property_name(key), f"properties.{key}"
        old = set(_texts(before.properties.get(key) if before is not None else None))
        new = [text for text in _texts(value) if text not in old]
        if (after.type, name) == ("container", "image") and new and not _IMAGE_WITH_VERSION.fullmatch(new[0]):
            yield error("image_without_version", where=where, image=quote_name(new[0]))
        if (place := _secret_place(manifest, name)) and any(any(passwords_in_text(text)) for text in new):
            yield error(
                "password_in_value", where=where, property=name, resource=view.resource_name(after), secret=place
            )


def _takes_over_without_access(spec: ResourceSpec) -> bool:
    return spec.type == POSTGRESQL_TYPE and bool(spec.properties.get("take_over")) and "access" not in spec.properties


def _texts(value: PropertyValue) -> list[str]:
    return [one for one in (value if isinstance(value, list) else [value]) if isinstance(one, str)]


def _secret_place(manifest: Manifest, name: str) -> str:
    """Return the secret property that can take a password of the property `name`; "" if there is none."""
    if (own := manifest.find(name)) is not None and own.may_be_secret:
        return name
    places = (manifest.find(place) for place, names in _SECRET_PLACES.items() if name in names)
    return next((one.name for one in places if one is not None and one.secret), "")
