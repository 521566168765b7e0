"""Derive a resource's certificate authority (CA) from the secret key that signs the cluster's heartbeats.

All nodes have that key, and only root can read it. During a key rotation there is one CA per key. The
node then trusts all CAs, and gets its own certificate from the CA of the first key.
"""

from __future__ import annotations

import hmac
from collections.abc import Callable
from typing import override

from quorate.files.key_names import HEARTBEAT_KEY_BYTES
from quorate.runtime.threads import in_thread
from quorate.sdk.authority import Authority, Credentials, NoCredentials


class DerivedCa(Authority):
    """A per-resource certificate authority that every node derives independently from a shared cluster key."""

    def __init__(self, resource_id: str, node: str, read_keys: Callable[[], bytes]) -> None:
        """Create the CA. `read_keys()` returns the cluster's heartbeat signing keys, or raises OSError."""
        self._resource_id, self._node, self._read_keys = resource_id, node, read_keys
        self._cache: dict[str, tuple[bytes, Credentials]] = {}
        """The cached credentials for each common name, with the keys from which they were derived."""

    @override
    async def credentials(self, common_name: str) -> Credentials:
        try:
            keys = await in_thread(self._read_keys)
        except OSError as problem:
            raise NoCredentials(f"the keys of the cluster cannot be read: {problem}") from problem
        if not keys or len(keys) % HEARTBEAT_KEY_BYTES:
            raise NoCredentials("the file with the heartbeat key is damaged")
        if common_name not in self._cache or self._cache[common_name][0] != keys:
            self._cache[common_name] = keys, await in_thread(self._derive_credentials, keys, common_name)
        return self._cache[common_name][1]

    def _derive_credentials(self, keys: bytes, common_name: str) -> Credentials:
        from quorate.adapters import pki  # the import costs 10 MB, and most hosts never need it

        # The shared key is the HMAC message here, so no code that uses it as an HMAC key can reveal a result.
        purpose = f"quorate-resource-{self._resource_id}".encode()
        starts = range(0, len(keys), HEARTBEAT_KEY_BYTES)
        roots = [hmac.digest(purpose, keys[at : at + HEARTBEAT_KEY_BYTES], "sha256") for at in starts]
        names = tuple(f"Quorate resource {_derive(root, 'name').hex()[:16]}" for root in roots)
        made = [pki.derive_ca(_derive(root, "authority"), name) for root, name in zip(roots, names, strict=True)]
        own = pki.derive_replica_certificate(made[0], _derive(roots[0], f"node {self._node}"), common_name, self._node)
        return Credentials(
            authorities="".join(authority.certificate.decode() for authority in made),
            issuers=names,
            revocation_lists="".join(pki.empty_revocation_list(authority).decode() for authority in made),
            certificate=own.certificate.decode(),
            key=own.key.decode(),
            passwords=tuple(_derive(root, "password").hex() for root in roots),
        )


def _derive(root: bytes, purpose: str) -> bytes:
    return hmac.digest(root, purpose.encode(), "sha256")
