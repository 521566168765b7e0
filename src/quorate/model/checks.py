"""Defines checks, which every node runs to learn if it is a good place for groups, and their verdicts (decision 0252).

A check belongs to the cluster, and asks about the node: does it reach its gateway, has it free space? A health check
(`resources.health_check`) belongs to a resource, and asks about that resource.
"""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value

VerdictState = Literal["passed", "failed", "recovering"]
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


class Verdict(Value, frozen=True, kw_only=True):
    """What one node reports about one check. It is valid for one incarnation, and until the check is changed."""

    incarnation: str
    state: VerdictState
    problem: str = ""
    """The error because of which the check has failed. Empty if it has passed."""
    tried_at_revision: int = 0
    """The revision of the database that the node had seen before a try that succeeded. So this try began after all
    verdicts up to this revision. 0: a try has failed since."""
    failing_since_revision: int = 0
    """The revision of the database that the node had seen when the check stopped passing. 0: the check has passed."""
    at_s: float = 0.0
    """The wall time at which `state` began, in seconds. People see this time, but no decision uses it."""
