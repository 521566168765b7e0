"""Declare each kind of configured object once: its record, its key, its properties and its references.

The cache, the history, events, configuration files, backups, renames and evictions all follow this table. The rules
that a change of an object must obey are in `control.rules`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache, partial
from typing import Any, Final, Literal

from quorate.model import keys
from quorate.model.base import LocalValue, Value, with_fields
from quorate.model.cluster.checks import CheckSpec
from quorate.model.cluster.fault_domains import FaultDomainTree
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import (
    ALERT_RECEIVER_SCHEMA,
    CHECK_SCHEMA,
    CLUSTER_SCHEMA,
    FENCE_DEVICE_SCHEMA,
    GROUP_SCHEMA,
    NODE_SCHEMA,
    RESOURCE_SCHEMA,
)
from quorate.model.common_properties.builders import PropertySchema
from quorate.model.common_properties.groups import GROUP_SET_SCHEMA
from quorate.model.common_properties.networks import NETWORK_SCHEMA
from quorate.model.keys import KindName
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.resources.node_overrides import map_override_nodes
from quorate.model.resources.properties import PropertyDefinition
from quorate.model.resources.registered_type import RegisteredType
from quorate.model.resources.workload import GroupSetSpec, GroupSpec, ResourceSpec
from quorate.model.text.formatting import humanize_identifier

Specs = Mapping[str, Value | None]
"""The records of objects, by their keys in the store. None stands for an object that does not exist."""
Translation = Callable[["Reference", str], str | None]
"""Gets a reference and one of its targets. Returns the target that replaces it, or None to remove it."""


class Reference(LocalValue):
    """A field of a record that holds the ids or the names of other objects. The id of a node is its number."""

    field: str
    to: KindName | Literal["fault_domain"]
    by_name: bool = False
    on_delete: Literal["refuse", "keep", "remove", "remove_clause", "remove_unless_last"] = "refuse"
    """What happens if a target is deleted. A clause is one list of alternatives in a dependency expression."""
    release: str = ""
    """If a deletion is refused: the command that ends the reference, with `{}` for the name of its holder."""
    may_be_missing: bool = False
    """True if a target need not be a configured object, or if a rule of the kind has a better message for that."""

    def targets(self, spec: Value) -> list[str]:
        """Return the ids or names that the field holds, without duplicates."""
        found = dict[str, str]()
        if getattr(spec, self.field):
            self.translated(spec, lambda target: found.setdefault(target, target))
        return list(found)

    def translated[S: Value](self, spec: S, translate: Callable[[str], str | None]) -> S:
        """Return the record with each target replaced by the result of `translate`, or removed if that is None."""
        value = getattr(spec, self.field)
        new = map_override_nodes(value, translate) if self.field == _PER_NODE else _translated(value, translate)
        return spec if new == value else with_fields(spec, {self.field: new})


_PER_NODE: Final = "stored_properties"


def _translated(value: Any, translate: Callable[[str], str | None]) -> Any:  # noqa: ANN401 - a field of any record
    if isinstance(value, tuple):
        entries = tuple(_translated(one, translate) for one in value)
        return value if entries == value else tuple(dict.fromkeys(filter(None, entries)))
    if isinstance(value, dict):
        return {new: entry for key, entry in value.items() if (new := _translated(key, translate))}
    return type(value)(translate(str(value)) or type(value)()) if value else value  # "" and 0 refer to nothing


class Kind[S: Value](LocalValue, eq=False):
    """A kind of object that administrators configure."""

    name: KindName
    spec: type[S]
    prefix: str
    """The beginning of the keys in the store, or the whole key if the cluster has exactly one such object."""
    table: str
    """The attribute of `ClusterView` that caches the records."""
    id_of: Callable[[S], str] = lambda _: ""
    """Returns the rest of the key."""
    schema: PropertySchema = PropertySchema("", ())
    references: tuple[Reference, ...] = ()
    section: str = ""
    """The section of a configuration file that creates and deletes such objects."""
    editable: tuple[str, ...] | None = None
    """None if administrators create and delete the objects. Otherwise the cluster does, and administrators can change
    only the properties and these fields."""
    derived: tuple[str, ...] = ()
    """The fields that the cluster derives from other fields, or from the time."""
    default: S | None = None
    """The record that applies until one is written."""
    has_name_index: bool = False

    @property
    def noun(self) -> str:
        """The kind's name in a sentence."""
        return "group set" if self.name == "set" else humanize_identifier(self.name)

    @property
    def is_single(self) -> bool:
        """True if the cluster has exactly one such object."""
        return not self.prefix.endswith("/")

    @property
    def properties(self) -> tuple[PropertyDefinition, ...]:
        """The settable properties that the record holds in the form in which users give them."""
        return _stored_properties(self)

    def key(self, spec: S) -> str:
        """Return the key of an object in the store."""
        return self.prefix + self.id_of(spec)

    def translated(self, spec: S, translate: Translation) -> S:
        """Return the record with all its references translated."""
        for one in self.references:
            spec = one.translated(spec, partial(translate, one))
        return spec


@cache
def _stored_properties(kind: Kind[Any]) -> tuple[PropertyDefinition, ...]:
    stored = set(kind.spec.__struct_fields__) - {one.field for one in kind.references if not one.by_name}
    return tuple(one for one in kind.schema.settable if one.name in stored)


def name_of(spec: Value) -> str:
    """Return the name of an object, or "" if its kind has no names."""
    return getattr(spec, "name", "")


def _id(spec: GroupSpec | GroupSetSpec | ResourceSpec | NetworkSpec) -> str:
    return spec.id


def _folded_name(spec: Value) -> str:
    return name_of(spec).casefold()


_SITE: Final = Reference("preferred_site", "fault_domain", by_name=True, on_delete="keep", may_be_missing=True)

# fmt: off
CLUSTER: Final = Kind(
    "cluster", ClusterSpec, keys.SPEC_CLUSTER, "cluster", schema=CLUSTER_SCHEMA,
    editable=("name",), derived=("settled_profile",),
    references=(
        _SITE,
        Reference("networks", "network", by_name=True, on_delete="keep", may_be_missing=True),
        Reference("client_networks", "network", by_name=True, on_delete="keep", may_be_missing=True),
    ),
)
QUORUM: Final = Kind(
    "quorum", QuorumSpec, keys.SPEC_QUORUM, "quorum", default=QuorumSpec(),
    # The coordinator clears the derived fields once it has removed the vote of the storage.
    editable=("model", "dynamic_votes", "lower_priority_node"), derived=("kind", "path", "profile"),
    references=(Reference("lower_priority_node", "node", on_delete="remove"),),
)
FAULT_DOMAINS: Final = Kind(
    "fault_domains", FaultDomainTree, keys.SPEC_FAULT_DOMAINS, "fault_domains", default=FaultDomainTree(),
    editable=("domains",),
)
NODE: Final = Kind(
    "node", NodeSpec, keys.SPEC_NODE, "nodes", lambda spec: str(spec.node), NODE_SCHEMA,
    editable=("name",), has_name_index=True,
    references=(Reference("addresses", "network", by_name=True, on_delete="keep", may_be_missing=True),),
)
NETWORK: Final = Kind(
    "network", NetworkSpec, keys.SPEC_NETWORK, "networks", _id, NETWORK_SCHEMA,
    editable=("name", "interface_descriptions"), has_name_index=True,
    references=(Reference("interface_descriptions", "node", on_delete="remove"),),
)
RESOURCE_TYPE: Final = Kind("resource_type", RegisteredType, keys.SPEC_RESOURCE_TYPE, "registered_types", name_of)
CHECK: Final = Kind("check", CheckSpec, keys.SPEC_CHECK, "checks", _folded_name, CHECK_SCHEMA, section="checks")
GROUP: Final = Kind(
    "group", GroupSpec, keys.SPEC_GROUP, "stored_groups", _id, GROUP_SCHEMA, section="groups", has_name_index=True,
    references=(
        _SITE,
        Reference("preferred_owners", "node", on_delete="remove"),
        Reference("needs_checks", "check", by_name=True, release="quorate group set {} needs_checks="),
        Reference("reads_from", "group", by_name=True, on_delete="keep", may_be_missing=True),
        Reference("needs_instance_of", "group", by_name=True, release="quorate group set {} needs_instance_of=",
            may_be_missing=True),
        # A missing group counts as ready, so each list of alternatives that names it is always satisfied.
        Reference("depends_on", "group", on_delete="remove_clause"),
        Reference("depends_on", "set", release="quorate group depends-on {}"),
    ),
)
RESOURCE: Final = Kind(
    "resource", ResourceSpec, keys.SPEC_RESOURCE, "stored_resources", _id, RESOURCE_SCHEMA,
    derived=("required_proof", "can_be_suspended", "can_be_cloned", "tries_values", "delete_requires_all_nodes",
        "is_replicated", "keeps_acknowledged_changes"),
    references=(
        Reference("group", "group", release="quorate resource delete {}"),
        Reference("type", "resource_type", by_name=True, release="quorate resource delete {}", may_be_missing=True),
        Reference("depends_on", "resource", release="quorate resource set {} --depends-on ''"),
        Reference("starts_after", "resource", on_delete="remove"),
        Reference("possible_owners", "node", on_delete="remove_unless_last"),  # an empty list allows every node
        Reference(_PER_NODE, "node", on_delete="remove"),
        # The names stay, so that the rules hold again if such a node joins.
        Reference("asynchronous_nodes", "node", by_name=True, on_delete="keep", may_be_missing=True),
        Reference("never_primary_nodes", "node", by_name=True, on_delete="keep", may_be_missing=True),
    ),
)
GROUP_SET: Final = Kind(
    "set", GroupSetSpec, keys.SPEC_GROUP_SET, "sets", _id, GROUP_SET_SCHEMA, section="group_sets", has_name_index=True,
    references=(
        Reference("groups", "group", on_delete="remove"),
        Reference("depends_on", "set", release="quorate cluster group-set set {} --depends-on ''"),
    ),
)
FENCE_DEVICE: Final = Kind(
    "fence_device", FenceDevice, keys.SPEC_FENCE_DEVICE, "fence_devices", _folded_name, FENCE_DEVICE_SCHEMA,
    section="fence_devices", references=(Reference("plugs", "node", on_delete="remove_unless_last"),),
)
ALERT_RECEIVER: Final = Kind(
    "alert_receiver", AlertReceiver, keys.SPEC_ALERT_RECEIVER, "alert_receivers", _folded_name, ALERT_RECEIVER_SCHEMA,
    section="alert_receivers", derived=("since_s",),
)
KINDS: Final[tuple[Kind[Any], ...]] = (
    QUORUM, RESOURCE_TYPE, NODE, FAULT_DOMAINS, CHECK, GROUP, RESOURCE, GROUP_SET, FENCE_DEVICE, ALERT_RECEIVER,
    CLUSTER, NETWORK,
)
"""All kinds, in the order in which a restore writes them."""
# fmt: on
KINDS_BY_NAME: Final[Mapping[str, Kind[Any]]] = {kind.name: kind for kind in KINDS}
_BY_PREFIX: Final = {kind.prefix: kind for kind in KINDS}
_BY_SPEC: Final = {kind.spec: kind for kind in KINDS}


def kind_of_key(key: str) -> Kind[Any] | None:
    """Return the kind of the object that is stored under this key, or None if the key holds no such object."""
    return _BY_PREFIX.get(key[: key.find("/", len(keys.SPEC)) + 1] or key)


def kind_of[S: Value](spec: S) -> Kind[S]:
    """Return the kind of an object."""
    return _BY_SPEC[type(spec)]


def key_of(spec: Value) -> str:
    """Return the key of an object in the store."""
    return kind_of(spec).key(spec)
