"""Which routes are saved, and in which form. `tests/node/sentinel/test_freezer.py` adds them to a real kernel."""

from __future__ import annotations

import socket
import struct

import pytest

from quorate.adapters.kernel.static_routes import StaticRoute, parse_route
from quorate.runtime.netlink import encode_attribute, pack_address

KERNEL, BOOT, BIRD = 2, 3, 12
ON_LINK, LINK_DOWN, CACHED = 0x4, 0x10, 0x200


def route(protocol: int, flags: int) -> bytes:
    header = struct.pack("=8BI", socket.AF_INET, 0, 0, 0, 254, protocol, 0, 1, flags)
    hop = struct.pack("=HBBi", 8, flags & 0xFF, 0, 1)
    return header + encode_attribute(7, pack_address("192.0.2.100")) + encode_attribute(9, hop + hop)


def test_route_is_saved_without_the_state_of_its_links() -> None:
    saved = parse_route(route(BOOT, ON_LINK | LINK_DOWN))
    assert isinstance(saved, StaticRoute)
    assert (saved.request, saved.source) == (route(BOOT, ON_LINK), "192.0.2.100")


@pytest.mark.parametrize(("protocol", "flags"), [(KERNEL, 0), (BIRD, 0), (BOOT, CACHED)])
def test_routes_of_the_kernel_and_of_daemons_are_not_saved(protocol: int, flags: int) -> None:
    assert parse_route(route(protocol, flags)) is None
