"""Read the options of `./test`, and run its steps in their order."""

from __future__ import annotations

import contextlib
import datetime as dt
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

import click
from in_every_process.process_coverage import FOLDER
from in_soak import SEED_VARIABLE

from quorate.runtime.clock import boot_time_s
from runner import branch_coverage, soak
from runner.run import Run
from runner.stalls import measuring_stalls

ROOT: Final = Path(__file__).parents[3]
BIN: Final = Path(sys.executable).parent
COVERAGE: Final = ROOT / "build/coverage"
WITHOUT_NODES: Final = COVERAGE / "measured-without-nodes"
WRITTEN_BY_THE_SOAK: Final = (soak.RECORD, "docs/conformance.md", "docs/conformance.json")
ANY_ORDER: Final = ("--dist", "worksteal")
FILE_BY_FILE: Final = ("--dist", "loadfile", "--no-loadscope-reorder", "--durations=12")


@click.command(context_settings={"help_option_names": ("-h", "--help")})
@click.option("--fast", is_flag=True, help="Leave out the tests that need root, etcd or patience, and the coverage.")
@click.option("--soak", "in_soak", is_flag=True, help="Run the named parts of the soak, or all parts, and record them.")
@click.option("--stale", is_flag=True, help="With --soak: run the parts that have not passed with this product yet.")
@click.option("--list", "only_list", is_flag=True, help="With --soak: show the parts and their last runs. Run nothing.")
@click.option("--seed", type=click.IntRange(0), metavar="N", help="With --soak: use this seed instead of a new one.")
@click.argument("names", metavar="[PART]...", nargs=-1)
def main(*, fast: bool, in_soak: bool, stale: bool, only_list: bool, seed: int | None, names: tuple[str, ...]) -> None:
    """Run every check of the project. The last line is `N passed, N failed`, with checks such as lint as tests."""
    parts, record = soak.read_parts(ROOT), soak.read_record(ROOT)
    if not in_soak and (stale or only_list or names or seed is not None):
        raise click.UsageError("parts, --stale, --list and --seed need --soak")
    if fast + in_soak > 1 or stale + only_list + bool(names) > 1:
        raise click.UsageError("choose one of --fast and --soak, and one of --stale, --list and the names of parts")
    if only_list and seed is not None:
        raise click.UsageError("--list runs nothing, so it needs no --seed")
    if unknown := [name for name in names if name not in parts]:
        raise click.UsageError(f"the soak has no part {', '.join(unknown)}; its parts are: {', '.join(parts)}")
    if only_list:
        _list_parts(parts, record)
        return
    if not fast and os.geteuid() != 0 and not shutil.which("sudo"):
        raise click.ClickException("some tests need root: run ./test as root, or install sudo; --fast needs neither")
    if stale:
        names = tuple(_stale_parts(parts, record))
        if not names:
            print("Every part of the soak has passed with this product.")
            return
    with _new_run() as run:
        if in_soak:
            for name in dict.fromkeys(names or parts):
                _run_part(run, name, parts[name], random.randrange(10**6, 10**9) if seed is None else seed)
        elif fast:
            with _in_background(run, _check_source):
                _run_fast_tests(run)
        else:
            _run_all_tests(run)
        run.say_totals()
    sys.exit(bool(run.with_result("failed")))


@contextlib.contextmanager
def _new_run() -> Iterator[Run]:
    with tempfile.TemporaryDirectory(prefix="quorate-test-") as scratch:
        run = Run(ROOT, Path(scratch))
        with measuring_stalls(run.stalls):
            yield run


@contextlib.contextmanager
def _in_background(run: Run, work: Callable[[Run], None]) -> Iterator[None]:
    """Do this work while the block runs. Then show its output, and count its checks and tests."""
    with tempfile.TemporaryDirectory(prefix="quorate-test-") as scratch:
        path = Path(scratch) / "output"
        with path.open("a") as output, ThreadPoolExecutor() as pool:
            other = Run(ROOT, Path(scratch), output)
            done = pool.submit(work, other)
            yield
            run.say("\n== waiting for what has run at the same time")
            other.stop_giving_way()
            done.result()
        run.say(path.read_text().rstrip())
    run.include(other)


def _check_source(run: Run) -> None:
    ruff = str(BIN / "ruff")
    run.check_program("format", "run: .venv/bin/ruff format", ruff, "format", "--check", ".")
    run.check_program("lint", "repair the listed faults; .venv/bin/ruff check --fix repairs some", ruff, "check", ".")
    run.check_program("types", "repair the listed faults", str(BIN / "mypy"))
    run.check_program(
        *("imports", "move the code to the layer it belongs to (docs/decisions/0002 explains each contract)"),
        *(str(BIN / "lint-imports"), "--no-logo", "--cache-dir", ".mypy_cache/import_linter"),
    )


def _run_fast_tests(run: Run) -> None:
    marks = "not root and not etcd and not slow and not soak"
    run.tests("fast tests, without root and etcd", ("-n", "2", *ANY_ORDER, "-m", marks))
    run.check_promises()


def _run_all_tests(run: Run) -> None:
    with _in_background(run, _run_tests_without_nodes):  # real nodes wait for a third of their time
        _check_source(run)
        options = ("-n", "2", *FILE_BY_FILE, "-m", "(root or etcd) and not soak")
        run.tests("tests with real etcd, namespaces and nodes", options, _files_with_root_or_etcd(), as_root=True)
    run.check_promises()
    run.check("behaviours", "a test of each of these must pass in this run", lambda: _behaviours_without_pass(run))


def _run_tests_without_nodes(run: Run) -> None:
    shutil.rmtree(COVERAGE, ignore_errors=True)
    WITHOUT_NODES.mkdir(parents=True)
    options = (
        "-n",
        "2",
        *ANY_ORDER,
        "-m",
        "not root and not etcd and not soak",
    )
    variables = {"COVERAGE_FILE": str(WITHOUT_NODES / "worker"), "QUORATE_TEST_RUN": "1"}
    run.tests("tests without root and etcd", options, environment=variables, plugins=("runner.measuring",))
    (COVERAGE / "commit").write_text(_commit())
    run.check_promises()
    advice = f"{COVERAGE.relative_to(ROOT)}/without-nodes.txt lists the lines that no test has reached"
    run.check("coverage", advice, lambda: _coverage_problems(run))


def _files_with_root_or_etcd() -> list[str]:
    """Return the files that are worth loading. All test files would take each worker half a minute."""
    files = sorted(ROOT.glob("tests/**/test_*.py"))
    return [str(file.relative_to(ROOT)) for file in files if re.search(r"mark\.(root|etcd)", file.read_text())]


def _coverage_problems(run: Run) -> str:
    if not any(WITHOUT_NODES.iterdir()):
        return "the tests have measured nothing"
    figures = branch_coverage.measured(ROOT, [*WITHOUT_NODES.iterdir()], COVERAGE / "without-nodes.txt")
    floors = branch_coverage.read_floors(ROOT)
    run.say(f"   {'package':<14} lines and branches   floor")
    for package, figure in figures.items():
        run.say(f"   {package:<14} {figure:16.1f} % {floors.get(package, 0):5.1f} %")
    return "\n".join(branch_coverage.problems(figures, floors))


def _behaviours_without_pass(run: Run) -> str:
    listed = json.loads((ROOT / "docs/conformance.json").read_text())
    passed = run.passed_behaviours() | soak.recorded_behaviours(soak.read_parts(ROOT), soak.read_record(ROOT))
    return " ".join(line for line, facts in listed.items() if facts["status"] == "tested" and line not in passed)


def _stale_parts(parts: dict[str, soak.Part], record: list[soak.Entry]) -> list[str]:
    return soak.stale_parts(parts, record, lambda commit: soak.has_this_product(ROOT, commit))


def _list_parts(parts: dict[str, soak.Part], record: list[soak.Entry]) -> None:
    stale, width = _stale_parts(parts, record), max(map(len, parts))
    for name, last in soak.last_runs(parts, record).items():
        result = f"{last.result} on {last.date[:10]} at {last.commit}, in {last.seconds} s" if last else "has never run"
        print(f"{name:<{width}} {result}{'; stale' * (name in stale)}\n{'':<{width}} {parts[name].about}")
    print(f"\n{len(parts) - len(stale)} of {len(parts)} parts have passed with this product.")


def _run_part(whole: Run, name: str, part: soak.Part, seed: int) -> None:
    """Run one part of the soak, record it, and count it in the whole run."""
    commit, began_s = _commit(), boot_time_s()
    with _new_run() as run:
        # A run on real nodes depends on more than its seed, and takes too long to repeat it for ever.
        for old_seed, tests in ({} if part.as_root else soak.failed_seeds(name, soak.read_record(ROOT))).items():
            options, variables = _settings(part, old_seed)
            only = (*options, *(f"--only={test}" for test in tests))
            run.tests(f"{name}: seed {old_seed}, which once failed", only, part.tests, environment=variables)
        heading, (options, variables) = f"{name}: {part.about} (--seed {seed})", _settings(part, seed)
        if part.measures_coverage:
            _measure_with_real_nodes(run, heading, options, variables)
        else:
            run.tests(heading, options, part.tests, environment=variables, as_root=part.as_root)
        run.check_promises()
    failed = tuple(run.with_result("failed"))
    entry = soak.Entry(
        part=name,
        date=dt.datetime.now(dt.UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        commit=commit,
        result="failed" if failed else "passed",
        seconds=round(boot_time_s() - began_s),
        seed=seed,
        passed=len(run.with_result("passed")),
        failed=failed,
        repeated=tuple(run.repeated),
        behaviours=tuple(sorted(run.passed_behaviours())),
    )
    before = soak.recorded_behaviours(soak.read_parts(ROOT), soak.read_record(ROOT))
    soak.add_to_record(ROOT, entry)
    whole.include(run)
    if soak.recorded_behaviours(soak.read_parts(ROOT), soak.read_record(ROOT)) != before:
        whole.check_program("list of behaviours", "run: scripts/conformance", str(ROOT / "scripts/conformance"))
    run.say(f"\nPart {name} has {entry.result} in {entry.seconds} s. Commit {soak.RECORD}, and the pages that changed.")


def _settings(part: soak.Part, seed: int) -> tuple[tuple[str, ...], dict[str, str]]:
    """Return the options of pytest and the environment variables for one part."""
    workers = ("-n", str(part.workers), *(FILE_BY_FILE if part.as_root else ANY_ORDER))
    options = (*workers, "-m", part.marks, "--timeout=900", f"--hypothesis-seed={seed}")
    return options, {**part.environment, SEED_VARIABLE: str(seed)}


def _measure_with_real_nodes(run: Run, heading: str, options: tuple[str, ...], variables: dict[str, str]) -> None:
    """Measure the coverage in all processes of the tests with root or etcd, and add that of the other tests."""
    if not (COVERAGE / "commit").exists() or (COVERAGE / "commit").read_text() != _commit():
        _run_tests_without_nodes(run)
    with tempfile.TemporaryDirectory(prefix="quorate-coverage-") as folder:
        Path(folder).chmod(0o777)  # some processes of a node give up root
        run.tests(heading, options, _files_with_root_or_etcd(), environment={**variables, FOLDER: folder}, as_root=True)
        alone = branch_coverage.measured(ROOT, [*WITHOUT_NODES.iterdir()], COVERAGE / "without-nodes.txt")
        data = [*WITHOUT_NODES.iterdir(), *Path(folder).iterdir()]
        together = branch_coverage.measured(ROOT, data, COVERAGE / "with-nodes.txt")
    run.say(f"\n   {'package':<14} without real nodes   with them")
    for package, figure in together.items():
        run.say(f"   {package:<14} {alone[package]:16.1f} % {figure:9.1f} %")
    run.say(f"   {COVERAGE.relative_to(ROOT)}/with-nodes.txt lists the lines that no test has reached.")


def _commit() -> str:
    def git(*words: str) -> str:
        return subprocess.run(("git", *words), cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()

    changes = git("status", "--porcelain", "--", ".", *(f":!{file}" for file in WRITTEN_BY_THE_SOAK))
    return (git("rev-parse", "--short=10", "HEAD") or "unknown") + ("-dirty" if changes else "")


main(prog_name="./test")
