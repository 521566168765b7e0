"""Records of users' client certificates (design §8)."""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

RoleName = Literal["viewer", "operator", "administrator"]

DEFAULT_VALIDITY_DAYS: Final = 365
MAX_VALIDITY_DAYS: Final = 3 * 365
MIN_RENEWABLE_VALIDITY_DAYS: Final = 120
"""Certificates that are issued for fewer days are not renewed, because they are meant to expire."""


class UserCertificate(Value, frozen=True, kw_only=True):
    """The record of a user's API certificate. The API rejects a certificate that has no such record."""

    name: str
    role: RoleName
    issued_at: str
    expires_s: int
    """The wall time at which the certificate expires, in seconds since 1970."""
    days: int = DEFAULT_VALIDITY_DAYS
    """How long the certificate is valid after a renewal."""
    author: str = ""
    """The name of the user who issued the certificate."""

    @property
    def is_renewable(self) -> bool:
        """Return True if the user may renew the certificate. Short-lived certificates are meant to expire."""
        return self.days >= MIN_RENEWABLE_VALIDITY_DAYS
