"""Break the rules K1 to K7 of docs/internals/leases.md on purpose."""

from __future__ import annotations

import math
from typing import Any, override

from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.cluster_formation import ClusterFormation
from quorate.core.authority.failure_detection import FailureDetector
from quorate.core.authority.keep_running import KeepRunningSwitch
from quorate.core.authority.lease import Lease, LeaseState, PublishLeaseExpiry
from quorate.core.authority.messages import SentinelDesiredState
from quorate.core.authority.step_context import StepContext
from quorate.core.fencing.schedule import FENCE_RETRY_INTERVAL_S, FenceSchedule
from quorate.core.fencing.targets import FenceTarget
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.node.daemon.decisions.loop import DaemonStateMachine


class UsesFlagFirst(KeepRunningSwitch):
    """Broken rule: the node does not wait until etcd has stored the flag."""

    @override
    def step(self, context: StepContext, last_order: SentinelDesiredState, *, wanted: bool) -> None:
        self.in_use |= wanted
        super().step(context, last_order, wanted=wanted)


class ClearsFlagFirst(KeepRunningSwitch):
    """Broken rule: the node clears the flag first, and tells its sentinel afterwards."""

    @override
    def step(self, context: StepContext, last_order: SentinelDesiredState, *, wanted: bool) -> None:
        if not wanted and context.view.members[context.node].record.keeps_running:
            self._clear(context, 0.0)
        else:
            super().step(context, last_order, wanted=wanted)


class StopsWithoutLease(KeepRunningSwitch):
    """Broken rule: the node stops using the flag during an outage."""

    @staticmethod
    @override
    def _has_fresh_lease(context: StepContext) -> bool:
        return True


class DeclaresAfterWait(FailureDetector):
    """Broken rule: the failure detector ignores the flag."""

    @staticmethod
    @override
    def _may_run_without_lease(context: StepContext, record: MemberRecord) -> bool:
        return False


class FormsAfterWait(ClusterFormation):
    """Broken rule: cluster formation ignores the flag."""

    @staticmethod
    @override
    def _may_run_without_lease(context: StepContext, record: MemberRecord) -> bool:
        return False


class IgnoresLaterIncarnation(FailureDetector):
    """Broken rule: the flag counts even after the node has rebooted."""

    @staticmethod
    @override
    def _may_run_without_lease(context: StepContext, record: MemberRecord) -> bool:
        return record.keeps_running


class HidesRealLease(Lease):
    """Broken rule: the lease page has only the extended expiry."""

    @override
    def _publish(self) -> PublishLeaseExpiry:
        return PublishLeaseExpiry(self.order.incarnation, self.run_until, self.ending_s)


class ExtendsRole(Lease):
    """Broken rule: a coordinator acts for as long as it keeps running."""

    @override
    def _role_until(self) -> float:
        return max(super()._role_until(), self.kept_until)


class ForgetsExtension(Lease):
    """Broken rule: the next program of the sentinel knows only the real lease."""

    @override
    def restore(self, state: LeaseState) -> None:
        super().restore(state)
        self.kept_until = 0.0


class FencesOnce(FenceSchedule):
    """Broken rule: there is no second attempt."""

    @override
    def record_failure(self, target: FenceTarget, now: float, *, was_called: bool) -> None:
        pass


class LeavesFencingToAuthor(FenceSchedule):
    """Broken rule: the other nodes wait for the author of the suspicion forever."""

    @override
    def _delay_s(self, *args: Any, **options: Any) -> float:
        delay_s = super()._delay_s(*args, **options)
        return math.inf if delay_s == FENCE_RETRY_INTERVAL_S else delay_s


class PlacesOnSuspects(DaemonStateMachine):
    """Broken rule: placement does not see the flag."""

    @override
    def _assign(self, *args: Any, **options: Any) -> set[str]:
        authority, members = self.view.authority, self.view.authority.members
        authority.members = {
            node: Versioned(replace(known.record, keeps_running=False), known.revision)
            for node, known in members.items()
        }
        again = super()._assign(*args, **options)
        authority.members = members
        return again
