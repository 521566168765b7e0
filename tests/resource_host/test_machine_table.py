"""The states of a resource in its host, for every event and any sequence of events."""

from __future__ import annotations

import enum

from hypothesis import given
from hypothesis import strategies as st

from quorate.resource_host.lifecycle.phases import (
    CallOffline,
    CallOnline,
    CallReturned,
    CallTerminate,
    CheckReturned,
    Effect,
    Event,
    FailureReported,
    HealthCheckKind,
    LifecycleMethod,
    LifecycleState,
    OfflineRequested,
    OnlineRequested,
    Phase,
    ProgressReported,
    ResourceTimings,
    RunHealthCheck,
    StateMachineState,
    TerminateRequested,
    Tick,
)
from quorate.resource_host.lifecycle.state_machine import awaited_call, next_tick_time, step
from quorate.wire.host_channel import FailureKind, OfflineReason, ReportedState

NEW = StateMachineState(ResourceTimings(looks_alive_s=5, is_alive_s=60, pending_s=180))
ONLINE = OnlineRequested()
OFFLINE = OfflineRequested(OfflineReason.REQUEST)
WHY = LifecycleState(ReportedState.FAILED, "why", FailureKind.GENERAL)
GENERAL = FailureReported(FailureKind.GENERAL, "broke")


class Return(enum.Enum):
    """How the call returns that the present phase waits for."""

    WELL = "well"
    FAILING = "failing"


DONE, FAILED = Return.WELL, Return.FAILING


def play(
    *events: Event | Return, resource: StateMachineState = NEW, now_s: float = 0.0
) -> tuple[StateMachineState, list[Effect]]:
    effects: list[Effect] = []
    for event in events:
        if isinstance(event, Return):
            call = awaited_call(resource.phase)
            assert call is not None, "nothing is being called"
            event = CallReturned(call, WHY if event is FAILED else None)
        resource, more = step(resource, event, now_s)
        effects += [effect for effect in more if type(effect).__name__ != "ReportState"]
    return resource, effects


def test_online_and_offline_requests_call_the_resource_type_once_each() -> None:
    resource, effects = play(ONLINE, DONE, OFFLINE, DONE)
    assert resource.phase is Phase.OFFLINE
    assert effects == [CallOnline(), CallOffline(OfflineReason.REQUEST)]


def test_late_return_of_online_does_not_count_as_the_end_of_terminate() -> None:
    """Otherwise the resource would be reported as offline while it runs, and another node would start it too."""
    resource, effects = play(ONLINE, TerminateRequested("stopped"), CallReturned(LifecycleMethod.ONLINE))
    assert (resource.phase, resource.reported.state) == (Phase.TERMINATING, ReportedState.STOPPING)
    assert effects == [CallOnline(), CallTerminate()]
    resource, _ = play(CallReturned(LifecycleMethod.OFFLINE, WHY), resource=resource)
    assert resource.phase is Phase.TERMINATING
    resource, _ = play(CallReturned(LifecycleMethod.TERMINATE), resource=resource)
    assert resource.phase is Phase.OFFLINE


def test_failed_start_is_terminated_and_not_repeated() -> None:
    resource, effects = play(ONLINE, FAILED, DONE)
    assert effects == [CallOnline(), CallTerminate()]
    assert resource.reported.state is ReportedState.FAILED
    assert not resource.wanted_online


def test_program_that_ends_before_its_start_is_complete_has_failed() -> None:
    resource, effects = play(ONLINE, GENERAL, DONE, DONE)
    assert effects == [CallOnline(), CallTerminate()]
    assert resource.reported == LifecycleState(ReportedState.FAILED, "broke", FailureKind.GENERAL)


def test_online_request_during_a_stop_is_carried_out_afterwards() -> None:
    resource, effects = play(ONLINE, DONE, OFFLINE, ONLINE, DONE)
    assert resource.phase is Phase.STARTING
    assert effects[-1] == CallOnline()
    resource, effects = play(ONLINE, TerminateRequested("x"), ONLINE, DONE)
    assert effects == [CallOnline(), CallTerminate(), CallOnline()]


def test_start_or_stop_without_progress_is_terminated_after_its_timeout() -> None:
    resource, _ = play(ONLINE)
    assert next_tick_time(resource) == 180
    resource, _ = play(ProgressReported("step"), resource=resource, now_s=100)
    assert next_tick_time(resource) == 280
    resource, effects = play(Tick(), resource=resource, now_s=279)
    assert effects == []
    resource, effects = play(Tick(), resource=resource, now_s=280)
    assert effects == [CallTerminate()]
    assert resource.outcome.state is ReportedState.FAILED
    resource, _ = play(ONLINE, DONE, OFFLINE)
    resource, effects = play(Tick(), resource=resource, now_s=200)
    assert effects == [CallTerminate()]
    assert resource.outcome.state is ReportedState.OFFLINE


def test_progress_report_counts_only_while_a_resource_starts_or_stops() -> None:
    offline, (online, _) = NEW, play(ONLINE, DONE)
    ending, _ = play(TerminateRequested("x"), resource=online)
    for resource in (offline, online, ending):
        assert step(resource, ProgressReported("late"), 3.0) == (resource, ())
    for pending in (play(ONLINE)[0], play(OFFLINE, resource=online)[0]):
        resource, _ = step(pending, ProgressReported("at it"), 3.0)
        assert (resource.checkpoint, resource.reported.detail) == (pending.checkpoint + 1, "at it")


def test_health_checks_never_overlap_and_a_failed_quick_check_starts_a_thorough_one() -> None:
    resource, _ = play(ONLINE, DONE)
    resource, effects = play(Tick(), Tick(), resource=resource, now_s=5)
    assert effects == [RunHealthCheck(HealthCheckKind.LOOKS_ALIVE)]
    resource, effects = play(CheckReturned(HealthCheckKind.LOOKS_ALIVE, alive=False), resource=resource, now_s=5)
    assert effects == [RunHealthCheck(HealthCheckKind.IS_ALIVE)]
    resource, _ = play(CheckReturned(HealthCheckKind.IS_ALIVE, alive=True), resource=resource, now_s=6)
    assert next_tick_time(resource) == 11
    resource, effects = play(Tick(), resource=resource, now_s=70)
    assert effects == [RunHealthCheck(HealthCheckKind.IS_ALIVE)]
    resource, _ = play(CheckReturned(HealthCheckKind.IS_ALIVE, alive=False), DONE, resource=resource, now_s=71)
    assert resource.reported.state is ReportedState.FAILED


def test_failed_resource_becomes_offline_on_request() -> None:
    resource, _ = play(ONLINE, FAILED, DONE, OFFLINE)
    assert resource.reported.state is ReportedState.OFFLINE


EVENTS = st.sampled_from(
    [
        ONLINE,
        OFFLINE,
        TerminateRequested("end"),
        *(CallReturned(call) for call in LifecycleMethod),
        *(CallReturned(call, WHY) for call in LifecycleMethod),
        ProgressReported("p"),
        GENERAL,
        FailureReported(FailureKind.EMBEDDED, "inside"),
        CheckReturned(HealthCheckKind.LOOKS_ALIVE, alive=False),
        CheckReturned(HealthCheckKind.IS_ALIVE, alive=False),
        CheckReturned(HealthCheckKind.IS_ALIVE, alive=True),
        Tick(),
    ]
)


@given(st.lists(st.tuples(EVENTS, st.integers(0, 200)), max_size=40))
def test_no_sequence_of_events_starts_a_resource_that_still_runs(history: list[tuple[Event, int]]) -> None:
    resource, now_s, running = NEW, 0.0, False
    for event, passed_s in history:
        now_s += passed_s
        resource_before, before = resource, resource.phase
        resource, effects = step(resource, event, now_s)
        started = [effect for effect in effects if isinstance(effect, CallOnline | CallOffline | CallTerminate)]
        assert len(started) <= 1
        if isinstance(event, CallReturned) and event.call is not awaited_call(before):
            assert (resource, effects) == (resource_before, ()), "only the call of its phase moves a life on"
        elif isinstance(event, CallReturned) and (
            before is Phase.TERMINATING or (before is Phase.STOPPING and not event.problem)
        ):
            running = False
        if CallOnline() in effects:
            assert not running, "started while something of it was left"
            assert resource.wanted_online
            running = True
        if resource.phase is Phase.OFFLINE:
            assert not running
            stands = {ReportedState.OFFLINE, ReportedState.FAILED}
            assert resource.reported.state in stands
            assert not resource.wanted_online
