"""Change the duration of this node's lease while the node runs resources (design §4 rule 17).

Before a takeover, other nodes wait for the lease duration that this node has recorded in etcd. The real lease must
never be longer, or they could take over groups that still run. So a longer duration is recorded before it is used, and
a shorter one is recorded only after the last long lease has expired.
"""

from __future__ import annotations

from quorate.core.authority import purposes
from quorate.core.authority.messages import SentinelDesiredState
from quorate.core.authority.step_context import (
    CommitRequest,
    Outcome,
    Request,
    ResponseOutcome,
    StepContext,
    lease_times_of,
    member_put_op,
    with_lease_times,
)
from quorate.core.authority.timings import LeaseTimes
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.membership import MemberRecord
from quorate.model.records import CommitResult, KeyUnchanged, Put


class LeaseTimeAdjuster:
    """State machine that safely lengthens or shortens this node's lease while resources run."""

    def __init__(self, in_use: LeaseTimes) -> None:
        self.in_use = in_use
        """The lease duration and self-fencing time that the sentinel must use for renewals from now on."""
        self._followed_at: float | None = None
        """When the sentinel confirmed that it uses the lease times in `in_use`."""

    def step(self, context: StepContext, wanted: LeaseTimes, last_order: SentinelDesiredState) -> None:
        """Take the next step toward the lease times `wanted`. etcd must list this node as up."""
        me = context.view.members[context.node]
        recorded = lease_times_of(me.record, self.in_use)
        if self.in_use.covers(wanted):
            self.in_use = wanted
        if last_order.lease_times != self.in_use:
            self._followed_at = None
        elif self._followed_at is None and context.sentinel_confirmed(last_order.serial):
            self._followed_at = context.now
        if me.record.suspicion is not None:
            return
        if self.in_use != wanted:
            self._lengthen(context, recorded.longest(wanted))
        elif recorded != wanted and self._followed_at is not None:
            self._shorten(context, self._followed_at + recorded.declaration_wait_s)

    def _lengthen(self, context: StepContext, times: LeaseTimes) -> None:
        """Write the longer lease times to etcd. This also invalidates any delayed write of shorter times."""
        if self._record(context, times):
            context.log_rule(17, "record a longer lease", context.node)

    def _shorten(self, context: StepContext, expired_at: float) -> None:
        if context.now < expired_at:
            context.schedule(expired_at)
        elif self._record(context, self.in_use):
            context.log_rule(17, "record a shorter lease", context.node)

    @staticmethod
    def _record(context: StepContext, times: LeaseTimes) -> bool:
        me = context.view.members[context.node]
        guards = (KeyUnchanged(keys.member_key(context.node), me.revision),)
        return context.commit(purposes.RecordLeaseTimes(), guards, (member_put_op(with_lease_times(me.record, times)),))

    def handle_outcome(self, request: Request, outcome: Outcome, incarnation: str) -> None:
        """Start to use the new lease times if `outcome` confirms that etcd has stored them."""
        match request, outcome:
            case CommitRequest(writes=(Put(value=value),)), ResponseOutcome(result=CommitResult(succeeded=True)):
                written = decode(value, MemberRecord)
                if written.incarnation == incarnation:
                    self.in_use = lease_times_of(written, self.in_use)
            case _:
                pass
