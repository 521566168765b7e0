"""What the rules of a kind consist of, and what they know about a change."""

from __future__ import annotations

from collections.abc import Callable, Container, Hashable, Iterable, Iterator
from functools import partial
from typing import Any

from quorate.control.execution.change import ChangeContext, put
from quorate.control.execution.names import name_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue, MutableState, Value
from quorate.model.common_properties import to_property_values
from quorate.model.kinds import Kind, kind_of
from quorate.model.problems import Problem
from quorate.model.records import Guard, Write, unchanged_guard
from quorate.model.resources.properties import PropertyValue

Effect = Problem | Guard | Write


class Plan(MutableState):
    """A change from the present configuration to a wanted one."""

    view: ClusterView
    wanted: ClusterView
    """The same cluster with all objects of the change as they will be. Rules judge this, and no state in between."""
    keys: Container[str]
    """The keys of the objects that change."""
    context: ChangeContext
    restores: bool
    """True if the objects existed like this before, or are copies. They may name evicted nodes, or share values."""
    _results: dict[Hashable, Any] = {}

    def once[T](self, key: Hashable, compute: Callable[[], T]) -> T:
        """Compute something once for the whole plan, so that many objects do not take quadratic time."""
        if key not in self._results:
            self._results[key] = compute()
        result: T = self._results[key]
        return result

    def touch(self, key: str) -> Iterator[Effect]:
        """Write an object again as it is, so that a concurrent change that relies on it fails."""
        if key not in self.keys and (known := self.view.known(key)) is not None:
            yield from (unchanged_guard(key, known), put(key, known.record))


def _nothing(*_: object) -> tuple[()]:
    return ()


class Rules[S: Value](LocalValue):
    """The rules of one kind. The planner itself checks unique names, ranges of properties and references.

    The functions get the present record, or None for a new object, and the wanted record. A problem's `where` begins
    at the object.
    """

    kind: Kind[S]
    validate: Callable[[Plan, S], Iterable[Problem]] = _nothing
    """Checks the record alone, which can come from an untrusted backup. `check` and `change` see only valid ones."""
    check: Callable[[Plan, S | None, S], Iterable[Problem]] = _nothing
    """Checks the record against the rest of the wanted configuration."""
    change: Callable[[Plan, S | None, S], Iterable[Effect]] = _nothing
    """Checks the change against what runs now, and adds guards and writes beside those of the record."""
    delete: Callable[[Plan, S], Iterable[Effect]] = _nothing
    """The same for a deletion."""
    derive: Callable[[ChangeContext, S | None, S], S] = lambda _context, _before, after: after
    """Sets the fields `Kind.derived` of a record from the history or from a backup."""
    check_references: Callable[[Plan, S | None, S], Iterable[Problem]] = _nothing
    """Checks what the record refers to, such as cycles. It reads no other field, so it sees invalid records, too."""
    name_problems: Callable[[str], list[Problem]] = partial(name_problems, where="name")


def changed_properties[S: Value](before: S | None, after: S) -> dict[str, PropertyValue]:
    """Return the built-in properties whose values differ from `before`, or from their defaults for a new object."""
    definitions = kind_of(after).properties
    old = {one.name: one.default for one in definitions} if before is None else to_property_values(before, definitions)
    return {name: value for name, value in to_property_values(after, definitions).items() if value != old[name]}
