"""Measure the computing time of commands, compared with the start of Python itself.

It starts a cluster in memory, whose API listens on a Unix socket. It prints one line per command, with its target.
"""

from __future__ import annotations

import os
import resource
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from quorate.start import STATUS_COMMAND_PATHS

sys.path.insert(0, str(Path(__file__).parents[1] / "tests" / "helpers"))
from in_memory.command_line import command_line

from figures import exit_status, report, sized

ROUNDS = sized(15, 1)
LIMIT, ORDINARY_LIMIT = 4.0, 12.0
"""How many times longer than `python -c pass` a status command may take, and every other ordinary command."""
ORDINARY = (
    *("group show web", "group set web priority=2000", "group start web", "group move web --dry-run"),
    *("resource show server", "resource set server restart_threshold=2", "node show node1", "node pause node3"),
    *("explain group web", "logs server", "status --help", "history list", "incident list", "--help"),
)
START = "from quorate.start import main; main()"
"""The installed command `quorate` does the same."""


def run_s(root: str, program: str, *words: str) -> float:
    """Return the computing time of one process in seconds."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    command = [sys.executable, "-c", program, *words]
    subprocess.run(command, env={**os.environ, "QUORATE_ROOT": root}, capture_output=True, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main() -> None:
    """Measure every command in turn, and print the medians."""
    commands = [(*words.split(), *form) for words in STATUS_COMMAND_PATHS for form in ((), ("--json",))]
    ordinary = [tuple(words.split()) for words in ORDINARY]
    bare_s = list[float]()
    taken_s: dict[tuple[str, ...], list[float]] = {words: [] for words in (*commands, *ordinary)}
    with tempfile.TemporaryDirectory() as root, command_line(Path(root)) as line:
        line.run("add", "web", "--program", "/bin/sleep 9", "user=nobody", "--no-start")
        line.do(line.world.assign("web", 1, cause="created"))
        for _ in range(ROUNDS):
            bare_s.append(run_s(root, "pass"))
            for words, times_s in taken_s.items():
                times_s.append(run_s(root, START, *words))
    start_s = statistics.median(bare_s)
    print(f"start of Python: {start_s * 1000:.0f} ms")
    for words, times_s in taken_s.items():
        limit = ORDINARY_LIMIT if words in ordinary else LIMIT
        report(f"quorate {' '.join(words)}", statistics.median(times_s) / start_s, "times the start of Python", limit)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
