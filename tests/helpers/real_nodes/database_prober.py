"""Write rows into a PostgreSQL database without pause, and record which commits were acknowledged.

    python -m real_nodes.database_prober --target 10.77.9.100:5432 --record FILE

Several clients insert one row after the other into the table `written`. A client with no response within its timeout
connects again. For each acknowledged commit, the record has a line with the boot time in seconds and the number of the
row. After SIGTERM, the program ends with status 0.

The target can have several addresses with commas between them. Then a client tries one address after the other.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import signal
from itertools import pairwise
from pathlib import Path
from typing import Final, TextIO

from quorate.model.base import LocalValue
from quorate.resources.postgresql.server.session import QueryFailed, Session
from quorate.runtime.clock import boot_time_s

CLIENTS: Final = 4
TIMEOUT_S: Final = 0.25
PAUSE_S: Final = 0.05
"""Seconds that a client waits after a failed commit, before it tries again."""


class Commit(LocalValue):
    """An acknowledged commit."""

    at_s: float
    row: int


def read(record: Path) -> list[Commit]:
    """Return the commits in a record, the oldest first."""
    parts = (line.split() for line in record.read_text().splitlines())
    return sorted((Commit(float(at_s), int(row)) for at_s, row in parts), key=lambda commit: commit.at_s)


def longest_pause_s(commits: list[Commit], since_s: float) -> float:
    """Return the longest time without an acknowledged commit that ended after `since_s`."""
    times = [commit.at_s for commit in commits]
    return max(later - earlier for earlier, later in pairwise(times) if later >= since_s)


async def _write(sources: list[str], first: int, record: TextIO) -> None:
    """Insert the rows `first`, `first` + CLIENTS and so on."""
    row = first
    while True:
        for source in sources:
            with contextlib.suppress(QueryFailed, TimeoutError):
                async with asyncio.timeout(TIMEOUT_S):
                    session = await Session.open(source)
                with contextlib.closing(session):
                    while True:
                        row += CLIENTS
                        async with asyncio.timeout(TIMEOUT_S):
                            await session.execute(f"INSERT INTO written VALUES ({row})")
                        record.write(f"{boot_time_s():.4f} {row}\n")
        await asyncio.sleep(PAUSE_S)


async def _main(target: str, path: Path) -> None:
    hosts, _, port = target.rpartition(":")
    sources = [f"host={host} port={port} user=postgres dbname=postgres" for host in hosts.split(",")]
    with path.open("a", buffering=1) as record:
        begin = int(boot_time_s() * 1000) * 1000  # no run uses the numbers of an earlier one
        clients = asyncio.gather(*(_write(sources, begin + number, record) for number in range(CLIENTS)))
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, clients.cancel)
        with contextlib.suppress(asyncio.CancelledError):
            await clients


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--target", required=True)
    parser.add_argument("--record", type=Path, required=True)
    options = parser.parse_args()
    asyncio.run(_main(options.target, options.record))
