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
    """The name of a new set, unique among group sets. Ignored in a change."""
    groups: tuple[str, ...] | None = None
    """The names of the groups in the set. Replaces all previous ones."""
    depends_on: str | None = None
    """The group sets that this one waits for, as an expression: `[databases] and ([mail] or [web])`."""
    is_global: bool | None = None
    """True if all groups outside global sets wait until this set is ready."""
    startup_setting: int | None = None
    """When a group counts for the set: 1 as soon as it starts, 2 to 4 when it is online."""
    startup_count: int | None = None
    """The number of groups of the set that must have started or be online before other groups start.

    0 means a majority of the groups. A number with all 32 bits set means all groups.
    """
    startup_delay_s: int | None = None
    """The seconds from the moment at which enough groups count until the set is ready."""
    description: str | None = None
    """Free text for administrators."""
    managed_by: str | None = None
    """The label of the configuration file that manages this object. Empty if no file does."""


class GroupSetView(Value, frozen=True, kw_only=True):
    """The settings and readiness of a group set. Groups that depend on the set start once it is ready."""

    id: str
    """The id of the group set, which paths accept instead of the name."""
    name: str
    """The name, unique among group sets."""
    groups: tuple[str, ...] = ()
    """The names of the groups in the set."""
    depends_on: str = ""
    """The group sets that this one waits for, as an expression. Empty if it waits for none."""
    is_global: bool = False
    """True if all groups outside global sets wait until this set is ready."""
    startup_setting: int = 1
    """When a group counts for the set: 1 as soon as it starts, 2 to 4 when it is online."""
    startup_count: int | None = None
    """How many groups must count before the set is ready. 0 means a majority. None means all."""
    needed: int = 0
    """The number of groups that `startup_count` amounts to now."""
    startup_delay_s: int = 0
    """The seconds from the moment at which enough groups count until the set is ready."""
    ready: bool = False
    """True if the groups that depend on the set may start."""
    description: str = ""
    """Free text for administrators."""


class GroupSetList(Value, frozen=True, kw_only=True):
    """Lists all group sets."""

    sets: tuple[GroupSetView, ...] = ()
    """Each set with its settings and its readiness."""


class GroupDependencyRequest(Value, frozen=True, kw_only=True):
    """The request to set what a group waits for before it starts."""

    depends_on: str
    """An expression of groups and group sets, such as `[db] and ([mail] or [web])`. Empty removes the dependency."""
