"""The request to restore a backup, and its result."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.formats import Timestamp
from quorate.model.keys import KindName
from quorate.model.problems import Problem


class RestoreRequest(Value, frozen=True, kw_only=True):
    """A request to restore the cluster's configuration from a backup, overwriting whatever differs."""

    archive: bytes
    """The content of the backup file."""
    preview: bool = False
    """If true, report what the restore would do, and change nothing."""
    confirmed: bool = False
    """If true, restore although other nodes are up."""
    force: bool = False
    """If true, groups that change are taken offline first. This includes `confirmed`."""
    restore_group_states: bool = False
    """If true, groups go online or offline as at the time of the backup. If false, groups that change stay offline."""
    key: str = ""
    """The key derived from the backup's passphrase. If it is empty, secrets are not restored."""
    map_nodes: dict[str, str] = {}
    """Maps the name of a node in the backup to the name of the current node that replaces it."""
    corrections: dict[str, str] = {}
    """Values that replace those of the backup, as on a command line. A key is the `where` of a problem, such as
    `group/web.properties.priority`. An empty value resets the field."""
    skip: tuple[str, ...] = ()
    """The objects that stay as they are in the cluster, such as `check/gateway`. A group includes its resources."""
    rebuild: bool = False
    """If true, this new cluster replaces a lost one. Groups, fence devices, alerts and backups stay disabled until
    `POST /v1/cluster/confirm-off`. This includes `confirmed` and `restore_group_states`."""


class RestoreItem(Value, frozen=True, kw_only=True):
    """One object that a restore changes."""

    action: Literal["added", "changed", "removed"]
    """What the restore does with the object."""
    kind: KindName | Literal["fault_domain"]
    """The kind of the object. `set` is a group set."""
    name: str
    """The name of the object."""
    detail: str = ""
    """The names of the fields that change."""


class RestoreResult(Value, frozen=True, kw_only=True):
    """The result of a restore. With `preview`, it describes what the restore would do."""

    cluster: str
    """The name of the cluster from which the backup was made."""
    revision: int
    """The revision of the cluster database at which the backup was taken."""
    at: Timestamp
    """The time at which the backup was made."""
    preview: bool
    """True if nothing was changed, because the request was a dry run."""
    items: tuple[RestoreItem, ...] = ()
    """The objects that the restore adds, changes or removes."""
    left_offline: tuple[str, ...] = ()
    """The changed groups, which stay offline until an administrator starts them."""
    parts: int = 0
    """The number of transactions that the restore needed."""
    problems: tuple[Problem, ...] = ()
    """Warnings. With `preview`, also errors that would prevent the restore."""
