"""`./test` never hides a failure, counts each test once, and runs every test of the soak in some part."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import threading
from pathlib import Path
from typing import Final

import pytest
from real_nodes.logs_of_failed_tests import has_late_freeze
from runner import branch_coverage
from runner.run import PYTEST, Run
from runner.stalls import SHORTEST_STALL_S, measuring_stalls, read_stalls

from quorate.core.authority.lease import LATE_FREEZE_REASON

ROOT: Final = Path(__file__).parents[2]
TESTS: Final = """
import pathlib, pytest
from promises import check_one_owner
from quorate.runtime.clock import boot_time_s
from runner.outcomes import LATE_FREEZE

def stand_still(ended_s=None, length_s=0.75):
    pathlib.Path("stalls").write_text(f"{{ended_s or boot_time_s()}} {{length_s}}")

@pytest.mark.etcd
def test_passes():
    pass

@pytest.mark.etcd
def test_fails_once(record_property):
    with open("tries", "a") as file:
        file.write("x")
    if pathlib.Path("tries").read_text() == "x":
        {failure}
"""
AFTER_A_STALL: Final = "stand_still(); raise TimeoutError"
AFTER_A_LATE_FREEZE: Final = "record_property(*LATE_FREEZE); raise TimeoutError"
TWO_OWNERS: Final = """try:
            check_one_owner(["node1 and node2"])
        finally:
            stand_still(); raise TimeoutError"""

INTERRUPTED_WORKER: Final = """
import subprocess, sys, pytest

@pytest.fixture(scope="module")
def lab():
    yield
    subprocess.run((sys.executable, "-c", "import pytest"))  # a teardown takes time
    open("removed", "w").close()

def test_gets_ctrl_c(lab):
    raise KeyboardInterrupt
"""
INTERRUPTED_CONTROLLER: Final = """
from xdist.workermanage import NodeManager

NodeManager.EXIT_TIMEOUT = 0

def pytest_runtest_logreport(report):
    if hasattr(report, "node"):  # only in the controller
        raise KeyboardInterrupt
"""


def run_tests(root: Path, failure: str, *, directory: str = "lab", other_file: str = "") -> Run:
    """Run a tiny project with a test that passes, and a test that fails at its first try."""
    (root / "tests" / directory).mkdir(parents=True)
    (root / "tests" / directory / "test_once.py").write_text(TESTS.format(failure=failure))
    (root / "tests/test_other.py").write_text(other_file)
    (root / "pytest.ini").write_text("[pytest]\nmarkers =\n  etcd\n")
    run = Run(root, root)
    run.tests("tests", (), environment={"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"})  # plugins need seconds to load
    run.check_promises()
    run.say_totals()
    return run


@pytest.mark.slow
def test_test_on_real_nodes_runs_once_more_after_a_stall(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    run_tests(tmp_path, AFTER_A_STALL)
    assert capfd.readouterr().out.splitlines()[-2:] == [
        "repeated after a stall of 0.75 s: tests/lab/test_once.py::test_fails_once",
        "3 passed, 0 failed",
    ]


@pytest.mark.slow
def test_short_stall_is_enough_if_a_node_was_too_late_to_freeze(tmp_path: Path) -> None:
    run = run_tests(tmp_path, f"stand_still(length_s=0.1); {AFTER_A_LATE_FREEZE}")
    assert (list(run.repeated), run.with_result("failed")) == (["tests/lab/test_once.py::test_fails_once"], [])


@pytest.mark.slow
def test_teardown_after_ctrl_c_may_outlast_the_timeout_of_xdist(tmp_path: Path) -> None:
    (tmp_path / "test_interrupted.py").write_text(INTERRUPTED_WORKER)
    (tmp_path / "conftest.py").write_text(INTERRUPTED_CONTROLLER)
    words = ("env", "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1", *PYTEST, "-p", "xdist.plugin", "-p", "interrupts", "-n", "1")
    done = subprocess.run(words, cwd=tmp_path, check=False)
    assert done.returncode == pytest.ExitCode.INTERRUPTED
    assert (tmp_path / "removed").exists()


def test_only_a_late_freeze_during_the_test_counts(tmp_path: Path) -> None:
    (tmp_path / "node1").mkdir()
    (tmp_path / "node1/node.log").write_text(
        f"1970-01-01T00:00:10.000Z sentinel: {LATE_FREEZE_REASON}\n1970-01-01T00:00:20.000Z sentinel: ready\n"
    )
    assert (has_late_freeze(tmp_path, 9.0), has_late_freeze(tmp_path, 11.0)) == (True, False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("failure", "directory", "failures"),
    [
        pytest.param("stand_still(length_s=0.1); raise TimeoutError", "lab", 1, id="short stall"),
        pytest.param(AFTER_A_LATE_FREEZE, "lab", 1, id="late freeze without a stall"),
        pytest.param("stand_still(ended_s=1); raise TimeoutError", "lab", 1, id="stall at another time"),
        pytest.param(AFTER_A_STALL, "api", 1, id="no real nodes"),
        pytest.param(TWO_OWNERS, "lab", 2, id="broken promise"),
    ],
)
def test_no_other_failure_gets_a_second_try(tmp_path: Path, failure: str, directory: str, failures: int) -> None:
    run = run_tests(tmp_path, failure, directory=directory)
    assert (tmp_path / "tries").read_text() == "x"
    assert len(run.with_result("failed")) == failures
    assert "TimeoutError" in run.outcomes[f"tests/{directory}/test_once.py::test_fails_once"].reason


@pytest.mark.slow
def test_file_that_cannot_be_loaded_fails_the_run(tmp_path: Path) -> None:
    assert run_tests(tmp_path, "pass", other_file="import missing").with_result("failed") == ["tests/test_other.py"]


@pytest.mark.slow
def test_pytest_that_dies_in_a_test_fails_the_run(tmp_path: Path) -> None:
    run = run_tests(tmp_path, "import os; os._exit(3)")
    assert run.with_result("failed") == ["tests: pytest ended with status 3"]


@pytest.mark.slow
def test_skips_are_counted_by_reason_and_fail_a_strict_run(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    whole_file = "import pytest; pytest.skip('needs tea', allow_module_level=True)"
    run = run_tests(tmp_path, "pytest.skip('needs tea')", other_file=whole_file)
    assert capfd.readouterr().out.splitlines()[-2:] == ["    2 skipped: needs tea", "2 passed, 0 failed, 2 skipped"]
    run.refuse_skips()
    assert run.with_result("failed") == ["tests/test_other.py", "tests/lab/test_once.py::test_fails_once"]


def test_failed_check_stays_failed_if_it_passes_later(tmp_path: Path) -> None:
    run = Run(tmp_path, tmp_path)
    run.check_program("types", "repair them", "false")
    run.check_program("types", "repair them", "true")
    assert (run.with_result("passed"), run.with_result("failed")) == ([], ["types"])


@pytest.mark.slow
def test_time_in_which_no_process_runs_is_measured_as_a_stall(tmp_path: Path) -> None:
    with measuring_stalls(tmp_path / "stalls") as meter:
        os.kill(meter, signal.SIGSTOP)
        os.waitpid(meter, os.WUNTRACED)
        threading.Event().wait(2 * SHORTEST_STALL_S)
        os.kill(meter, signal.SIGCONT)
    assert max(stall.length_s for stall in read_stalls(tmp_path / "stalls")) >= SHORTEST_STALL_S


def test_coverage_may_rise_but_not_fall() -> None:
    found = branch_coverage.problems({"api": 89.9999, "cli": 81.0, "core": 97.55}, {"api": 90, "cli": 80, "core": 95})
    assert [line.partition(":")[0] for line in found] == ["api has fallen to 89.99 %, below 90 %"]
    assert branch_coverage.read_floors(ROOT)["core"] >= 95


def test_unknown_part_of_the_soak_is_refused_with_the_names_of_all_parts() -> None:
    words = (sys.executable, "-m", "runner", "--soak", "simulation", "fenzing")
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    assert "the soak has no part fenzing; its parts are: variants, " in done.stderr


def test_no_test_checks_a_promise_with_a_plain_assertion() -> None:
    plain = re.compile(r"assert .*(find_split_brain\(|active_on_two_nodes|\blost\()")
    directories = (
        "lab",
        "lab/quorum",
        "packaging",
        "resource_host",
        "helpers/real_nodes",
    )  # the tests with real programs
    files = (path for directory in directories for path in (ROOT / "tests" / directory).glob("*.py"))
    found = [
        f"{path.name}: {line.strip()}" for path in files for line in path.read_text().splitlines() if plain.search(line)
    ]
    assert found == [], "use the checkers of tests/helpers/promises.py"


@pytest.mark.slow
def test_paths_begin_in_the_current_directory_and_must_be_tests() -> None:
    words = (sys.executable, "-m", "runner", "test_runner.py::test_coverage_may_rise_but_not_fall", "../../docs")
    done = subprocess.run(words, cwd=ROOT / "tests/style", capture_output=True, text=True, check=False)
    assert "no file or directory in tests/: ../../docs;" in done.stderr


@pytest.mark.slow
def test_server_that_is_measured_can_fork_while_it_saves_its_coverage(tmp_path: Path) -> None:
    """The sentinel forks to start a resource host. The alarm ends a child that hangs."""
    program = """if True:
        import os, signal, sys
        from in_every_process import process_coverage
        process_coverage.SAVE_EVERY_S = 0.0
        process_coverage.install(is_server=True)
        for _ in range(30):
            if (child := os.fork()) == 0:
                signal.alarm(30)
                os.execv("/bin/true", ["true"])
            assert os.waitpid(child, 0)[1] == 0
    """
    variables = {"PYTHONPATH": str(Path(__file__).parents[1] / "helpers"), "QUORATE_TEST_COVERAGE": str(tmp_path)}
    subprocess.run((sys.executable, "-c", program), env=variables, check=True)
