"""No test sleeps for a fixed time, because a slow machine does less in that time."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
SLEEP = re.compile(r"((time|asyncio|anyio)\.)?sleep|.*\.wait_for_timeout|.*pilot\.pause|.*Event\(\)\.wait")
ALLOWED = {
    "helpers/loop_clock.py:pass_time": "the time is virtual",
    "helpers/misbehaving_types.py": "slow and hanging types",
    "helpers/real_nodes/busy_disks.py": "the offset between the backups is part of the fault",
    "node/tasks/test_fencing_task.py:AgentThatNeedsTime": "the time is virtual",
    "resource_host/test_handles_client.py": "a host whose event loop is blocked",
    "sdk/test_conformance_kit.py:Blocks": "a type that blocks",
    "style/test_runner.py:test_time_in_which_no_process_runs_is_measured_as_a_stall": "the stall that is measured",
}
"""Files, or functions and classes in them, that may sleep, with the reason."""


def _is_sleep(call: ast.Call) -> bool:
    name, given = ast.unparse(call.func), [*call.args, *(named.value for named in call.keywords)]
    if name == "asyncio.wait":
        return any(named.arg == "timeout" for named in call.keywords)
    return bool(SLEEP.fullmatch(name) and given) and ast.unparse(given[0]) != "0"


def _sleeps_below(node: ast.AST) -> Iterator[int]:
    if isinstance(node, ast.While) or (isinstance(node, ast.For) and "itertools.count" in ast.unparse(node.iter)):
        return  # a pause between the checks of a condition, or between the steps of work that something else ends
    if isinstance(node, ast.Call) and _is_sleep(node):
        yield node.lineno
    for child in ast.iter_child_nodes(node):
        yield from _sleeps_below(child)


def sleeps(source: str) -> Iterator[tuple[str, int]]:
    """Yield the function or class, and the line, of each sleep in real time."""
    if not re.search(r"sleep\(|wait_for_timeout\(|pause\(|Event\(\)\.wait\(|asyncio\.wait\(", source):
        return
    if re.search(r"(?m)^pytestmark = .*in_virtual_time", source):
        return
    for part in ast.parse(source).body:
        if not any("in_virtual_time" in ast.unparse(mark) for mark in getattr(part, "decorator_list", ())):
            yield from ((getattr(part, "name", ""), line) for line in _sleeps_below(part))


def test_only_the_listed_places_sleep_in_real_time() -> None:
    refused, used = [], set()
    for path in sorted(TESTS.rglob("*.py")):
        file = str(path.relative_to(TESTS))
        for name, line in sleeps(path.read_text()) if path != Path(__file__) else ():
            used |= (reasons := {file, f"{file}:{name}"} & ALLOWED.keys())
            if not reasons:
                refused.append(f"{file}:{line} {name}")
    assert not refused, "wait for an event, or use tests/helpers/loop_clock.py:\n" + "\n".join(refused)
    assert used == ALLOWED.keys(), "remove the places that do not sleep any more"


@pytest.mark.parametrize(
    ("code", "is_refused"),
    [
        ("time.sleep(2)", True),
        ("await asyncio.sleep(pause_s)", True),
        ("threading.Event().wait(timeout=2)", True),
        ("await asyncio.wait(tasks, timeout=2)", True),
        ("for _ in range(9): time.sleep(2)", True),
        ("await asyncio.sleep(0)", False),
        ("await asyncio.Event().wait()", False),
        ("while not done(): time.sleep(0.1)", False),
    ],
)
def test_fixed_sleep_is_refused_but_waiting_for_a_condition_is_not(code: str, *, is_refused: bool) -> None:
    assert bool(list(sleeps(f"async def test():\n    {code}"))) == is_refused
