"""Block the resources' virtual IPs with nftables as soon as the node's lease expires (design §2 b).

An nftables error is only logged, because the virtual IPs are removed anyway shortly after the lease expires.
"""

from __future__ import annotations

import contextlib
import os
from typing import Final

from quorate.adapters.kernel.packet_filter import AddressGuard, AddressGuardError, AddressGuardMissing
from quorate.node.hardening import log
from quorate.node.sentinel.handles import HandleRegistry
from quorate.runtime.clock import boot_time_s
from quorate.wire.handles import AddressHandle

NFT_TABLE_NAME: Final = "quorate"


class VirtualIpLeaseFilter:
    """Controls the nftables filter that blocks this node's virtual IPs once its lease has expired.

    It does nothing without root, or if node.toml disables it.
    """

    def __init__(self, handles: HandleRegistry, *, enabled: bool) -> None:
        self._handles = handles
        self._guard: AddressGuard | None = None
        if not enabled or os.geteuid() != 0:
            return
        try:
            guard = AddressGuard(NFT_TABLE_NAME)
            guard.install()
        except (AddressGuardError, OSError) as problem:
            log(f"the address guard is off: {problem}")
            return
        self._guard = guard

    @property
    def table(self) -> str:
        """The nftables table name under which the virtual IPs are listed, or "" if the filter is off."""
        return NFT_TABLE_NAME if self._guard is not None else ""

    def renew(self, until: float) -> None:
        """Allow traffic for the virtual IPs until `until`, in seconds since boot.

        If the nftables tables were removed, reinstall them with all virtual IPs.
        """
        left_ms = int((until - boot_time_s()) * 1000)
        if self._guard is None or left_ms <= 0:
            return
        try:
            try:
                self._guard.renew(left_ms)
            except AddressGuardMissing:
                self._guard.install()
                for held in self._handles.held:
                    if isinstance(held, AddressHandle):
                        self._guard.protect(held.address)
                self._guard.renew(left_ms)
        except (AddressGuardError, OSError) as problem:
            log(f"the address guard cannot be renewed: {problem}")

    def revoke(self) -> bool:
        """Block all virtual IPs immediately. Return False if the nftables filter is off or the update fails."""
        if self._guard is None:
            return False
        try:
            self._guard.revoke()
        except AddressGuardError, OSError:
            return False
        return True

    def close(self) -> None:
        """Remove the nftables filter if it no longer covers any virtual IP, and close its socket."""
        if self._guard is None:
            return
        with contextlib.suppress(AddressGuardError, OSError):
            if not self._guard.list_protected():
                self._guard.remove()
        self._guard.close()
