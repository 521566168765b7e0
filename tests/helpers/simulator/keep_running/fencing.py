"""Simulate fence devices, and the task that calls them. The task works like `node.tasks.cluster.fencing`."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterator
from functools import partial
from typing import Final, Literal

from quorate.core.fencing.targets import (
    FenceTarget,
    fence_success_transaction,
    level_fingerprint,
    may_call_fence_agent,
)
from quorate.model import keys
from quorate.model.base import decode, encode
from quorate.model.cluster.fencing import FenceAction, FenceDevice, FenceHistory
from quorate.model.cluster.membership import MemberRecord, PowerOffAttestation
from quorate.model.records import Put, StoreSnapshot
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from simulator.cluster import SimCluster
from simulator.node import SimNode

DeviceMode = Literal["quick", "slow", "late power-off", "late success", "dead"]
DEVICE_MODES: Final[tuple[DeviceMode, ...]] = ("quick", "slow", "late power-off", "late success", "dead")
QUICK_CALL_S: Final = 0.5
POLL_S: Final = 0.1
WRONG_PLUG: Final = "wrong-plug"


class SimDevices:
    """The fence devices of all nodes. They are on a network of their own."""

    def __init__(self, cluster: SimCluster, on_power_off: Callable[[SimNode, FenceAction], None]) -> None:
        self.modes: tuple[DeviceMode, ...] = ("quick",)
        """Each call draws one of these modes."""
        self._cluster, self._on_power_off = cluster, on_power_off

    def create(self, name: str, action: FenceAction) -> None:
        """Add a device for all nodes. `WRONG_PLUG` is called first, and has never passed a power-off test."""
        nodes, is_proven = self._cluster.nodes, name != WRONG_PLUG
        plugs = {str(node): str(node) for node in nodes}
        device = FenceDevice(name=name, agent="fence_sim", plugs=plugs, action=action, level=1 + is_proven)
        writes = [Put(keys.SPEC_FENCE_DEVICE + name, encode(device))]
        for node in nodes if is_proven else ():
            history = FenceHistory(proven_ms={level_fingerprint((device,), node): 500})
            writes.append(Put(keys.fencing_history_key(node), encode(history)))
        self._cluster.store.execute((), writes)

    def call(self, device: FenceDevice, node: int) -> tuple[float, bool]:
        """Begin a call. Return its duration, and whether the agent reports success."""
        cluster, chance = self._cluster, self._cluster.chance
        mode = chance.choice(self.modes)
        short_s, long_s = chance.uniform(0.05, QUICK_CALL_S), chance.uniform(1.0, 8.0)
        cluster.trace(node, f"is being fenced by {device.name} ({mode})")
        cluster.counts[18, f"fence call: {mode}"] += 1
        if mode != "dead" and device.name != WRONG_PLUG:
            off_s = long_s if mode in {"slow", "late power-off"} else short_s
            cluster.at(cluster.now + off_s, partial(self._on_power_off, cluster.nodes[node], device.action))
            cluster.disturb(off_s)
        return long_s if mode in {"slow", "late success"} else short_s, mode not in {"dead", "late power-off"}


class SimFencingTask:
    """The fencing task of one daemon process. Its generators yield the seconds that they sleep."""

    def __init__(self, cluster: SimCluster, node: SimNode, loop: DaemonStateMachine, devices: SimDevices) -> None:
        self.loop = loop
        self._cluster, self._node, self._devices = cluster, node, devices
        self._schedule = cluster.options.parts.fence_schedule(node.number, loop.view)
        self._resume(self._run())

    def _resume(self, task: Iterator[float]) -> None:
        node = self._node
        if node.service.loop is self.loop and (sleep_s := next(task, None)) is not None:
            node.after(sleep_s, lambda: node.when_running("service", lambda: self._resume(task)))

    def _run(self) -> Iterator[float]:
        membership = self.loop.membership
        while True:
            yield POLL_S
            if (report := self.loop.sentinel_report) is not None:
                now, wall_s = self._node.clock(), self._cluster.timeline.wall_s
                leads = membership.is_coordinator(self.loop.view.authority, report)
                for target in self._schedule.take_due(
                    now, wall_s, membership.timings, report.heard, membership.awaited, leads=leads
                ):
                    self._resume(self._fence(target))

    def _fence(self, target: FenceTarget) -> Iterator[float]:
        yield from self._try_levels(target)
        self._schedule.record_end(target)

    def _try_levels(self, target: FenceTarget) -> Iterator[float]:
        was_called = False
        for (device,) in self._cluster.options.parts.fence_levels(self.loop.view, target.node):
            for _ in range(1 + device.retries):
                if not (yield from self._must_still_be_fenced(target)):
                    break
                was_called = True
                duration_s, succeeded = self._devices.call(device, target.node)
                yield duration_s
                if succeeded:
                    yield from self._record_fenced(target, PowerOffAttestation(kind="fenced", by=device.name, at=""))
                    return
        self._schedule.record_failure(target, self._node.clock(), was_called=was_called)

    def _must_still_be_fenced(self, target: FenceTarget) -> Generator[float, None, bool]:
        key = keys.member_key(target.node)
        result = yield from self._request(self._cluster.store.read, [key])
        item = result.get(key) if isinstance(result, StoreSnapshot) else None
        heard = report.heard if (report := self.loop.sentinel_report) is not None else ()
        return item is not None and may_call_fence_agent(
            self.loop.view, decode(item.value, MemberRecord), target, heard
        )

    def _record_fenced(self, target: FenceTarget, attestation: PowerOffAttestation) -> Iterator[float]:
        while (decided := fence_success_transaction(self.loop.view, target, attestation))[1]:
            result = yield from self._request(self._cluster.store.commit, *decided)
            if getattr(result, "succeeded", False):
                return
            yield POLL_S

    def _request(self, send: Callable[..., None], *arguments: object) -> Generator[float, None, object]:
        results: list[object] = []
        send(self._node.number, *arguments, lambda result, **_: results.append(result))
        while not results:
            yield 0.01
        return results[0]
