"""Fence the other node of a fenced pair without the cluster database, and monitor its devices."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from typing import Final

from quorate.control.execution.change import ChangeResult, Transaction
from quorate.control.execution.fence_agents import FenceCaller
from quorate.core.fencing.pair_waits import STATUS_INTERVAL_S, FenceWait
from quorate.core.fencing.targets import MAX_RECORDED_FENCE_ATTEMPTS, FenceLevel, level_name, reboots
from quorate.core.quorum.fenced_pair import is_paired
from quorate.model.cluster.fenced_pair import FencePlan, PairTicket, SurvivorRecord
from quorate.model.cluster.fencing import FOUND_OFF, FenceAttempt, FenceDevice
from quorate.model.cluster.membership import PowerOffAttestation
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, error
from quorate.node.context import NodeContext
from quorate.node.fence_attempts import attempt_fencing, record_fence_attempt
from quorate.node.log import log
from quorate.node.quorum.fenced_pair_state import PairState
from quorate.ports.fencing import STATUS_OFF, STATUS_ON
from quorate.runtime.clock import boot_time_s

POLL_INTERVAL_S: Final = 0.05
MONITOR_INTERVAL_S: Final = 60.0
NO_PROVEN_DEVICE: Final = "no fence device has passed a power-off test"


class PairFencer:
    """Gets the proof that the peer is off, from its devices or from an operator. Implements `StrandedPair`."""

    def __init__(
        self, context: NodeContext, state: PairState, caller: FenceCaller, checks_fail: Callable[[], bool]
    ) -> None:
        self._context, self._state, self._caller, self._checks_fail = context, state, caller, checks_fail
        self.lacks_majority = False
        """True while this node's etcd member runs as one of two voters, and has no leader."""
        self.powered_off: tuple[str, SurvivorRecord] | None = None
        self._to_power_on: FenceDevice | None = None
        self._faults: dict[str, str] = {}
        """The last failure of each level of devices, by its name."""
        self._attempts = deque[tuple[int, FenceAttempt]](maxlen=MAX_RECORDED_FENCE_ATTEMPTS)
        self._audits = deque[Transaction[ChangeResult]](maxlen=MAX_RECORDED_FENCE_ATTEMPTS)

    @property
    def peer(self) -> NodeSpec:
        """The other node. It is this node itself after the other one was evicted."""
        context = self._context
        return next((spec for spec in context.nodes() if spec.node != context.node), context.local_spec())

    @property
    def _plan(self) -> FencePlan:
        return self._state.ticket.plan if self._state.ticket is not None else FencePlan()

    def device_status(self) -> tuple[bool, str]:
        """Return whether a level of the peer's devices would be called with success, and what is wrong."""
        if self._plan.suspended_by:
            return False, self._plan.suspended_by
        faults = [self._faults.get(level_name(level), "") for level in self._plan.levels]
        return "" in faults, "; ".join(filter(None, faults)) if faults else NO_PROVEN_DEVICE

    # ---------------------------------------------------------------- automatic fencing

    async def run(self) -> None:
        """Fence the peer whenever it is lost. Never returns."""
        while True:
            while (ticket := self._ticket_for_fencing()) is None:
                await (asyncio.sleep(POLL_INTERVAL_S) if self.lacks_majority else self._context.stepped())
            wait = FenceWait(ticket.plan, boot_time_s())
            async with asyncio.TaskGroup() as tasks:
                fencing = tasks.create_task(self._wait_and_fence(ticket, wait))
                while self._ticket_for_fencing() == ticket:  # noqa: ASYNC110 - several sources can change it
                    await asyncio.sleep(POLL_INTERVAL_S)
                fencing.cancel()  # this kills a running agent, because the peer is back

    def _ticket_for_fencing(self) -> PairTicket | None:
        context, ticket = self._context, self._state.ticket
        if ticket is None or not is_paired(ticket) or not self.lacks_majority or ticket.plan.suspended_by:
            return None
        is_off = self.powered_off is not None and self.powered_off[0] == ticket.id
        may_act = context.membership.links_up and not context.prevents_quorum
        return ticket if may_act and not (is_off or context.receives_heartbeats_from(self.peer.node)) else None

    async def _wait_and_fence(self, ticket: PairTicket, wait: FenceWait) -> None:
        levels = ticket.plan.levels

        async def poll(index: int) -> None:
            while True:
                is_on = await self._power_status(levels[index])
                wait.record_status(index, boot_time_s(), is_on=is_on)
                await asyncio.sleep(STATUS_INTERVAL_S)

        while True:
            async with asyncio.TaskGroup() as tasks:
                polls = [tasks.create_task(poll(index)) for index in range(len(levels))]
                while (now := boot_time_s()) < wait.due_at(now, checks_fail=self._checks_fail()):  # noqa: ASYNC110
                    await asyncio.sleep(POLL_INTERVAL_S)
                for one in polls:
                    one.cancel()  # many devices allow only one session
            if not await self._try_levels(ticket, [levels[index] for index in wait.responding_levels()]):
                return
            wait = FenceWait(ticket.plan, boot_time_s())

    async def _try_levels(
        self, ticket: PairTicket, levels: Iterable[FenceLevel], *, on_request: bool = False
    ) -> tuple[Problem, ...]:
        """Call each level until one succeeds. Return () then, else an error for each level."""
        peer, incarnations, problems = self.peer, self._known_incarnations(), list[Problem]()
        for level in levels:
            was_off = True
            for device in level:
                await asyncio.sleep(device.delay_ms / 1000)
                attempt = await attempt_fencing(
                    self._context, self._caller, device, (peer.node, peer.name), "off", may_power_on=reboots(level)
                )
                was_off &= attempt.was_off
                self._attempts.append((peer.node, attempt))
                if not attempt.succeeded:
                    problems.append(
                        error("fence_call_failed", where="node", device=device.name, node=peer.name, why=attempt.detail)
                    )
                    log.warning("fenced pair", detail=problems[-1].what)
                    break
            else:
                # The proof cancels this task, and must not wait for the boot. So `monitor` powers the peer on.
                self._to_power_on = level[0] if reboots(level) and not was_off else None
                at, reason = self._context.wall_time(), FOUND_OFF if was_off else ""
                proof = PowerOffAttestation(
                    kind="fenced", by=level_name(level), at=at, reason=reason, on_request=on_request
                )
                self.powered_off = ticket.id, SurvivorRecord(attestation=proof, incarnations=incarnations)
                log.warning("fenced pair", detail=f"{peer.name} was fenced by {proof.by}")
                return ()
        return tuple(problems)

    def _known_incarnations(self) -> tuple[str, ...]:
        heard = (one.peer for one in self._context.heard())
        member = self._context.view.authority.members.get(node := self.peer.node)
        return (
            *(one.incarnation for one in heard if one.node == node),
            *([member.record.incarnation] if member else []),
        )

    async def _power_status(self, level: FenceLevel) -> bool | None:
        """Return True if a device of the level reports the peer as on, and None if one does not respond."""
        peer, is_on = self.peer, False
        for device in level:
            result = await self._caller.call(device, peer.node, peer.name, "status")
            if result.status not in {STATUS_ON, STATUS_OFF}:
                self._faults[level_name(level)] = f"fence device {device.name} does not respond ({result.failure})"
                return None
            is_on |= result.status == STATUS_ON
        self._faults[level_name(level)] = ""
        return is_on

    async def monitor(self) -> None:
        """Finish reboots, and query the peer's devices, so that the status shows a fault in time. Never returns."""
        checked, due_at = FencePlan().levels, 0.0
        while True:
            await self._context.wait_for_next_check(STATUS_INTERVAL_S)
            if (device := self._to_power_on) is not None:
                self._to_power_on, peer = None, (self.peer.node, self.peer.name)
                self._attempts.append((peer[0], await attempt_fencing(self._context, self._caller, device, peer, "on")))
            if self.lacks_majority:
                due_at = 0.0
            elif self._plan.levels != checked or boot_time_s() >= due_at:
                self._faults = self._faults if self._plan.levels == checked else {}
                for level in (checked := self._plan.levels):
                    await self._power_status(level)
                due_at = boot_time_s() + MONITOR_INTERVAL_S / (6 if any(self._faults.values()) else 1)

    # ---------------------------------------------------------------- operators

    def obstacles(self, *, needs_device: bool) -> list[Problem]:
        """Return why this node could not continue alone after an operator's command."""
        name, own = self.peer.name, self._context.local_spec().name
        if not is_paired(self._state.ticket):
            return [error("pair_without_ticket", where="node", node=own, peer=name)]
        found = [] if self.lacks_majority else [error("pair_member_down", where="node", node=own)]
        if needs_device and not self._plan.levels:
            found.append(error("fence_without_device", where="node", node=name))
        if not needs_device and self._context.receives_heartbeats_from(self.peer.node):
            found.append(error("node_is_heard", where="node", node=name))
        return found

    async def continue_alone(
        self, confirmation: PowerOffAttestation | None, audit: Transaction[ChangeResult]
    ) -> tuple[Problem, ...]:
        """Accept an operator's confirmation, or else fence the peer now. `obstacles` must be empty."""
        ticket = self._state.ticket
        assert ticket is not None
        self._audits.append(audit)
        if confirmation is None:
            return await self._try_levels(ticket, ticket.plan.levels, on_request=True)
        self.powered_off = ticket.id, SurvivorRecord(attestation=confirmation, incarnations=self._known_incarnations())
        return ()

    def why_waiting(self) -> str:
        """Return why the silent peer is not fenced yet."""
        failed = self._attempts[-1][1].detail if self._attempts else ""
        return self.device_status()[1] or failed or "this node waits for its turn"

    async def write_history(self) -> None:
        """Record the calls and commands from the time without a cluster database. May raise StoreError."""
        while self._audits:
            await self._context.store.commit(self._audits[0].guards, self._audits[0].writes)
            self._audits.popleft()
        while self._attempts:
            await record_fence_attempt(self._context, *self._attempts.popleft())
