"""The keys that all nodes share, and the steps of their rotation.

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
    """The generation of the shared keys. Each rotation increases it."""
    step: KeyRotationStep
    """The last completed step. `accept`: new keys are accepted. `send`: they are used. `refuse`: old keys are
    refused."""

    def has_completed(self, change: KeyRotation) -> bool:
        """Return True if the node has completed the current step of this rotation."""
        return (self.number, KEY_ROTATION_STEPS.index(self.step)) >= (
            change.number,
            KEY_ROTATION_STEPS.index(change.step),
        )


class SharedKeys(Value, frozen=True, kw_only=True):
    """One generation of the keys that all nodes share."""

    number: int
    """The generation of the shared keys. Each rotation increases it."""
    node_ca: str = field(name="node_authority")
    """The certificate of the CA that signs node certificates, in PEM format."""
    node_ca_key: str = field(name="node_authority_key")
    """The private key of the node CA, in PEM format."""
    user_ca: str = field(name="user_authority")
    """The certificate of the CA that signs user certificates, in PEM format."""
    user_ca_key: str = field(name="user_authority_key")
    """The private key of the user CA, in PEM format."""
    heartbeat_key: str
    """The key that authenticates heartbeats, in hexadecimal."""
    secret_key: str
    """The key that encrypts secret properties. It is one line of the key file."""


class NodeKeys(Value, frozen=True, kw_only=True):
    """A node's copy of the keys that all nodes share, for sending to a node that lacks them."""

    key_progress: KeyRotationProgress
    """The key rotation and step that this copy belongs to."""
    node_cas: str = field(name="node_authorities")
    """The trusted CAs of node certificates, in PEM format. The first one signs new certificates."""
    node_ca_key: str = field(name="node_authority_key")
    """The private key of the first node CA, in PEM format."""
    user_cas: str = field(name="user_authorities")
    """The trusted CAs of user certificates, in PEM format. The first one signs new certificates."""
    user_ca_key: str = field(name="user_authority_key")
    """The private key of the first user CA, in PEM format."""
    heartbeat_keys: str
    """The accepted keys for heartbeats, concatenated in hexadecimal. Heartbeats are sent with the first one."""
    secret_keys: str
    """The keys that decrypt secret properties, one on each line. New secrets are encrypted with the last one."""
    coming: SharedKeys | None = None
    """The next set of shared keys. Nodes accept these keys, but do not use them yet."""


def next_rotation(last: KeyRotation | None) -> KeyRotation:
    """Return the initial state of a new key rotation. It supersedes `last`, even an unfinished one."""
    return (
        KeyRotation(number=2)
        if last is None
        else replace(last, number=last.number + 1, step="accept", node_in_turn=None)
    )
