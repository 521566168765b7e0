"""The check that fails a test whose event loop is blocked: it notices each kind of fault, and only in an event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from in_every_process import loop_watch

from quorate.node.config.identity import write_file_atomically
from quorate.runtime.child_programs import ChildProgram

FAULTS = {
    "waits for a disk": "write_file(folder / 'note', b'')",
    "waits for the disk of": "(folder / 'var/lib/quorate/note').write_text('')",
    "waits for a program": "ChildProgram(['true'], timeout_s=10).run_blocking()",
    "waits for a pause": "time.sleep(0)",
    "of processor time": "end_s = time.thread_time() + 0.06\n    while time.thread_time() < end_s: pass",
}


@pytest.mark.parametrize("finding", FAULTS)
async def test_blocking_work_is_found_in_a_task_of_a_server_but_not_in_a_thread(
    finding: str, tmp_path: Path, hidden_faults: Callable[[], str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(loop_watch, "LONGEST_CALLBACK_S", 0.05 / loop_watch.slowdown())
    (tmp_path / "var/lib/quorate").mkdir(parents=True)
    module: dict[str, Any] = {"folder": tmp_path, "write_file": write_file_atomically, "ChildProgram": ChildProgram}
    source = f"import time\ndef work():\n    {FAULTS[finding]}\nasync def task():\n    work()"
    exec(compile(source, "/src/quorate/node/tasks/new_task.py", "exec"), module)
    await asyncio.to_thread(module["work"])
    assert hidden_faults() == ""
    await asyncio.create_task(module["task"]())
    assert finding in hidden_faults()
