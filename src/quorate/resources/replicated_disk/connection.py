"""Set the shared secret of a DRBD connection through generic netlink (linux/drbd_genl.h).

drbdsetup takes the secret only on its command line, where any user could see it and use it to read the disk.
"""

from __future__ import annotations

import errno
import ipaddress
import os
import socket
import struct
from typing import Final

from quorate.runtime import netlink
from quorate.runtime.netlink import encode_attribute, encode_nested, encode_string

_GENERIC, _CONTROL, _GET_FAMILY, _FAMILY_ID, _FAMILY_NAME = 16, 16, 3, 1, 2
_CONNECT, _CHANGE_CONNECTION = 10, 29
_CONTEXT, _RESOURCE, _OWN_ADDRESS, _PEER_ADDRESS = 2, 2, 3, 4
_SETTINGS, _SECRET, _HASH, _DISCARD_MY_DATA = 5, 1, 2, 25
_SUCCESSES: Final = (1, 2, 101)
_NET_OPTIONS: Final = {
    6: 3,  # protocol C: a write completes when both disks have it
    7: 1,  # connect-int: seconds between connection attempts
    9: 1,  # ping-int (1 s) and ping-timeout (in tenths of a second): when a peer counts as dead
    10: 20,
    14: 8000,  # max-buffers: the default of 2048 pages slows down a resync
    34: 1,  # socket-check-timeout: tenths of a second that each new connection waits
}

Endpoints = tuple[str, str, int]
"""The local address, the peer's address, and the port of both."""


def connect(resource: str, endpoints: Endpoints, secret: str, *, discard_my_data: bool) -> None:
    """Start connecting a DRBD resource to its peer. May raise OSError."""
    numbers = (encode_attribute(kind, struct.pack("=I", value)) for kind, value in _NET_OPTIONS.items())
    settings = (
        encode_string(_SECRET, secret),
        encode_string(_HASH, "sha256"),
        encode_attribute(_DISCARD_MY_DATA, bytes([discard_my_data])),
    )
    _send_command(_CONNECT, encode_string(_RESOURCE, resource) + _addresses(endpoints), b"".join((*settings, *numbers)))


def change_secret(endpoints: Endpoints, secret: str) -> None:
    """Change the shared secret for a connection's next connection attempt. May raise OSError."""
    _send_command(_CHANGE_CONNECTION, _addresses(endpoints), encode_string(_SECRET, secret))


def _send_command(command: int, context: bytes, settings: bytes) -> None:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, _GENERIC) as kernel:
        found = _request(kernel, _CONTROL, _GET_FAMILY, encode_string(_FAMILY_NAME, "drbd"))
        (family,) = struct.unpack("=H", netlink.parse_attributes(found)[_FAMILY_ID])
        parts = encode_nested(_CONTEXT, context) + encode_nested(_SETTINGS, settings)
        (code,) = struct.unpack_from("=i", _request(kernel, family, command, struct.pack("=iI", -1, 0) + parts), 4)
    if code not in _SUCCESSES:
        raise OSError(errno.EINVAL, f"DRBD responds with code {code}; see dmesg")


def _request(kernel: socket.socket, family: int, command: int, body: bytes) -> bytes:
    kernel.send(netlink.encode_message(family, netlink.NLM_F_REQUEST, 1, struct.pack("=BBH", command, 1, 0) + body))
    (response,) = netlink.parse_messages(kernel.recv(1 << 16, socket.MSG_DONTWAIT))  # the kernel responds during `send`
    if response.kind == netlink.NLMSG_ERROR:
        raise OSError(response.error_number, os.strerror(response.error_number))
    return response.body[4:]


def _addresses(endpoints: Endpoints) -> bytes:
    def socket_address(written: str) -> bytes:
        address, port = ipaddress.ip_address(written), struct.pack("!H", endpoints[2])
        if address.version == 4:
            return struct.pack("=H2s4s8x", socket.AF_INET, port, address.packed)
        return struct.pack("=H2s4x16s4x", socket.AF_INET6, port, address.packed)

    return encode_attribute(_OWN_ADDRESS, socket_address(endpoints[0])) + encode_attribute(
        _PEER_ADDRESS, socket_address(endpoints[1])
    )
