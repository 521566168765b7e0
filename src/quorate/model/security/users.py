"""The roles of users, and the records of their client certificates (design §8)."""

from __future__ import annotations

import enum
from typing import Final, Literal

from quorate.model.base import Value

RoleName = Literal["viewer", "operator", "administrator"]

DEFAULT_VALIDITY_DAYS: Final = 365
MAX_VALIDITY_DAYS: Final = 3 * 365
MIN_RENEWABLE_VALIDITY_DAYS: Final = 120
"""Certificates that are issued for fewer days are not renewed, because they are meant to expire."""


class Role(enum.IntEnum):
    """The roles of users, the lowest first. Each role may do everything that the lower roles may do."""

    NOBODY = 0
    VIEWER = 1
    """A viewer can see everything and change nothing."""
    OPERATOR = 2
    """An operator can start, stop and move groups, and pause, drain and stop nodes."""
    ADMINISTRATOR = 3
    """An administrator can create, change and delete objects, and let machines join."""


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
    endpoints: dict[str, str] = {}
    """By node number: the digest of the metrics endpoint at the time when this certificate was issued."""
    scraper_ca: int | None = None
    """The generation of the CA that the user trusts when it scrapes metrics.

    0 if it trusts the self-signed certificates instead. None if the certificate was never used for a scrape."""

    @property
    def is_renewable(self) -> bool:
        """Return True if the user may renew the certificate. Short-lived certificates are meant to expire."""
        return self.days >= MIN_RENEWABLE_VALIDITY_DAYS


class MetricsEndpoint(Value, frozen=True, kw_only=True):
    """A node's report of the port on which it serves metrics with its self-signed certificate."""

    port: int
    """The TCP port. 0 if the node has none."""
    certificate: str = ""
    """The certificate in PEM format. It is valid only for the node's own addresses and name."""
