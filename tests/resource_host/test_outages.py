"""A network outage that the lease survives fails no check, and a disk that hangs without one is noticed."""

from __future__ import annotations

import os
from contextlib import closing
from pathlib import Path
from typing import ClassVar, override

import pytest
from in_memory.quiet_host import QuietHost
from loop_clock import pass_time

from quorate.model.resources.resource_type import Manifest
from quorate.resource_host.facilities.disk_monitor import DiskMonitor
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.instance import Instance
from quorate.resource_host.outages import OutageDetector
from quorate.runtime.clock import boot_time_s
from quorate.sdk.resource_type import ResourceType
from quorate.wire.host_channel import Open, ReportedState
from quorate.wire.lease_page import LeaseReader, LeaseWriter

USUAL = (0.1,) * 10


def after(*gaps_s: float, lease_s: float = 12.0, now_s: float = 1000.0) -> OutageDetector:
    """Return what a host knows whose lease was renewed after each of these gaps, and last at `now_s`."""
    outages, at_s = OutageDetector(), now_s - sum(gaps_s)
    for gap_s in gaps_s:
        at_s += gap_s
        outages.record_lease(at_s, lease_s)
    return outages


def test_checks_are_excused_during_an_outage_and_as_long_again() -> None:
    during = after(*USUAL)
    assert not during.may_have_affected(1000.0)
    during.record_lease(1002.0, 10.0)
    assert during.may_have_affected(1002.0)
    assert [after(*USUAL, 10.0).may_have_affected(at_s) for at_s in (991.0, 1014.0, 1016.0)] == [True, True, False]


def test_slow_heartbeats_are_no_outage() -> None:
    assert not after(*(3.0,) * 7).may_have_affected(1000.0)


def test_outages_in_quick_succession_do_not_hide_a_failure_for_ever() -> None:
    flapping = (*USUAL, 2.0) * 20
    assert not after(*flapping).may_have_affected(1000.0)
    assert after(*flapping, *USUAL * 10, 2.0).may_have_affected(1000.0), "after a calm time, an outage counts again"


class Waiting(ResourceType):
    """A resource whose checks fail."""

    manifest: ClassVar[Manifest] = Manifest(name="waiting", display_name="Waiting", description="Waits.")

    @override
    async def online(self) -> None:
        pass

    @override
    async def offline(self) -> None:
        pass

    @override
    async def terminate(self) -> None:
        pass

    @override
    async def is_alive(self) -> bool:
        return False


async def test_failed_checks_count_only_after_the_outage() -> None:
    host = QuietHost()
    host.outages = after(*USUAL, 500.0, lease_s=600.0, now_s=boot_time_s())
    spec = Open("r", "t", "r", {}, health_check="wrong", health_check_start_ms=0, health_check_failures=1)
    instance = Instance(spec, Waiting, {}, host)
    instance.handle_event(phases.OnlineRequested())
    while not instance.is_primary:
        host.moved.clear()
        await host.moved.wait()
    instance.handle_event(phases.FailureSuspected())
    await pass_time(3.0)
    assert (instance.state().state, instance.state().check) == (ReportedState.ONLINE, None)
    host.outages = OutageDetector()
    await pass_time(3.0)
    assert instance.state().state is ReportedState.FAILED
    await instance.close()


@pytest.mark.parametrize("gap_s", [0.1, 500.0])
async def test_disk_that_responds_to_no_read_hangs_unless_there_is_an_outage(tmp_path: Path, gap_s: float) -> None:
    os.mkfifo(disk := tmp_path / "disk")  # nobody writes, so a reader waits
    hangs = list[str]()
    watch = DiskMonitor(str(disk), 60.0, after(*USUAL, gap_s, lease_s=600.0, now_s=boot_time_s()), hangs.append)
    await pass_time(59.0)
    assert not hangs
    await pass_time(60.0)
    assert hangs == [f"the disk {disk} hangs: it has not responded for 60 s"] * (gap_s < 1)
    await watch.stop()


def test_checks_are_excused_for_as_long_as_the_node_keeps_running_without_a_lease(tmp_path: Path) -> None:
    outages = after(*USUAL)
    with closing(LeaseWriter(tmp_path / "lease")) as writer, closing(LeaseReader(tmp_path / "lease")) as page:
        writer.write(1, 1312.0, granted_until_s=1012.0)
        outages.watch_lease(page, 1300.0, 12.0)
        writer.write(1, 1313.0)
        outages.watch_lease(page, 1301.0, 12.0)
    assert [outages.may_have_affected(at_s) for at_s in (1300.0, 1420.0, 1430.0)] == [True, True, False]
