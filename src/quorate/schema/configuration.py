"""The structure of a cluster configuration file.

`wire.configuration_file` converts these classes to and from YAML.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value
from quorate.model.cluster.fault_domains import FaultDomainKind
from quorate.model.history.changes import ObjectChange
from quorate.model.problems import Problem
from quorate.model.resources.properties import PropertyValue
from quorate.schema.objects import DesiredState, Freshness

MAX_CONFIGURATION_BYTES: Final = 4 << 20

Settings = dict[str, PropertyValue]


class Entry(Value, frozen=True, kw_only=True):
    """An object in a configuration file. Settings that it omits have their defaults."""

    settings: Settings = {}
    """The built-in properties of the object's kind."""


class ResourceEntry(Entry, frozen=True, kw_only=True):
    """A resource in a configuration file."""

    type: str
    properties: Settings = {}
    """The properties that only this resource type has. `NAME@NODE` has the value for one node."""
    secrets: tuple[str, ...] = ()
    """The names of the secret properties that the resource has. The file never contains their values."""
    depends_on: str = ""
    starts_after: tuple[str, ...] = ()
    possible_owners: tuple[str, ...] = ()
    checkpoints: tuple[str, ...] = ()
    secret_checkpoints: tuple[str, ...] = ()


class GroupEntry(Entry, frozen=True, kw_only=True):
    """A group in a configuration file, with its resources by name."""

    state: DesiredState | None = None
    """The desired state. Without it, the group stays as it is, and a new group is offline."""
    depends_on: str = ""
    """The groups and group sets that the group waits for."""
    resources: dict[str, ResourceEntry] = {}


class GroupSetEntry(Entry, frozen=True, kw_only=True):
    """A group set in a configuration file."""

    groups: tuple[str, ...] = ()
    depends_on: str = ""


class FenceDeviceEntry(Entry, frozen=True, kw_only=True):
    """A fence device in a configuration file. `plugs` maps each node to its outlet or ID on the device."""

    plugs: dict[str, str] = {}
    parameters: dict[str, str] = {}
    secrets: tuple[str, ...] = ()


class AlertReceiverEntry(Entry, frozen=True, kw_only=True):
    """An alert receiver in a configuration file."""

    secrets: tuple[str, ...] = ()
    """The names of the receiver's secrets. The file never contains their values."""


class FaultDomainEntry(Value, frozen=True, kw_only=True):
    """A site, a rack or a chassis in a configuration file. One that only a node names needs no entry."""

    kind: FaultDomainKind
    parent: str = ""
    description: str = ""
    location: str = ""


class Configuration(Value, frozen=True, kw_only=True):
    """The content of a configuration file, with objects keyed by name.

    Applying the file does not change cluster, node or network settings that the file omits.
    """

    managed_by: str = ""
    """The file's `managed_by` label. Objects with this label that are not in the file are removed."""
    cluster: Settings = {}
    fault_domains: dict[str, FaultDomainEntry] = {}
    nodes: dict[str, Settings] = {}
    networks: dict[str, Settings] = {}
    checks: dict[str, Entry] = {}
    groups: dict[str, GroupEntry] = {}
    group_sets: dict[str, GroupSetEntry] = {}
    fence_devices: dict[str, FenceDeviceEntry] = {}
    alert_receivers: dict[str, AlertReceiverEntry] = {}


class ConfigurationText(Value, frozen=True, kw_only=True):
    """The configuration of the cluster as the text of a file."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    text: str
    """The file in YAML. It has the names of secrets, but not their values."""


class ConfigurationRequest(Value, frozen=True, kw_only=True):
    """The request to compare the cluster with a configuration file, or to apply the file."""

    text: str
    """The text of the file."""
    secrets: dict[str, dict[str, tuple[str, ...]]] = {}
    """The lines of each secret, by the name of its object and the name of the secret."""
    prune: bool = False
    """If true, the file is the whole configuration. Objects that it lacks are deleted, unless they have the label of
    another file. Properties of the cluster, of nodes and of networks that it omits are reset."""


class ConfigurationDifference(Value, frozen=True, kw_only=True):
    """The differences between the cluster and a configuration file."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    objects: tuple[ObjectChange, ...] = ()
    """What `quorate apply` would change."""
    problems: tuple[Problem, ...] = ()
    """Why `quorate apply` would be refused now."""
    unmanaged_groups: tuple[str, ...] = ()
    """Without `prune` and a `managed_by` label: the groups without a label that it lacks. `quorate apply` leaves them
    alone."""
