"""The stored form of a secret, which only the cluster's nodes can decrypt."""

from __future__ import annotations

from quorate.model.base import Value


class Secret(Value, frozen=True, kw_only=True):
    """One encrypted value. If `sealed` is empty, the value is missing and must be set again."""

    set_by: str = ""
    """The id of the change that set the value. By this id, two values can be compared without decrypting them."""
    key: str = ""
    """The name of the key with which the value is encrypted."""
    sealed: bytes = b""

    @property
    def missing(self) -> bool:
        """True if the secret has no value, because it was restored from a backup without secrets and not set since."""
        return not self.sealed


def resource_associated_data(resource: str, name: str) -> str:
    """Return the associated data that binds a ciphertext to this property of a resource."""
    return f"resource/{resource.partition('@')[0]}/{name}"  # all instances of a resource share its secrets


def fence_associated_data(device: str, name: str) -> str:
    """Return the associated data that binds a ciphertext to this parameter of a fence device."""
    return f"fence_device/{device.casefold()}/{name}"


def alert_associated_data(receiver: str, name: str) -> str:
    """Return the associated data that binds a ciphertext to this secret of an alert receiver."""
    return f"alert_receiver/{receiver.casefold()}/{name}"
