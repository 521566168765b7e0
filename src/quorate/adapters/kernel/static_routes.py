"""Save static routes, and restore them after an IP address was removed and added again (rtnetlink(7)).

When an address is removed, the kernel silently deletes the IPv4 routes that use it. IPv6 routes lose their source
address. Only static routes are saved, because routing daemons and the kernel restore their own routes.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import socket
import struct
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

from quorate.adapters.kernel.interfaces import RouteSocket
from quorate.runtime import netlink

MAX_ROUTES: Final = 5000
"""A longer routing table is not read. A router can have a million routes, and the sentinel has only milliseconds."""

_NEW_ROUTE, _GET_ROUTE = 24, 26
_HEADER = struct.Struct("=8sI")  # struct rtmsg: eight single bytes, and the flags
_FAMILY_AT, _PROTOCOL_AT, _SCOPE_AT = 0, 5, 6
_STATIC: Final = frozenset({3, 4})  # RTPROT_BOOT, RTPROT_STATIC
_DEVICE, _SOURCE, _MULTIPATH, _STATISTICS, _NEXT_HOP_ID = 4, 7, 9, 12, 30
_INDEX = struct.Struct("=I")
_NEXT_HOP: Final = frozenset({_DEVICE, 5, _MULTIPATH, 18, 21, 22})
"""Attributes that the kernel dumps together with a nexthop ID, but rejects together with it."""
_ON_LINK: Final = 0x4
"""RTNH_F_ONLINK, the only configurable route flag. The others report state, and the kernel rejects them."""
_CACHED: Final = 0x200
_HOP = struct.Struct("=HB")  # the beginning of struct rtnexthop: length and flags
_HOP_INDEX_AT: Final = 4


@dataclass(frozen=True, slots=True)
class StaticRoute:
    """A saved static route: the body of its RTM_NEWROUTE request, and its preferred source address or ""."""

    request: bytes
    source: str
    device: str = ""
    """The name of its interface, which `request` then omits. An interface that is created again has a new index."""
    hop_devices: tuple[str, ...] = ()
    """The names of the interfaces of a multipath route, one for each next hop in `request`."""


def list_static_routes() -> list[StaticRoute] | None:
    """Return the static routes of all tables, or None if there are more than MAX_ROUTES routes. May raise OSError."""
    with contextlib.closing(RouteSocket()) as kernel:
        listed = list(
            itertools.islice(kernel.request(_GET_ROUTE, netlink.NLM_F_DUMP, bytes(_HEADER.size)), MAX_ROUTES + 1)
        )
    if len(listed) > MAX_ROUTES:
        return None
    name_of = functools.cache(_device_name)
    return [route for message in listed if (route := parse_route(message.body, name_of))]


def _device_name(index: bytes) -> str:
    with contextlib.suppress(OSError):
        return socket.if_indextoname(*_INDEX.unpack(index))
    return ""


def parse_route(listed: bytes, name_of: Callable[[bytes], str] = _device_name) -> StaticRoute | None:
    """Parse a route from a kernel dump. Return None if it is not static."""
    header, flags = _HEADER.unpack_from(listed)
    if header[_PROTOCOL_AT] not in _STATIC or flags & _CACHED:
        return None
    found = netlink.parse_attributes(listed[_HEADER.size :])
    if _MULTIPATH in found:
        found[_MULTIPATH] = _without_states(found[_MULTIPATH])
    refused = {_STATISTICS, *(_NEXT_HOP if _NEXT_HOP_ID in found else ())}
    device = name_of(found[_DEVICE]) if _DEVICE in found.keys() - refused else ""
    refused |= {_DEVICE} if device else set()
    attributes = b"".join(netlink.encode_attribute(kind, value) for kind, value in found.items() if kind not in refused)
    source = netlink.format_address(found[_SOURCE]) if _SOURCE in found else ""
    hops = _split_hops(found[_MULTIPATH]) if _MULTIPATH in found.keys() - refused else ()
    hop_devices = tuple(name_of(bytes(hop[_HOP_INDEX_AT : _HOP_INDEX_AT + _INDEX.size])) for hop in hops)
    return StaticRoute(_HEADER.pack(header, flags & _ON_LINK) + attributes, source, device, hop_devices)


def _split_hops(next_hops: bytes) -> list[bytearray]:
    hops, start = list[bytearray](), 0
    while start < len(next_hops):
        length, _ = _HOP.unpack_from(next_hops, start)
        hops.append(bytearray(next_hops[start : start + length]))
        start += length
    return hops


def _without_states(next_hops: bytes) -> bytes:
    hops = _split_hops(next_hops)
    for hop in hops:
        length, flags = _HOP.unpack_from(hop)
        _HOP.pack_into(hop, 0, length, flags & _ON_LINK)
    return b"".join(hops)


def _current_request(route: StaticRoute) -> bytes:
    """Return the route's request with the indexes that its interfaces have now. Raises OSError if one is gone."""
    found = netlink.parse_attributes(route.request[_HEADER.size :])
    if route.device:
        found[_DEVICE] = _INDEX.pack(socket.if_nametoindex(route.device))
    if route.hop_devices:
        hops = _split_hops(found[_MULTIPATH])
        for hop, device in zip(hops, route.hop_devices, strict=True):
            if device:
                _INDEX.pack_into(hop, _HOP_INDEX_AT, socket.if_nametoindex(device))
        found[_MULTIPATH] = b"".join(hops)
    return route.request[: _HEADER.size] + b"".join(itertools.starmap(netlink.encode_attribute, found.items()))


def restore_routes(routes: Iterable[StaticRoute]) -> None:
    """Add routes again. Skip those that exist, and those whose source or interface is gone. May raise OSError."""
    with contextlib.closing(RouteSocket()) as kernel:
        for route in sorted(routes, key=lambda one: -one.request[_SCOPE_AT]):  # the route to a gateway comes first
            how = netlink.NLM_F_REPLACE if route.request[_FAMILY_AT] == socket.AF_INET6 else netlink.NLM_F_APPEND
            with contextlib.suppress(OSError):
                kernel.change(_NEW_ROUTE, netlink.NLM_F_CREATE | how, _current_request(route))
