"""Simulate the process of a node that controls the quorum storage.

The simulated process makes the same decisions as a real one, but uses the fake of the quorum storage. The simulated
process works like `node.quorum.storage_process` and `node.quorum.quorum_resource`. `media` counts the vote of the
member that the process runs.
"""

from __future__ import annotations

from collections.abc import Coroutine
from typing import Any

from fakes.quorum_storage_memory import MemoryControl, MemoryStorage

from quorate.core.quorum.storage_claims import (
    ClaimStatus,
    ClaimStorage,
    QuorumStorageController,
    ReadClaim,
    ReleaseStorage,
    RenewClaim,
    StartMember,
    StopMember,
    desired_claim_mode,
    has_active_peer,
)
from quorate.ports.quorum_storage import ClaimRefused, RaftPosition, StorageClaim, StorageLost
from simulator.connections import Media
from simulator.daemon_process import SimService
from simulator.machine import Machine
from simulator.options import Options

RESTART_S = 0.3
MIN_START_S, MAX_START_S = 0.03, 0.12
"""The shortest and the longest time that a member needs to start from its data. Measured times were 0.05 to 0.1 s."""
MAX_STEPS = 8


class SimStorageProcess:
    """Simulates the process of one node that controls the quorum storage, if the cluster has one."""

    def __init__(
        self,
        machine: Machine,
        storage: MemoryStorage | None,
        *,
        options: Options,
        media: Media,
        service: SimService,
    ) -> None:
        self._machine = machine
        self._storage = storage
        self._options = options
        self._media = media
        self._service = service
        self._timeline = machine.timeline
        self._generation = 0
        self._timer = 0
        self._keeping: QuorumStorageController | None = None
        self._control: MemoryControl | None = None
        self._claims: dict[object, StorageClaim] = {}
        self._started = False
        self._alone_since = 0.0

    @property
    def member_runs(self) -> bool:
        """True if the quorum resource's member runs on this node, and this node still controls the quorum storage."""
        if self._storage is None or self._control is None or not self._started or not self._machine.powered:
            return False
        claim = self._storage.claim
        return claim is not None and claim.start == self._control.claim.start

    @property
    def holds(self) -> bool:
        """True if this node controls the quorum storage, as far as it knows."""
        return self._control is not None

    def start(self) -> None:
        """Start the process that controls the quorum storage, as the sentinel does."""
        if self._storage is None or not self._machine.powered or self._keeping is not None:
            return
        self._generation += 1
        self._keeping = QuorumStorageController(
            self._options.timings, lock_ends_with_holder=self._storage.lock_ends_with_holder
        )
        self._alone_since = self._machine.clock()
        self._step_after(0.0)

    def die(self, *, restart: bool = True) -> None:
        """End the process (SIGKILL or loss of power). The process's member ends, too, and its lock is released."""
        if self._storage is None:
            return
        self._generation += 1
        self._keeping, self._control, self._started = None, None, False
        self._storage.drop(self._machine.number)
        self._media.settle(self._timeline.now)
        if restart:
            self._machine.after(RESTART_S, self.start)

    # ---------------------------------------------------------------- steps

    def _step_after(self, delay_s: float) -> None:
        self._timer += 1
        machine, generation, timer = self._machine, self._generation, self._timer

        def fire() -> None:
            if generation == self._generation and timer == self._timer:
                machine.when_running("kernel", lambda: self._step() if generation == self._generation else None)

        machine.after(max(delay_s, 1e-4), fire)

    def _step(self) -> None:
        machine, keeping = self._machine, self._keeping
        if keeping is None:
            return
        self._take_order(keeping)
        for _ in range(MAX_STEPS):
            now = machine.clock()
            action = keeping.step(now, machine.granted_until or machine.lease_until)
            match action:
                case None:
                    break
                case ReadClaim():
                    self._look(keeping, now)
                case ClaimStorage(still=still):
                    self._claim(keeping, now, self._claims.get(still))
                case RenewClaim():
                    self._renew(keeping, now)
                case StartMember():
                    keeping.on_member_started()
                    self._start_member(self._generation)
                case StopMember():
                    self._started = False
                    self._generation += 1  # the new generation cancels a start of the member that is in progress
                    keeping.ended(now, after_s=1e3)
                case ReleaseStorage(reason=reason):
                    self._timeline.trace(machine.number, f"gives up the quorum storage: {reason}")
                    self._timeline.counts[(0, f"quorum storage given up: {reason}")] += 1
                    self._let_go(keeping, now)
        self._media.settle(self._timeline.now)
        self._step_after(min(keeping.deadline(machine.clock()) - machine.clock(), self._options.timings.heartbeat_s))

    def _start_member(self, generation: int) -> None:
        delay = self._timeline.chance.uniform(MIN_START_S, MAX_START_S)
        self._machine.after(delay, lambda: self._has_started(generation))

    def _has_started(self, generation: int) -> None:
        if generation == self._generation and self._keeping is not None and self._keeping.member_running:
            self._started = True
            self._media.settle(self._timeline.now)

    def _take_order(self, keeping: QuorumStorageController) -> None:
        machine, loop = self._machine, self._service.loop
        if loop is None:
            return  # without a daemon, the last order stays in force
        report = loop.sentinel_report
        if report is None or has_active_peer(report.heard):
            self._alone_since = machine.clock()
        keeping.mode = desired_claim_mode(
            here=True,
            leaving=loop.membership.leaving,
            lease_held=machine.clock() < (machine.granted_until or machine.lease_until),
            may_run=True,
            alone_for_s=machine.clock() - self._alone_since,
            timings=self._options.timings,
        )

    # ---------------------------------------------------------------- the storage

    def _look(self, keeping: QuorumStorageController, now: float) -> None:
        assert self._storage is not None
        try:
            seen = _now(self._storage.access_for(self._machine.number).evidence())
        except StorageLost:
            keeping.on_claim_read(None, now)
            return
        key = (seen.claim.node, seen.claim.start, seen.claim.renewal) if seen.claim else None
        self._claims = {key: seen.claim} if seen.claim else {}
        keeping.on_claim_read(ClaimStatus(key, free=seen.claim is None or seen.yielded, locked=seen.locked), now)

    def _claim(self, keeping: QuorumStorageController, now: float, still: StorageClaim | None) -> None:
        machine = self._machine
        assert self._storage is not None
        way = self._storage.access_for(machine.number)
        try:
            self._control = _now(way.claim("c", machine.number, unchanged_claim=still, newest=RaftPosition()))
        except ClaimRefused, StorageLost:
            keeping.on_claim_refused(now)
            return
        self._timeline.trace(machine.number, "controls the quorum storage")
        self._timeline.counts[(0, "quorum storage claimed")] += 1
        keeping.on_claimed(now, now)

    def _renew(self, keeping: QuorumStorageController, now: float) -> None:
        assert self._control is not None
        try:
            _now(self._control.renew(RaftPosition()))
        except StorageLost:
            keeping.on_claim_lost()
        else:
            keeping.on_renewed(now)

    def _let_go(self, keeping: QuorumStorageController, now: float) -> None:
        if self._control is not None:
            _now(self._control.give_up())
        self._control = None
        keeping.on_control_released(now)


def _now[T](work: Coroutine[Any, Any, T]) -> T:
    """Return the result of a coroutine of the fake storage, which never waits."""
    try:
        work.send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("the twin of the quorum storage waited")
