"""Encode heartbeats as authenticated datagrams, and verify and decode them (design §4).

A datagram consists of a version, a MAC (16-byte keyed BLAKE2s, RFC 7693), and the JSON message that the MAC covers.
Replay protection is in `core.network.sessions`.
"""

from __future__ import annotations

import json
import math
from functools import lru_cache
from hashlib import blake2s
from hmac import compare_digest
from typing import Final, NamedTuple

from quorate.core.authority.messages import Acknowledgement, Heartbeat, Peer
from quorate.core.network.sessions import SessionHeader
from quorate.model.quorum.member_log import RaftLogPosition

PROTOCOL_VERSION: Final = b"Q2"
MAC_BYTES: Final = 16
MAX_FRAME_BYTES: Final = 1400
"""Maximum size of a normal heartbeat datagram.

It fits in one Ethernet frame, so heartbeats are never fragmented. With 64 nodes, a heartbeat takes about 1000 bytes."""

HEADER_FIELD_COUNT: Final = 6
"""Number of leading values in a datagram that differ between networks."""
CODEC_CACHE_SIZE: Final = 128
"""Size of the encode and decode caches. The same message is sent and received on every network."""

FRAME_INTEGER_LIMIT: Final = 1 << 63
"""Exclusive upper bound for integers in a datagram, which keeps arithmetic safe. Real values are far smaller."""

_ENCODER: Final = json.JSONEncoder(separators=(",", ":"), check_circular=False)

Message = Heartbeat | Acknowledgement


class Frame(NamedTuple):
    """A decoded heartbeat datagram: the message, its session header, and flags about the network path."""

    message: Message
    envelope: SessionHeader
    large: bool = False
    """True if the datagram is padded to the MTU, to test that the path carries full-size packets."""
    gets_large: bool = True
    """True if large datagrams of the receiver arrive at the sender over this network."""
    seen_log: RaftLogPosition | None = None
    """The newest log position of the receiver's etcd member that the sender has seen."""
    refused: bool = False
    """True if the sender rejects the receiver, because another machine already has the receiver's node identity."""
    acknowledges: bool = False
    """True if this heartbeat also acknowledges the heartbeat that its envelope echoes."""
    can_wait: bool = False
    """True if the receiver may delay its acknowledgement until its own next heartbeat."""
    rests: bool = False
    """True if the sender expects no heartbeats from the receiver until it requests them again."""
    is_down: bool = False
    """True if the incarnation that sent the echoed heartbeat was declared down. Releases before 2.1 ignore it."""


class BadDatagram(Exception):
    """Raised if a datagram is not a valid frame of this cluster and must be dropped."""


def encode_frame(frame: Frame, key: bytes, size: int = 0) -> bytes:
    """Encode a frame as an authenticated datagram. If `frame.large`, pad to `size` bytes to test the MTU."""
    envelope = frame.envelope
    head = (
        f"[{envelope.session},{envelope.to_session},{envelope.counter},{envelope.echo_sent_at!r},"
        f"{envelope.echo_held_us},{_flags(frame)},"
    )
    bits = int(frame.acknowledges) | int(frame.can_wait) << 1 | int(frame.rests) << 3 | int(frame.is_down) << 5
    data = head.encode() + _encode_tail(frame.message, frame.seen_log, bits)
    if frame.large:
        data = data.ljust(size - len(PROTOCOL_VERSION) - MAC_BYTES)
    return PROTOCOL_VERSION + _mac(data, key) + data


@lru_cache(maxsize=CODEC_CACHE_SIZE)
def _encode_tail(message: Message, seen_log: RaftLogPosition | None, bits: int) -> bytes:
    body: list[object] = [seen_log, message.sender.node, message.sender.incarnation, message.epoch, message.sent_at]
    match message:
        case Heartbeat():
            body += [
                "h",
                message.serial,
                _message_flags(message) | bits << 4,
                message.heard,
                message.mutual,
                message.ended,
                message.released_epoch,
                message.service_age_ms,
                message.boot_id,
                message.log,
                *([message.pair_signal] if message.pair_signal else []),
            ]
        case Acknowledgement():
            body += ["a", message.to.node, message.to.incarnation]
    return _ENCODER.encode(body)[1:].encode()


def _message_flags(message: Heartbeat) -> int:
    member = int(message.log_in_use) << 2 | int(message.log_led) << 3
    lease = int(message.suspended) << 6 | int(message.keeps_running) << 8
    return int(message.up) | int(message.acting) << 1 | member | lease


def _flags(frame: Frame) -> int:
    path = int(frame.envelope.echo_here) | int(frame.large) << 1 | int(frame.gets_large) << 2
    return path | int(frame.refused) << 3 | frame.envelope.reply << 4


def _mac(data: bytes, key: bytes) -> bytes:
    return blake2s(data, key=key, digest_size=MAC_BYTES, person=b"quorateH").digest()


def decode_frame(datagram: bytes, key: bytes) -> Frame:
    """Verify and decode a datagram. Raises BadDatagram if it is not authentic, or is malformed.

    Authentic datagrams are validated too, because machines that left the cluster may still have the key.
    """
    start = len(PROTOCOL_VERSION) + MAC_BYTES
    data = datagram[start:]
    if datagram[: len(PROTOCOL_VERSION)] != PROTOCOL_VERSION:
        raise BadDatagram("unknown version")
    if not compare_digest(datagram[len(PROTOCOL_VERSION) : start], _mac(data, key)):
        raise BadDatagram("not authentic")
    try:
        return _frame(data.rstrip(b" "))
    except (ValueError, TypeError, ArithmeticError, IndexError, RecursionError) as problem:
        raise BadDatagram(str(problem)) from problem


def _frame(data: bytes) -> Frame:
    *head, end = data.split(b",", HEADER_FIELD_COUNT)
    session, to_session, counter = int(head[0].removeprefix(b"[")), int(head[1]), int(head[2])
    echo_sent_at, echo_held_us, path = float(head[3]), int(head[4]), int(head[5])
    _check_integers(session, to_session, counter, echo_held_us, path)
    if not session:
        raise ValueError("a sentinel without a session")
    envelope = SessionHeader(
        session=session,
        to_session=to_session,
        counter=counter,
        echo_sent_at=_time(echo_sent_at),
        echo_held_us=echo_held_us,
        echo_here=bool(path & 1),
        reply=path >> 4,
    )
    message, seen_log, bits = _decode_tail(end)
    return Frame(
        message,
        envelope,
        large=bool(path & 2),
        gets_large=bool(path & 4),
        seen_log=seen_log,
        refused=bool(path & 8),
        acknowledges=bool(bits & 1),
        can_wait=bool(bits & 2),
        rests=bool(bits & 8),
        is_down=bool(bits & 32),
    )


@lru_cache(maxsize=CODEC_CACHE_SIZE)
def _decode_tail(end: bytes) -> tuple[Message, RaftLogPosition | None, int]:
    seen_log, node, incarnation, epoch, sent_at, kind, *rest = json.loads("[" + end.decode())
    _check_integers(node, epoch)
    sender = Peer(node, _text(incarnation))
    if kind == "a":
        to_node, to_incarnation = rest
        _check_integers(to_node)
        return Acknowledgement(sender, Peer(to_node, _text(to_incarnation)), epoch, _time(sent_at)), _log(seen_log), 0
    if kind != "h":
        raise ValueError(f"unknown kind {kind!r}")
    serial, flags, heard, mutual, ended, released, age, boot, log, *optional = rest
    (pair_signal,) = optional or ("",)
    _check_integers(serial, flags, released, age)
    heartbeat = Heartbeat(
        sender=sender,
        epoch=epoch,
        sent_at=_time(sent_at),
        serial=serial,
        up=bool(flags & 1),
        acting=bool(flags & 2),
        heard=_nodes(heard),
        mutual=_nodes(mutual),
        ended=_text(ended),
        released_epoch=released,
        service_age_ms=age,
        boot_id=_text(boot),
        log=_log(log),
        log_in_use=bool(flags & 4),
        log_led=bool(flags & 8),
        suspended=bool(flags & 64),
        keeps_running=bool(flags & 256),
        pair_signal=_text(pair_signal),
    )
    return heartbeat, _log(seen_log), flags >> 4


def _check_integers(*values: object) -> None:
    for value in values:
        if type(value) is not int or not 0 <= value < FRAME_INTEGER_LIMIT:  # `True` is an int, too
            raise TypeError("a whole number is expected")


def _time(value: object) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float) or not math.isfinite(value):
        raise TypeError("a time is expected")
    return float(value)


def _text(value: object) -> str:
    if not isinstance(value, str):
        raise TypeError("a text is expected")
    return value


def _nodes(value: object) -> tuple[int, ...]:
    if not isinstance(value, list) or not set(map(type, value)) <= {int}:
        raise TypeError("a list of node numbers is expected")
    return tuple(value)


def _log(value: object) -> RaftLogPosition | None:
    if value is None:
        return None
    if not isinstance(value, list):
        raise TypeError("the state of a log is expected")
    member, index = value
    _check_integers(index)
    return RaftLogPosition(_text(member), index)
