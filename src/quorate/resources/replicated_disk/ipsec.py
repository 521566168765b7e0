"""Set up IPsec (ESP in transport mode) between two addresses through netlink (linux/xfrm.h).

ip-xfrm(8) takes keys only as text, and an error message of it can repeat them.
"""

import errno
import ipaddress
import os
import socket
import struct
from collections.abc import Iterator
from typing import Final

from quorate.model.base import LocalValue
from quorate.runtime import netlink
from quorate.runtime.netlink import encode_attribute

KEY_BYTES: Final = 36
"""A key for AES-256, and the salt of RFC 4106."""

_NETLINK_XFRM: Final = 6
_NEW_SA, _DELETE_SA, _GET_SA, _DELETE_POLICY, _GET_POLICY, _UPDATE_POLICY, _UPDATE_SA = 16, 17, 18, 20, 21, 25, 26
_TEMPLATE, _AEAD, _REPLAY_STATE = 5, 18, 23
_INBOUND, _OUTBOUND = 0, 1
_EXTENDED_SEQUENCE_NUMBERS: Final = 128
"""With 32 bits, the sequence numbers would run out after 6 TB. The kernel drops packets rather than reuse a number."""
_REPLAY_WINDOW: Final = 4096
"""The maximum. DRBD's two sockets send from different CPUs, so packets overtake each other."""
_NO_EXPIRY: Final = struct.pack("=4Q64x", *[2**64 - 1] * 4)
"""The limits of a lifetime, and its counters."""
_POLICY_BYTES: Final = 168


class SecurityAssociation(LocalValue):
    """One direction between two addresses. The methods may raise OSError."""

    source: str
    target: str
    spi: int
    """Also the request id, by which the policies name this association."""

    def is_installed(self) -> bool:
        """Return True if the kernel has a key for this direction."""
        return _request(_GET_SA, self._id, tolerates=errno.ESRCH) is not None

    def delete(self) -> None:
        """Remove the key. The kernel then drops the packets for which a policy requires it."""
        _request(_DELETE_SA, self._id, tolerates=errno.ESRCH)

    def add(self, key: bytes) -> None:
        """Install a key for AES-GCM. The nonces start again, so a key must never be installed twice for sending."""
        _request(_NEW_SA, self._state(key))

    def check_support(self) -> None:
        """Let the kernel load all that `add` needs, by an update of an association that does not exist."""
        _request(_UPDATE_SA, self._state(bytes(KEY_BYTES)), tolerates=errno.ESRCH)

    def require(self, port: int, *, is_outbound: bool) -> None:
        """Let the kernel drop all TCP packets from or to a port that this association does not protect."""
        direction = _OUTBOUND if is_outbound else _INBOUND
        template = struct.pack(
            "=16x4xB3xH2x16xI4x3I", socket.IPPROTO_ESP, self._family, self.spi, *[2**32 - 1] * 3
        )  # transport mode, not optional, any algorithm
        for selector in self._selectors(port):
            found = _request(_GET_POLICY, struct.pack("=56s4xB3x", selector, direction), tolerates=errno.ENOENT)
            # An update lets every socket of the node look up its route again.
            if found is None or netlink.parse_attributes(found[_POLICY_BYTES:]).get(_TEMPLATE) != template:
                policy = selector + _NO_EXPIRY + struct.pack("=8xB7x", direction)
                _request(_UPDATE_POLICY, policy + encode_attribute(_TEMPLATE, template))

    def release(self, port: int, *, is_outbound: bool) -> None:
        """Undo `require`."""
        for selector in self._selectors(port):
            policy = struct.pack("=56s4xB3x", selector, _OUTBOUND if is_outbound else _INBOUND)
            _request(_DELETE_POLICY, policy, tolerates=errno.ENOENT)

    @property
    def _family(self) -> int:
        return socket.AF_INET6 if ":" in self.target else socket.AF_INET

    @property
    def _id(self) -> bytes:
        spi = struct.pack("!I", self.spi)
        return struct.pack("=16s4sHBx", _packed(self.target), spi, self._family, socket.IPPROTO_ESP)

    def _selectors(self, port: int) -> Iterator[bytes]:
        """Yield the selectors for packets to the port and from it, because either side of DRBD may connect."""
        target, source = _packed(self.target), _packed(self.source)
        for ports in (struct.pack("!2H4x", port, 0xFFFF), struct.pack("!4x2H", port, 0xFFFF)):
            bits = 8 * len(target)
            yield struct.pack("=16s16s8sH3B11x", target, source, ports, self._family, bits, bits, socket.IPPROTO_TCP)

    def _state(self, key: bytes) -> bytes:
        target, source, spi = _packed(self.target), _packed(self.source), struct.pack("!I", self.spi)
        return b"".join(
            (
                struct.pack("=56x16s4sB3x16s", target, spi, socket.IPPROTO_ESP, source),
                _NO_EXPIRY,
                struct.pack("=16xIH2xB7x", self.spi, self._family, _EXTENDED_SEQUENCE_NUMBERS),
                encode_attribute(_AEAD, struct.pack("=64s2I", b"rfc4106(gcm(aes))", 8 * len(key), 128) + key),
                encode_attribute(_REPLAY_STATE, struct.pack("=I16xI", _REPLAY_WINDOW // 32, _REPLAY_WINDOW)),
            )
        )


def _packed(address: str) -> bytes:
    return ipaddress.ip_address(address).packed


def _request(kind: int, body: bytes, *, tolerates: int = 0) -> bytes | None:
    """Return the body of the kernel's first response, or None for the error number `tolerates`."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, _NETLINK_XFRM) as kernel:
        kernel.send(netlink.encode_message(kind, netlink.NLM_F_REQUEST | netlink.NLM_F_ACK, 1, body))
        response = netlink.parse_messages(kernel.recv(1 << 16, socket.MSG_DONTWAIT))[0]  # it responds during `send`
    if response.kind != netlink.NLMSG_ERROR or not response.error_number:
        return response.body
    if response.error_number == tolerates:
        return None
    raise OSError(response.error_number, os.strerror(response.error_number))
