"""Heartbeat datagrams are authentic and complete. No datagram can stop a sentinel."""

from __future__ import annotations

import json
import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorate.core.authority.messages import Acknowledgement, Heartbeat, Peer
from quorate.core.authority.timings import DEFAULT_TIMINGS
from quorate.core.network.sessions import SessionHeader
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.node.sentinel.loop import SendDatagram, SentinelLoop
from quorate.wire.heartbeat import (
    MAX_FRAME_BYTES,
    PROTOCOL_VERSION,
    BadDatagram,
    Frame,
    _mac,
    decode_frame,
    encode_frame,
)

KEY = b"k" * 32
BEAT = Heartbeat(sender=Peer(1, "1.a"), epoch=2, sent_at=3.5, serial=7, up=True, heard=(2, 3), mutual=(2,), ended="1.0")
ENVELOPE = SessionHeader(1, 2, 3, 99.9, 1000, echo_here=True)
ACK = Acknowledgement(Peer(2, "2.a"), Peer(1, "1.a"), 2, 3.5)


@pytest.mark.parametrize("message", [BEAT, ACK])
def test_heartbeat_and_acknowledgement_are_read_as_they_were_sent(message: Heartbeat | Acknowledgement) -> None:
    frame = Frame(message, SessionHeader(11, 12, 13))
    assert decode_frame(encode_frame(frame, KEY), KEY) == frame


def test_heartbeat_in_a_cluster_of_64_nodes_fits_one_ethernet_frame() -> None:
    everybody = tuple(range(1, 65))
    beat = Heartbeat(
        sender=Peer(64, "64." + "f" * 12),
        epoch=10**6,
        sent_at=123456.789012345,
        serial=10**9,
        heard=everybody,
        mutual=everybody,
        ended="64." + "e" * 12,
        boot_id="b" * 45,
        log=RaftLogPosition("f" * 16, 10**12),
    )
    envelope = SessionHeader(2**56, 2**56, 10**9, 123456.789012345, 10**6)
    assert len(encode_frame(Frame(beat, envelope, seen_log=RaftLogPosition("f" * 16, 10**12)), KEY)) <= MAX_FRAME_BYTES


@given(position=st.integers(min_value=0), change=st.integers(min_value=1, max_value=255))
def test_datagram_with_a_changed_byte_is_refused(position: int, change: int) -> None:
    data = bytearray(encode_frame(Frame(BEAT, SessionHeader(1, 2, 3)), KEY))
    data[position % len(data)] ^= change
    with pytest.raises(BadDatagram):
        decode_frame(bytes(data), KEY)


def test_datagram_with_another_key_is_refused() -> None:
    with pytest.raises(BadDatagram):
        decode_frame(encode_frame(Frame(BEAT, SessionHeader(1, 2, 3)), KEY), b"x" * 32)


@given(data=st.binary(max_size=200))
def test_datagram_with_random_content_is_refused(data: bytes) -> None:
    with pytest.raises(BadDatagram):
        decode_frame(data, KEY)


@given(
    body=st.recursive(
        st.none() | st.booleans() | st.integers(-(10**400), 10**400) | st.floats() | st.text(max_size=8),
        lambda inner: st.lists(inner, max_size=22) | st.dictionaries(st.text(max_size=3), inner, max_size=3),
        max_leaves=30,
    )
)
def test_datagram_with_the_right_key_and_a_wrong_body_is_refused(body: object) -> None:
    """Machines that left the cluster have the key, too. Nothing that they send may stop a sentinel."""
    refused(json.dumps(body).encode())


@given(
    position=st.integers(0, 30),
    value=st.sampled_from((None, 0, 7, -1, "x", True, [], [1.5], {}, 1e999, math.nan, 10**400)),
)
def test_datagram_with_one_wrong_value_is_refused_or_does_no_harm(position: int, value: object) -> None:
    body = json.loads(encode_frame(Frame(BEAT, ENVELOPE), KEY)[18:])
    body[position % len(body)] = value
    data = json.dumps(body).encode()
    try:
        frame = decode_frame(PROTOCOL_VERSION + _mac(data, KEY) + data, KEY)
    except BadDatagram:
        return
    loop = SentinelLoop(2, DEFAULT_TIMINGS, session=2, boot_id="b", ended="", now=100.0)
    loop.set_peers({1: ("a",)}, 100.0)
    loop.receive("a", frame, 100.0)
    for output in loop.take_outputs():
        if isinstance(output, SendDatagram):
            decode_frame(encode_frame(output.frame, KEY), KEY)


def refused(data: bytes) -> None:
    with pytest.raises(BadDatagram):
        decode_frame(PROTOCOL_VERSION + _mac(data, KEY) + data, KEY)


@pytest.mark.parametrize(
    "data", [b"[" * 1300, b"[1,2,Infinity]", b"\xff\xfe", b"", b"{}", b"[" + b"1," * 18 + b"1e999]"]
)
def test_datagram_that_once_stopped_the_parser_is_refused(data: bytes) -> None:
    refused(data)


def test_large_datagram_has_the_requested_size_and_the_same_content() -> None:
    frame = Frame(BEAT, ENVELOPE, large=True)
    data = encode_frame(frame, KEY, 8972)
    assert len(data) == 8972
    assert decode_frame(data, KEY) == frame
