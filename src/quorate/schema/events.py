"""The format in which the API sends cluster events."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.formats import TimestampOrEmpty


class Event(Value, frozen=True, kw_only=True):
    """One cluster event, as the responding node saw it."""

    id: str
    """The position in this node's stream. Pass it as `after` to continue behind this event."""
    at: TimestampOrEmpty
    """When the node saw the event. Empty for the event `reconnected`."""
    kind: str
    """The code of the event, such as `network_state`. New versions add kinds. `reconnected` means that events were
    missed."""
    subject: str = ""
    """The name of the object that the event concerns."""
    what: str = ""
    """A plain sentence that says what happened."""
    reasons: tuple[str, ...] = ()
    """Why the cluster decided so, as sentences. Empty if the event has no recorded reasons."""
    data: dict[str, str | int] = {}
    """The details for programs. The keys depend on `kind`."""


class StoreChange(Value, frozen=True, kw_only=True):
    """A notification that the cluster database has changed, with the new revision and the affected groups."""

    generation: int
    """Increases when the cluster database is restored or created again. Compare it before `revision`."""
    revision: int
    """The revision of the cluster database. It increases with every write."""
    groups: tuple[str, ...] = ()
    """The names of the changed groups."""
    others: bool = False
    """True if something else has changed too, so that the client must fetch everything again."""
