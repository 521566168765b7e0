"""Defines `Facilities`, which bundles the APIs that one resource uses for processes, addresses, mounts etc."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from quorate.model.base import LocalValue
from quorate.sdk.authority import Authority
from quorate.sdk.facilities import Addresses, Processes
from quorate.sdk.mounts import Mounts
from quorate.sdk.reservations import Reservations
from quorate.sdk.stored_values import StoredValues
from quorate.sdk.units import Units


class Facilities(LocalValue):
    """The APIs that the resource host provides to one resource: processes, virtual IPs, systemd units, mounts etc."""

    processes: Processes
    addresses: Addresses
    units: Units
    mounts: Mounts
    reservations: Reservations
    stored_values: StoredValues
    authority: Authority
    force_cleanup: Callable[[], Awaitable[None]]
    """Removes the resource's processes, units, mounts and virtual IPs, bypassing its type. May raise OSError."""
    close_socket: Callable[[], None] = lambda: None
    """Closes the socket at which the resource's programs reach the cluster."""
    list_pids: Callable[[], set[int]] = set
    """Returns the PIDs of all processes and units of the resource. Thread-safe."""
    is_reserved: Callable[[], bool] = bool
    """Returns True if the resource has reserved each disk that it has tried to reserve, and at least one."""
