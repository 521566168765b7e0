"""systemd units that run as resources, and each node's status report about them.

A resource of the type `systemd:nginx` runs `nginx.service`. Each node ensures that only the cluster can start this
unit, even at boot. The resource's group starts only after every node that is up has confirmed this protection.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

SYSTEMD_TYPE_PREFIX: Final = "systemd:"
RELOAD_VERB: Final = "reload"
SERVICE_UNIT_SUFFIX: Final = ".service"

_NEEDED: Final = (
    *("quorate", "dbus", "dbus-broker", "init", "networking", "NetworkManager", "nftables", "polkit"),
    *("ssh", "sshd"),  # as a resource, it would lock the administrators out of the other nodes
)
_NEEDED_PREFIXES: Final = ("systemd-", "user@", "user-runtime-dir@", "getty@", "ifup@", "dbus-org.")

UnitState = Literal["missing", "controlled", "running", "uncontrolled"]
"""What a node reports about a unit.

missing         this machine has no such unit, or cannot use it
controlled      only the cluster can start the unit, and it does not run outside the cluster
running         only the cluster can start the unit, but it still runs from an earlier outside start
uncontrolled    the node could not take control of the unit, so systemd or a user may start it"""


class UnitsStatus(Value, frozen=True, kw_only=True):
    """A node's report on the systemd units used as resources: whether only the cluster can start them."""

    node: int
    incarnation: str
    units: dict[str, UnitState] = {}
    unusable: dict[str, str] = {}
    """Why the node cannot use a unit that it has, as the end of a sentence about the unit. The unit is *missing*."""
    needs_stop: dict[str, str] = {}
    """Why killing a unit's processes does not stop it, in the same form. Its group then requires a watchdog."""
    stop_timeouts_ms: dict[str, int] = {}
    """The `TimeoutStopSec=` of each of these units."""


def is_essential_unit(unit: str) -> bool:
    """Return True for a system unit that every machine needs, such as dbus, and that therefore cannot be a resource."""
    name = unit.removesuffix(SERVICE_UNIT_SUFFIX)
    return name in _NEEDED or name.startswith(_NEEDED_PREFIXES)


def unit_name_of_type(type_name: str) -> str:
    """Return `nginx.service` for the resource type `systemd:nginx`, or "" for a type without that prefix."""
    name = type_name.removeprefix(SYSTEMD_TYPE_PREFIX)
    return "" if name == type_name else f"{name.removesuffix(SERVICE_UNIT_SUFFIX)}{SERVICE_UNIT_SUFFIX}"
