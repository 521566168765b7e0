"""Encrypt and authenticate the connection of a Replicated Disk with the kernel's IPsec, because DRBD 8.4 cannot.

Each replica has an X25519 key pair that exists only in the memory of its process. The cluster database carries the
public keys, and so authenticates them. Both replicas derive one key for each direction from the two pairs.

The policies stay when the device goes down: a closed socket still retransmits the blocks in its queue.
"""

import errno
import hashlib
import threading
from collections.abc import Collection
from typing import Final

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from quorate.resources.replicated_disk.ipsec import KEY_BYTES, SecurityAssociation
from quorate.sdk.replicated_type import Replica

_UNUSED_ASSOCIATION: Final = SecurityAssociation("192.0.2.1", "192.0.2.2", 1 << 8)


class KeyExchange:
    """The key pair of a replica. It gives out each key for sending only once, so that no nonce is used twice."""

    def __init__(self) -> None:
        self.renew()

    def renew(self) -> None:
        """Replace the key pair. Both replicas then get new keys."""
        self._private, self._used = X25519PrivateKey.generate(), set[str]()
        self.public_key = self._private.public_key().public_bytes_raw().hex()

    def receiving_key(self, peer_key: str) -> bytes:
        """Return the key for the peer's packets. Renew the key pair first if it was used with this peer already."""
        if peer_key in self._used:
            self.renew()
        return self._derive(peer_key, f"from {peer_key} to {self.public_key}")

    def sending_key(self, peer_key: str) -> bytes:
        """Return the key for packets to the peer. Call this once after `receiving_key`."""
        assert peer_key not in self._used
        self._used.add(peer_key)
        return self._derive(peer_key, f"from {self.public_key} to {peer_key}")

    def _derive(self, peer_key: str, direction: str) -> bytes:
        shared = self._private.exchange(X25519PublicKey.from_public_bytes(bytes.fromhex(peer_key)))
        return HKDF(SHA256(), KEY_BYTES, None, f"quorate/replicated-disk {direction}".encode()).derive(shared)


class Encryption:
    """The IPsec policies and keys of one replica. The methods block, and any thread may call them."""

    def __init__(self, resource_id: str) -> None:
        self._keys, self._lock = KeyExchange(), threading.Lock()
        self._spi = int.from_bytes(hashlib.sha256(resource_id.encode()).digest()[:4]) | 1 << 31  # low ones are reserved
        self._installed: tuple[str, str, Replica] | None = None

    @property
    def public_key(self) -> str:
        """The key that the peer needs."""
        return self._keys.public_key

    def renew(self) -> None:
        """Replace the keys. No packet passes until both replicas have called `apply` with the new public key."""
        with self._lock:
            self._keys.renew()

    def apply(self, own: str, peer: Replica, ports: Collection[int]) -> str:
        """Protect the TCP ports between the address `own` and the peer. Return an error message, or "".

        Packets pass in clear only if the peer itself has reported that it has no key, as release 2.0 does.
        """
        inbound = SecurityAssociation(peer.address, own, self._spi)
        outbound = SecurityAssociation(own, peer.address, self._spi)
        with self._lock:
            try:
                for port in ports:
                    for one in (outbound, inbound):
                        (one.release if peer.public_key == "" else one.require)(port, is_outbound=one is outbound)
                is_current = self._installed == (own, self.public_key, peer)
                if peer.public_key and not (is_current and inbound.is_installed() and outbound.is_installed()):
                    self._installed = None
                    outbound.delete()
                    inbound.delete()
                    inbound.add(self._keys.receiving_key(peer.public_key))  # first: a kernel without ESP uses up no key
                    outbound.add(self._keys.sending_key(peer.public_key))
                    self._installed = (own, self.public_key, peer)
            except OSError as problem:
                return "" if peer.public_key == "" else _kernel_error(problem)  # without IPsec, it has no policy
        return ""


def encryption_support_error() -> str:
    """Return an error message if this node's kernel cannot encrypt a Replicated Disk, or else ""."""
    try:
        _UNUSED_ASSOCIATION.check_support()
    except OSError as problem:
        return "" if problem.errno == errno.EPERM else _kernel_error(problem)
    return ""


def _kernel_error(problem: OSError) -> str:
    return (
        f"the kernel cannot encrypt the connection with IPsec: {problem.strerror}; "
        "check that it may load its modules: modprobe --all xfrm_user esp4 esp6 gcm seqiv"
    )
