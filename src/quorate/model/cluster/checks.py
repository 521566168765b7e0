"""Node checks, which test whether a node is fit to own groups, and their results.

A node check is configured once, and every node runs it on itself, for example by pinging the gateway. For the health
checks of resources, see `model.resources.health_check`.
"""

from __future__ import annotations

import ipaddress
import re
from typing import Literal

from quorate.model.base import LocalValue, Value
from quorate.model.resources.health_check import HealthCheck, parse_health_check
from quorate.model.text.amounts import parse_amount

CheckState = Literal["passed", "failed", "recovering"]
"""The state of a node check. *recovering*: it passes again, but not yet for long enough; the node keeps its groups,
but other nodes are preferred for new ones."""


class CheckSpec(Value, frozen=True, kw_only=True):
    """The configuration of a node check: a test that every node runs on itself, such as pinging the gateway."""

    name: str
    description: str = ""
    managed_by: str = ""
    """The label of the configuration file that manages this object, or empty."""
    targets: tuple[str, ...] = ()
    """What the check probes. It passes if any target does."""
    user: str = ""
    """The user that runs command targets."""
    interval_ms: int = 2_000
    timeout_ms: int = 2_000
    failures: int = 3
    recovery_ms: int = 60_000


class CheckReport(Value, frozen=True, kw_only=True):
    """One node's result for one node check. It is valid until the node restarts or the check is reconfigured."""

    incarnation: str
    state: CheckState
    problem: str = ""
    """The error with which the check failed. Empty if it passed."""
    tried_at_revision: int = 0
    """The store revision that the node had read before its last successful probe, which shows that the probe is
    newer than all results up to that revision. 0 if a probe has failed since."""
    failing_since_revision: int = 0
    """The store revision that the node had seen when the check started failing. 0 if it passed."""
    at_s: float = 0.0
    """The wall time at which `state` began, in seconds. Informational only."""


class PingCheck(LocalValue):
    """A node check that passes if an IP address replies to a ping."""

    address: str


class LinkCheck(LocalValue):
    """A node check that passes if a network interface is up and has a carrier."""

    interface: str


class FreeSpaceCheck(LocalValue):
    """A node check that passes if a directory's file system has this much space free for unprivileged users."""

    directory: str
    percent: int = 0
    size_bytes: float = 0


CheckTarget = HealthCheck | PingCheck | LinkCheck | FreeSpaceCheck


def parse_target(text: str) -> CheckTarget | None:
    """Parse what a node check probes. Return None if the text is invalid.

    Valid forms are `ping://ADDRESS`, `link:INTERFACE`, `free:/PATH:10%`, `free:/PATH:5GiB`, and those of
    `parse_health_check`. Ping takes no host name, because the check would then fail whenever DNS does.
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
        return FreeSpaceCheck(found[1], percent=int(found[2]))
    if found := re.fullmatch(r"free:(/.*):([^:]+[A-Za-z])", text):
        size_bytes = parse_amount(found[2], "bytes")
        return FreeSpaceCheck(found[1], size_bytes=size_bytes) if size_bytes else None
    return parse_health_check(text)
