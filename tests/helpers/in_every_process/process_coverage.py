"""Measure the coverage of this process, for the part `coverage` of the soak.

Tests kill the servers of nodes, so a server saves its figures every few seconds. Other processes save at their end.
"""

from __future__ import annotations

import atexit
import os
import threading
from pathlib import Path

DIRECTORY = "QUORATE_TEST_COVERAGE"
"""The environment variable with the directory for the figures."""
SAVE_EVERY_S = 4.0


def install(*, is_server: bool) -> None:
    from coverage import Coverage

    product = Path(__file__).parents[3] / "src/quorate"
    coverage = Coverage(
        data_file=Path(os.environ[DIRECTORY]) / "process",
        data_suffix=True,
        auto_data=True,
        branch=True,
        config_file=False,
        include=f"{product}/*",
    )
    coverage.set_option("run:patch", ["_exit", "execv"])
    coverage.set_option("run:disable_warnings", ["no-data-collected"])
    coverage.start()

    # A child saves before its exec. If it was forked during a save, it would wait for ever for the locks of coverage.
    saving = threading.Lock()
    os.register_at_fork(before=saving.acquire, after_in_parent=saving.release, after_in_child=saving.release)
    atexit.register(saving.acquire)  # at the exit, coverage closes its database, which crashes a save in progress

    def save_again_and_again() -> None:
        while not threading.Event().wait(SAVE_EVERY_S):
            with saving:
                coverage.save()

    if is_server:
        threading.Thread(target=save_again_and_again, daemon=True).start()
