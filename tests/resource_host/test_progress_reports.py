"""Only a new report of progress restarts a time limit, and the waits of the built-in types make new reports."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import cast

import pytest

from quorate import resources
from quorate.resource_host.lifecycle.calls import CallTable
from quorate.resource_host.lifecycle.short_faults import start_patiently
from quorate.resources.long_steps import PROGRESS_INTERVAL_S, wait_with_progress
from quorate.sdk.resource_type import Context, MissingForNow


class Reports(list[tuple[str, int]]):
    def report_progress(self, detail: str, step: int) -> None:
        self.append((detail, step))


@pytest.mark.conformance("RM-12")
def test_only_a_new_report_restarts_the_deadlock_timeout() -> None:
    calls, ends = CallTable(), []
    with calls.running("r", "terminate", 300.0):
        for report in (("copying", 1), ("copying", 1), ("copying", 2), ("checking", 2)):
            before = calls.longest()
            calls.renew("r", report)
            after = calls.longest()
            assert before is not None
            assert after is not None
            ends.append(after.ends_by_s != before.ends_by_s)
    assert ends == [True, False, True, True]


@pytest.mark.looptime
async def test_long_steps_with_the_same_text_never_repeat_a_report() -> None:
    reports = Reports()
    for intervals in (1.5, 3.5):
        await wait_with_progress(cast("Context", reports), "copying", asyncio.sleep(intervals * PROGRESS_INTERVAL_S))
    assert len(set(reports)) == len(reports) == 4


@pytest.mark.looptime
async def test_start_that_waits_for_the_same_thing_never_repeats_a_report() -> None:
    async def start() -> None:
        raise MissingForNow("the disk")

    reports = Reports()
    with pytest.raises(MissingForNow):
        await start_patiently(start, reports.report_progress)
    assert len(set(reports)) == len(reports) > 1


def test_built_in_types_report_progress_only_through_long_steps() -> None:
    files = Path(resources.__file__).parent.rglob("*.py")
    assert [file.name for file in files if ".report_progress" in file.read_text()] == ["long_steps.py"]
