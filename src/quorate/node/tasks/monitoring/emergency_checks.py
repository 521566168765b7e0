"""Check fence devices and alert receivers from this node, without side effects, and report the failures.

Any node may have to use any of them, so each node checks all in turn. It starts one agent in each interval, however
large the cluster is. The nodes begin at different plugs.
"""

from __future__ import annotations

import asyncio
import math
from typing import Final

from quorate.control.execution.fence_agents import FenceCaller
from quorate.control.execution.secret_values import decrypt_secrets
from quorate.core.authority.messages import PeerObservation
from quorate.core.fencing.targets import active_power_off_test
from quorate.core.view.emergency_checks import check_subjects
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.monitoring.emergency_checks import CheckSubject, EmergencyChecksStatus, FailedCheck
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import write_status
from quorate.ports.alerts import AlertSender
from quorate.ports.fencing import STATUS_OFF
from quorate.ports.secret_keys import DecryptionError
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import first_completed
from quorate.runtime.threads import in_thread

POLL_INTERVAL_S: Final = 2.0
FIRST_INTERVAL_S: Final = 30.0
INTERVAL_S: Final = 300.0
"""After a change of the settings, the interval doubles from `FIRST_INTERVAL_S` to this. An agent costs about 0.2 s of
CPU time, so an idle node needs a few percent more."""
FAILED_INTERVAL_S: Final = 60.0
CONFIRM_AFTER_S: Final = 5.0
"""A failure counts only if it repeats: many devices allow one session, and another node may just have it."""


class EmergencyCheckTask:
    """Runs the checks. It writes to the cluster database only if a result changes."""

    def __init__(self, context: NodeContext, caller: FenceCaller, sender: AlertSender) -> None:
        self._context, self._view, self._caller, self._sender = context, context.view, caller, sender
        self._checked_at: dict[CheckSubject, float] = {}
        self._failures: dict[CheckSubject, FailedCheck] = {}
        self._requested = set[CheckSubject]()
        self._offset_s = float(context.node % 8)  # so that the nodes do not call one device together

    def request(self, device: str) -> None:
        """Check all plugs of a device soon."""
        self._requested |= {one for one in self._checked_at if one.node and one.name == device.casefold()}

    async def run(self) -> None:
        """Run the checks when they are due. Never returns."""
        context, loop = self._context, asyncio.get_running_loop()
        interval_s, due_s, retry_s, revision = FIRST_INTERVAL_S, math.inf, 0.0, -1
        while True:
            await context.wait_for_next_check(POLL_INTERVAL_S)
            if not context.is_up():
                continue
            if revision != (revision := self._view.position.revision) and self._update_subjects():
                interval_s, due_s = FIRST_INTERVAL_S, loop.time() + self._offset_s
            due = set(self._requested)
            if loop.time() >= due_s:
                due |= self._next_in_turn()
                interval_s, due_s = min(2 * interval_s, INTERVAL_S), loop.time() + interval_s
            if self._failures and loop.time() >= retry_s:
                due.add(min(self._failures, key=self._checked_at.__getitem__))
            for subject in due:
                if not self._must_pause():
                    await first_completed(self._check(subject), self._until_paused())
            if due:
                retry_s = loop.time() + FAILED_INTERVAL_S
            await self._report()

    def _update_subjects(self) -> bool:
        """Follow the configuration. Return True if something is new."""
        known, stored = self._checked_at, self._view.emergency_checks.get(self._context.node)
        if not known and stored is not None:  # the failures outlast a restart
            self._failures = {one.subject: one for one in stored.record.failures}
        self._checked_at = {one: known.get(one, -math.inf) for one in check_subjects(self._view, self._context.node)}
        self._failures = {one: failure for one, failure in self._failures.items() if one in self._checked_at}
        self._requested &= self._checked_at.keys()
        return not self._checked_at.keys() <= known.keys()

    def _next_in_turn(self) -> set[CheckSubject]:
        """Return the plug and the receiver whose last checks are the oldest."""
        me, up = self._context.node, self._view.authority.up()
        subjects = (one for one in self._checked_at if not one.node or one.node in up)
        ordered = sorted(subjects, key=lambda one: (self._checked_at[one], one.node < me, one.node))
        return set({one.kind: one for one in reversed(ordered)}.values())

    def _must_pause(self) -> bool:
        """Return True while a real call may need the only session of a device."""
        view, wall_s = self._view, self._context.wall_time_s()
        up = view.authority.up()
        if any(one.silent and self._is_member(one) for one in self._context.heard()):
            return True
        return any(known.record.suspicion or active_power_off_test(view, node, wall_s) for node, known in up.items())

    async def _until_paused(self) -> None:
        while not self._must_pause():
            await self._context.stepped()

    async def _check(self, subject: CheckSubject) -> None:
        self._requested.discard(subject)
        self._checked_at[subject] = asyncio.get_running_loop().time()
        failure = first = await self._try(subject)
        known = self._failures.get(subject)
        if first is not None and (known is None or known.says_off != first.says_off):
            ended_at = boot_time_s()
            await asyncio.sleep(CONFIRM_AFTER_S + self._offset_s)
            failure = await self._try(subject)
            has_run = first.says_off and self._last_heartbeat(subject.node) > ended_at
            if failure is not None and failure.says_off and not has_run:
                failure = None  # the node may really be off
        if failure is None:
            self._failures.pop(subject, None)
        else:
            self._failures[subject] = failure

    async def _try(self, subject: CheckSubject) -> FailedCheck | None:
        view, failure = self._view, FailedCheck(subject=subject, problem="")
        if subject.kind == "fence_device" and (device := view.fence_devices.get(subject.name)):
            result = await self._caller.call(device.record, subject.node, node_name(view, subject.node), "status")
            failure = replace(failure, says_off=result.status == STATUS_OFF, problem=result.failure)
        elif subject.kind == "alert_receiver" and (receiver := view.alert_receivers.get(subject.name)):
            spec, keys = receiver.record, self._caller.secret_keys
            try:
                secrets = await in_thread(decrypt_secrets, spec, keys) if spec.secrets else {}
                failure = replace(failure, problem=await self._sender.check(spec, secrets))
            except DecryptionError as problem:
                failure = replace(failure, problem=str(problem))
        return failure if failure.problem else None

    def _last_heartbeat(self, node: int) -> float:
        return max(
            (one.at for one in self._context.heard() if one.peer.node == node and self._is_member(one)), default=0.0
        )

    def _is_member(self, heard: PeerObservation) -> bool:
        member = self._view.authority.up().get(heard.peer.node)
        return member is not None and member.record.incarnation == heard.peer.incarnation

    async def _report(self) -> None:
        context, status = self._context, EmergencyChecksStatus(failures=tuple(self._failures.values()))
        known = self._view.emergency_checks.get(context.node)
        if status != (known.record if known is not None else EmergencyChecksStatus()):
            await context.defer_to_leases()
            try:
                if context.is_up():
                    await write_status(context, "emergency", known, status)
            except StoreError as problem:
                log.retry("emergency checks", detail=f"the results cannot be recorded now: {problem}")
