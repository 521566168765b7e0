"""The part of every list of objects that the completion of a shell needs."""

from __future__ import annotations

from quorate.model.base import Value


class Named(Value, frozen=True, kw_only=True):
    """Any object of the cluster."""

    name: str


class Names(Value, frozen=True, kw_only=True):
    """Any list of objects. An answer has one of these fields."""

    nodes: tuple[Named, ...] = ()
    groups: tuple[Named, ...] = ()
    resources: tuple[Named, ...] = ()
    networks: tuple[Named, ...] = ()
    devices: tuple[Named, ...] = ()
    receivers: tuple[Named, ...] = ()
    types: tuple[str, ...] = ()

    def all(self) -> list[str]:
        """Return the names in the list."""
        found = (*self.nodes, *self.groups, *self.resources, *self.networks, *self.devices, *self.receivers)
        return [*(one.name for one in found), *self.types]
