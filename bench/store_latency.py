"""Measure how fast the port `Store` is with real etcd. Prints one line per figure, most with a target.

Set QUORATE_ETCD to the etcd binary, or have it in PATH. Members sync to disk as in production. Their data is in the
system's temporary directory, so the figures depend on its disk. Figures are medians in milliseconds.
"""

from __future__ import annotations

import asyncio
import sys
import tempfile
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from pathlib import Path
from statistics import median, quantiles
from time import perf_counter

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.store import EtcdStore
from quorate.model.records import Put

sys.path.insert(0, str(Path(__file__).parents[1] / "tests" / "helpers"))
from servers.etcd_members import EtcdMembers, running_members

from figures import CHANCE_OF_WORST, exit_status, report, sized

ROUNDS = sized(400, 10)
TARGETS_MS = {"read": 1.2, "write": 1.7, "write to watch": 2.0}


async def timed(action: Callable[[], Awaitable[object]]) -> list[float]:
    """Return the time of each round in milliseconds, after a tenth as many rounds that do not count."""
    for _ in range(ROUNDS // 10):
        await action()
    times = []
    for _ in range(ROUNDS):
        start = perf_counter()
        await action()
        times.append((perf_counter() - start) * 1000)
    return times


def say(what: str, times: list[float], target_ms: float | None) -> None:
    """Report the median of these times."""
    report(f"database, {what}", median(times), "ms", target_ms, note=f"p95 {quantiles(times, n=20)[-1]:.2f} ms")


async def measure(members: EtcdMembers, first: str, label: str, *, targets: bool) -> None:
    """Print all figures with `first` as the node's own member."""
    async with EtcdClient(members.client_urls(first)) as etcd_client:
        store = EtcdStore(etcd_client)
        await store.commit([], [Put("/bench/k", b"v" * 200)])

        async def write() -> None:
            await store.commit([], [Put("/bench/k", b"v" * 200)])

        say(f"{label}: read", await timed(lambda: store.read(keys=["/bench/k"])), _target("read", targets))
        say(f"{label}: write", await timed(write), _target("write", targets))
        start = (await store.read()).position.revision
        async with aclosing(store.watch("/bench/", after_revision=start)) as batches:
            await anext(batches)  # the watch has started

            async def write_and_see() -> None:
                writing = asyncio.create_task(write())
                async for batch in batches:
                    if batch.changes:
                        break
                await writing

            say(f"{label}: write to watch", await timed(write_and_see), _target("write to watch", targets))


async def takeover(members: EtcdMembers, leader: str) -> float:
    """Return the seconds from the end of the leader to the next acknowledged write."""
    follower = next(name for name in members.names if name != leader)
    async with EtcdClient([members.client_url(name) for name in members.names if name != leader]) as etcd_client:
        store = EtcdStore(etcd_client)
        await store.read()
        members.kill(leader)
        start = perf_counter()
        while True:
            try:
                await store.commit([], [Put(f"/bench/{follower}", b"")], timeout_s=0.3)
            except Exception:  # noqa: BLE001 - whatever the failure, only the next success counts
                await asyncio.sleep(0.01)
            else:
                return perf_counter() - start


def _target(what: str, targets: bool) -> float | None:
    return TARGETS_MS[what] if targets else None


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, running_members(Path(directory), ["a"], durable=True) as members:
        asyncio.run(measure(members, "a", "one member", targets=True))
    with (
        tempfile.TemporaryDirectory() as directory,
        running_members(Path(directory), ["a", "b", "c"], durable=True) as three,
    ):
        leader = three.leader()
        follower = next(name for name in three.names if name != leader)
        asyncio.run(measure(three, leader, "three members, own is leader", targets=False))
        asyncio.run(measure(three, follower, "three members, own is follower", targets=False))
        gap_ms = 1000 * asyncio.run(takeover(three, leader))
        report("database, three members: next write after the loss of the leader", gap_ms, "ms", chance=CHANCE_OF_WORST)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
