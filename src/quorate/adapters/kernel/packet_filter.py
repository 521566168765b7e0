"""The address guard: the kernel lets service addresses answer only as long as the lease (design §2(b)).

`adapters.kernel.packet_filter_rules` builds atomic batches. The kernel has processed a batch when `send` returns, so
the methods of this module need not wait for an answer. One renewal moves the end of the lease for all addresses. If
nobody renews the lease, its element in the kernel's packet filter times out. The addresses then stop answering, even if
no process of Quorate runs any more.

    GuardError
    ├── GuardMissing     a table or set does not exist: never installed, or flushed by an administrator; install again
    └── GuardRefused     the kernel refuses (rights, no nf_tables); trying again will not help

The sentinel installs, renews and revokes the guard. Resource hosts add addresses to the guard and remove them. The
tables of the guard stay in the kernel when these processes end. This module imports only the standard library, because
the sentinel loads it.
"""

from __future__ import annotations

import errno
import os
import socket
from collections.abc import Iterable
from typing import Final

from quorate.adapters.kernel import packet_filter_rules as rules
from quorate.runtime import netlink

DEFAULT_TABLE: Final = "quorate"
_NETLINK_NETFILTER: Final = 12
_RECEIVE_BYTES: Final = 1 << 16


class GuardError(Exception):
    """The base class of the errors that the address guard raises."""


class GuardMissing(GuardError):
    """Raised if a part of the address guard does not exist in the kernel."""


class GuardRefused(GuardError):
    """Raised if the kernel refuses a change of the address guard."""


class _FilterTable:
    """A table of the packet filter in the network namespace in which this object is made."""

    def __init__(self, table: str) -> None:
        """Open the socket to the packet filter of the kernel. Raises GuardRefused."""
        self._table = table
        try:
            self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, _NETLINK_NETFILTER)
            self._socket.bind((0, 0))
        except OSError as problem:
            raise GuardRefused(f"a netfilter socket cannot be opened: {problem}") from problem

    def close(self) -> None:
        """Close the socket. The table stays active in the kernel."""
        self._socket.close()

    def remove(self) -> None:
        """Delete the table with its content. Do nothing if it does not exist."""
        for family in rules.FAMILIES:
            self._try_commit([rules.removal(self._table, family)])

    def _try_commit(self, entries: Iterable[rules.Entry]) -> bool:
        """Send a batch of changes to the kernel.

        Return False if the batch removes or replaces an element that does not exist. Raises GuardRefused.
        """
        try:
            self._commit(entries)
        except GuardMissing:
            return False
        return True

    def _commit(self, entries: Iterable[rules.Entry]) -> None:
        for message in self._exchange(rules.batch(entries), until_done=False):
            if message.kind == netlink.ERROR and message.error_number:
                raise self._error(message.error_number)

    def _exchange(self, data: bytes, *, until_done: bool) -> list[netlink.Message]:
        """Send a request to the kernel, and return all answers.

        The kernel answers a batch before `send` returns. The answer to a request that lists elements comes in several
        parts.
        """
        self._socket.send(data)
        messages: list[netlink.Message] = []
        while True:
            try:
                messages += netlink.parse(self._socket.recv(_RECEIVE_BYTES, socket.MSG_DONTWAIT))
            except BlockingIOError:
                return messages
            if until_done and messages and messages[-1].kind in (netlink.DONE, netlink.ERROR):
                return messages

    def _error(self, number: int) -> GuardError:
        if number == errno.ENOENT:
            return GuardMissing(f"the address guard {self._table} is missing or incomplete in the kernel")
        return GuardRefused(f"the kernel refuses to change the address guard: {os.strerror(number)}")


class AddressGuard(_FilterTable):
    """Controls the address guard of the network namespace in which this object is made."""

    def __init__(self, table: str = DEFAULT_TABLE) -> None:
        """Open the socket to the packet filter of the kernel. Raises GuardRefused."""
        super().__init__(table)
        self._families: tuple[int, ...] = rules.FAMILIES
        """The address families that the guard covers.

        IPv6 is missing if the kernel cannot filter it. Without IPv6 in this tuple, no IPv6 address can be protected.
        """

    def install(self) -> None:
        """Create the missing parts of the address guard.

        Raises GuardRefused. If the guard already contains addresses and a lease, they are kept.
        """
        self._commit(rules.installation(self._table, rules.FAMILIES_4))
        try:
            self._commit(rules.installation(self._table, (rules.FAMILY_IP6,)))
        except GuardError:
            self._families = rules.FAMILIES_4

    def renew(self, timeout_ms: int) -> None:
        """Let the guarded addresses answer for `timeout_ms` from now, without a gap.

        Raises GuardMissing, GuardRefused.
        """
        if timeout_ms <= 0:
            self.revoke()
            return
        if self._try_commit(rules.renewal(self._table, self._families, timeout_ms)):
            return
        # The guard has no element that can be replaced, because this is the first renewal or the former lease has
        # expired. The ends of the new elements for IPv4 and IPv6 may differ by a tick.
        for family in self._families:
            if not self._try_commit(rules.renewal(self._table, (family,), timeout_ms)):
                self._commit([rules.lease_start(self._table, family, timeout_ms)])

    def revoke(self) -> None:
        """Stop all guarded addresses from answering, now. Raises GuardMissing if there is no guard, GuardRefused."""
        missing = [family for family in self._families if not self._try_commit([rules.lease_end(self._table, family)])]
        if missing:
            self.protected()  # raises GuardMissing if the guard is missing, and not only its lease

    def protect(self, address: str) -> None:
        """Add an address to the guard, so that it answers only during a lease. Raises GuardMissing, GuardRefused."""
        self._commit([rules.guard_address(self._table, family, address) for family in rules.families_of(address)])

    def unprotect(self, address: str) -> None:
        """Remove an address from the guard, so that the guard does not filter its packets any more.

        Do nothing if the guard does not contain the address. Remove the address from its interface before this call.
        """
        for family in rules.families_of(address):
            self._try_commit([rules.free_address(self._table, family, address)])

    def protected(self) -> tuple[str, ...]:
        """Return the addresses that the guard protects. Raises GuardMissing, GuardRefused."""
        found: list[str] = []
        for family in set(self._families) - {rules.FAMILY_ARP}:  # `arp` guards the same addresses as `ip`
            for message in self._exchange(rules.dump_guarded(self._table, family), until_done=True):
                if message.kind == netlink.ERROR and message.error_number:
                    raise self._error(message.error_number)
                if message.kind not in (netlink.ERROR, netlink.DONE):
                    found += rules.dumped_addresses(message)
        return tuple(sorted(found))


class Isolation(_FilterTable):
    """Blocks all packets from and to some addresses for a short time, which the kernel ends."""

    def block(self, addresses: Iterable[str], timeout_ms: int) -> None:
        """Block the addresses for `timeout_ms` from now. Raises GuardRefused, and then blocks nothing."""
        self.remove()
        known = list(addresses)
        entries: list[rules.Entry] = []
        for family in (rules.FAMILY_IP, rules.FAMILY_IP6):
            own = [one for one in known if (":" in one) == (family == rules.FAMILY_IP6)]
            entries += rules.isolation(self._table, family, own, timeout_ms) if own else []
        if entries:
            self._commit(entries)
