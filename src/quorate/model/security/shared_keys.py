"""The keys that all nodes share, and the steps of their rotation (decision 0151).

These are the keys of the node CA and the user CA, the heartbeat key, and the key that encrypts secrets. An evicted node
still knows them, so the cluster rotates them after an eviction. The private keys are never stored in etcd.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value, field, replace

_CERTIFICATE_END: Final = "-----END CERTIFICATE-----\n"
KeyRotationStep = Literal["accept", "send", "refuse", "done"]
"""The steps of a key rotation, after which it is `done`.

- `accept`: every node accepts the new keys besides the old ones.
- `send`: every node uses the new keys.
- `refuse`: no node accepts the old keys any more."""

KEY_ROTATION_STEPS: Final[tuple[KeyRotationStep, ...]] = ("accept", "send", "refuse", "done")


def split_pem_bundle(bundle: str) -> list[str]:
    """Split a PEM bundle into its certificates."""
    return [f"{part.strip()}\n{_CERTIFICATE_END}" for part in bundle.split(_CERTIFICATE_END) if part.strip()]


class KeyRotation(Value, frozen=True, kw_only=True):
    """The state of the latest rotation of the keys that all nodes share."""

    number: int
    """The rotation's sequence number, which nodes store with the keys."""
    step: KeyRotationStep = "accept"
    node_in_turn: int | None = None
    """The node that is executing the step. Nodes take turns, because each must restart its etcd member."""


class KeyRotationProgress(Value, frozen=True, kw_only=True):
    """One node's progress in a key rotation: it has completed `step` of rotation `number`."""

    number: int
    step: KeyRotationStep

    def has_completed(self, change: KeyRotation) -> bool:
        """Return True if the node has completed the current step of this rotation."""
        return (self.number, KEY_ROTATION_STEPS.index(self.step)) >= (
            change.number,
            KEY_ROTATION_STEPS.index(change.step),
        )


class SharedKeys(Value, frozen=True, kw_only=True):
    """One generation of the keys that all nodes share. Certificates and CA keys are PEM; `heartbeat_key` is hex."""

    number: int
    node_ca: str = field(name="node_authority")
    node_ca_key: str = field(name="node_authority_key")
    user_ca: str = field(name="user_authority")
    user_ca_key: str = field(name="user_authority_key")
    heartbeat_key: str
    secret_key: str
    """The key that encrypts secret properties. It is one line of the key file."""


class NodeKeys(Value, frozen=True, kw_only=True):
    """A node's copy of the keys that all nodes share, for sending to a node that lacks them.

    The first CA of each bundle signs new certificates, and the others are still trusted. Heartbeats are sent with the
    first key in `heartbeat_keys`. New secrets are encrypted with the last key in `secret_keys`.
    """

    key_progress: KeyRotationProgress
    node_cas: str = field(name="node_authorities")
    node_ca_key: str = field(name="node_authority_key")
    user_cas: str = field(name="user_authorities")
    user_ca_key: str = field(name="user_authority_key")
    heartbeat_keys: str
    secret_keys: str
    coming: SharedKeys | None = None
    """The next set of shared keys. Nodes accept these keys, but do not use them yet."""


def next_rotation(last: KeyRotation | None) -> KeyRotation:
    """Return the initial state of a new key rotation. It supersedes `last`, even an unfinished one."""
    return (
        KeyRotation(number=2)
        if last is None
        else replace(last, number=last.number + 1, step="accept", node_in_turn=None)
    )
