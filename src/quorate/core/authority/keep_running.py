"""Let this node keep its groups running without a lease, and stop doing so (design §4 rule 18).

Other nodes must know that waiting proves nothing about this node. So `keeps_running` is in the member record before the
sentinel uses it, and until the last expiry time that the sentinel has extended by itself is over.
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
    member_put_op,
)
from quorate.model.base import decode, replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.records import CommitResult, Put


class KeepRunningSwitch:
    """State machine that sets and clears `keeps_running` for one incarnation of this node."""

    def __init__(self) -> None:
        self.in_use = False
        """True if the sentinel must keep the resources running."""
        self._unused_since: float | None = None

    def step(self, context: StepContext, last_order: SentinelDesiredState, *, wanted: bool) -> None:
        """Take the next step toward `wanted`. etcd must list this node as up."""
        record = context.view.members[context.node].record
        if not wanted and self._has_fresh_lease(context):
            self.in_use = False
        is_applied = last_order.keeps_running == self.in_use and context.sentinel_confirmed(last_order.serial)
        if self.in_use or last_order.keeps_running:
            self._unused_since = None
        elif is_applied and self._unused_since is None:
            self._unused_since = context.now
        if record.suspicion is not None:
            return
        if wanted and not self.in_use:
            # Also if the record has the flag: this write makes a delayed one fail that would clear it.
            self._record(context, "record keep running", keeps_running=True)
        elif record.keeps_running_applied != (self.in_use and (is_applied or record.keeps_running_applied)):
            self._record(context, "report keep running", keeps_running=True, applied=self.in_use)
        elif record.keeps_running and self._unused_since is not None:
            self._clear(context, self._unused_since + context.declaration_wait_s(record))

    @staticmethod
    def _has_fresh_lease(context: StepContext) -> bool:
        """Return False during an outage, in which the end of a maintenance must not stop the groups."""
        return context.report.lease_until - context.now > context.timings.lease_s / 2

    def _clear(self, context: StepContext, expired_at: float) -> None:
        if context.now < expired_at:
            context.schedule(expired_at)
        else:
            self._record(context, "clear keep running", keeps_running=False)

    @staticmethod
    def _record(context: StepContext, branch: str, *, keeps_running: bool, applied: bool = False) -> None:
        record = replace(
            context.view.members[context.node].record, keeps_running=keeps_running, keeps_running_applied=applied
        )
        if context.commit(purposes.RecordKeepsRunning(), context.self_member_guard(), (member_put_op(record),)):
            context.log_rule(18, branch, context.node)

    def handle_outcome(self, request: Request, outcome: Outcome, incarnation: str, *, wanted: bool) -> None:
        """Start to keep running if `outcome` confirms that etcd has stored the flag."""
        match request, outcome:
            case CommitRequest(writes=(Put(value=value),)), ResponseOutcome(result=CommitResult(succeeded=True)):
                written = decode(value, MemberRecord)
                self.in_use |= wanted and written.keeps_running and written.incarnation == incarnation
            case _:
                pass


def may_run_without_lease(context: StepContext, record: MemberRecord) -> bool:
    """Return True if no wait can prove that the groups of the incarnation in `record` have stopped.

    The wait counts again once the node shows another incarnation, because the sentinel extends only its current one.
    """
    if not record.keeps_running or record.node == context.node:
        return False
    if heard := {
        one.peer.incarnation for one in context.report.heard if one.peer.node == record.node and not one.silent
    }:
        return record.incarnation in heard
    view, request = context.view, context.view.joins.get(record.node)
    # A cache that lags behind the member record can still have the request of an earlier incarnation.
    is_current = view.position.revision >= view.members[record.node].revision
    return request is None or request.record.incarnation == record.incarnation or not is_current
