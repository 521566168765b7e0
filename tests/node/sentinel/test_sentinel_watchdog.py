"""When the watchdog is armed, signalled and disarmed. A file replaces the device and records what it would get."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from quorate.node.sentinel.watchdog import WatchdogFeeder

W = 5


class Machine:
    """One machine with a clock and a file as its watchdog. Each call of `feeder` represents a new sentinel."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.now = 100.0
        self.file = directory / "dog"
        self.file.touch()

    def feeder(self, boot: str = "b1", path: str | None = None) -> WatchdogFeeder:
        given = str(self.file) if path is None else path
        return WatchdogFeeder(given, W, self.directory / "note", boot, lambda: self.now)

    @property
    def device_state(self) -> dict[str, object]:
        text = self.file.read_text()
        found: dict[str, object] = json.loads(text) if text else {"armed": False}
        return found

    def fired(self) -> bool:
        device_state = self.device_state
        return bool(device_state["armed"]) and self.now >= float(str(device_state["signalled_at"])) + W


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def test_watchdog_is_armed_on_request_and_fed_while_the_node_is_safe(machine: Machine) -> None:
    feeder = machine.feeder()
    feeder.take_over()
    feeder.step(safe=True)
    assert not machine.device_state["armed"], "a node that was not admitted has none"
    feeder.arm()
    assert feeder.armed_s == W
    for _ in range(100):
        machine.now += 0.2
        feeder.step(safe=True)
        assert not machine.fired()
    feeder.arm()
    assert machine.device_state["times_armed"] == 1
    machine.now += W - 1.0
    assert not machine.fired()
    machine.now += 1.0
    assert machine.fired(), "a loop that does not turn signals nothing"


def test_watchdog_gets_no_signal_while_resources_may_still_run(machine: Machine) -> None:
    feeder = machine.feeder()
    feeder.arm()
    for _ in range(W * 5 + 1):
        machine.now += 0.2
        feeder.step(safe=False)
    assert machine.fired()


def test_watchdog_is_disarmed_by_a_clean_stop_only(machine: Machine) -> None:
    feeder = machine.feeder()
    feeder.arm()
    feeder.disarm_if_safe(safe=False)
    assert machine.device_state["armed"]
    feeder.disarm_if_safe(safe=True)
    assert not machine.device_state["armed"]
    assert not (machine.directory / "note").exists()


def test_watchdog_of_a_killed_sentinel_is_disarmed_by_the_next_sentinel(machine: Machine) -> None:
    machine.feeder().arm()
    feeder = machine.feeder()
    assert machine.device_state["armed"]
    feeder.take_over()
    assert not machine.device_state["armed"]
    feeder.arm()
    assert machine.device_state["times_armed"] == 2


def test_start_after_a_reset_is_logged_once_and_does_not_arm_the_watchdog(
    machine: Machine, capsys: pytest.CaptureFixture[str]
) -> None:
    machine.feeder("b1").arm()
    feeder = machine.feeder("b2")
    feeder.take_over()
    assert "the watchdog reset the machine, or the power failed" in capsys.readouterr().err
    assert feeder.armed_s == 0.0
    machine.feeder("b3").take_over()
    assert capsys.readouterr().err == "", "told once"


@pytest.mark.parametrize("path", ["missing", ""])
def test_watchdog_that_cannot_be_armed_is_logged_once(
    machine: Machine, path: str, capsys: pytest.CaptureFixture[str]
) -> None:
    feeder = machine.feeder(path=str(machine.directory / path))
    for _ in range(3):
        feeder.arm()
        feeder.step(safe=True)
    assert feeder.armed_s == 0.0
    assert capsys.readouterr().err.count("is not armed") == 1
    feeder.disarm_if_safe(safe=True)


def test_without_a_configured_watchdog_nothing_happens(machine: Machine, capsys: pytest.CaptureFixture[str]) -> None:
    feeder = machine.feeder(path="")
    feeder.arm()
    feeder.step(safe=True)
    feeder.disarm_if_safe(safe=True)
    assert (feeder.armed_s, capsys.readouterr().err) == (0.0, "")
