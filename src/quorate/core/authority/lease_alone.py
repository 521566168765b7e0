"""Choose a longer lease while only the database can renew it (design §4 rule 17, decision 0280).

Acknowledgements of other nodes keep a lease alive while the service or etcd restarts. A node that is alone gets none.
"""

from __future__ import annotations

from typing import Final

from quorate.core.authority.authority_view import AuthorityView
from quorate.core.authority.step_context import StepContext
from quorate.core.authority.timings import LeaseTimes

ALONE_LEASE_S: Final = 5.0
"""The shortest lease of a node that is alone. On a busy machine, a restart of etcd has taken 3.8 s."""


def depends_on_database(view: AuthorityView) -> bool:
    """Return True if the acknowledgements of rule 4 cannot replace a database that restarts."""
    up = view.up()
    return len(up) == 1 or not view.shuts_store_out(up)


class LeaseAlone:
    """Chooses the lease times that a node which is up should record."""

    def __init__(self) -> None:
        self.members_restart = False
        """True while the members of the database restart for new keys."""
        self._alone_since: float | None = None

    def wanted(self, context: StepContext, usual: LeaseTimes) -> LeaseTimes:
        """Return the `usual` times, or longer ones."""
        if self._stays_alone(context) or (self.members_restart and depends_on_database(context.view)):
            return usual.longest(LeaseTimes(ALONE_LEASE_S, usual.ending_s))
        return usual

    def _stays_alone(self, context: StepContext) -> bool:
        """Give a node that sends heartbeats time to join. Otherwise each cluster would start with the longer lease."""
        if len(context.view.up()) > 1:
            self._alone_since = None
            return False
        if self._alone_since is None:
            self._alone_since = context.now
        is_long = context.timings.lease_s >= ALONE_LEASE_S
        has_waited = context.now >= self._alone_since + ALONE_LEASE_S
        return is_long or has_waited or all(one.silent for one in context.report.heard)
