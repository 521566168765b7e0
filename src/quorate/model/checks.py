"""Defines checks, which every node runs to learn if it is a good place for groups, and their results (decision 0252).

A check belongs to the cluster, and asks about the node: does it reach its gateway, has it free space? A health check
(`resources.health_check`) belongs to a resource, and asks about that resource.
"""

from __future__ import annotations

import ipaddress
import re
from typing import Final, Literal

from quorate.model.amounts import read_amount
from quorate.model.base import LocalValue, Value
from quorate.model.resources.health_check import HealthCheck, read_health_check

RANGES: Final = {
    "interval_ms": (100, 3_600_000),
    "timeout_ms": (100, 600_000),
    "failures": (1, 100),
    "recovery_ms": (0, 86_400_000),
}
"""The smallest and the largest value that each number in the settings of a check can have."""

CheckState = Literal["passed", "failed", "recovering"]
"""*recovering*: the check had failed, and succeeds again, but not for long enough. Such a node keeps its groups, and
other nodes come first for new ones."""


class CheckSpec(Value, frozen=True, kw_only=True):
    """The specification of a check."""

    name: str
    description: str = ""
    managed_by: str = ""
    """The mark of the configuration file that has this object (decision 0191). Empty: no file has it."""
    targets: tuple[str, ...] = ()
    """What the check tries. One target that succeeds is enough."""
    user: str = ""
    """The user who runs the commands among the targets."""
    interval_ms: int = 2_000
    timeout_ms: int = 2_000
    failures: int = 3
    recovery_ms: int = 60_000


class CheckReport(Value, frozen=True, kw_only=True):
    """What one node reports about one check. It is valid for one incarnation, and until the check is changed."""

    incarnation: str
    state: CheckState
    problem: str = ""
    """The error because of which the check has failed. Empty if it has passed."""
    tried_at_revision: int = 0
    """The revision of the database that the node had seen before a try that succeeded. So this try began after all
    results up to this revision. 0: a try has failed since."""
    failing_since_revision: int = 0
    """The revision of the database that the node had seen when the check stopped passing. 0: the check has passed."""
    at_s: float = 0.0
    """The wall time at which `state` began, in seconds. People see this time, but no decision uses it."""


class PingCheck(LocalValue):
    """The check succeeds if an IP address answers an echo request."""

    address: str


class LinkCheck(LocalValue):
    """The check succeeds if a network interface is up and has a carrier."""

    interface: str


class FreeCheck(LocalValue):
    """The check succeeds if the file system of a folder has at least so much room for ordinary users."""

    folder: str
    percent: int = 0
    size_bytes: float = 0


Target = HealthCheck | PingCheck | LinkCheck | FreeCheck


def read_target(text: str) -> Target | None:
    """Return the target that a text describes. Return None if the text has a wrong form.

    Right forms are those of a health check, `ping://ADDRESS`, `link:INTERFACE`, `free:/PATH:10%` and `free:/PATH:5GiB`.
    A name is no target for ping, because the check would fail with the name server.
    """
    if not text.isprintable():
        return None
    if text.startswith("ping://"):
        try:
            return PingCheck(str(ipaddress.ip_address(text.removeprefix("ping://").strip("[]"))))
        except ValueError:
            return None
    if found := re.fullmatch(r"link:([^\s/:]{1,15})", text):
        return LinkCheck(found[1])
    if found := re.fullmatch(r"free:(/.*):([1-9][0-9]?)%", text):
        return FreeCheck(found[1], percent=int(found[2]))
    if found := re.fullmatch(r"free:(/.*):([^:]+[A-Za-z])", text):
        size_bytes = read_amount(found[2], "bytes")
        return FreeCheck(found[1], size_bytes=size_bytes) if size_bytes else None
    return read_health_check(text)
