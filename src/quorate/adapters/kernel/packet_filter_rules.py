"""Build the nftables netlink messages for the filter that blocks virtual IPs when the node's lease expires.

The filter has one table in each of the families ip, arp and ip6, with these parts:

    set guarded    the virtual IPs
    set lease      one element, which times out with the lease: the protocol number of the family
    chains         drop packets with a virtual IP if the set `lease` is empty (`meta protocol != @lease`)

In `ip` and `ip6`, the destination is checked before NAT and the source after NAT. That covers received, sent and
forwarded packets, including IPv6 neighbor advertisements. In `arp`, outgoing packets are dropped if their sender or
target is a virtual IP.

The message format is defined in linux/netfilter/nf_tables.h.
"""

from __future__ import annotations

import functools
import struct
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from quorate.runtime import netlink
from quorate.runtime.netlink import encode_attribute, encode_nested, encode_string

NFPROTO_IPV4: Final = 2
NFPROTO_ARP: Final = 3
NFPROTO_IPV6: Final = 10
IPV4_FAMILIES: Final = (NFPROTO_IPV4, NFPROTO_ARP)
NFT_FAMILIES: Final = (*IPV4_FAMILIES, NFPROTO_IPV6)
GUARDED_SET_NAME: Final = "guarded"
LEASE_SET_NAME: Final = "lease"
BLOCKED_SET_NAME: Final = "blocked"

_SUBSYSTEM: Final = 10
_BATCH_BEGIN: Final = 0x10
_BATCH_END: Final = 0x11
_NEW_TABLE, _DELETE_TABLE, _NEW_CHAIN, _NEW_RULE, _DELETE_RULE = 0, 2, 3, 6, 8
_NEW_SET, _NEW_ELEMENT, _GET_ELEMENT, _DELETE_ELEMENT = 9, 12, 13, 14
_SET_HAS_TIMEOUT: Final = 0x10
_TYPE_IPV4_ADDRESS, _TYPE_IPV6_ADDRESS, _TYPE_ETHER_TYPE = 7, 8, 10
_PROTOCOL: Final = {NFPROTO_IPV4: b"\x08\x00", NFPROTO_ARP: b"\x08\x06", NFPROTO_IPV6: b"\x86\xdd"}
_DROP, _ACCEPT = 0, 1


@dataclass(frozen=True, slots=True)
class _Chain:
    """A base chain of the filter. `offsets` are the positions of the checked addresses in the network header."""

    name: str
    hook: int
    priority: int
    offsets: tuple[int, ...]


_CHAINS: Final = {
    NFPROTO_IPV4: (
        _Chain("arriving", 0, -310, (16,)),  # prerouting, before raw (-300): destination
        _Chain("leaving", 4, 310, (12,)),  # postrouting, after SNAT (100): source
    ),
    NFPROTO_ARP: (_Chain("leaving", 1, 0, (14, 24)),),  # output: sender, target
    NFPROTO_IPV6: (_Chain("arriving", 0, -310, (24,)), _Chain("leaving", 4, 310, (8,))),
}


@dataclass(frozen=True, slots=True)
class BatchMessage:
    """One netlink message of an nftables batch."""

    family: int
    kind: int
    flags: int
    body: bytes


def build_batch(entries: Iterable[BatchMessage], sequence: int = 1) -> bytes:
    """Serialize an atomic batch. The last message requests an ACK; any message may return an error."""
    listed = list(entries)
    parts = [_message(_BATCH_BEGIN, netlink.NLM_F_REQUEST, sequence, 0, b"", _SUBSYSTEM)]
    for index, entry in enumerate(listed, start=1):
        flags = netlink.NLM_F_REQUEST | entry.flags | (netlink.NLM_F_ACK if index == len(listed) else 0)
        parts.append(_message((_SUBSYSTEM << 8) | entry.kind, flags, sequence + index, entry.family, entry.body))
    parts.append(_message(_BATCH_END, netlink.NLM_F_REQUEST, sequence + len(listed) + 1, 0, b"", _SUBSYSTEM))
    return b"".join(parts)


def nft_families_for_address(address: str) -> tuple[int, ...]:
    """Return the nftables families that carry an address: `ip` and `arp` for IPv4, `ip6` for IPv6."""
    return (NFPROTO_IPV6,) if ":" in address else IPV4_FAMILIES


def build_install_messages(table: str, families: Iterable[int]) -> list[BatchMessage]:
    """Return the nftables messages that install the virtual IP filter. Existing set elements are kept."""
    entries: list[BatchMessage] = []
    for family in families:
        key_type, key_length = (_TYPE_IPV6_ADDRESS, 16) if family == NFPROTO_IPV6 else (_TYPE_IPV4_ADDRESS, 4)
        entries.append(BatchMessage(family, _NEW_TABLE, netlink.NLM_F_CREATE, encode_string(1, table)))
        entries.append(
            BatchMessage(
                family, _NEW_SET, netlink.NLM_F_CREATE, _set(table, GUARDED_SET_NAME, key_type, key_length, 0, 1)
            )
        )
        lease = _set(table, LEASE_SET_NAME, _TYPE_ETHER_TYPE, 2, _SET_HAS_TIMEOUT, 2)
        entries.append(BatchMessage(family, _NEW_SET, netlink.NLM_F_CREATE, lease))
        for chain in _CHAINS[family]:
            entries.append(BatchMessage(family, _NEW_CHAIN, netlink.NLM_F_CREATE, _chain(table, chain)))
            entries.append(
                BatchMessage(family, _DELETE_RULE, 0, encode_string(1, table) + encode_string(2, chain.name))
            )
            for offset in chain.offsets:
                rule = (
                    encode_string(1, table)
                    + encode_string(2, chain.name)
                    + encode_nested(4, *_drop_without_lease(offset, key_length))
                )
                entries.append(BatchMessage(family, _NEW_RULE, netlink.NLM_F_CREATE | netlink.NLM_F_APPEND, rule))
    return entries


def build_isolation_messages(table: str, family: int, addresses: Iterable[str], timeout_ms: int) -> list[BatchMessage]:
    """Return the nftables messages that block all packets from and to `addresses` for `timeout_ms`."""
    key_type, key_length = (_TYPE_IPV6_ADDRESS, 16) if family == NFPROTO_IPV6 else (_TYPE_IPV4_ADDRESS, 4)
    source, destination = (8, 24) if family == NFPROTO_IPV6 else (12, 16)
    blocked = _elements(table, BLOCKED_SET_NAME, [netlink.pack_address(one) for one in addresses], timeout_ms)
    entries = [
        BatchMessage(family, _NEW_TABLE, netlink.NLM_F_CREATE, encode_string(1, table)),
        BatchMessage(
            family,
            _NEW_SET,
            netlink.NLM_F_CREATE,
            _set(table, BLOCKED_SET_NAME, key_type, key_length, _SET_HAS_TIMEOUT, 1),
        ),
        BatchMessage(family, _NEW_ELEMENT, netlink.NLM_F_CREATE, blocked),
    ]
    for chain, offset in ((_Chain("arriving", 0, -310, ()), source), (_Chain("leaving", 4, 310, ()), destination)):
        rule = (
            encode_string(1, table)
            + encode_string(2, chain.name)
            + encode_nested(4, *_drop_blocked(offset, key_length))
        )
        entries.append(BatchMessage(family, _NEW_CHAIN, netlink.NLM_F_CREATE, _chain(table, chain)))
        entries.append(BatchMessage(family, _NEW_RULE, netlink.NLM_F_CREATE | netlink.NLM_F_APPEND, rule))
    return entries


def build_delete_table_message(table: str, family: int) -> BatchMessage:
    """Return the nftables message that deletes a table and its content."""
    return BatchMessage(family, _DELETE_TABLE, 0, encode_string(1, table))


def build_lease_grant(table: str, family: int, timeout_ms: int) -> BatchMessage:
    """Return the nftables message that lets traffic of the virtual IPs pass for `timeout_ms`."""
    body = _elements(table, LEASE_SET_NAME, [_PROTOCOL[family]], timeout_ms)
    return BatchMessage(family, _NEW_ELEMENT, netlink.NLM_F_CREATE, body)


@functools.cache  # the message is part of every renewal
def build_lease_revocation(table: str, family: int) -> BatchMessage:
    """Return the nftables message that immediately blocks all virtual IPs of an address family."""
    return BatchMessage(family, _DELETE_ELEMENT, 0, _elements(table, LEASE_SET_NAME, [_PROTOCOL[family]]))


def build_lease_renewal(table: str, families: Iterable[int], timeout_ms: int) -> list[BatchMessage]:
    """Return the nftables messages that allow traffic of the virtual IPs for the next `timeout_ms`.

    The messages delete and re-add the element of the `lease` set. Send them as one batch, so the set is never empty.
    """
    return [
        entry
        for family in families
        for entry in (build_lease_revocation(table, family), build_lease_grant(table, family, timeout_ms))
    ]


def build_add_ip_message(table: str, family: int, address: str) -> BatchMessage:
    """Return the nftables message that adds a virtual IP to the set of IPs that are blocked on lease expiry."""
    return BatchMessage(
        family, _NEW_ELEMENT, netlink.NLM_F_CREATE, _elements(table, GUARDED_SET_NAME, [netlink.pack_address(address)])
    )


def build_remove_ip_message(table: str, family: int, address: str) -> BatchMessage:
    """Return the nftables message that removes a virtual IP from the set of IPs that are blocked on lease expiry."""
    return BatchMessage(family, _DELETE_ELEMENT, 0, _elements(table, GUARDED_SET_NAME, [netlink.pack_address(address)]))


def build_dump_request(table: str, family: int) -> bytes:
    """Return the netlink request that lists the filtered virtual IPs of an address family."""
    kind = (_SUBSYSTEM << 8) | _GET_ELEMENT
    return _message(
        kind,
        netlink.NLM_F_REQUEST | netlink.NLM_F_DUMP,
        1,
        family,
        encode_string(1, table) + encode_string(2, GUARDED_SET_NAME),
    )


def parse_dump(message: netlink.Message) -> list[str]:
    """Parse the addresses in one reply to `build_dump_request`."""
    listed = netlink.parse_attributes(message.body[4:]).get(3, b"")
    keys = (netlink.parse_attributes(element).get(1, b"") for _, element in netlink.parse_attribute_list(listed))
    return [netlink.format_address(netlink.parse_attributes(key)[1]) for key in keys if key]


def _message(kind: int, flags: int, sequence: int, family: int, body: bytes, resource: int = 0) -> bytes:
    return netlink.encode_message(kind, flags, sequence, struct.pack(">BBH", family, 0, resource) + body)


def _number(kind: int, value: int) -> bytes:
    return encode_attribute(kind, struct.pack(">I", value))


def _set(table: str, name: str, key_type: int, key_length: int, flags: int, number: int) -> bytes:
    described = _number(3, flags) + _number(4, key_type) + _number(5, key_length) + _number(10, number)
    return encode_string(1, table) + encode_string(2, name) + described


def _chain(table: str, chain: _Chain) -> bytes:
    hook = encode_nested(4, _number(1, chain.hook), encode_attribute(2, struct.pack(">i", chain.priority)))
    return (
        encode_string(1, table) + encode_string(3, chain.name) + hook + _number(5, _ACCEPT) + encode_string(7, "filter")
    )


def _elements(table: str, name: str, keys: list[bytes], timeout_ms: int | None = None) -> bytes:
    lifetime = b"" if timeout_ms is None else encode_attribute(4, struct.pack(">Q", timeout_ms))
    listed = [encode_nested(1, encode_nested(1, encode_attribute(1, key)) + lifetime) for key in keys]
    return encode_string(1, table) + encode_string(2, name) + encode_nested(3, *listed)


def _expression(name: str, *described: bytes) -> bytes:
    return encode_nested(1, encode_string(1, name), encode_nested(2, *described))


def _drop_blocked(offset: int, length: int) -> list[bytes]:
    """Return the rule `<address at offset> @blocked drop`."""
    return [
        _expression("payload", _number(1, 1), _number(2, 1), _number(3, offset), _number(4, length)),
        _expression("lookup", encode_string(1, BLOCKED_SET_NAME), _number(2, 1)),
        _expression("immediate", _number(1, 0), encode_nested(2, encode_nested(2, _number(1, _DROP)))),
    ]


def _drop_without_lease(offset: int, length: int) -> list[bytes]:
    """Return the nftables rule `<address at offset> @guarded meta protocol != @lease drop`."""
    return [
        _expression("payload", _number(1, 1), _number(2, 1), _number(3, offset), _number(4, length)),
        _expression("lookup", encode_string(1, GUARDED_SET_NAME), _number(2, 1)),
        _expression("meta", _number(1, 1), _number(2, 1)),
        _expression("lookup", encode_string(1, LEASE_SET_NAME), _number(2, 1), _number(5, 1)),
        _expression("immediate", _number(1, 0), encode_nested(2, encode_nested(2, _number(1, _DROP)))),
    ]
