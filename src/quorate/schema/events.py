"""The format in which the API sends cluster events."""

from __future__ import annotations

from quorate.model.base import Value


class Event(Value, frozen=True, kw_only=True):
    """One cluster event, as the responding node saw it."""

    id: str
    at: str
    kind: str
    subject: str = ""
    """The name of the object that the event concerns."""
    what: str = ""
    """A plain sentence that says what happened."""
    reasons: tuple[str, ...] = ()
    data: dict[str, str | int] = {}


class StoreChange(Value, frozen=True, kw_only=True):
    """A notification that the cluster database has changed, with the new revision and the affected groups."""

    generation: int
    revision: int
    groups: tuple[str, ...] = ()
    """The names of the changed groups."""
    others: bool = False
    """True if something else has changed too, so that the client must fetch everything again."""
