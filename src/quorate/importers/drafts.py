"""Mutable drafts of groups and resources, kept until all constraints between them are known."""

from __future__ import annotations

import itertools
import re
from collections import Counter
from typing import Final

from quorate.importers.report import ImportReport, SourceItem
from quorate.model.base import MutableState, field
from quorate.model.common_properties import CHECK_SCHEMA
from quorate.model.common_properties.builders import PropertySchema
from quorate.model.problems import warning
from quorate.model.resources.dependency import transitive_closure
from quorate.model.resources.properties import PropertyValue
from quorate.schema.configuration import Entry, GroupEntry, ResourceEntry, Settings

_UNUSABLE: Final = re.compile(r"[^A-Za-z0-9._-]+")
_TIME: Final = re.compile(
    r"(?:PT)?([0-9]{1,9}(?:\.[0-9]{1,9})?)\s*(ms|msec|s|sec|m|min|h|hr)?", re.IGNORECASE | re.ASCII
)
_UNIT_MS: Final = {
    "ms": 1,
    "msec": 1,
    "s": 1000,
    "sec": 1000,
    "m": 60_000,
    "min": 60_000,
    "h": 3_600_000,
    "hr": 3_600_000,
}


class DraftResource(MutableState):
    """An imported resource whose dependencies are still being collected."""

    type: str
    properties: Settings = {}
    settings: Settings = {}
    secrets: list[str] = []
    depends_on: list[str] = []
    starts_after: list[str] = []
    possible_owners: list[str] = []
    """Empty if the resource can run wherever its group can."""


class DraftGroup(MutableState):
    """An imported group whose members, nodes and dependencies are still being collected."""

    source: SourceItem
    """The source part under which the report lists what concerns the whole group."""
    members: list[str] = []
    settings: Settings = {}
    scores: dict[str, int] = {}
    """The group's preference score for each node."""
    stickiness: int = 0
    """The group's preference for staying where it is, on the same scale as `scores`."""
    banned: set[str] = set()
    demand: Counter[str] = field(default_factory=Counter)
    waits_for: list[str] = []
    classes: dict[str, list[str]] = {}
    """The affinity and anti-affinity classes, by setting name."""
    needs: dict[str, list[str]] = {}
    """The checks, labels and instances that the group needs, by setting name."""
    unlabelled: set[str] = set()
    """The banned nodes that lack one of the group's labels, so possible owners need not exclude them."""

    def require(self, setting: str, *names: str) -> None:
        """Add `names` to a placement requirement of the group, such as the setting `needs_labels`."""
        self.needs[setting] = [*dict.fromkeys((*self.needs.get(setting, ()), *names))]


class NameAllocator:
    """Allocates unique names for one kind of object. Distinct names in the source stay distinct."""

    def __init__(self) -> None:
        self._given: set[str] = set()

    def preserve(self, wanted: str, report: ImportReport, source: SourceItem) -> str:
        """Return a valid, unique name for an imported object. Warn in the report if it differs from `wanted`."""
        name = self.allocate(wanted)
        if name != wanted:
            report.mark_changed(source, warning("import_renamed", source=source.title, name=name))
        return name

    def allocate(self, wanted: str) -> str:
        """Allocate a valid name that is unique, ignoring case."""
        base = sanitize_name(wanted)
        names = itertools.chain([base], (f"{base[:55]}-{number}" for number in itertools.count(2)))
        name = next(name for name in names if name.casefold() not in self._given)
        self._given.add(name.casefold())
        return name


class DraftConfiguration(MutableState):
    """All resources and groups of the new configuration."""

    report: ImportReport
    resources: dict[str, DraftResource] = {}
    groups: dict[str, DraftGroup] = {}
    resource_names: NameAllocator = field(default_factory=NameAllocator)
    group_names: NameAllocator = field(default_factory=NameAllocator)
    checks: dict[str, Entry] = {}
    check_names: NameAllocator = field(default_factory=NameAllocator)
    awaited: set[str] = set()
    """The groups for which another group waits, or whose instances it needs."""
    _group_by_resource: dict[str, str] = {}

    def group_of(self, resource: str) -> str:
        """Return the name of the group that contains the resource."""
        if resource not in self._group_by_resource:  # it was added since the last call
            self._group_by_resource = {one: name for name, group in self.groups.items() for one in group.members}
        return self._group_by_resource[resource]

    def merge(self, group: str, into: str) -> None:
        """Merge `group` into the group `into`, because the two must run on the same node.

        Affinity classes and start dependencies are not merged, so add them only after the last merge.
        """
        if group == into:
            return
        gone, left = self.groups.pop(group), self.groups[into]
        left.members += gone.members
        self._group_by_resource |= dict.fromkeys(gone.members, into)
        left.settings = gone.settings | left.settings
        left.banned |= gone.banned
        left.unlabelled |= gone.unlabelled
        for setting, names in gone.needs.items():
            left.require(setting, *names)
        left.stickiness += gone.stickiness
        left.demand.update(gone.demand)
        for node, score in gone.scores.items():
            left.scores[node] = left.scores.get(node, 0) + score

    def depends_on(self, resource: str, other: str) -> bool:
        """Return True if a resource depends on another, directly or transitively."""
        return other in transitive_closure(
            resource, lambda at: [*self.resources[at].depends_on, *self.resources[at].starts_after]
        )

    def waits_for(self, group: str, other: str) -> bool:
        """Return True if `group` starts only after `other`, directly or transitively."""
        if other != group and other not in self.awaited:  # or each link of a long chain would walk along all others
            return False
        return other in transitive_closure(
            group, lambda at: [*self.groups[at].waits_for, *self.groups[at].needs.get("needs_instance_of", ())]
        )

    def entries(self, nodes: list[str]) -> dict[str, GroupEntry]:
        """Return the groups as configuration file entries. `nodes` lists all node names."""
        return {name: self._entry(group, nodes) for name, group in self.groups.items()}

    def _entry(self, group: DraftGroup, nodes: list[str]) -> GroupEntry:
        settings: Settings = dict(group.settings)
        if group.demand:
            settings["demand"] = [f"{name}={amount}" for name, amount in group.demand.items()]
        settings |= {setting: [*dict.fromkeys(classes)] for setting, classes in (group.classes | group.needs).items()}
        owners = tuple(node for node in nodes if node not in group.banned) if group.banned - group.unlabelled else ()
        resources = {
            member: ResourceEntry(
                type=one.type,
                properties=one.properties,
                settings=one.settings,
                secrets=tuple(one.secrets),
                depends_on=" and ".join(f"[{other}]" for other in dict.fromkeys(one.depends_on)),
                starts_after=tuple(dict.fromkeys(other for other in one.starts_after if other not in one.depends_on)),
                possible_owners=tuple(one.possible_owners) or owners,
            )
            for member in group.members
            for one in (self.resources[member],)
        }
        waits_for = dict.fromkeys(group.waits_for)
        return GroupEntry(
            settings=settings, resources=resources, depends_on=" and ".join(f"[{other}]" for other in waits_for)
        )


def sanitize_name(name: str) -> str:
    """Return a valid Quorate name. Invalid characters become hyphens."""
    return _UNUSABLE.sub("-", name).strip("._-")[:63].rstrip("._-") or "unnamed"


def parse_duration_ms(text: str) -> int | None:
    """Parse a duration such as `20s`, `2min` or `30` (seconds) into milliseconds. Return None if invalid."""
    found = _TIME.fullmatch(text.strip())
    return round(float(found[1]) * _UNIT_MS[(found[2] or "s").lower()]) if found else None


def parse_unsigned(text: str) -> int | None:
    """Parse an unsigned integer. Return None if it is invalid."""
    return int(text) if re.fullmatch(r"[0-9]{1,15}", text) else None


def check_entry(targets: list[str], **settings: PropertyValue) -> Entry:
    """Return the entry of a node check, without the settings that have their defaults."""
    return Entry(settings=without_defaults(CHECK_SCHEMA, {"targets": [*targets], **settings}))


def without_defaults(schema: PropertySchema, settings: Settings) -> Settings:
    """Return the settings that differ from their defaults, in the order of an exported file."""
    return {
        one.name: settings[one.name] for one in schema.settable if settings.get(one.name, one.default) != one.default
    }
