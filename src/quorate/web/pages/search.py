"""The search field: finds objects and settings by name, and actions such as `move web-shop`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import Final, Literal
from urllib.parse import quote

from quorate.model.base import LocalValue
from quorate.output.actions import ACTIONS, ObjectKind
from quorate.schema.objects import ClusterStatus
from quorate.schema.properties import PropertyView

VERB_ALIASES: Final = {
    **{(kind, "online"): "start" for kind in ("groups", "resources")},
    **{(kind, "offline"): "stop" for kind in ("groups", "resources")},
    ("groups", "delete"): "destroy",
    ("nodes", "remove"): "evict",
    ("nodes", "delete"): "evict",
}
SEARCHABLE_PAGES: Final = frozenset(
    {"alerts", "availability", "changes", "drills", "fencing", "incidents", "networks", "quorum", "settings", "users"}
    | {"backups", "configuration", "readiness", "validation"}
)


class SearchResult(LocalValue):
    """A group, node, network or resource whose name matches a search."""

    kind: ObjectKind | Literal["networks"]
    name: str

    @property
    def link(self) -> str:
        """Return the path of the object's page."""
        return "/networks" if self.kind == "networks" else f"/{self.kind}/{quote(self.name, safe='')}"


def find_objects(status: ClusterStatus, text: str) -> tuple[SearchResult, ...]:
    """Return the objects whose names contain the text, and the groups with such a virtual IP."""
    names: list[tuple[ObjectKind | Literal["networks"], str]] = [("groups", group.name) for group in status.groups]
    names += [("nodes", node.name) for node in status.nodes]
    names += [("networks", network.name) for network in status.networks]
    names += [("resources", resource.full_name) for group in status.groups for resource in group.resources]
    wanted = text.casefold().strip()
    at_address = {("groups", one.name) for one in status.groups if any(wanted in ip for ip in one.virtual_ips)}
    return tuple(SearchResult(*one) for one in names if wanted in one[1].casefold() or one in at_address)


def _objects_by_name(status: ClusterStatus) -> dict[str, SearchResult]:
    """Index all objects by lowercase name. A resource with a unique name is also indexed without its group."""
    objects = {found.name.casefold(): found for found in reversed(find_objects(status, ""))}
    counts = Counter(name.rpartition("/")[2] for name in objects)
    return {own: found for name, found in objects.items() if counts[own := name.rpartition("/")[2]] == 1} | objects


def find_page(text: str) -> str:
    """Return the path of the page with this name, or "" if there is none."""
    name = text.strip().casefold()
    return f"/{name}" if name in SEARCHABLE_PAGES else ""


def split_settings_query(status: ClusterStatus, text: str) -> tuple[SearchResult | None, str]:
    """Split a search text into the object that it names (or None) and the remaining words.

    For example, `web priority` gives the object `web` and the text `priority`.
    """
    words = text.split()
    objects = _objects_by_name(status)
    named = next((word for word in words if word.casefold() in objects), None)
    if named is None:
        return None, text
    words.remove(named)
    return objects[named.casefold()], " ".join(words)


def find_settings(settings: Iterable[PropertyView], text: str) -> tuple[PropertyView, ...]:
    """Return the settings whose name or Windows Failover Clustering alias contains `text`.

    Spaces match underscores.
    """
    wanted = "_".join(text.casefold().split())
    return tuple(one for one in settings if wanted and wanted in f"{one.name} {one.alias}".casefold())


def find_action(status: ClusterStatus, text: str) -> str:
    """Return the path of the dialog for a text such as `move web-shop to n3`, or "" if none matches."""
    words = text.split()
    objects = _objects_by_name(status)
    named = [objects[word.casefold()] for word in words if word.casefold() in objects]
    verbs = [word.casefold() for word in words if word.casefold() not in objects]
    if not named or not verbs:
        return ""
    verbs = [VERB_ALIASES.get((named[0].kind, act), act) for act in verbs]
    verb = next((act for act in (" ".join(verbs), verbs[0], verbs[-1]) if (named[0].kind, act) in ACTIONS), "")
    if verb not in {"move", "drain"}:
        return f"{named[0].link}/{verb}" if verb and len(named) == 1 else ""
    # An unknown target goes into the dialog, too, which then says that there is no such node.
    rest = [word for word in words if word.casefold() not in {verb, "to"} and objects.get(word.casefold()) != named[0]]
    target = objects[rest[0].casefold()].name if rest and rest[0].casefold() in objects else "".join(rest)
    return f"{named[0].link}/{verb}{target and f'?to={quote(target)}'}" if len(rest) < 2 else ""
