"""This software's version, and its protocol release numbers.

`VERSION` is for display only. Compatibility depends on `PROTOCOL_RELEASE`, which is incremented whenever older software
would misread new records or datagrams. `core.membership.versions` compares the releases of nodes.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value
from quorate.model.quorum.etcd_versions import NodeEtcdVersions

VERSION: Final = "2.1.0"
PROTOCOL_RELEASE: Final = 6
MIN_COMPATIBLE_RELEASE: Final = 5
MIN_BACKUP_LEVEL: Final = 3
"""The functional level of 1.0.0. Its backups stay readable, although its nodes cannot join."""


class SoftwareInfo(Value, frozen=True, kw_only=True):
    """The software versions that a node reports.

    The node supports protocol releases `lowest_release` to `release`. The defaults describe Quorate 1.0.0.
    """

    version: str = ""
    release: int = 3
    lowest_release: int = 2
    installed_version: str = ""
    """The version that was installed on the machine after the node had started. Empty if the node runs this version."""
    can_restart: bool = False
    """True if the node can restart itself, because a supervisor restarts it when it exits with
    `RESTART_EXIT_STATUS`."""
    cannot_suspend: str = ""
    """Why the node kills all its groups when its lease expires. Empty if it can suspend them."""
    is_virtual: bool = False
    """True if the node is a virtual machine. Releases before 2.1 do not report it."""
    upgrade: str = ""
    """The id of the last request to upgrade this node that has a result."""
    upgrade_problem: str = ""
    """Why that upgrade failed. Empty if it succeeded."""
    lacks_resource_host: bool = False
    """True if the shared resource host has not responded since the daemon started, long ago. No group can start or
    stop on the node."""
    has_old_hosts: bool = False
    """True if resources still run in a resource host of an earlier release, after an in-place upgrade."""
    etcd: NodeEtcdVersions = NodeEtcdVersions()


LOCAL_SOFTWARE_INFO: Final = SoftwareInfo(
    version=VERSION, release=PROTOCOL_RELEASE, lowest_release=MIN_COMPATIBLE_RELEASE
)
