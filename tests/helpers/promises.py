"""The checkers of promises 1 and 2: a group has one owner, and no acknowledged change is lost (design §1).

A busy machine is no excuse for either, so one failure is final. A checker writes its finding into a file before it
fails the test. `./test` reads this file last, so neither a second try nor another exception can hide the finding.
"""

from __future__ import annotations

import os
from collections.abc import Collection
from pathlib import Path

from quorate.lab import outages

FINDINGS = "QUORATE_TEST_FINDINGS"
"""The environment variable with the path of the file."""


def check_one_owner(evidence: Collection[object]) -> None:
    """Fail permanently if there is any evidence that a group was active on two nodes."""
    _check("a group was active on two nodes", evidence)


def check_probes(record: Path) -> None:
    """Fail permanently if the record of a prober shows responses of two nodes at the same time."""
    check_one_owner(outages.find_split_brain(outages.read_probes(record)) if record.exists() else ())


def check_nothing_lost(missing: Collection[object]) -> None:
    """Fail permanently if any acknowledged change is missing."""
    _check("acknowledged changes were lost", missing)


def _check(broken: str, evidence: Collection[object]) -> None:
    if not evidence:
        return
    finding = f"{broken}: {list(evidence)[:5]} ({len(evidence)} in all)"
    if path := os.environ.get(FINDINGS):
        with Path(path).open("a") as file:
            file.write(f"{os.environ.get('PYTEST_CURRENT_TEST', 'outside of a test')}: {finding}\n")
    raise AssertionError(finding)
