"""The manifest of a resource type: its static metadata, like that of an OCF agent.

This module also validates a resource's properties against the manifest, and fills in defaults. A property can be given
by its Quorate name (`command_line`) or its Windows Server Failover Clustering name (`CommandLine`), ignoring case.
"""

from __future__ import annotations

import enum
import re
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from quorate.model.base import Value, replace
from quorate.model.problems import Problem, Refused, error, has_errors, quote_name, suggest_name, warning
from quorate.model.resources.node_overrides import OVERRIDE_SEPARATOR, override_node, override_property_name
from quorate.model.resources.proofs import ProofLevel
from quorate.model.resources.properties import (
    PATH_FORMS,
    PropertyDefinition,
    PropertyForm,
    PropertyValue,
    check_property_count,
    check_property_value,
    parse_property_value,
)

UINT32_MAX: Final = 0xFFFFFFFF
"""The value for an infinite timeout: all 32 bits set."""

MAX_NODES: Final = 64
"""The maximum cluster size. A request with values for more nodes is rejected without checking each value."""


KERNEL_ENFORCED_HANDLE_KINDS: Final = frozenset({"process", "address", "unit"})
"""The kinds of OS objects that the kernel removes within the stop timeout, even if no Quorate process works
(design §2). For units it needs systemd or one Quorate process."""


DISK_HANDLE_KINDS: Final = frozenset({"file_system", "replicated_disk"})
"""The kinds of storage objects that the sentinel releases, but for which the kernel guarantees no deadline."""

HANDLE_KINDS: Final = KERNEL_ENFORCED_HANDLE_KINDS | DISK_HANDLE_KINDS | {"unknown"}


class ResourceClass(enum.IntEnum):
    """The category of a resource type, numbered as in Windows Server Failover Clustering."""

    UNKNOWN = 0
    STORAGE = 1
    NETWORK = 2


class TypeCharacteristic(enum.Flag):
    """Capability flags of a resource type, numbered as in Windows Server Failover Clustering."""

    NONE = 0
    QUORUM = 0x1
    DELETE_REQUIRES_ALL_NODES = 0x2
    LOCAL_QUORUM = 0x4
    REQUIRES_STATE_CHANGE_REASON = 0x10
    SINGLE_CLUSTER_INSTANCE = 0x40
    SINGLE_GROUP_INSTANCE = 0x80


class Timeouts(Value, frozen=True, kw_only=True):
    """A resource type's default health check intervals and timeouts, in milliseconds."""

    looks_alive_poll_interval_ms: int = 5_000
    is_alive_poll_interval_ms: int = 60_000
    pending_timeout_ms: int = 180_000
    deadlock_timeout_ms: int = 300_000


class RequiredDependency(Value, frozen=True, kw_only=True):
    """A dependency that each resource of a type must have. The target is given by type name or resource class."""

    type_names: tuple[str, ...] = ()
    resource_class: ResourceClass | None = None


class Manifest(Value, frozen=True, kw_only=True):
    """The static metadata of a resource type: its properties, default timeouts and capabilities.

    With `stop_failure_endangers_data`, a failed stop blocks failover until the resource is known to have stopped.

    `handle_kinds` lists the kinds of OS objects that the type creates, such as `process`, `address` or `file_system`.
    The kind `unknown` stands for changes that only the type's code can undo. The kinds decide whether failover waits
    only for lease expiry, or also needs a watchdog, a disk reservation or fencing (design §4).
    """

    name: str
    display_name: str
    description: str
    resource_class: ResourceClass = ResourceClass.UNKNOWN
    properties: tuple[PropertyDefinition, ...] = ()
    timeouts: Timeouts = Timeouts()
    characteristics: int = 0
    required_dependencies: tuple[RequiredDependency, ...] = ()
    stop_failure_endangers_data: bool = False
    can_adopt: bool = False
    """True if the type can adopt a program that already runs. The program is then killed when its node's lease
    expires, as if the type had started it."""
    watches_itself: bool = False
    """True if the type itself reports a possible failure immediately (`Context.suspect_failure`, `report_failure`),
    like an event handle in WSFC. Its resources get no looks-alive checks."""
    restarts_after_embedded_failure: bool = True
    """False if a failure inside a resource must never stop it. Then `embedded_failure_action` cannot be *recover*."""
    tries_values: bool = False
    """True if every node must accept new properties before they are stored. `check_node` then returns a check with the
    code `values_work`."""
    can_be_maintained: bool = True
    """True if failed health checks may be ignored during maintenance."""
    can_be_suspended: bool = False
    """True if a resource's programs, and the code of its type, may be frozen and resumed. A node without a lease
    then freezes them instead of killing them. Frozen programs keep their locks on other machines."""
    can_have_copies: bool = False
    """True if a resource may be in a cloned group, so that it runs on several nodes concurrently."""
    copies_require: tuple[tuple[str, tuple[str, ...]], ...] = ()
    """The values that properties must have in a cloned group: each property with its allowed values."""
    is_replicated: bool = False
    """True if replicas of the resource stand by on the other possible owners (`sdk.replicated_type`)."""
    is_pair: bool = False
    """True if a resource has exactly two replicas, either of which can continue alone. Its `possible_owners` name
    them."""
    keeps_acknowledged_changes: bool = True
    """False if a primary acknowledges changes before a replica has them. Then a failover can lose the changes that a
    standby in `followers` lacks, so the type should list only standbys that keep up."""
    handle_kinds: tuple[str, ...] = ()
    separate_monitor: bool = True
    """True if each resource of the type gets a resource host of its own, unless the administrator decides otherwise.

    Then an error in the code of the type, such as a call that blocks, cannot affect other resources. A host of its own
    needs about 30 MB of memory on each node that prepares to run the resource.
    """
    code_version: str = ""
    """Identifies the code of a type that is not a part of Quorate. The node sets it, not the author."""
    is_registered: bool = False
    """True if the code comes from `quorate resource type register`. The node sets it, not the author."""
    one_of: tuple[tuple[str, ...], ...] = ()
    """Sets of properties. At least one property of each set must be given."""

    @property
    def required_proof(self) -> ProofLevel:
        """The event that failover must wait for after a node is lost: `lease` expiry or a `watchdog` reset."""
        harmless = KERNEL_ENFORCED_HANDLE_KINDS | {"replicated_disk"}  # the old primary can acknowledge no write
        return "lease" if harmless.issuperset(self.handle_kinds) else "watchdog"

    @property
    def must_not_run_twice(self) -> bool:
        """True if the service might already run outside the cluster, and a second instance endangers data."""
        return self.can_adopt and self.stop_failure_endangers_data

    @property
    def changes_more(self) -> bool:
        """True if the type changes its node in ways that only the type's code can undo, such as adding routes."""
        return not (KERNEL_ENFORCED_HANDLE_KINDS | DISK_HANDLE_KINDS).issuperset(self.handle_kinds)

    def allows_copies(self, properties: Mapping[str, PropertyValue]) -> bool:
        """Return True if a resource with these properties may be in a cloned group."""
        values = {one.name: properties.get(one.name, one.default) for one in self.properties}
        differing = {name.partition("@")[0] for name in properties if "@" in name}
        fits = all(values.get(name) in choices and name not in differing for name, choices in self.copies_require)
        return self.can_have_copies and not self.is_replicated and fits

    def has(self, characteristic: TypeCharacteristic) -> bool:
        """Return True if all the flags in `characteristic` are set for this resource type."""
        return characteristic in TypeCharacteristic(self.characteristics)

    def with_secrets(self, names: Iterable[str]) -> Manifest:
        """Return a copy of the manifest in which the named properties are secret, where the type allows that."""
        chosen = {found.name for name in names if (found := self.find(name)) is not None and found.may_be_secret}
        if not chosen:
            return self
        return replace(
            self, properties=tuple(replace(one, secret=True) if one.name in chosen else one for one in self.properties)
        )

    def find(self, given_name: str) -> PropertyDefinition | None:
        """Find a property definition by its name or its Windows failover cluster alias, ignoring case."""
        folded = given_name.casefold()
        for definition in self.properties:
            if folded in (definition.name.casefold(), definition.reference_alias.casefold()) and folded:
                return definition
        return None

    def key_of(self, given_key: str) -> str:
        """Normalize the property name in a key: `Network@n2` becomes `network@n2`. An unknown name is unchanged."""
        name, at, node = given_key.partition(OVERRIDE_SEPARATOR)
        return f"{found.name}{at}{node}" if (found := self.find(name)) is not None else given_key

    def why_same_everywhere(self, definition: PropertyDefinition) -> str:
        """Return why a property cannot be overridden per node; empty if it can."""
        if definition.secret:
            return "it is secret"
        if definition.names_own_disk:
            return ""
        if self.is_replicated or self.tries_values:
            return "all nodes must run this type with the same settings"
        if self.resource_class is ResourceClass.STORAGE or definition.holds_data:
            return "each node must find the same data, and protect them in the same way"
        if definition.exclusive or definition.same_on_all_nodes:
            return "the resource would be another one after a move"
        return ""


class PropertyRejection(Value, frozen=True, kw_only=True):
    """A resource type's rejection of property values that passed the manifest's generic validation."""

    reason: str
    everywhere: bool
    """True if the properties are invalid on every node. False if only this node cannot run the resource."""
    only_needs_proof: bool = False
    """True if the resource can run, and `reason` only says why its group needs a watchdog or fencing."""


def parse_type_properties(manifest: Manifest, given: Mapping[str, PropertyValue]) -> dict[str, PropertyValue]:
    """Parse user input for type-specific properties, such as `5s` or `192.0.2.10/24`, into typed values.

    An unparsable value is left unchanged, so that `check_properties` reports it.
    """
    known = {
        name: definition for name in given if (definition := manifest.find(override_property_name(name))) is not None
    }
    values = {**given, **{name: parse_property_value(definition, given[name]) for name, definition in known.items()}}
    for name, definition in known.items():
        value = given[name]
        found = re.fullmatch(r"(.+)/([0-9]{1,3})", str(value)) if definition.form is PropertyForm.IP_ADDRESS else None
        if found and OVERRIDE_SEPARATOR not in name and manifest.find("prefix_length"):
            others = [lookup_property_value(manifest, given, other) for other in ("prefix_length", "subnet_mask")]
            if not any(others):  # the length replaces both
                values |= {name: found[1], "prefix_length": int(found[2])}
                values |= {"subnet_mask": None} if manifest.find("subnet_mask") else {}
    return values


def check_properties(
    manifest: Manifest,
    given: Mapping[str, PropertyValue],
    where: str = "properties",
    encrypted: Collection[str] = (),
    common: Collection[str] = (),
) -> tuple[Problem, ...]:
    """Validate a resource's type-specific properties against the manifest, and return all problems.

    `encrypted` names the secret properties that are already set; their values are not checked. `common` names the
    built-in properties, which are also suggested for a misspelled name.
    """
    kind = manifest.name
    nodes = min(len({override_node(key) for key in given}), MAX_NODES + 1)
    if too_many := check_property_count(given, len(manifest.properties) * nodes, f"resource type {kind}", where):
        return (too_many,)
    problems: list[Problem] = []
    seen: set[str] = set()
    for given_name, value in given.items():
        place = f"{where}.{given_name}"
        definition = manifest.find(override_property_name(given_name))
        if definition is None:
            given_name = override_property_name(given_name)
            known = [definition.name for definition in manifest.properties]
            problems.append(
                error(
                    "type_property_unknown",
                    where=place,
                    similar=suggest_name(given_name, (*known, *(() if given_name in common else common))),
                    type=kind,
                    property=quote_name(given_name),
                    known=", ".join(known) or "none",
                )
            )
            continue
        if (key := manifest.key_of(given_name)) in seen:
            problems.append(error("property_given_twice", where=place, property=key))
        seen.add(key)
        if definition.read_only:
            problems.append(error("property_read_only", where=place, property=definition.name, words=definition.words))
        elif OVERRIDE_SEPARATOR in key and value is not None and (reason := manifest.why_same_everywhere(definition)):
            problems.append(error("property_must_not_differ", where=place, property=definition.name, reason=reason))
        elif OVERRIDE_SEPARATOR in key and value in ("", []) and definition.required:
            problems.append(error("node_value_empty", where=place, property=definition.name))
        elif value is not None:
            problems.extend(check_property_value(definition, value, place))
    for definition in manifest.properties:
        missing = definition.name not in encrypted and lookup_property_value(manifest, given, definition.name) in (
            None,
            "",
            [],
        )
        if not _is_used(manifest, definition, given):
            problems += _unused_problems(manifest, definition, {**dict.fromkeys(encrypted, "set"), **given}, where)
        elif definition.required and missing:
            problems.append(
                error(
                    "property_required",
                    where=f"{where}.{definition.name}",
                    type=kind,
                    property=definition.name,
                    words=definition.words,
                    example=_example(definition),
                )
            )
    for names in manifest.one_of:
        if all(
            name not in encrypted and lookup_property_value(manifest, given, name) in (None, "", 0, [])
            for name in names
        ):
            definitions = ((name, manifest.find(name)) for name in names)
            alternatives = " or ".join(_example(one) if one and one.secret else name for name, one in definitions)
            problems.append(
                error("one_property_required", where=f"{where}.{names[0]}", type=kind, properties=alternatives)
            )
    return tuple(problems)


def _is_used(manifest: Manifest, definition: PropertyDefinition, given: Mapping[str, PropertyValue]) -> bool:
    if definition.only_with is None or (other := manifest.find(definition.only_with[0])) is None:
        return True
    return (lookup_property_value(manifest, given, other.name) or other.default) in definition.only_with[1]


def _unused_problems(
    manifest: Manifest, definition: PropertyDefinition, given: Mapping[str, PropertyValue], where: str
) -> list[Problem]:
    other, values = definition.only_with or ("", ())
    needs = " or ".join(f"{other}={value}" for value in values)
    return [
        error("property_not_used", where=f"{where}.{key}", property=definition.name, needs=needs)
        for key, value in given.items()
        if manifest.find(override_property_name(key)) is definition and value not in (None, "", [], definition.default)
    ]


def _example(definition: PropertyDefinition) -> str:
    if definition.secret:
        return f"--secret-file {definition.name}=FILE"
    return definition.example or f"{definition.name}=VALUE"


def lookup_property_value(manifest: Manifest, given: Mapping[str, PropertyValue], name: str) -> PropertyValue:
    """Return the value in `given` for the property `name`, under any of its aliases; None if it is absent."""
    for given_name, value in given.items():
        definition = manifest.find(given_name)
        if definition is not None and definition.name == name:
            return value
    return None


def resolve_properties(
    manifest: Manifest, given: Mapping[str, PropertyValue], encrypted: Collection[str] = ()
) -> dict[str, PropertyValue]:
    """Validate a resource's properties, and return them under their canonical names, with defaults filled in.

    Secret properties are omitted, and per-node overrides are kept. Raise Refused with all problems.
    """
    problems = check_properties(manifest, given, encrypted=encrypted)
    if has_errors(problems):
        raise Refused(problems)
    complete: dict[str, PropertyValue] = {}
    for definition in manifest.properties:
        if definition.secret:
            continue
        value = lookup_property_value(manifest, given, definition.name)
        complete[definition.name] = definition.default if value is None else value
    own = {
        manifest.key_of(key): value for key, value in given.items() if OVERRIDE_SEPARATOR in key and value is not None
    }
    return complete | own


def secret_values(manifest: Manifest, given: Mapping[str, PropertyValue]) -> dict[str, PropertyValue]:
    """Return the values of the secret properties in `given`, by canonical name. A value of None deletes the secret."""
    found = ((manifest.find(name), value) for name, value in given.items())
    return {definition.name: value for definition, value in found if definition is not None and definition.secret}


def check_manifest(manifest: Manifest) -> tuple[Problem, ...]:
    """Return all problems with the manifest itself, which the author of the type must correct."""
    problems: list[Problem] = []
    unknown_kinds = [kind for kind in manifest.handle_kinds if kind not in HANDLE_KINDS]
    if isinstance(manifest.handle_kinds, str) or unknown_kinds:
        known, given = ", ".join(sorted(HANDLE_KINDS)), repr(manifest.handle_kinds)
        problems.append(error("handle_kinds_wrong", where="manifest.handle_kinds", given=given, known=known))
    spellings = [{entry.name.casefold(), entry.reference_alias.casefold()} - {""} for entry in manifest.properties]
    for definition in manifest.properties:
        place = f"manifest.properties.{definition.name}"
        if not definition.name.isidentifier() or definition.name != definition.name.lower():
            problems.append(error("property_name_form", where=place, property=definition.name))
        if sum(definition.name.casefold() in spelled for spelled in spellings) > 1:
            problems.append(error("property_defined_twice", where=place, property=definition.name))
        if definition.required and definition.default is not None:
            problems.append(error("default_useless", where=place, property=definition.name))
        if definition.default is not None:
            problems.extend(check_property_value(definition, definition.default, place))
        if definition.path_use is None and (definition.form in PATH_FORMS or definition.holds_data):
            problems.append(error("path_use_missing", where=place, property=definition.name))
        if not definition.words:
            problems.append(warning("description_missing", where=place, property=definition.name))
    return tuple(problems)
