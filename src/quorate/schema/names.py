"""The part of every list of objects that the completion of a shell needs."""

from __future__ import annotations

from collections import Counter

from quorate.model.base import Value
from quorate.model.resources.names import full_name


class Named(Value, frozen=True, kw_only=True):
    """Any object of the cluster."""

    name: str


class Member(Value, frozen=True, kw_only=True):
    """A resource."""

    name: str
    group: str


class Names(Value, frozen=True, kw_only=True):
    """Any list of objects. An answer has one of these fields."""

    nodes: tuple[Named, ...] = ()
    groups: tuple[Named, ...] = ()
    resources: tuple[Member, ...] = ()
    networks: tuple[Named, ...] = ()
    devices: tuple[Named, ...] = ()
    receivers: tuple[Named, ...] = ()
    types: tuple[str, ...] = ()

    def all(self) -> list[str]:
        """Return the names in the list. A resource is also named without its group, if no other one has its name."""
        found = (*self.nodes, *self.groups, *self.networks, *self.devices, *self.receivers)
        counts = Counter(one.name.casefold() for one in self.resources)
        resources = [full_name(one.group, one.name) for one in self.resources]
        resources += [one.name for one in self.resources if counts[one.name.casefold()] == 1]
        return [*(one.name for one in found), *resources, *self.types]
