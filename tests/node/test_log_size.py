"""Logs stay below their size limit while processes write to them."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import pytest

from quorate.files.log_rotation import MAX_LOG_BYTES, limit_log_size, rotated_log_path
from quorate.node.log_size import CHECK_INTERVAL_S, IDLE_CHECK_INTERVAL_S, limit_log_sizes


def test_log_is_emptied_while_a_process_writes_to_it_and_its_text_is_kept(tmp_path: Path) -> None:
    path = tmp_path / "service.log"
    with path.open("ab", buffering=0) as writer:
        writer.write(b"a" * 100)
        limit_log_size(path, 100)
        assert path.stat().st_size == 100, "long enough, and not too long"
        writer.write(b"b")
        limit_log_size(path, 100)
        writer.write(b"next")
    assert path.read_bytes() == b"next"
    assert (tmp_path / "service.log.1").read_bytes() == b"a" * 100 + b"b"


@pytest.mark.slow
@pytest.mark.needs("collapse-range")
def test_no_line_is_lost_or_doubled_while_a_process_writes_during_the_rotation(tmp_path: Path) -> None:
    path, lines = tmp_path / "service.log", list[bytes]()
    count = 200_000
    writer = f"import os\nfor n in range({count}): os.write(1, b'%d\\n' % n)"
    with path.open("ab") as output, subprocess.Popen((sys.executable, "-c", writer), stdout=output) as process:
        while process.poll() is None:
            limit_log_size(path, 500_000)
            if (rotated := rotated_log_path(path)).exists():
                lines += rotated.read_bytes().split()
                rotated.unlink()
    assert [*map(int, lines + path.read_bytes().split())] == [*range(count)]


@pytest.mark.needs("collapse-range")
def test_line_that_is_half_written_stays_whole_in_the_new_log(tmp_path: Path) -> None:
    path = tmp_path / "service.log"
    with path.open("ab", buffering=0) as writer:
        writer.write(b"line\n" * 4000 + b"ha")
        limit_log_size(path, 15_000)
        writer.write(b"lf\n")
    assert (rotated_log_path(path).read_bytes(), path.read_bytes().strip()) == (b"line\n" * 4000, b"half")


def test_log_text_beyond_the_limit_is_left_out_and_its_size_is_noted(tmp_path: Path) -> None:
    path = tmp_path / "host.log"
    path.write_bytes(b"old " * 1000 + b"new " * 50)
    limit_log_size(path, 100)
    assert not path.read_bytes().strip()
    assert (tmp_path / "host.log.1").read_bytes() == (
        b"[4000 bytes are missing here: they were written too fast]\n" + b"new " * 50
    )


async def test_every_log_of_a_node_is_emptied_when_it_is_too_long(tmp_path: Path) -> None:
    logs = [tmp_path / "service.log", tmp_path / "host-shared.log"]
    for path in logs:
        path.touch()
        os.truncate(path, MAX_LOG_BYTES + 1)
    keeping = asyncio.create_task(limit_log_sizes(tmp_path))
    async with asyncio.timeout(30):
        while any(path.stat().st_size > MAX_LOG_BYTES for path in logs):  # noqa: ASYNC110 - files report no changes
            await asyncio.sleep(0.01)
    keeping.cancel()


async def test_logs_are_checked_less_often_while_none_of_them_grows(tmp_path: Path) -> None:
    path, pauses = tmp_path / "service.log", list[float]()

    async def rest(pause_s: float) -> None:
        pauses.append(pause_s)
        if len(pauses) in {1, 3}:
            path.write_bytes(b"line" * len(pauses))
        if len(pauses) == 5:
            raise asyncio.CancelledError

    with pytest.raises(asyncio.CancelledError):
        await limit_log_sizes(tmp_path, rest)
    assert pauses == [
        CHECK_INTERVAL_S,
        CHECK_INTERVAL_S,
        IDLE_CHECK_INTERVAL_S,
        CHECK_INTERVAL_S,
        IDLE_CHECK_INTERVAL_S,
    ]
