"""The cluster event type. The texts of all events are in the message catalog."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, TypeAlias

from quorate.model.messages.events import EVENTS
from quorate.model.messages.message import fill_template

EventData: TypeAlias = Mapping[str, str | int]
"""The machine-readable details of an event, by name."""


class ClusterEvent(NamedTuple):
    """An event in the cluster, such as a node failure.

    `code` selects a text template in the message catalog. `name` is the name of the affected object. `data` holds
    machine-readable details. `params` overrides values of `data` in the text only, for example to show a node's name
    instead of its number.
    """

    code: str
    name: str
    data: EventData = {}
    params: Mapping[str, str] = {}
    reasons: tuple[str, ...] = ()

    @property
    def kind(self) -> str:
        """The event's code without its variant suffix: `network_state` for `network_state.down`."""
        return self.code.partition(".")[0]

    @property
    def text(self) -> str:
        """The event's message from the catalog, with its placeholders filled in."""
        return fill_template(EVENTS[self.code].text, {**self.data, "name": self.name, **self.params})
