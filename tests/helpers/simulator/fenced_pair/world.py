"""Two nodes with their network and their fence devices, the faults that they can have, and the safety checks."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Final

from quorate.core.fencing.pair_waits import MIN_TURN_S
from quorate.core.quorum.fenced_pair import is_paired
from quorate.model.cluster.fenced_pair import FencePlan
from simulator.checkers import Violation
from simulator.fenced_pair.broken import Broken
from simulator.fenced_pair.node import Beat, PairNode
from simulator.fenced_pair.raft import Raft
from simulator.timeline import Timeline

TICK_S: Final = 0.2
DECISION: Final = 471
"""The number under which a run counts its events."""
DEVICE_MODES: Final = ("as tested", "slow", "late power-off", "late success", "dead")
FAULTS: Final = (
    *("power loss", "cut", "clean stop", "sentinel crash", "member failure", "daemon crash", "daemon stall"),
    *("stale records", "late heartbeats", "blocked heartbeats", "blocked etcd", "other model", "operator", "wipe"),
)


class PairWorld:
    """One simulated fenced pair."""

    def __init__(self, seed: int, broken: Broken | None) -> None:
        self.timeline = timeline = Timeline(seed, 0.0)
        self.chance = chance = timeline.chance
        self.raft = Raft(chance)
        self.raft.promotion_delay_s = 10.0 if seed % 5 == 2 else 0.0
        self.call_s = chance.uniform(0.3, 5.0)
        """How long the devices needed in their power-off test."""
        self.slow_s = self.call_s + chance.uniform(1.0, 15.0)
        self.device_modes: tuple[str, ...] = ("as tested",)
        self.reboots = chance.random() < 0.5
        self.late_requests = self.faults_in_steps = 0.0
        """The probabilities that etcd executes a request late, and that a fault hits a step."""
        self.faults: tuple[str, ...] = ()
        self.until: dict[tuple[str, int], float] = {}
        """The end of each fault that is in effect, by its kind and its node."""
        self._broken = broken
        self._beats = {node: deque[Beat]() for node in (1, 2)}
        self.nodes = {
            node: PairNode(
                node,
                timeline,
                self.raft,
                FencePlan(levels=((),), goes_first=node == 1, turn_s=max(MIN_TURN_S, 2 * self.call_s)),
                broken=broken,
                query_peer=partial(self._query, 3 - node),
                fence_peer=partial(self._fence, 3 - node),
                send=self._send,
                on_step=self._on_step,
            )
            for node in (1, 2)
        }

    def note(self, event: str) -> None:
        """Count an event, once for each run."""
        self.timeline.counts[DECISION, event] = 1

    def _after(self, delay_s: float, action: Callable[[], object]) -> None:
        def call() -> None:
            action()

        self.timeline.at(self.timeline.now + delay_s, call)

    def _send(self, request: Callable[[], object]) -> None:
        delay_s = self.chance.uniform(0.0, 30.0) if self.chance.random() < self.late_requests else 0.0
        if delay_s:
            # The fault lasts until the request arrives. A delayed write can restore an old ticket ID in the status.
            self.timeline.disturb(delay_s)
        self._after(delay_s, request)

    # ---------------------------------------------------------------- devices

    def _query(self, node: int) -> tuple[float, bool | None]:
        mode = self.chance.choice(self.device_modes)
        duration_s = (self.slow_s if mode == "slow" else self.call_s) / 2
        return duration_s, None if mode == "dead" else bool(self.nodes[node].boot_id)

    def _fence(self, node: int) -> tuple[float, bool]:
        mode = self.chance.choice(self.device_modes)
        self.timeline.trace(node, f"is being fenced ({mode})")
        if mode != "dead":
            off_s = self.slow_s if mode in {"slow", "late power-off"} else self.call_s
            self._after(self.chance.uniform(0.3, 1.0) * off_s, partial(self._power_off, node))
            self.timeline.disturb(off_s)
        return self.slow_s if mode in {"slow", "late success"} else self.call_s, mode not in {"dead", "late power-off"}

    def _power_off(self, node: int) -> None:
        if self.nodes[node].boot_id:
            self.nodes[node].power_off()
            self.until["fenced", node] = self.timeline.now + (self.chance.uniform(1.0, 10.0) if self.reboots else 40.0)
            if ("fenced", 3 - node) in self.until:
                self.note("both fenced")

    # ---------------------------------------------------------------- faults

    def _on_step(self) -> None:
        if self.chance.random() < self.faults_in_steps:
            self._after(self.chance.uniform(0.0, 3 * TICK_S), self.random_fault)

    def random_fault(self) -> None:
        """Inject one of `faults`."""
        chance = self.chance
        if self.faults:
            self.inject(
                chance.choice(self.faults), chance.randint(1, 2), chance.uniform(0.0, chance.choice((2, 8, 40)))
            )

    def inject(self, fault: str, number: int, for_s: float) -> None:
        """Begin a fault. `tick` applies those that last."""
        node, until = self.nodes[number], self.timeline.now + for_s
        self.timeline.trace(number, f"fault: {fault} for {for_s:.1f} s")
        self.until[fault, number] = until
        match fault:
            case "power loss":
                node.power_off()
            case "sentinel crash":
                node.stop()
            case "daemon crash":
                node.restart_daemon()
            case "daemon stall":
                node.stalled_until = until
            case "stale records":
                node.stale_until = until
            case "member failure":
                node.member_fails_until, node.member.runs, node.member.leads = until, False, False
            case "wipe" if self.raft.has_all_changes(3 - number) and self.nodes[3 - number].may_continue:
                node.wipe_member(is_damage=True)
            case "operator":
                self.operate(number)
            case _:
                pass

    def operate(self, number: int) -> None:
        """Run `node confirm-off` on this node if its peer really is off, and `node fence` otherwise."""
        node = self.nodes[number]
        if (ticket := node.ticket_for_operator()) is None:
            return
        if self.nodes[3 - number].boot_id:
            node.daemon.tasks.append(node.fence(ticket))
        elif not node.beats():
            node.confirm_off(ticket)

    def repair(self) -> None:
        """End all faults."""
        self.timeline.trace(0, "all faults end")
        self.until.clear()
        self.faults, self.late_requests, self.device_modes = (), 0.0, ("as tested",)
        for node in self.nodes.values():
            node.stalled_until = node.stale_until = node.member_fails_until = 0.0

    # ---------------------------------------------------------------- time

    def tick(self) -> None:
        """Let a moment pass, and check the pair after each action."""
        self.timeline.run(self.timeline.now + TICK_S)
        now = self.timeline.now
        self.until = {fault: until for fault, until in self.until.items() if now < until}
        active = {fault for fault, _ in self.until}
        self.raft.is_cut = bool(active & {"cut", "blocked etcd"})
        for number in self.chance.choice(((1, 2), (2, 1))):
            node, own = self.nodes[number], {fault for fault, n in self.until if n == number}
            if not own & {"power loss", "fenced", "sentinel crash", "clean stop"}:
                node.start()
            self._send_heartbeat(
                node, is_lost="cut" in active or "blocked heartbeats" in own, is_late="late heartbeats" in own
            )
            self.raft.tick(number)
            if node.member.leads:
                self._coordinate(node, is_pair="other model" not in active)
            for task in node.daemon.tasks if now >= node.stalled_until else ():
                next(task, None)
            if "clean stop" in own and node.daemon.view and node.member.id not in node.daemon.view.voters:
                node.stop()
            self._check(node, self.nodes[3 - number])
            self._check(self.nodes[3 - number], node)

    def _send_heartbeat(self, node: PairNode, *, is_lost: bool, is_late: bool) -> None:
        """Heartbeats can be of any age, but keep their order: `core.network.sessions` drops the others."""
        queue = self._beats[node.number]
        if node.incarnation and not is_lost:
            queue.append(Beat(node.boot_id, node.incarnation, node.signal))
        while queue and not (is_late and self.chance.random() < 0.7):
            beat = queue.popleft()
            self.nodes[3 - node.number].heard[beat.incarnation] = self.timeline.now, beat

    def _coordinate(self, node: PairNode, *, is_pair: bool) -> None:
        """Write the changes of clients and operators. In another model, the coordinator may take the peer's vote."""
        last, peer = node.member.log[-1], self.nodes[3 - node.number]
        stopping = frozenset(n for fault, n in self.until if fault == "clean stop")
        if (last.stopping, last.is_pair) != (stopping, is_pair) or self.chance.random() < 0.1:
            self.raft.propose(node.number, stopping=stopping, is_pair=is_pair)
        elif not is_pair and self.chance.random() < 0.2:
            have_left = sum(status.has_left for status in last.statuses.values()) == 2
            if have_left or self._broken is Broken.LEAVE_WITHOUT_REPORTS:
                self.note("votes changed in another model")
                self.raft.remove(node.number, peer.member.id)

    def run_until(self, condition: Callable[[], object], within_s: float) -> bool:
        """Let time pass until the condition is true. Return False if that takes too long."""
        deadline = self.timeline.now + within_s
        while not condition() and self.timeline.now < deadline:
            self.tick()
        return bool(condition())

    # ---------------------------------------------------------------- checks

    def _check(self, node: PairNode, peer: PairNode) -> None:
        if (node.survivor or self.raft.decides_alone(node.number)) and (
            peer.may_continue or self.raft.decides_alone(peer.number)
        ):
            raise Violation(f"two survivors: node {node.number} continues alone, and its peer may do so, too")
        if node.may_continue and not self.raft.has_all_changes(node.number):
            raise Violation(f"lost changes: node {node.number} may continue alone, but lacks an acknowledged change")
        if node.survivor and peer.incarnation in node.survivor.incarnations:
            raise Violation(f"one owner: node {node.number} has a proof for {peer.incarnation}, which still runs")

    def is_paired(self) -> bool:
        """Return True if the cluster database works, and each node would survive the loss of the other."""
        one, other = self.nodes[1].ticket, self.nodes[2].ticket
        is_bound = one is not None and other is not None and (one.id, one.peer_ticket) == (other.peer_ticket, other.id)
        return is_bound and is_paired(one) and is_paired(other) and self.raft.has_leader(1) and self.raft.has_leader(2)

    def serves(self) -> bool:
        """Return True if the cluster database has a leader that needs no temporary member."""
        return any(one.leads and not one.has_temporary_peer for one in self.raft.members.values())
