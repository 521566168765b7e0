"""The key-value data that a group's programs store in etcd, and the node attributes of OCF agents.

One etcd record holds all of a group's data, so a single read suffices to enforce the size limits. Resource types use
the same record format to store private values for each resource.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value, decode
from quorate.model.records import StoreSnapshot

MAX_KEYS_PER_GROUP: Final = 100
MAX_VALUE_BYTES: Final = 16_384
MAX_GROUP_DATA_BYTES: Final = 65_536
"""Maximum total size of one group's names and values."""
MAX_NODE_ATTRIBUTES: Final = 500
MAX_ATTRIBUTE_BYTES: Final = 1_000
"""Maximum size of a node attribute's name, and of its value."""
MAX_IDEMPOTENCY_KEYS: Final = 16


class StoredValue(Value, frozen=True, kw_only=True):
    """One value in a group's key-value data. `version` is the sequence number of the write that set it."""

    value: bytes
    version: int


class NodeAttribute(Value, frozen=True, kw_only=True):
    """An attribute of a node, or of the whole cluster, that an OCF agent has set."""

    value: str
    incarnation: str = ""
    """If this is not empty, the attribute is forgotten when this incarnation of the node ends."""


class GroupData(Value, frozen=True, kw_only=True):
    """The key-value data of one group or resource, stored as one record. `version` counts the writes so far."""

    keys: dict[str, StoredValue] = {}
    attributes: dict[str, NodeAttribute] = {}
    """The node attributes, each with a key that names the node, the lifetime and the attribute."""
    version: int = 0
    writes: dict[str, int] = {}
    """The version of each recent write, by request ID. It makes a retry after a lost response idempotent."""


def read_group_data(snapshot: StoreSnapshot, key: str) -> GroupData:
    """Decode the record at this store key, or return an empty one if there is none. May raise CorruptData."""
    item = snapshot.get(key)
    return decode(item.value, GroupData, key) if item is not None else GroupData()
