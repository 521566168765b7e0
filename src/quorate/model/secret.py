"""Defines how the database stores a secret value, which only the nodes of the cluster can read (decision 0146)."""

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
        """Return True if a backup did not contain the value, and nobody has set it since the restore."""
        return not self.sealed


def resource_binding(resource: str, name: str) -> str:
    """Return the text that binds an encrypted value to this property of a resource.

    It cannot be decrypted for any other one.
    """
    return f"resource/{resource.partition('@')[0]}/{name}"  # all copies of a resource have its secrets


def fence_binding(device: str, name: str) -> str:
    """Return the text that binds an encrypted value to this parameter of a fence device.

    It cannot be decrypted for any other one.
    """
    return f"fence_device/{device.casefold()}/{name}"


def alert_binding(receiver: str, name: str) -> str:
    """Return the text that binds an encrypted value to this secret of a receiver of alerts.

    It cannot be decrypted for any other one.
    """
    return f"alert_receiver/{receiver.casefold()}/{name}"
