"""Addresses are converted between bytes and text as the standard library does it."""

from __future__ import annotations

import ipaddress

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from quorate.runtime import netlink

MANY_ZEROS = st.lists(st.sampled_from([0, 0, 0, 1, 0xABC, 0xFFFF]), min_size=8, max_size=8).map(
    lambda groups: ipaddress.IPv6Address(sum(group << 16 * at for at, group in enumerate(groups)))
)


@given(st.one_of(st.ip_addresses(), MANY_ZEROS))
@example(ipaddress.IPv6Address("::ffff:192.0.2.1"))
def test_address_is_converted_to_bytes_and_text_as_by_the_standard_library(
    address: ipaddress.IPv4Address | ipaddress.IPv6Address,
) -> None:
    assert netlink.pack_address(str(address)) == address.packed
    assert netlink.pack_address(address.exploded) == address.packed
    shown = netlink.format_address(address.packed)
    assert netlink.pack_address(shown) == address.packed
    assert shown == str(ipaddress.ip_address(address.packed)) or "::ffff:" in str(address)


@pytest.mark.parametrize("wrong", ["1::2::3", "1:2:3", "1:2:3:4:5:6:7:8:9", "12345::", "g::", "1.2.3", "256.1.1.1"])
def test_text_that_is_not_an_address_is_refused(wrong: str) -> None:
    with pytest.raises(ValueError):  # noqa: PT011 - whatever its words
        netlink.pack_address(wrong)
