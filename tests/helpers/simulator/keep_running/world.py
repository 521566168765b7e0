"""A simulated cluster with fence devices, an operator, and the checks that only rule 18 needs."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import override

from quorate.control.execution.change import ChangeContext
from quorate.control.nodes.confirm_off import confirm_node_off
from quorate.control.queries.status import cluster_status
from quorate.model import keys
from quorate.model.base import Value, encode, replace
from quorate.model.cluster.fencing import FenceAction
from quorate.model.cluster.nodes import ClusterIntent
from quorate.model.problems import Refused, Severity
from quorate.model.records import Put
from quorate.model.resources.maintenance import Maintenance
from quorate.schema.nodes import ConfirmPowerOffRequest
from simulator.checkers import Violation
from simulator.faults import inject
from simulator.keep_running.fencing import POLL_S, SimDevices, SimFencingTask
from simulator.node import SimNode
from simulator.options import Chaos, Fault, FaultKind, Options
from simulator.recovery.site import Reader
from simulator.store import MemberChange
from simulator.world import World


class FencedWorld(World):
    """A cluster whose nodes can keep running. Scripts call its methods in the order of time."""

    def __init__(self, options: Options) -> None:
        super().__init__(options)
        self.devices = SimDevices(self, self._fence)
        self.protected: set[int] = set()
        """The nodes that must not be fenced, and must not interrupt any group (promise 3)."""
        self.stays_off: set[int] = set()
        """The nodes that do not boot after fencing. An operator soon powers the others on."""
        self._tasks: dict[int, SimFencingTask] = {}
        self.devices.create("pdu", self.chance.choice(("off", "reboot")))
        self._start_tasks()

    def _start_tasks(self) -> None:
        for n, node in self.nodes.items():
            if (loop := node.service.loop) is not None and (n not in self._tasks or self._tasks[n].loop is not loop):
                self._tasks[n] = SimFencingTask(self, node, loop, self.devices)
        self.at(self.now + POLL_S, self._start_tasks)

    def _fence(self, node: SimNode, action: FenceAction) -> None:
        is_untouched = self.options.nothing_ends and not self.troubles.affected(node.number)
        if node.powered and (node.number in self.protected or is_untouched):
            raise Violation(f"needless outage: node {node.number} is fenced at {self.now:.3f} s")
        off_s = self.chance.uniform(0.3, 1.5) if action == "reboot" and node.powered else self.chance.uniform(2.0, 5.0)
        self.fault("power_off", node.number, for_s=off_s)
        if node.number not in self.stays_off:
            self.at(self.now + off_s, node.power_on)

    # ---------------------------------------------------------------- the operator

    def put(self, key: str, record: Value) -> None:
        """Write a record to the cluster database."""
        self.store.execute((), (Put(key, encode(record)),))

    def set_keep_running(self, *, is_on: bool) -> None:
        """Change the setting `without_majority`."""
        self.trace(0, f"keep running: {is_on}")
        spec = self.records().cluster_spec
        self.put(keys.SPEC_CLUSTER, replace(spec, without_majority="keep_running" if is_on else "suspend"))

    def set_maintenance(self, for_s: float) -> None:
        """Begin a maintenance with `--keep-running` that expires after `for_s`. With 0, end the maintenance."""
        self.trace(0, f"maintenance for {for_s:.2f} s")
        maintenance = Maintenance(author="operator", until_s=self.timeline.wall_s + for_s) if for_s else None
        self.put(keys.INTENT_CLUSTER, ClusterIntent(maintenance=maintenance, keep_running=bool(for_s)))

    def confirm_off(self) -> None:
        """Run `quorate node confirm-off` on a random node, for each node that is off, or saved and looks like it."""
        caller = self.chance.choice(list(self.nodes.values()))
        loop = caller.service.loop
        if loop is None or loop.sentinel_report is None or not self.store.reached_by(caller.number):
            return
        heard = frozenset(one.peer.node for one in loop.sentinel_report.heard if not one.silent)
        context = ChangeContext("operator", "", "", self.timeline.wall_s, "id", f"audit{self.engine.revision}")
        for name in (f"node{n}" for n, node in self.nodes.items() if not node.powered or node.suspended):
            with suppress(Refused):
                change = confirm_node_off(loop.view, name, ConfirmPowerOffRequest(name=name), heard, context)
                self.store.commit(caller.number, change.guards, change.writes, lambda *_, **__: None)

    # ---------------------------------------------------------------- scripts

    def fault(self, kind: FaultKind, *nodes: int, for_s: float = 0.0) -> None:
        """Inject a fault now."""
        inject(self, Fault(self.now, kind, nodes, for_s))

    def sleep(self, for_s: float) -> None:
        """Let the cluster run."""
        self.run(self.now + for_s)

    def expect(self, what: str, condition: Callable[[], object], within_s: float) -> None:
        """Let the cluster run until the condition is true. Raise Violation if that takes too long."""
        deadline = self.now + within_s
        while not condition():
            if self.now > deadline:
                raise Violation(f"progress: waited {within_s:.1f} s until {self.now:.3f} s for {what}: {self.stuck()}")
            self.sleep(0.05)

    def await_flags(self) -> None:
        """Wait until the cluster is healthy, and every node reports that it keeps running."""
        self.expect(
            "the flags",
            lambda: (
                self.whole()
                and all(one.record.keeps_running_applied for one in self.records().authority.members.values())
            ),
            20.0,
        )

    @property
    def coordinator(self) -> int:
        """The node that is recorded as coordinator."""
        known = self.records().authority.coordinator
        return known.record.node if known else 0

    # ---------------------------------------------------------------- checks

    def check_status(self, node: int) -> None:
        """Check that the status of a reachable node explains each wait for fencing (promises 5 and 6)."""
        loop = self.nodes[node].service.loop
        assert loop is not None
        problems = cluster_status(Reader(node, loop.view, self.timeline.wall_s)).problems
        for lost in self.stays_off & loop.view.authority.awaiting_fencing():
            if not any(one.severity is Severity.ERROR and f"confirm-off node{lost}" in one.remedy for one in problems):
                raise Violation(f"reasons: no error says how to end the wait for node {lost}")

    @override
    def _quiet(self) -> None:
        self.chaos = Chaos()  # a late power-off can still come, so the script judges the recovery

    @override
    def ends(self, node: SimNode, reason: str) -> None:
        super().ends(node, reason)
        if node.number in self.protected:
            raise Violation(f"needless outage: node {node.number} stops its groups at {self.now:.3f} s: {reason}")

    @override
    def _committed(self, members: Sequence[MemberChange]) -> None:
        super()._committed(members)
        for before, after in members:
            if before is not None and before.keeps_running and after.state == "down":
                self.counts[18, f"down with the flag: {after.proof}"] += 1
                if not after.proof or (after.proof in {"fenced", "confirmed"} and after.attestation is None):
                    raise Violation(f"reasons: the record does not say why node {after.node} is down")
