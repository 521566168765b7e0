"""Choose a longer lease while the lease can be renewed only through etcd (design §4 rule 17).

Heartbeat acknowledgements from other nodes keep a lease alive while the daemon or etcd restarts. A node that is alone
gets none, so with the usual lease such a restart would interrupt its groups.
"""

from __future__ import annotations

from typing import Final

from quorate.core.authority.authority_view import AuthorityView
from quorate.core.authority.step_context import StepContext
from quorate.core.authority.timings import LeaseTimes

SINGLE_NODE_LEASE_S: Final = 5.0
"""Minimum lease duration on the only node that is up. On a busy machine, an etcd restart has taken 3.8 s."""


def renewal_needs_store(view: AuthorityView) -> bool:
    """Return True if leases can be renewed only through etcd, and not by heartbeat acks (design §4, rule 4)."""
    up = view.up()
    return len(up) == 1 or not view.is_needed_for_quorum(up)


class SingleNodeLease:
    """Chooses a longer lease while only etcd can renew it, as on the only node that is up."""

    def __init__(self) -> None:
        self.members_restart = False
        """True while the etcd members restart for a key rotation."""
        self._alone_since: float | None = None

    def wanted(self, context: StepContext, usual: LeaseTimes) -> LeaseTimes:
        """Return the `usual` lease times, or longer ones if only etcd can renew the lease."""
        if self._stays_alone(context) or (self.members_restart and renewal_needs_store(context.view)):
            return usual.longest(LeaseTimes(SINGLE_NODE_LEASE_S, usual.ending_s))
        return usual

    def _stays_alone(self, context: StepContext) -> bool:
        """Return True if this is the only node that is up, and no other node is about to join.

        A peer that sends heartbeats gets a grace period to join, so that the first node to boot does not count as
        alone.
        """
        if len(context.view.up()) > 1:
            self._alone_since = None
            return False
        if self._alone_since is None:
            self._alone_since = context.now
        is_long = context.timings.lease_s >= SINGLE_NODE_LEASE_S
        has_waited = context.now >= self._alone_since + SINGLE_NODE_LEASE_S
        return is_long or has_waited or all(one.silent for one in context.report.heard)
