"""The address guard: nftables rules that block virtual IPs unless the node's lease is valid (design §2(b)).

The lease is represented by an nftables set element with a timeout. Unless the element is renewed in time, the kernel
blocks all of the node's virtual IPs, even if no Quorate process is left.

The sentinel (the node's supervisor process) renews the element.
"""

from __future__ import annotations

import errno
import os
import socket
from collections.abc import Iterable
from typing import Final

from quorate.adapters.kernel import packet_filter_rules as rules
from quorate.runtime import netlink

DEFAULT_NFT_TABLE: Final = "quorate"
_NETLINK_NETFILTER: Final = 12
_RECEIVE_BYTES: Final = 1 << 16


class AddressGuardError(Exception):
    """The base class of errors from the nftables filter that protects virtual IPs (the address guard)."""


class AddressGuardMissing(AddressGuardError):
    """Raised if an nftables table, set or element of the virtual IP filter does not exist."""


class AddressGuardRefused(AddressGuardError):
    """Raised if the kernel rejects an nftables change, for example for lack of permission."""


class _FilterTable:
    def __init__(self, table: str) -> None:
        """Open a netfilter netlink socket. May raise AddressGuardRefused."""
        self._table = table
        try:
            self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, _NETLINK_NETFILTER)
            self._socket.bind((0, 0))
        except OSError as problem:
            raise AddressGuardRefused(f"a netfilter socket cannot be opened: {problem}") from problem

    def close(self) -> None:
        """Close the socket. The table stays active in the kernel."""
        self._socket.close()

    def remove(self) -> None:
        """Delete the table with its content. Do nothing if it does not exist."""
        for family in rules.NFT_FAMILIES:
            self._try_commit([rules.build_delete_table_message(self._table, family)])

    def _try_commit(self, entries: Iterable[rules.BatchMessage]) -> bool:
        """Commit an nftables batch. Return False if the kernel reports ENOENT. May raise AddressGuardRefused."""
        try:
            self._commit(entries)
        except AddressGuardMissing:
            return False
        return True

    def _commit(self, entries: Iterable[rules.BatchMessage]) -> None:
        for message in self._exchange(rules.build_batch(entries), until_done=False):
            if message.kind == netlink.NLMSG_ERROR and message.error_number:
                raise self._error(message.error_number)

    def _exchange(self, data: bytes, *, until_done: bool) -> list[netlink.Message]:
        """Send a request, and return all replies.

        The kernel replies to a batch before `send` returns. The reply to a dump is multipart.
        """
        self._socket.send(data)
        messages: list[netlink.Message] = []
        while True:
            try:
                messages += netlink.parse_messages(self._socket.recv(_RECEIVE_BYTES, socket.MSG_DONTWAIT))
            except BlockingIOError:
                return messages
            if until_done and messages and messages[-1].kind in (netlink.NLMSG_DONE, netlink.NLMSG_ERROR):
                return messages

    def _error(self, number: int) -> AddressGuardError:
        if number == errno.ENOENT:
            return AddressGuardMissing(f"the address guard {self._table} is missing or incomplete in the kernel")
        return AddressGuardRefused(f"the kernel refuses to change the address guard: {os.strerror(number)}")


class AddressGuard(_FilterTable):
    """Manages the nftables filter that blocks this node's virtual IPs unless its lease is valid."""

    def __init__(self, table: str = DEFAULT_NFT_TABLE) -> None:
        """Open a netfilter netlink socket. May raise AddressGuardRefused."""
        super().__init__(table)
        self._families: tuple[int, ...] = rules.NFT_FAMILIES
        """The nftables families that the guard covers. Without kernel support for ip6, IPv6 cannot be protected."""

    def install(self) -> None:
        """Create the nftables tables, sets and rules of the virtual IP filter, keeping existing set elements.

        May raise AddressGuardRefused.
        """
        self._commit(rules.build_install_messages(self._table, rules.IPV4_FAMILIES))
        try:
            self._commit(rules.build_install_messages(self._table, (rules.NFPROTO_IPV6,)))
        except AddressGuardError:
            self._families = rules.IPV4_FAMILIES

    def renew(self, timeout_ms: int) -> None:
        """Let traffic of the virtual IPs pass for the next `timeout_ms`.

        May raise AddressGuardMissing, AddressGuardRefused.
        """
        if timeout_ms <= 0:
            self.revoke()
            return
        if self._try_commit(rules.build_lease_renewal(self._table, self._families, timeout_ms)):
            return
        # There is no element to replace: this is the first renewal, or the previous lease has expired. The new IPv4 and
        # IPv6 elements may expire a tick apart.
        for family in self._families:
            if not self._try_commit(rules.build_lease_renewal(self._table, (family,), timeout_ms)):
                self._commit([rules.build_lease_grant(self._table, family, timeout_ms)])

    def revoke(self) -> None:
        """Block all traffic of the virtual IPs immediately. May raise AddressGuardMissing, AddressGuardRefused."""
        missing = [
            family
            for family in self._families
            if not self._try_commit([rules.build_lease_revocation(self._table, family)])
        ]
        if missing:
            self.list_protected()  # raises AddressGuardMissing if the guard is missing, and not only its lease

    def protect(self, address: str) -> None:
        """Add a virtual IP to the nftables filter, which blocks the IP whenever the node has no valid lease.

        May raise AddressGuardMissing, AddressGuardRefused.
        """
        self._commit(
            [
                rules.build_add_ip_message(self._table, family, address)
                for family in rules.nft_families_for_address(address)
            ]
        )

    def unprotect(self, address: str) -> None:
        """Stop filtering a virtual IP. Idempotent. The caller must first remove the IP from its interface."""
        for family in rules.nft_families_for_address(address):
            self._try_commit([rules.build_remove_ip_message(self._table, family, address)])

    def list_protected(self) -> tuple[str, ...]:
        """Return the virtual IPs in the nftables filter. May raise AddressGuardMissing, AddressGuardRefused."""
        found: list[str] = []
        for family in set(self._families) - {rules.NFPROTO_ARP}:  # `arp` guards the same addresses as `ip`
            for message in self._exchange(rules.build_dump_request(self._table, family), until_done=True):
                if message.kind == netlink.NLMSG_ERROR and message.error_number:
                    raise self._error(message.error_number)
                if message.kind not in (netlink.NLMSG_ERROR, netlink.NLMSG_DONE):
                    found += rules.parse_dump(message)
        return tuple(sorted(found))


class IsolationFilter(_FilterTable):
    """Temporarily blocks all traffic from and to some addresses. The kernel lifts the block by timeout."""

    def block(self, addresses: Iterable[str], timeout_ms: int) -> None:
        """Block all traffic from and to the addresses for `timeout_ms`. Atomic. May raise AddressGuardRefused."""
        self.remove()
        known = list(addresses)
        entries: list[rules.BatchMessage] = []
        for family in (rules.NFPROTO_IPV4, rules.NFPROTO_IPV6):
            own = [one for one in known if (":" in one) == (family == rules.NFPROTO_IPV6)]
            entries += rules.build_isolation_messages(self._table, family, own, timeout_ms) if own else []
        if entries:
            self._commit(entries)
