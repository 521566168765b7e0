"""Check whether this node could start the groups that it may own, and store the results.

The checks run in a subprocess with a low priority. It is killed as soon as a group that it checks is sent to this
node, or leaves it.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from quorate.core.readiness.plan import absent_paths_and_addresses, is_in_transit, moving_paths, plan_checks
from quorate.core.readiness.schedule import CHECK_INTERVAL_S, CheckInputs, ReadinessSchedule
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import CorruptData, decode, encode
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.readiness import RESOURCE_CHECK_TIMEOUT_S, Finding, ReadinessBatch, ResourceReadiness
from quorate.model.security.secret import resource_associated_data
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import StoreChangeWaiter, write_status
from quorate.ports.secret_keys import DecryptionError, SecretKeys
from quorate.ports.store import StoreError
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.process_setup import quorate_environment
from quorate.runtime.proxy import Proxy
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread

SETTLE_S: Final = 2.0
"""The pause after a change, so that one check covers the changes that belong together."""
SETTLE_PER_RESOURCE_S: Final = 0.002
"""Planning visits every resource after each pause. With this addition, it takes about 1 % of the time."""
MAX_SETTLE_FACTOR: Final = 45
"""While changes keep coming, that addition grows up to this factor: to 90 s with 1,000 resources. That outlasts the
start of all of them, also on a slow machine."""
MIN_PAUSE_S: Final = 20.0
"""The pause after a check that a change has caused. It limits the CPU time in a cluster that changes all the time."""
EARLY_CHECK_S: Final = CHECK_INTERVAL_S / 2
"""When a periodic check is due, those that would follow within this time run with it, and share its subprocess."""
REQUEST_PATIENCE_S: Final = 30.0
"""How long a requested check waits for a group that starts or stops on this node."""
MAX_BATCH_RESOURCES: Final = 500
MAX_RESULT_BYTES: Final = 16 << 20
_WATCHED: Final = (keys.SPEC, keys.MEMBER, keys.ASSIGNMENT, keys.STATUS, keys.REPLICATION, keys.KEY_ROTATION)


class ReadinessTask:
    """Checks this node's readiness after it joins, after changes, periodically and on request."""

    def __init__(self, context: NodeContext, secret_keys: SecretKeys) -> None:
        self._context, self._secret_keys = context, secret_keys
        self.wake = StoreChangeWaiter(_WATCHED, CHECK_INTERVAL_S)
        self._schedule = ReadinessSchedule("", None)
        self._requested = set[str]()
        self._requested_s = self._served_s = self._patient_until_s = 0.0
        self._has_request = asyncio.Event()
        self._changes_wait_until_s = 0.0
        self._may_skip_pause = False
        """True once after each join, because failbacks wait for the first results."""

    def request(self, groups: Collection[str]) -> float:
        """Check these groups now. Return the value of `ReadinessStatus.requested_s` that will announce the results."""
        self._requested.update(groups)
        self._requested_s = max(self._context.wall_time_s(), self._requested_s + 0.001)
        self._patient_until_s = asyncio.get_running_loop().time() + REQUEST_PATIENCE_S
        self._has_request.set()
        self.wake.trigger()
        return self._requested_s

    async def run(self) -> None:
        """Run the checks that are due, and store their results. Never returns."""
        loop, next_s = asyncio.get_running_loop(), 0.0
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout_at(next_s):
                    await self.wake.wait()
            await self._settle()
            await self._context.defer_to_leases()
            self._has_request.clear()
            next_s = loop.time() + CHECK_INTERVAL_S
            if self._context.is_up():  # the admission of this node wakes this task again
                try:
                    next_s = min(next_s, await self.run_round())
                except (StoreError, DecryptionError) as problem:
                    log.warning("readiness", detail=f"the report about readiness waits: {problem}")
                    next_s = loop.time() + MIN_PAUSE_S

    async def _settle(self) -> None:
        """Pause until a check is requested, or the changes have ended. Hundreds of starts need the CPU more."""
        view, loop = self._context.view, asyncio.get_running_loop()
        extra_s = SETTLE_PER_RESOURCE_S * len(view.resources)
        ends_s, revision = loop.time() + SETTLE_S + MAX_SETTLE_FACTOR * extra_s, -1
        while revision != view.position.revision and loop.time() < ends_s and not self._has_request.is_set():
            revision = view.position.revision
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout_at(min(ends_s, loop.time() + SETTLE_S + extra_s)):
                    await self._has_request.wait()

    async def _plan(self, key: str) -> dict[str, CheckInputs]:
        view = self._context.view.copy_with_writes(())
        return await in_thread(plan_checks, view, self._context.node, key, view.stored_groups)

    async def run_round(self) -> float:
        """Run one round of checks. Return the time of the event loop at which the next one is due."""
        context, loop = self._context, asyncio.get_running_loop()
        view, node, incarnation = context.view, context.node, context.membership.incarnation
        if self._schedule.incarnation != incarnation:
            known = view.readiness.get(node)
            self._schedule = ReadinessSchedule(incarnation, known.record if known is not None else None)
            self._changes_wait_until_s, self._may_skip_pause = 0.0, True
        schedule, (key, digest_key) = self._schedule, await in_thread(self._secret_keys.digest_key)
        groups, requested_s, self._requested = self._requested, self._requested_s, set()
        planned = await self._plan(key)
        requested = {own for own, inputs in planned.items() if inputs.group in groups}
        due, unserved = self._due(planned, requested), set(requested)
        for at in range(0, len(due), MAX_BATCH_RESOURCES):
            results = await self._check([planned[own] for own in due[at : at + MAX_BATCH_RESOURCES]], digest_key)
            current = plan_checks(view, node, key, {planned[own].group for own in results})
            for own, result in results.items():
                if current.get(own) == planned[own]:
                    now_s, wall_s = loop.time(), context.wall_time_s()
                    schedule.record(planned[own], result, now_s, wall_s, is_requested=own in requested)
                    unserved.discard(own)
                elif self._may_skip_pause:
                    self._changes_wait_until_s, self._may_skip_pause = 0.0, False
        # A check that had to give way has no new result, so the request must not be announced as served.
        is_postponed = bool(unserved) and loop.time() < self._patient_until_s
        if is_postponed:
            self._requested.update(planned[own].group for own in unserved)
        self._served_s = requested_s = self._served_s if is_postponed else requested_s
        planned = await self._plan(key) if due else planned
        status, known = schedule.status(view, node, planned, key, requested_s), view.readiness.get(node)
        is_new = status != known.record if known is not None else bool(planned or requested_s)
        is_stored = not is_new or not context.is_up() or await write_status(context, "readiness", known, status)
        if not is_stored or self._has_request.is_set():
            return loop.time()
        waiting = [self._changes_wait_until_s] if any(map(self._may_check, schedule.changed(planned))) else []
        waiting += [loop.time()] if is_postponed else []  # after the usual pause
        by_time = sorted((at_s, own) for own, at_s in schedule.due_s(planned).items())
        return min([*waiting, next((at_s for at_s, own in by_time if self._may_check(own)), math.inf)])

    def _due(self, planned: Mapping[str, CheckInputs], requested: set[str]) -> list[str]:
        now_s, due_s = asyncio.get_running_loop().time(), self._schedule.due_s(planned)
        due = requested | {own for own, at_s in due_s.items() if at_s <= now_s}
        if any(at_s <= now_s and self._may_check(own) for own, at_s in due_s.items()):
            due |= {own for own, at_s in due_s.items() if at_s <= now_s + EARLY_CHECK_S}
        if now_s >= self._changes_wait_until_s and any(
            map(self._may_check, changed := self._schedule.changed(planned))
        ):
            self._changes_wait_until_s = now_s + MIN_PAUSE_S
            due.update(changed)
        return [own for own in planned if own in due and self._may_check(own)]

    def _may_check(self, resource: str) -> bool:
        view = self._context.view
        known = view.resources.get(resource)
        return known is not None and not is_in_transit(view, known.record.group, self._context.node)

    async def _check(self, batch: Sequence[CheckInputs], digest_key: bytes) -> dict[str, ResourceReadiness]:
        """Check resources in one subprocess. Return no results if the check had to give way."""
        resources = [one.request.resource_id for one in batch]
        if not all(map(self._may_check, resources)):
            return {}
        program = await self._program(batch, digest_key)
        running = start_task(program.run(), "readiness check", raises=OSError)
        try:
            while not running.done():
                changed = start_task(self.wake.wait(), "changes during a readiness check")
                try:
                    await asyncio.wait({running, changed}, return_when=asyncio.FIRST_COMPLETED)
                finally:
                    changed.cancel()
                if not all(map(self._may_check, resources)):
                    return {}
        finally:
            running.cancel()
            await asyncio.wait({running})
        try:
            return decode(running.result().output, dict[str, ResourceReadiness], "readiness")
        except OSError as problem:
            why = f"the check cannot start: {problem.strerror}"
        except CorruptData:
            why = f"the check has crashed, or has not finished within {RESOURCE_CHECK_TIMEOUT_S} s"
        if len(batch) == 1:
            return {
                resources[0]: ResourceReadiness(findings=(Finding(code="check_ended", what=why, is_checked=False),))
            }
        half = len(batch) // 2  # one resource, perhaps on a disk that hangs, must not hide the others
        return await self._check(batch[:half], digest_key) | await self._check(batch[half:], digest_key)

    async def _program(self, batch: Sequence[CheckInputs], digest_key: bytes) -> ChildProgram:
        view, node = self._context.view, self._context.node
        sealed = {one.request.resource_id: view.resources[one.request.resource_id].record.secrets for one in batch}

        def decrypt() -> dict[str, dict[str, PropertyValue]]:
            found = dict[str, dict[str, PropertyValue]]()
            for own, secrets in sealed.items():
                for name, secret in secrets.items():
                    with contextlib.suppress(DecryptionError):  # the status reports a secret without a value
                        value = self._secret_keys.open(secret, resource_associated_data(own, name))
                        found.setdefault(own, {})[name] = value
            return found

        request = ReadinessBatch(
            node=node_name(view, node),
            requests=tuple(one.request for one in batch),
            digest_key=digest_key,
            moving_paths=moving_paths(view, node),
            absent=absent_paths_and_addresses(view, node),
            secrets=await in_thread(decrypt),
        )
        return ChildProgram(
            python_module_argv("quorate.resource_host.readiness"),
            timeout_s=RESOURCE_CHECK_TIMEOUT_S * (len(batch) + 1),
            input=encode(request),
            max_bytes=MAX_RESULT_BYTES,
            errors="dropped",
            environment=quorate_environment() | Proxy.from_environment().quorate_variables(),
        )
