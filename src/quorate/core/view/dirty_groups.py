"""The work queue of the decisions about groups."""

from __future__ import annotations

from collections.abc import Iterable

from quorate.model.base import MutableState


class DirtyGroups(MutableState):
    """The groups that must be re-evaluated, because something about them has changed."""

    ids: set[str] = set()
    everything: bool = False

    def __bool__(self) -> bool:
        return self.everything or bool(self.ids)

    def add(self, other: DirtyGroups) -> None:
        """Mark the groups of `other`, too."""
        self.ids |= other.ids
        self.everything |= other.everything

    def take(self, all_groups: Iterable[str]) -> set[str]:
        """Return the ids, or `all_groups` if everything is dirty, and empty the queue."""
        taken = set(all_groups) if self.everything else self.ids
        self.ids, self.everything = set(), False
        return taken
