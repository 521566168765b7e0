"""Convert heartbeats to signed datagrams, and check and read received datagrams (design §4).

A datagram has three parts: the version, a message authentication code (MAC), and the message in JSON. The MAC signs the
JSON (keyed BLAKE2s, RFC 7693, 16 bytes). `core.network.sessions` decides if a datagram is new, and if it proves that
its sender is alive. The sentinel loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import json
import math

# Do not import hashlib and hmac here, but the modules that they use. The modules hashlib and hmac load OpenSSL, which
# takes 3.7 MB of the sentinel's 20 MB (measured, decision 0020).
from _blake2 import blake2s
from _operator import _compare_digest as same_in_constant_time
from functools import lru_cache
from typing import Final, NamedTuple

from quorate.core.authority.messages import Acknowledgement, Heartbeat, Peer
from quorate.core.network.sessions import Envelope
from quorate.model.quorum.member_log import MemberLog

VERSION: Final = b"Q2"
MAC_BYTES: Final = 16
FRAME_LIMIT_BYTES: Final = 1400
"""The size of the largest datagram with a normal heartbeat, in bytes.

A datagram of this size fits into one Ethernet frame, so heartbeats are never fragmented. In a cluster of 64 nodes, a
heartbeat needs about 1000 bytes.
"""

HEAD_VALUES: Final = 6
"""The number of values at the beginning of a datagram that differ between the networks."""
KEPT_MESSAGES: Final = 128
"""How many messages are kept, because the same message is sent and received on every network."""

NUMBERS_END: Final = 1 << 63
"""Every number in a datagram must be below this limit, so that calculations with it are safe.

Real values are much smaller.
"""

_ENCODER: Final = json.JSONEncoder(separators=(",", ":"), check_circular=False)

Message = Heartbeat | Acknowledgement


class Frame(NamedTuple):
    """The content of a datagram: a message, its envelope, and what the sender knows about the path to the receiver."""

    message: Message
    envelope: Envelope
    large: bool = False
    """True if the datagram is as large as the network allows, to test if the path carries such packets."""
    gets_large: bool = True
    """True if large datagrams of the receiver arrive at the sender over this network."""
    seen_log: MemberLog | None = None
    """The newest log position of the receiver's database member that the sender has seen."""
    refused: bool = False
    """True if the sender refuses the receiver, because another machine already counts as the receiver's node."""
    acknowledges: bool = False
    """True if this heartbeat also acknowledges the heartbeat that its envelope echoes (decision 0199)."""
    can_wait: bool = False
    """True if the receiver need not acknowledge this heartbeat at once. Its own next heartbeat may do that."""
    rests: bool = False
    """True if the sender expects no heartbeats of the receiver until it asks again (decision 0268)."""


class BadDatagram(Exception):
    """The datagram is not a frame of this cluster and must be dropped."""


def seal(frame: Frame, key: bytes, size: int = 0) -> bytes:
    """Return a signed datagram with this frame. A large datagram is filled with blanks up to `size` bytes."""
    envelope = frame.envelope
    head = (
        f"[{envelope.session},{envelope.to_session},{envelope.counter},{envelope.echo_sent_at!r},"
        f"{envelope.echo_held_us},{_flags(frame)},"
    )
    bits = int(frame.acknowledges) | int(frame.can_wait) << 1 | int(frame.rests) << 3
    data = head.encode() + _written(frame.message, frame.seen_log, bits)
    if frame.large:
        data = data.ljust(size - len(VERSION) - MAC_BYTES)
    return VERSION + _mac(data, key) + data


@lru_cache(maxsize=KEPT_MESSAGES)
def _written(message: Message, seen_log: MemberLog | None, bits: int) -> bytes:
    """Return the end of a datagram, which is the same on every network."""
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
            ]
        case Acknowledgement():
            body += ["a", message.to.node, message.to.incarnation]
    return _ENCODER.encode(body)[1:].encode()


def _message_flags(message: Heartbeat) -> int:
    member = int(message.log_in_use) << 2 | int(message.log_led) << 3
    return int(message.up) | int(message.acting) << 1 | member | int(message.suspended) << 6


def _flags(frame: Frame) -> int:
    path = int(frame.envelope.echo_here) | int(frame.large) << 1 | int(frame.gets_large) << 2
    return path | int(frame.refused) << 3 | frame.envelope.reply << 4


def _mac(data: bytes, key: bytes) -> bytes:
    return blake2s(data, key=key, digest_size=MAC_BYTES, person=b"quorateH").digest()


def unseal(datagram: bytes, key: bytes) -> Frame:
    """Return the frame in a datagram.

    Raises BadDatagram if the datagram is not authentic or has a wrong form. The form of an authentic datagram is also
    checked, because machines that left the cluster may still have the key.
    """
    start = len(VERSION) + MAC_BYTES
    data = datagram[start:]
    if datagram[: len(VERSION)] != VERSION:
        raise BadDatagram("unknown version")
    if not same_in_constant_time(datagram[len(VERSION) : start], _mac(data, key)):
        raise BadDatagram("not authentic")
    try:
        return _frame(data.rstrip(b" "))
    except (ValueError, TypeError, ArithmeticError, IndexError, RecursionError) as problem:
        raise BadDatagram(str(problem)) from problem


def _frame(data: bytes) -> Frame:
    *head, end = data.split(b",", HEAD_VALUES)
    session, to_session, counter = int(head[0].removeprefix(b"[")), int(head[1]), int(head[2])
    echo_sent_at, echo_held_us, path = float(head[3]), int(head[4]), int(head[5])
    _check_whole(session, to_session, counter, echo_held_us, path)
    if not session:
        raise ValueError("a sentinel without a session")
    envelope = Envelope(
        session=session,
        to_session=to_session,
        counter=counter,
        echo_sent_at=_time(echo_sent_at),
        echo_held_us=echo_held_us,
        echo_here=bool(path & 1),
        reply=path >> 4,
    )
    message, seen_log, bits = _read(end)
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
    )


@lru_cache(maxsize=KEPT_MESSAGES)
def _read(end: bytes) -> tuple[Message, MemberLog | None, int]:
    """Return what `_written` has written: the message, the log position that the sender has seen, and the bits."""
    seen_log, node, incarnation, epoch, sent_at, kind, *rest = json.loads("[" + end.decode())
    _check_whole(node, epoch)
    sender = Peer(node, _text(incarnation))
    if kind == "a":
        to_node, to_incarnation = rest
        _check_whole(to_node)
        return Acknowledgement(sender, Peer(to_node, _text(to_incarnation)), epoch, _time(sent_at)), _log(seen_log), 0
    if kind != "h":
        raise ValueError(f"unknown kind {kind!r}")
    serial, flags, heard, mutual, ended, released, age, boot, log = rest
    _check_whole(serial, flags, released, age)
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
    )
    return heartbeat, _log(seen_log), flags >> 4


def _check_whole(*values: object) -> None:
    for value in values:
        if type(value) is not int or not 0 <= value < NUMBERS_END:  # `True` is an int, too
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


def _log(value: object) -> MemberLog | None:
    if value is None:
        return None
    if not isinstance(value, list):
        raise TypeError("the state of a log is expected")
    member, index = value
    _check_whole(index)
    return MemberLog(_text(member), index)
