"""Read the options of `./test`, and run its steps in their order."""

from __future__ import annotations

import contextlib
import datetime as dt
import math
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

import click
from in_every_process.loop_watch import SLOWDOWN
from in_every_process.process_coverage import DIRECTORY
from in_soak import SEED_VARIABLE
from needs import Plan

from quorate.runtime.clock import boot_time_s
from runner import branch_coverage, soak
from runner.history import History
from runner.run import Run
from runner.stalls import measuring_stalls

ROOT: Final = Path(__file__).parents[3]
BIN: Final = Path(sys.executable).parent
COVERAGE: Final = ROOT / "build/coverage"
ANY_ORDER: Final = ("--dist", "worksteal")
FILE_BY_FILE: Final = ("--dist", "loadfile", "--no-loadscope-reorder", "--durations=12")
WITHOUT_NODES: Final = ("-n", "3", *ANY_ORDER, "-m", "not (root or etcd or soak)")
WITH_NODES: Final = (*FILE_BY_FILE, "-m", "(root or etcd) and not soak")
SLOW_MACHINE_S: Final = 1.2
"""The CPU time for loading the daemon above which a machine counts as slow. It is usually about 1 s."""


@click.command()
@click.option("--strict", is_flag=True)
@click.option("--soak", "in_soak", is_flag=True)
@click.option("--stale", is_flag=True)
@click.option("--list", "only_list", is_flag=True)
@click.option("--seed", type=click.IntRange(0), metavar="N")
@click.option("--since", metavar="COMMIT")
@click.argument("names", metavar="[PATH... | --soak [PART]...]", nargs=-1)
def main(
    *,
    strict: bool,
    in_soak: bool,
    stale: bool,
    only_list: bool,
    seed: int | None,
    since: str | None,
    names: tuple[str, ...],
) -> None:
    """The help text is the header of `./test`, which shows it before anything is installed."""
    parts, record = soak.read_parts(ROOT), soak.read_record(ROOT)
    if not in_soak and (stale or only_list or seed is not None):
        raise click.UsageError("--stale, --list and --seed need --soak")
    if not in_soak:
        names = _from_root(names)
    if stale + only_list + bool(names) > 1:
        raise click.UsageError("choose one of --stale, --list and the names of parts")
    if only_list and seed is not None:
        raise click.UsageError("--list runs nothing, so it needs no --seed")
    if in_soak and (unknown := [name for name in names if name not in parts]):
        raise click.UsageError(f"the soak has no part {', '.join(unknown)}; its parts are: {', '.join(parts)}")
    if since is not None:
        if not (stale or only_list) or not History(ROOT).knows(since):
            raise click.UsageError("--since needs a commit of this repository, and --stale or --list")
        parts = soak.touched_parts(parts, History(ROOT), since)
    if only_list:
        _list_parts(parts, record)
        return
    if stale:
        names = tuple(soak.stale_parts(parts, record, History(ROOT)))
        if not names:
            print("No part of the soak is stale.")
            return
    with _new_run() as run:
        if in_soak:
            for name in dict.fromkeys(names or parts):
                _run_part(run, name, parts[name], soak.next_seed(record.get(name)) if seed is None else seed)
        else:
            _run_tests(run, names)
        if strict:
            run.refuse_skips()
        run.say_totals()
    sys.exit(bool(run.with_result("failed")))


def _from_root(names: tuple[str, ...]) -> tuple[str, ...]:
    """Return each PATH or PATH::NAME relative to the repository. Raise UsageError, which names all wrong ones."""
    found, wrong = list[str](), list[str]()
    for name in names:
        given, colons, test = name.partition("::")
        path = (Path(given) if Path(given).exists() else ROOT / given).resolve()
        if path.is_relative_to(ROOT.resolve() / "tests") and path.exists():
            found.append(f"{path.relative_to(ROOT.resolve())}{colons}{test}")
        else:
            wrong.append(given)
    if wrong:
        raise click.UsageError(f"no file or directory in tests/: {', '.join(wrong)}; a part of the soak needs --soak")
    return tuple(found)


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
        *("imports", "move the code to the layer it belongs to (see docs/internals/dependencies.md)"),
        *(str(BIN / "lint-imports"), "--no-logo", "--cache-dir", ".mypy_cache/import_linter"),
    )


def _run_tests(run: Run, paths: tuple[str, ...]) -> None:
    """Run the tests below these paths. Without paths, run all tests and all checks."""
    if (plan := run.set_up("not soak", paths, as_root=True)) is None:
        return
    is_slow = _measure_slowdown(run) > 1

    def without_nodes(other: Run) -> None:
        if not paths:
            _check_source(other)
        if plan.without_nodes:
            other.tests("tests without root and etcd", WITHOUT_NODES, paths, environment={"QUORATE_TEST_RUN": "1"})
            other.check_promises("promises, in the tests without root and etcd")

    if not plan.with_nodes:
        without_nodes(run)
        return
    # On two slow cores, the idle nodes of two clusters would take most of the CPU time, and starve the tests.
    options = ("-n", "1" if is_slow and (os.process_cpu_count() or 1) <= 2 else "2", *WITH_NODES)
    with _in_background(run, without_nodes):  # real nodes wait for a third of their time
        run.tests("tests with real etcd, namespaces and nodes", options, paths or plan.with_nodes, as_root=True)
    run.check_promises()


def _measure_slowdown(run: Run) -> int:
    """Return how many times slower than usual this machine is, and scale the tests' limits of CPU time by that."""
    program = "import time, quorate.node.daemon.main; print(time.process_time())"
    # The first start compiles the libraries.
    took_s = min(float(subprocess.check_output((sys.executable, "-c", program))) for _ in range(2))
    if took_s <= SLOW_MACHINE_S:
        return 1
    os.environ[SLOWDOWN] = str(factor := math.ceil(took_s))
    run.say(
        f"\nThis machine is slow: loading the daemon takes {took_s:.1f} s. Limits of CPU time count {factor} times."
    )
    return factor


def _list_parts(parts: dict[str, soak.Part], record: dict[str, soak.Entry]) -> None:
    stale, width = soak.stale_parts(parts, record, History(ROOT)), max(map(len, parts), default=0)
    for name, part in parts.items():
        print(f"{name:<{width}} {part.about}")
        if last := record.get(name):
            print(f"{'':<{width}} {last.result} on {last.date[:10]} at {last.commit}, in {last.seconds} s")
        if name in stale:
            print(f"{'':<{width}} STALE: {stale[name]}")
    minutes = sum(parts[name].minutes for name in stale)
    print(f"\n{len(stale)} of {len(parts)} parts are stale. They take about {minutes} minutes.")


def _run_part(whole: Run, name: str, part: soak.Part, seed: int) -> None:
    """Run one part of the soak, record it, and count it in the whole run."""
    if (plan := whole.set_up(part.marks, part.tests, as_root=part.as_root)) is None:
        return
    commit, began_s = History(ROOT).head(ignoring=soak.RECORD), boot_time_s()
    with _new_run() as run:
        heading, (options, variables) = f"{name}: {part.about} (--seed {seed})", _settings(part, seed)
        if part.measures_coverage:
            _measure_coverage(run, plan)
        else:
            run.tests(heading, options, part.tests, environment=variables, as_root=part.as_root)
        run.check_promises()
    whole.include(run)
    failed = tuple(run.with_result("failed"))
    if run.with_result("skipped") and not failed:
        run.say(f"\nPart {name} is not recorded, because this machine cannot run all its tests.")
        return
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
    )
    soak.record_run(ROOT, entry)
    run.say(f"\nPart {name} has {entry.result} in {entry.seconds} s. Commit {soak.RECORD}.")


def _settings(part: soak.Part, seed: int) -> tuple[tuple[str, ...], dict[str, str]]:
    """Return the options of pytest and the environment variables for one part."""
    workers = ("-n", str(part.workers), *(FILE_BY_FILE if part.as_root else ANY_ORDER))
    options = (*workers, "-m", part.marks, "--timeout=900", f"--hypothesis-seed={seed}")
    return options, {**part.environment, SEED_VARIABLE: str(seed)}


def _measure_coverage(run: Run, plan: Plan) -> None:
    """Measure the coverage of the tests without nodes. Then add all processes of the other tests, for the floors."""
    COVERAGE.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="quorate-coverage-") as directory:
        data = Path(directory)
        variables = {"COVERAGE_FILE": str(data / "worker")}
        run.tests("tests without root and etcd", WITHOUT_NODES, environment=variables, plugins=("runner.measuring",))
        alone = branch_coverage.measured(ROOT, [*data.iterdir()], COVERAGE / "without-nodes.txt")
        data.chmod(0o777)  # some processes of a node give up root
        options = ("-n", "2", *WITH_NODES, "--timeout=900")
        run.tests("tests with real nodes", options, plan.with_nodes, environment={DIRECTORY: directory}, as_root=True)
        together = branch_coverage.measured(ROOT, [*data.iterdir()], COVERAGE / "with-nodes.txt")
    floors = branch_coverage.read_floors(ROOT)
    run.say(f"\n   {'package':<14}   floor   without real nodes   with them")
    for package, figure in together.items():
        run.say(f"   {package:<14} {floors.get(package, 0):5.1f} % {alone[package]:18.1f} % {figure:9.1f} %")
    advice = f"the files in {COVERAGE.relative_to(ROOT)} list the lines that no test has reached"
    run.check("coverage", advice, lambda: "\n".join(branch_coverage.problems(together, floors)))


main(prog_name="./test")
