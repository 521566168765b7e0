"""The published list of tested behaviours is current and correct."""

from __future__ import annotations

import json
import subprocess
import sys
from dataclasses import replace

import pytest
from pages.conformance_report import REPORT, ROOT, Checklist, Report, stale_files

LIST = Checklist({"AA-01": 1, "AA-02": 1, "BB-01": 2}, {"AA": "first things", "BB": "later"}, {"BB-01": "no floppies"})


def test_published_conformance_files_are_current(request: pytest.FixtureRequest) -> None:
    report = request.config.stash.get(REPORT, None)
    if report is None:  # only a part of the tests was collected
        command = [sys.executable, str(ROOT / "tests/helpers/pages/conformance_report.py"), "--check"]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout[-2000:] + done.stderr
        return
    assert not stale_files(report), "run scripts/conformance"
    assert not report.missing_lines(), "mark a test, or say why there is none in docs/conformance-ids.toml"


def test_every_behaviour_is_tested_or_open_or_not_applicable() -> None:
    data = json.loads(Report(LIST, {"AA-01": ["tests/x.py::test_y"]}).data())
    assert data == {
        "AA-01": {"tier": 1, "status": "tested", "tests": ["tests/x.py::test_y"], "reason": None},
        "AA-02": {"tier": 1, "status": "open", "tests": [], "reason": None},
        "BB-01": {"tier": 2, "status": "not_applicable", "tests": [], "reason": "no floppies"},
    }


def test_conformance_page_lists_and_counts_the_tested_behaviours() -> None:
    page = Report(LIST, {"AA-01": ["tests/x.py::test_y"]}).page()
    assert "| Tier 1 | 1 | 0 | 1 |\n| Tier 2 | 0 | 1 | 0 |" in page
    assert "| AA-01 | 1 | tested | y | `tests/x.py::test_y` |" in page


def test_only_an_open_behaviour_can_say_what_the_product_does_instead() -> None:
    report = Report(replace(LIST, instead={"AA-02": "tapes, not floppies"}), {"AA-01": ["tests/x.py::test_y"]})
    assert "| AA-02 | 1 | open |  | tapes, not floppies |" in report.page()
    with pytest.raises(ValueError, match="AA-01"):
        Report(replace(LIST, instead={"AA-01": "nothing"}), {"AA-01": ["tests/x.py::test_y"]})


def test_behaviour_is_open_while_its_test_in_the_soak_has_no_recorded_pass() -> None:
    report = Report(LIST, {"AA-01": ["tests/x.py::test_y"]}, frozenset({"AA-01"}))
    assert "| AA-01 | 1 | open | y | its tests run only in the soak, whose record has no pass" in report.page()


def test_open_behaviour_in_a_complete_area_is_reported() -> None:
    lists = replace(LIST, complete=frozenset({"AA"}))
    assert Report(lists, {"AA-01": ["tests/x.py::test_y"]}).missing_lines() == ["AA-02"]
    assert Report(replace(LIST, complete=frozenset({"BB"})), {}).missing_lines() == []


def test_mark_of_a_behaviour_that_does_not_apply_is_refused() -> None:
    with pytest.raises(ValueError, match="BB-01"):
        Report(LIST, {"BB-01": ["tests/x.py::test_y"]})
