"""Work that is not urgent waits while leases are at risk, but not for ever."""

from __future__ import annotations

import asyncio
from dataclasses import replace

from in_memory.task_context import REPORT, GivenContext
from loop_clock import pass_time

from quorate.core.authority.messages import Peer
from quorate.core.authority.timings import WIDE_TIMINGS

SILENCE = replace(REPORT, silent=(Peer(3, "3.a"),))


def at_risk() -> GivenContext:
    context = GivenContext()
    context.report, context.timings = SILENCE, WIDE_TIMINGS
    return context


async def has_ended(work: asyncio.Task[None]) -> bool:
    await pass_time(1.0)
    return work.done()


async def test_lasting_outage_delays_work_only_once_and_the_next_delays_it_until_it_ends() -> None:
    context = at_risk()
    first = asyncio.create_task(context.defer_to_leases())
    assert not await has_ended(first)
    await pass_time(2 * WIDE_TIMINGS.takeover_bound_s)
    assert first.done()
    assert await has_ended(asyncio.create_task(context.defer_to_leases()))

    for report in (REPORT, SILENCE):
        context.report = report
        context.wake_waiting_tasks()
    later = asyncio.create_task(context.defer_to_leases())
    assert not await has_ended(later)
    context.report = REPORT
    context.wake_waiting_tasks()
    assert await has_ended(later)


async def test_work_that_becomes_urgent_waits_no_longer() -> None:
    context, urgent = at_risk(), asyncio.Event()
    work = asyncio.create_task(context.defer_to_leases(unless=urgent.is_set))
    assert not await has_ended(work)
    urgent.set()
    context.wake_waiting_tasks()
    assert await has_ended(work)
