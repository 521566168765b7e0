"""API list responses reduced to object names, for shell completion."""

from __future__ import annotations

from collections import Counter

from quorate.model.base import Value
from quorate.model.resources.names import full_name


class NamedObject(Value, frozen=True, kw_only=True):
    """Any cluster object, reduced to its name."""

    name: str


class NamedResource(Value, frozen=True, kw_only=True):
    """A resource, reduced to its name and group."""

    name: str
    group: str


class NameList(Value, frozen=True, kw_only=True):
    """A list response of the API, reduced to names for shell completion. Only one field is set."""

    nodes: tuple[NamedObject, ...] = ()
    groups: tuple[NamedObject, ...] = ()
    resources: tuple[NamedResource, ...] = ()
    networks: tuple[NamedObject, ...] = ()
    devices: tuple[NamedObject, ...] = ()
    receivers: tuple[NamedObject, ...] = ()
    checks: tuple[NamedObject, ...] = ()
    types: tuple[str, ...] = ()

    def all(self) -> list[str]:
        """Return the names in the list. A resource with a unique name is also listed without its group."""
        found = (*self.nodes, *self.groups, *self.networks, *self.devices, *self.receivers, *self.checks)
        counts = Counter(one.name.casefold() for one in self.resources)
        resources = [full_name(one.group, one.name) for one in self.resources]
        resources += [one.name for one in self.resources if counts[one.name.casefold()] == 1]
        return [*(one.name for one in found), *resources, *self.types]
