"""Only a new report of progress restarts a timeout, and the waits of the built-in types make new reports."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import cast

import pytest

from quorate import resources
from quorate.resource_host.lifecycle import instance
from quorate.resource_host.lifecycle.calls import CallTable
from quorate.resources import progress
from quorate.sdk.resource_type import Context, MissingForNow


class Reports(list[tuple[str, int]]):
    def report_progress(self, detail: str, step: int) -> None:
        self.append((detail, step))


def test_only_a_new_report_restarts_the_deadlock_timeout() -> None:
    calls, ends = CallTable(), []
    with calls.track("r", "terminate", 300.0):
        for report in (("copying", 1), ("copying", 1), ("copying", 2), ("checking", 2)):
            before = calls.longest_running()
            calls.renew("r", report)
            after = calls.longest_running()
            assert before is not None
            assert after is not None
            ends.append(after.deadline_s != before.deadline_s)
    assert ends == [True, False, True, True]


async def test_long_steps_with_the_same_text_never_repeat_a_report(monkeypatch: pytest.MonkeyPatch) -> None:
    async def copy(until: int) -> None:
        while len(reports) < until:  # noqa: ASYNC110 - each turn of the loop brings a report
            await asyncio.sleep(0)

    monkeypatch.setattr(progress, "PROGRESS_REPORT_INTERVAL_S", 0.0)
    reports = Reports()
    for until in (2, 6):
        await progress.wait_with_progress(cast("Context", reports), "copying", copy(until))
    assert len(set(reports)) == len(reports)


async def test_start_that_waits_for_the_same_thing_never_repeats_a_report(monkeypatch: pytest.MonkeyPatch) -> None:
    async def start() -> None:
        if len(reports) < 3:
            raise MissingForNow("the disk")

    monkeypatch.setattr(instance, "START_RETRY_DELAY_S", 0.0)
    monkeypatch.setattr(instance, "SHORT_FAULT_MS", 3_600_000)
    reports = Reports()
    await instance.start_with_retry(start, reports.report_progress)
    assert len(set(reports)) == 3


def test_built_in_types_report_progress_only_through_long_steps() -> None:
    files = Path(resources.__file__).parent.rglob("*.py")
    assert [file.name for file in files if ".report_progress" in file.read_text()] == ["progress.py"]
