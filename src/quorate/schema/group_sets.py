"""API requests and responses for group sets: named sets of groups that other groups can depend on."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.resources.resource_type import UINT32_MAX

STARTUP_COUNT_ALL = UINT32_MAX
"""The startup count that means "all groups": 0xFFFFFFFF, as in Windows Server Failover Clustering."""


class GroupSetRequest(Value, frozen=True, kw_only=True):
    """The request to create or change a group set: a named set of groups that other groups can depend on.

    None selects the default in a new set, and leaves the field unchanged in an existing set.
    """

    name: str = ""
    groups: tuple[str, ...] | None = None
    depends_on: str | None = None
    """The group sets that this one waits for, as an expression: `[databases] and ([mail] or [web])`."""
    is_global: bool | None = None
    startup_setting: int | None = None
    startup_count: int | None = None
    """The number of groups of the set that must have started or be online before other groups start.

    0 means a majority of the groups. A number with all 32 bits set means all groups.
    """
    startup_delay_s: int | None = None
    description: str | None = None
    managed_by: str | None = None


class GroupSetView(Value, frozen=True, kw_only=True):
    """The settings and readiness of a group set. Groups that depend on the set start once it is ready."""

    id: str
    name: str
    groups: tuple[str, ...] = ()
    depends_on: str = ""
    is_global: bool = False
    startup_setting: int = 1
    startup_count: int | None = None
    needed: int = 0
    startup_delay_s: int = 0
    ready: bool = False
    description: str = ""


class GroupSetList(Value, frozen=True, kw_only=True):
    """Lists all group sets."""

    sets: tuple[GroupSetView, ...] = ()


class GroupDependencyRequest(Value, frozen=True, kw_only=True):
    """The request to set what a group waits for before it starts.

    `depends_on` is an expression with names of groups and group sets. If `depends_on` is empty, the group waits for
    nothing.
    """

    depends_on: str
