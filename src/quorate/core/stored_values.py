"""Decide in which record the values of a resource type are stored (decision 0226).

Each resource has a record of its own, which programs cannot access. Release 2 knows only the keys of the group. So the
values stay there until the functional level is raised, and each one migrates on its next write.
"""

from __future__ import annotations

from typing import Final

from quorate.model.resources.group_data import GroupData, StoredValue

OWN_RECORD_LEVEL: Final = 3
"""The functional level from which each resource has a record of its own."""
FORMER_PREFIXES: Final = ("job-runs/", "replicas/")
"""The keys of a group under which the built-in types of release 2 store their values. Programs cannot use them."""


def find_value(own: GroupData, of_group: GroupData, name: str, level: int) -> StoredValue | None:
    """Return a value of a resource type. `own` is the record of the resource, and `level` the functional level."""
    is_in_group = not own.version and (level < OWN_RECORD_LEVEL or name.startswith(FORMER_PREFIXES))
    return (of_group if is_in_group else own).keys.get(name)


def is_former_name(name: str, resource: str) -> bool:
    """Return True if a built-in type of release 2 stores a value of this resource under this name."""
    return name in {prefix + resource for prefix in FORMER_PREFIXES}
