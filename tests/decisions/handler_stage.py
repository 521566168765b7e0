"""The stage `handlers`: the states of one resource in its host (`resource_host.lifecycle.state_machine`).

The transcript says when calls return.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import ClassVar

from decisions.replay import Stage, Verb
from decisions.written_fields import seconds
from quorate.resource_host.lifecycle import phases, state_machine
from quorate.wire.host_channel import FailureKind, OfflineReason, ReportedState


class HandlerStage(Stage):
    """Every call of the resource type and every reported state is an outcome."""

    def __init__(self) -> None:
        self.now = 0.0
        self.step = 0
        self.resource = phases.StateMachineState(phases.ResourceTimings(5.0, 60.0, 180.0))

    def timeouts(self, pending: str, looks: str, alive: str) -> Iterable[str]:
        self.resource = phases.StateMachineState(phases.ResourceTimings(float(looks), float(alive), float(pending)))
        return ()

    def handle_event(self, event: phases.Event) -> list[str]:
        self.resource, effects = state_machine.step(self.resource, event, self.now)
        found = []
        for effect in effects:
            match effect:
                case phases.ReportState():
                    shown = self.resource.reported
                    inside = ", failed inside" if shown.failure is FailureKind.EMBEDDED else ""
                    locked = f", locked: {self.resource.locked}" if self.resource.locked else ""
                    words = shown.state.value.replace("_", " ") + (f" ({shown.detail})" if shown.detail else "")
                    maintained = ", in maintenance" if self.resource.maintained else ""
                    found.append(words + inside + locked + maintained)
                case phases.CallOnline():
                    found.append("calls online")
                case phases.CallOffline():
                    found.append("calls offline")
                case phases.CallTerminate():
                    found.append("calls terminate")
                case phases.RunHealthCheck(poll):
                    found.append(f"calls {poll.value}")
        return found

    def online(self) -> Iterable[str]:
        return self.handle_event(phases.OnlineRequested())

    def offline(self) -> Iterable[str]:
        return self.handle_event(phases.OfflineRequested(OfflineReason.REQUEST))

    def progress(self) -> Iterable[str]:
        self.step += 1
        return self.repeats()

    def repeats(self) -> Iterable[str]:
        return self.handle_event(phases.ProgressReported("still at it", self.step))

    def returns(self, call: str) -> Iterable[str]:
        return self.handle_event(phases.CallReturned(phases.LifecycleMethod(call)))

    def raises(self, call: str) -> Iterable[str]:
        failed = ReportedState.FAILED if call == "online" else ReportedState.OFFLINE
        return self.handle_event(
            phases.CallReturned(phases.LifecycleMethod(call), phases.LifecycleState(failed, "it raised"))
        )

    def says(self, poll: str, answer: str) -> Iterable[str]:
        return self.handle_event(phases.CheckReturned(phases.HealthCheckKind(poll), answer == "yes"))

    def reports(self, kind: str) -> Iterable[str]:
        return self.handle_event(phases.FailureReported(FailureKind(kind), "from inside"))

    def suspects(self) -> Iterable[str]:
        return self.handle_event(phases.FailureSuspected())

    def clears(self) -> Iterable[str]:
        return self.handle_event(phases.FailureCleared())

    def locks(self) -> Iterable[str]:
        return self.handle_event(phases.ResourceLockChanged("a snapshot is made"))

    def maintained(self, what: str) -> Iterable[str]:
        """`begins` or `ends`."""
        return self.handle_event(phases.MaintenanceChanged(what == "begins"))

    def passes(self, amount: str, unit: str) -> Iterable[str]:
        end, found = self.now + seconds(amount, unit), []
        while (due := state_machine.next_tick_time(self.resource)) is not None and due <= end:
            self.now = due
            found += self.handle_event(phases.Tick())
        self.now = end
        return found

    def progress_every(self, every: str, unit: str, amount: str, for_unit: str) -> Iterable[str]:
        found: list[str] = []
        for _ in range(round(seconds(amount, for_unit) / seconds(every, unit))):
            found += [*self.passes(every, unit), *self.progress()]
        return list(dict.fromkeys(found))

    verbs: ClassVar[tuple[Verb, ...]] = (
        Verb("pending_timeout {pending} s, looks_alive every {looks} s, is_alive every {alive} s", timeouts),
        Verb("it is to come online", online),
        Verb("it is to go offline", offline),
        Verb("it reports progress", progress),
        Verb("it repeats its report", repeats),
        Verb("it reports progress every {every} {unit} for {amount} {for_unit}", progress_every),
        Verb("it reports a {kind} failure", reports),
        Verb("it says that it may have failed", suspects),
        Verb("it clears the failure", clears),
        Verb("it is locked", locks),
        Verb("its maintenance {what}", maintained),
        Verb("{call} returns", returns),
        Verb("{call} raises", raises),
        Verb("{poll} says {answer}", says),
        Verb("{amount} {unit} pass", passes),
    )
