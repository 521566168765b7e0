"""Local state: the data that a service keeps on its node's own disk, and that a failover would leave behind."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.resources.units import unit_name_of_type

REDIS_AGENT: Final = "ocf:heartbeat:redis"
MAX_STATE_PATHS: Final = 50
"""The number of paths that are stored for one resource. One is enough to keep its group on the node."""
MIN_FILES_FOR_DIRECTORY: Final = 2
"""Messages name a directory instead of its files if it has so many of them."""
DATA_PARAMETER_BY_AGENT: Final = {
    "ocf:heartbeat:mysql": ("datadir", "/var/lib/mysql"),
    "ocf:heartbeat:pgsql": ("pgdata", "/var/lib/pgsql/data"),
}
"""The parameter that names the data of an agent's service, and its default."""
_SYSTEM_DIRECTORY_DEPTH: Final = 2
_TRANSIENT_DIRECTORIES: Final = (
    *("/proc", "/run", "/sys", "/tmp", "/var/cache", "/var/lock", "/var/log", "/var/run", "/var/tmp"),  # noqa: S108
    *(f"/var/lib/nginx/{name}" for name in ("body", "fastcgi", "proxy", "scgi", "uwsgi")),  # Debian's temporary files
)
_TRANSIENT_NAME: Final = re.compile(
    r"/\.?(logs?|(\w+[_-])?(caches?|te?mp))(/|$)"
    r"|\.(pid|lock|lck|sock|cache|te?mp)$"
    r"|(?<!\d{6})\.log([._-][\d._-]+)?$",  # numbered files with this suffix are the data of Kafka and others
    re.IGNORECASE,
)


class StatePath(Value, frozen=True, kw_only=True, order=True):
    """A file or directory with a service's data."""

    path: str
    """The absolute path, with its symlinks resolved."""
    evidence: Literal["used", "declared", "guessed"] = "used"
    """*used*: a process has opened or written it. *declared*: the unit, the definition or a property names it as a
    place for data. *guessed*: the package prepares it for data, but the service may be configured for another place."""
    in_container: bool = False
    """True if the path is one of a container, to which no directory of the node is mapped."""


class LocalState(Value, frozen=True, kw_only=True):
    """The local state of one resource. The record outlives the node, so that no other node starts without the data."""

    node: int
    paths: tuple[StatePath, ...]
    network_mounts: tuple[str, ...] = ()
    """The mount points of the network file systems to which the resource has written, and that no resource mounts."""


def can_declare_state(type_name: str) -> bool:
    """Return True if the data of such a resource can be found before it runs."""
    types = {"container", "virtual_machine", REDIS_AGENT, *DATA_PARAMETER_BY_AGENT}
    return type_name in types or bool(unit_name_of_type(type_name))


def is_within(path: str, directories: Iterable[str]) -> bool:
    """Return True if `path` is one of `directories`, or inside one. Symlinks are not followed."""
    return any(f"{path}/".startswith(f"{one.rstrip('/')}/") for one in directories)


def is_in_transient_directory(path: str) -> bool:
    """Return True if a path is in one of the system's directories for logs, caches, sockets and temporary files."""
    return is_within(path, _TRANSIENT_DIRECTORIES)


def is_transient(path: str) -> bool:
    """Return True if its place or its name says that a path is a log, a cache, a lock or a temporary file."""
    return is_in_transient_directory(path) or _TRANSIENT_NAME.search(path) is not None


def summarize_paths(paths: Iterable[str]) -> list[str]:
    """Return a few paths that contain all `paths`: a database has hundreds of files, but one directory."""
    found = set(paths)
    parents = Counter(path.rpartition("/")[0] for path in found)
    found |= {
        parent
        for parent, files in parents.items()
        if files >= MIN_FILES_FOR_DIRECTORY and parent.count("/") >= _SYSTEM_DIRECTORY_DEPTH + parent.startswith("/var")
    }
    return sorted(path for path in found if not is_within(path, found - {path}))
