"""Block the resources' addresses in the kernel's packet filter when the node's lease expires (design §2 b).

A failure of the address guard is only logged. Without it, an address is removed shortly after the lease expires,
together with the other resources.

The sentinel imports this module, so it uses only the standard library and netlink.
"""

from __future__ import annotations

import contextlib
import os
from typing import Final

from quorate.adapters.kernel.packet_filter import AddressGuard, GuardError, GuardMissing
from quorate.node.hardening import log
from quorate.node.sentinel.handles import HandleRegistry
from quorate.runtime.clock import boot_time_s
from quorate.wire.handles import AddressHandle

TABLE: Final = "quorate"


class SentinelAddressGuard:
    """Controls the address guard for the sentinel. There is none without root, or if the settings disable it."""

    def __init__(self, handles: HandleRegistry, *, enabled: bool) -> None:
        self._handles = handles
        self._guard: AddressGuard | None = None
        if not enabled or os.geteuid() != 0:
            return
        try:
            guard = AddressGuard(TABLE)
            guard.install()
        except (GuardError, OSError) as problem:
            log(f"the address guard is off: {problem}")
            return
        self._guard = guard

    @property
    def table(self) -> str:
        """The name of the guard's nftables tables, which resource hosts need to add addresses; "" without a guard."""
        return TABLE if self._guard is not None else ""

    def renew(self, until: float) -> None:
        """Allow traffic for the protected addresses until `until`, in seconds since boot.

        If the guard's tables were removed, reinstall them with all protected addresses.
        """
        left_ms = int((until - boot_time_s()) * 1000)
        if self._guard is None or left_ms <= 0:
            return
        try:
            try:
                self._guard.renew(left_ms)
            except GuardMissing:
                self._guard.install()
                for held in self._handles.held:
                    if isinstance(held, AddressHandle):
                        self._guard.protect(held.address)
                self._guard.renew(left_ms)
        except (GuardError, OSError) as problem:
            log(f"the address guard cannot be renewed: {problem}")

    def revoke(self) -> bool:
        """Block every protected address now. Return False if there is no guard that blocks them."""
        if self._guard is None:
            return False
        try:
            self._guard.revoke()
        except (GuardError, OSError):
            return False
        return True

    def close(self) -> None:
        """Remove the address guard if it protects no address any more."""
        if self._guard is None:
            return
        with contextlib.suppress(GuardError, OSError):
            if not self._guard.list_protected():
                self._guard.remove()
        self._guard.close()
