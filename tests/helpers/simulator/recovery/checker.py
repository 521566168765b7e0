"""Check promise 6 from outside: when the faults have ended, every group that some node can run serves again.

The checker knows the machines, and believes nothing that the nodes say about them. It plays the administrator only if
every group that is down waits for one of the reasons of design §1. It then demands an alert, makes true what the
command in this alert asserts, and runs the command.
"""

from __future__ import annotations

import re
from typing import Final

from quorate.control.cluster.properties import resume_failover
from quorate.control.execution.group_state import state_of_group
from quorate.control.groups.group import start_group
from quorate.control.groups.move import move_group
from quorate.control.nodes.confirm_off import confirm_node_off
from quorate.control.queries.status import cluster_status
from quorate.core.alerts.cluster_alerts import GROUP_START_ALERT_DELAY_S, AlertTracker
from quorate.core.authority.timings import MAX_SUSPICION_DELAY_S
from quorate.core.fencing.watchdog_proof import watchdog_timeout_s
from quorate.core.group_run.restart_policy import FIRST_RETRY_DELAY_S
from quorate.core.view.cluster_view import ClusterView
from quorate.model.monitoring.alerts import Alert
from quorate.schema.groups import MoveRequest
from quorate.schema.nodes import ConfirmPowerOffRequest
from simulator.checkers import Violation
from simulator.node import RESET_S
from simulator.recovery.site import STEP_S, Reader, Site

ATTEMPT_S: Final = 40.0
"""The time that a node needs to give a simulated group up: three restarts, and one late retry on probation."""
NOTICE_S: Final = 1.0
"""The time in which a node learns from heartbeats that another node runs nothing."""
MAX_COMMANDS: Final = 12
COMMAND: Final = re.compile(
    r"quorate (node confirm-off|cluster resume-failover|group start|group move)(?: (\w+))?(?: --to (\w+))?"
    r"|(node\d): (systemctl reboot)"
)


class RecoveryChecker:
    """Watches one cluster from the end of its faults until all its groups serve."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._alerts = AlertTracker()
        self._wrong_since: dict[tuple[int, str], float] = {}
        self._commands = 0
        self._has_failed = self._has_waited = self._has_repaired_owner = False
        self._began_s = site.now
        self._epoch_seen_at_s: dict[int, float] = {}

    def demand_service(self) -> None:
        """Let the cluster run until it serves and is at rest. Raises Violation."""
        site, timeline = self._site, self._site.timeline
        since_s, active_since_s, calm_steps = timeline.wall_s, site.now, 0
        while True:
            revision = site.engine.revision
            site.wait(STEP_S)
            view = site.records()
            self._check_shown_states()
            is_at_rest = site.is_at_rest()
            calm_steps = calm_steps + 1 if is_at_rest and revision == site.engine.revision else 0
            down = [group for group in view.stored_groups if not self._serves(group) and self._able(view, group)]
            if not down and (is_at_rest or site.now - active_since_s > self._membership_s()):
                return
            needs_person = bool(down) and all(self._needs_person(view, group) for group in down)
            if needs_person and self._follow_alert():
                since_s, active_since_s, calm_steps = timeline.wall_s, site.now, 0
            bound_s = self._bound_s(view, down) + GROUP_START_ALERT_DELAY_S * needs_person
            is_stuck = site.now - active_since_s > self._membership_s() + GROUP_START_ALERT_DELAY_S
            if down and (is_stuck or timeline.wall_s - since_s > bound_s):
                raise Violation(self._describe(view, down, timeline.wall_s - since_s))
            if calm_steps >= 2 and not self._watchdog_runs(view):
                site.skip(5.0 if needs_person else since_s + bound_s - timeline.wall_s)
                active_since_s, calm_steps = site.now, 0

    # ---------------------------------------------------------------- the truth

    def _serves(self, group: str) -> bool:
        return any(node.powered and node.host.serves(group) for node in self._site.nodes.values())

    def _able(self, view: ClusterView, group: str) -> list[int]:
        """Return the machines that are on, and on which the group is allowed and would start."""
        return [
            number
            for number, node in self._site.nodes.items()
            if node.powered
            and group not in node.host.broken_groups
            and all(number in (spec.possible_owners or (number,)) for spec in view.resources_of[group].values())
        ]

    def _needs_person(self, view: ClusterView, group: str) -> bool:
        """Return True if the group waits for a reason in the closed list of promise 6."""
        site, spec, known = self._site, view.groups[group].record, view.assignments.get(group)
        nodes = site.nodes
        if all(nodes[number].host.leftovers for number in self._able(view, group)):
            return True
        if known is None:
            instances = view.assigned_ids(group)
            return bool(instances) and all(self._needs_person(view, one) for one in instances)
        owner = nodes[known.record.owner]
        has_watchdog = watchdog_timeout_s(view, known.record.owner, known.record.incarnation) > 0
        lacks_proof = spec.required_proof != "lease" and not has_watchdog
        is_lost = not owner.powered or bool(owner.host.leftovers)
        return (
            group in owner.host.leftovers
            or (is_lost and lacks_proof)
            or ((is_lost or not site.checker.acting) and self._is_at_expulsion_limit())
            or (spec.failover_threshold == 0 and group in owner.host.broken_groups)
            or (spec.priority == 0 and known.record.phase == "hold")
        )

    def _is_at_expulsion_limit(self) -> bool:
        return any(loop.view.authority.expulsions_left == 0 for loop in self._site.daemons().values())

    def _watchdog_runs(self, view: ClusterView) -> bool:
        """Return True if the coordinator may be counting the timeout of a watchdog, on a clock that does not jump.

        A new coordinator counts from the start again.
        """
        wall_s, coordinator = self._site.timeline.wall_s, view.authority.coordinator
        epoch_s = self._epoch_seen_at_s.setdefault(coordinator.record.epoch if coordinator else 0, wall_s)
        owners = (view.authority.members.get(known.record.owner) for known in view.assignments.values())
        since_s = [one.record.at_s for one in owners if one and one.record.proof == "lease_over"]
        return any(wall_s < max(at_s, epoch_s) + 2 * self._site.options.watchdog_s for at_s in since_s)

    # ---------------------------------------------------------------- the bound (docs/reference/timings.md)

    def _membership_s(self) -> float:
        options = self._site.options
        return (
            options.recovery_timeout_s + MAX_SUSPICION_DELAY_S + (options.watchdog_s and options.watchdog_s + RESET_S)
        )

    def _bound_s(self, view: ClusterView, down: list[str]) -> float:
        nodes = self._site.nodes.values()
        bound_s = self._membership_s()
        if len(view.authority.up()) < len(view.nodes) or self._has_waited:
            self._has_waited = True
            bound_s += view.cluster_spec.cluster_group_wait_delay_s
        self._has_failed |= any(node.host.has_failed(group) for node in nodes for group in down)
        self._has_repaired_owner |= any(
            self._site.nodes[number].host.has_failed(group) for group in down for number in self._able(view, group)
        )
        retry_s = max(one.record.retry_period_on_failure_ms for one in view.resources.values()) / 1000
        if self._has_failed:
            bound_s += (len(nodes) - 1) * retry_s + len(nodes) * ATTEMPT_S
        if self._has_repaired_owner:
            # The group can leave before the owner's next retry. Each pause is 30 s longer than all earlier ones
            # together, so at most this much of the stay follows the last retry.
            bound_s += (retry_s + FIRST_RETRY_DELAY_S) / 2
        return bound_s

    # ---------------------------------------------------------------- the status

    def _check_shown_states(self) -> None:
        """Check that no node shows a group as online for longer than it takes to notice that nothing runs."""
        site, wrong = self._site, dict[tuple[int, str], float]()
        for number, loop in site.daemons().items():
            for group in loop.view.stored_groups:
                if self._serves(group) or state_of_group(loop.view, group) != "online":
                    continue
                since_s = wrong[number, group] = self._wrong_since.get((number, group), site.now)
                owners = (loop.view.assignments[own].record.owner for own in loop.view.assigned_ids(group))
                is_heard = all(owner in site.daemons() for owner in owners)
                if not is_heard:
                    wrong[number, group] = max(since_s, min(site.now, self._began_s + self._membership_s()))
                if site.now - wrong[number, group] > NOTICE_S + 2 * site.options.timings.suspicion_s:
                    raise Violation(
                        f"status: node {number} shows group {group} as online from {since_s:.2f} s to {site.now:.2f} s,"
                        " but it runs nowhere"
                    )
        self._wrong_since = wrong

    def _reader(self) -> Reader | None:
        """Return the coordinator, or another node if there is none."""
        site, daemons = self._site, self._site.daemons()
        number = next((one for one in (*site.checker.acting, *daemons) if one in daemons), None)
        return None if number is None else Reader(number, daemons[number].view, site.timeline.wall_s)

    def _describe(self, view: ClusterView, down: list[str], for_s: float) -> str:
        reader = self._reader()
        codes = sorted({one.code for one in cluster_status(reader).problems}) if reader else []
        group = min(down, key=lambda one: self._needs_person(view, one))
        return (
            f"no service: group {group} is down for {for_s:.0f} s at {self._site.now:.2f} s, although nodes"
            f" {self._able(view, group)} could run it; the status has {codes}"
        )

    # ---------------------------------------------------------------- the administrator

    def _follow_alert(self) -> bool:
        """Run the command of an alert about an error, if one is due. Return True if a command has run."""
        if (reader := self._reader()) is None:
            return False
        problems = cluster_status(reader).problems
        if unfinished := [one.what for one in problems if one.what.rstrip().endswith(":")]:
            raise Violation(f"status: these problems lack their cause: {unfinished}")
        due = self._alerts.update(reader.view, problems, reader.wall_s, str)
        if not any(self._run(reader, alert) for alert in due if alert.severity == "error"):
            return False
        self._alerts, self._commands, self._began_s = AlertTracker(), self._commands + 1, self._site.now
        if self._commands > MAX_COMMANDS:
            raise Violation(f"no service: {MAX_COMMANDS} commands of the status have not helped")
        return True

    def _run(self, reader: Reader, alert: Alert) -> bool:
        site, view = self._site, reader.view
        if (found := COMMAND.search(alert.next_step)) is None:
            return False
        verb, name = found[1] or found[5], found[2] or found[4]
        if verb.startswith("group") and not self._able(view, name):
            return False  # the administrator must repair the service first
        site.trace(0, f"the administrator reads {alert.kind}, and runs: {found[0]}")
        site.counts[(0, f"command {verb}")] += 1
        refusal = ""
        match verb:
            case "systemctl reboot":
                site.shut_down(int(name[-1]))
                site.nodes[int(name[-1])].power_on()
            case "node confirm-off":
                refusal = self._confirm_off(reader, name)
            case "cluster resume-failover":
                site.checker.expelled.clear()
                refusal = site.command(view, resume_failover)
            case "group start":
                refusal = site.command(view, lambda view, made: start_group(view, name, made))
            case _:
                refusal = site.command(view, lambda view, made: move_group(view, name, MoveRequest(to=found[3]), made))
        if refusal:
            raise Violation(f"no service: the status says `{found[0]}`, which is refused: {refusal}")
        return True

    def _confirm_off(self, reader: Reader, name: str) -> str:
        site, node = self._site, self._site.nodes[int(name[-1])]
        if node.powered:
            node.power_off()
            site.at(site.now + 3.0, node.power_on)
        site.wait(2.0)  # the walk back from the machine; a jump of the clocks lets no report of paths age
        if node.powered:
            return ""  # its watchdog had reset it, and it has booted meanwhile: nobody confirms that it is off
        loop = site.nodes[reader.node].service.loop
        report = loop.sentinel_report if loop else None
        heard = frozenset(one.peer.node for one in report.heard if not one.silent) if report else frozenset[int]()
        request = ConfirmPowerOffRequest(name=name)
        return site.command(reader.view, lambda view, made: confirm_node_off(view, name, request, heard, made))
