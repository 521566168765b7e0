"""Run the benchmarks one after the other, print all figures in one table, and compare them with the last kept run.

    bench/all [--quick] [--keep] [--stale] [BENCHMARK ...]
    bench/all --smallest [BENCHMARK ...]

The exit status is 1 if a benchmark failed, or if a figure got clearly worse. A target that is missed as before does not
change the exit status; the table shows it. Neither does a benchmark that is left out, because its program is missing.
"""

from __future__ import annotations

import argparse
import os
import platform
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from runner.history import History

import comparison
import curves
from comparison import Run
from figures import LEFT_OUT, MISSED, REPORT, SMALLEST, Figure
from quorate.lab.cluster_start import measure_idle_cores
from quorate.model.base import CorruptData, decode
from quorate.output.render import plain_lines

DIRECTORY: Final = Path(__file__).parent
RESULTS: Final = DIRECTORY / "results"
CLEARING_S: Final = 60.0
"""How long a benchmark may take to remove its lab after its timeout, in seconds."""
LINES_SHOWN: Final = 10
"""How many of its last lines are shown if a benchmark fails."""
BUSY: Final = 0.25
"""From this load per CPU on, figures are not reliable."""
DISTURBED_PERCENT: Final = 5.0
"""The figures of a benchmark are not kept if the host has stolen more of its CPU time."""
CPU_TIMES: Final = Path("/proc/stat")
BOTH: Final = ("default", "fast")


@dataclass(frozen=True, slots=True)
class Benchmark:
    """A program in this directory, with its timeout, the profiles to measure, and the options of its short version."""

    name: str
    limit_min: float = 10.0
    profiles: tuple[str, ...] = ()
    quick: str = ""
    curve: tuple[str, ...] = ()
    """The options of further runs, which give the points of a curve. The short version leaves them out."""
    usual: str = ""
    """The options of the version that is not short, if the program alone would run for too long."""

    def commands(self, *, quick: bool) -> Iterator[str]:
        """Return the name with its options, once for each profile."""
        for profile in self.profiles or ("",):
            words = (self.name, f"--profile {profile}" if profile else "", self.quick if quick else self.usual)
            yield " ".join(word for word in words if word)
        yield from (f"{self.name} {options}" for options in self.curve if not quick)


BENCHMARKS: Final = (
    Benchmark("cli"),
    Benchmark("placement_speed"),
    Benchmark("copies"),
    Benchmark("day_two"),
    Benchmark("status_speed"),
    Benchmark("sim_speed"),
    Benchmark("many_nodes", profiles=("fast",), quick="--nodes 16"),
    Benchmark("metrics"),
    Benchmark("console"),
    Benchmark("store_latency"),
    Benchmark("host_start"),
    Benchmark("validate"),
    Benchmark("writes", profiles=("default",)),
    Benchmark("idle", 15, BOTH, "--seconds 10"),
    Benchmark("sizes", 40, quick="--nodes 4,12 --runs 3 --seconds 10"),
    Benchmark("cold_start", 15, BOTH, "--runs 1"),
    Benchmark(
        "many_groups",
        15,
        ("fast",),
        "--runs 1",
        curve=tuple(f"--profile default --groups {n}" for n in (10, 100, 1000)),
    ),
    Benchmark("programs", profiles=("fast",), quick="--programs 50"),
    Benchmark("disks_and_addresses", quick="--addresses 50 --runs 1"),
    Benchmark("outages", 30, BOTH, "--runs 3"),
    Benchmark("replicated_database", 40, BOTH, "--runs 3"),
    Benchmark("network_loss", profiles=("fast",), quick="--runs 2"),
    Benchmark("silences", 15, ("default",), "--seconds 2,10 --programs 50"),
    Benchmark("recorded", 15, ("default",)),
    Benchmark("two_nodes", 15, ("fast",), "--runs 2"),
    Benchmark("light_witness", 15, ("fast",), "--runs 1"),
    Benchmark("shares", 20, ("fast",), "--runs 2"),
    Benchmark("overload", profiles=("default",), quick="--nodes 3 --seconds 10"),
    Benchmark("against_release", 30, quick="--rounds 1"),
    Benchmark("busy_machines", 60, quick="--seconds 20"),
    Benchmark("ageing", 180, quick="--rounds 4"),
    Benchmark("flood", 15, ("default",), "--runs 1"),
    Benchmark("upgrade", 60, ("default",), "--count 3", usual="--count 9"),
    Benchmark("process_failures", 40, ("fast",), "--count 6", usual="--count 19"),
    Benchmark("pacemaker", 40, quick="--runs 1 --seconds 5 --writes 100 --groups 50", curve=("--defaults",)),
    Benchmark("fenced_pair", 90, quick="--runs 1 --silence 10 --faults 0", usual="--silence 30 --faults 5"),
    Benchmark("keepalived", 10, ("default", "tuned"), "--runs 2"),
    Benchmark("patroni", 30, ("default", "shortest"), "--runs 1"),
    Benchmark("replicated_disk", 90, quick="--failures 3", usual="--failures 5 --only power-of-the-primary"),
)


def main() -> int:
    """Run the chosen benchmarks. Return 1 if one failed, or if a figure got clearly worse."""
    options = arguments()
    chosen = [one for one in BENCHMARKS if one.name in options.benchmarks or not options.benchmarks]
    if options.smallest:
        return try_smallest(chosen)
    commands = {command: one.limit_min for one in chosen for command in one.commands(quick=options.quick)}
    figures, failures, left_out = dict[str, list[Figure]](), dict[str, str](), dict[str, str]()
    stolen = dict[str, float]()
    try:
        kept = comparison.read(RESULTS)
    except CorruptData as damage:
        print(f"a kept run cannot be read: {damage}; restore the file with git, or delete it", file=sys.stderr)
        return 2
    machine = this_machine()
    if options.stale:
        done = kept_commands(kept, machine, has_this_product)
        commands = {command: limit_min for command, limit_min in commands.items() if command not in done}
        if not commands:
            print("These benchmarks have kept figures for this product and this machine. Nothing is left to run.")
            return 0
    cores = os.cpu_count() or 1
    if (load := cores - measure_idle_cores(3.0)) > BUSY * cores:
        print(f"Other programs use this machine (load {load:.1f}), so that times are longer than they should be.")
        if options.keep:
            print("Such figures cannot be kept. Wait until the machine is quiet, or leave out --keep.", file=sys.stderr)
            return 2
    handle_signals()
    for number, (command, limit_min) in enumerate(commands.items(), 1):
        print(f"{number:>2}/{len(commands)}  {command} (at most {limit_min:g} min) ...", end=" ", flush=True)
        began_s, times = time.monotonic(), CPU_TIMES.read_text()
        try:
            name, *words = command.split()
            figures[command], problem = run(DIRECTORY / f"{name}.py", words, 60 * limit_min)
        except KeyboardInterrupt:
            failures[command] = "interrupted; the benchmarks after it did not run"
            print("interrupted")
            break
        stolen[command] = stolen_percent(times, CPU_TIMES.read_text())
        if problem.startswith(LEFT_OUT):
            left_out[command] = problem.removeprefix(LEFT_OUT)
            print(problem, flush=True)
            continue
        took = f"{time.monotonic() - began_s:.0f} s, {stolen[command]:.1f} % stolen"
        print(f"{'FAILED after ' if problem else ''}{took}", flush=True)
        if options.keep and stolen[command] > DISTURBED_PERCENT:
            problem = problem or "not kept, because the host has stolen processor time; repeat it with --stale"
        if problem:
            failures[command] = problem.splitlines()[0]
            print(problem, flush=True)
    compared = [comparison.compare(one, command, machine, kept) for command in figures for one in figures[command]]
    print("", *plain_lines(comparison.page(compared, failures, left_out)), sep="\n")
    new = run_to_keep(machine, {command: figures[command] for command in figures if command not in failures}, stolen)
    if options.keep and not new.figures:
        print("\nnothing was kept, because nothing was measured without a disturbance")
    elif options.keep:
        print(f"\nkept in {comparison.write(RESULTS, new)}")
        curves.PICTURE.write_text(curves.picture(comparison.read(RESULTS)))
    return int(bool(failures) or any(one.is_clearly_worse for one in compared))


def try_smallest(chosen: Iterable[Benchmark]) -> int:
    """Run each benchmark in its smallest size, and print the names of its figures. Return 1 if one failed."""
    os.environ[SMALLEST] = "yes"
    handle_signals()
    status = 0
    for one in chosen:
        options = ("--profile", "default") if one.profiles else ()  # the profile `fast` needs an idle machine
        try:
            figures, problem = run(DIRECTORY / f"{one.name}.py", options, 60 * one.limit_min)
        except KeyboardInterrupt:
            return 1
        problem = problem or ("" if figures else "reports no figure")
        print(f"{one.name}: {problem or 'works'}", *(figure.name for figure in figures), sep="\n  ", flush=True)
        status |= bool(problem) and not problem.startswith(LEFT_OUT)
    return status


def has_this_product(commit: str) -> bool:
    """Return True if the working files build the same product as this commit."""
    history, product = History(DIRECTORY.parent), ("src/", "packaging/", "requirements/", "pyproject.toml")
    return history.knows(commit) and not any(file.startswith(product) for file in history.differing_files(commit))


def kept_commands(kept: Iterable[Run], machine: str, counts: Callable[[str], bool]) -> set[str]:
    """Return the benchmarks that need not run again. `counts` says if the figures of a commit are still valid."""
    return {command for one in kept if one.machine == machine and counts(one.commit) for command in one.figures}


def stolen_percent(before: str, after: str) -> float:
    """Return the stolen part of the CPU time that was wanted between two contents of /proc/stat (man 5 proc)."""
    ticks = (int(last) - int(first) for first, last in zip(before.split()[1:9], after.split()[1:9], strict=True))
    user, nice, system, _, _, interrupts, soft_interrupts, stolen = ticks
    return round(100 * stolen / max(1, user + nice + system + interrupts + soft_interrupts + stolen), 1)


def handle_signals() -> None:
    """Let the benchmarks react to SIGINT. Without a handler here, they ignore it under a background shell."""
    for ending in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(ending, interrupt_once)


def interrupt_once(*_: object) -> None:
    """Interrupt this program. Ignore further signals, so that it waits until the benchmark has removed its lab."""
    for ending in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(ending, signal.SIG_IGN)
    raise KeyboardInterrupt


def arguments() -> argparse.Namespace:
    """Return the options of this program."""
    names = [one.name for one in BENCHMARKS]
    parser = argparse.ArgumentParser(
        prog="bench/all", description="Run benchmarks, and compare their figures with the last run that was kept."
    )
    parser.add_argument("benchmarks", nargs="*", metavar="BENCHMARK", help=f"run only these: {', '.join(names)}")
    parser.add_argument("--quick", action="store_true", help="run the short version of each benchmark that has one")
    parser.add_argument("--keep", action="store_true", help="keep the figures in bench/results/ for later comparisons")
    parser.add_argument("--stale", action="store_true", help="leave out what has kept figures for this product")
    parser.add_argument("--smallest", action="store_true", help="only check that each benchmark works")
    options = parser.parse_args()
    if options.smallest and (options.quick or options.keep or options.stale):
        parser.error("--smallest measures nothing; leave out --quick, --keep and --stale")
    if unknown := [name for name in options.benchmarks if name not in names]:
        parser.error(f"there is no benchmark {', '.join(unknown)}; choose from {', '.join(names)}")
    return options


def run(
    program: Path, options: Sequence[str], timeout_s: float, python: Path = Path(sys.executable)
) -> tuple[list[Figure], str]:
    """Run one benchmark. Return its figures, and what went wrong: a sentence, and the last lines of its output.

    If the benchmark was left out, return its own line about that, which begins with `LEFT_OUT`.
    """
    with tempfile.TemporaryDirectory() as directory:
        report, output = Path(directory, "figures"), Path(directory, "output")
        report.touch()
        with output.open("wb") as opened:
            benchmark = subprocess.Popen(
                (python, program, *options),
                stdin=subprocess.DEVNULL,
                stdout=opened,
                stderr=subprocess.STDOUT,
                env={**os.environ, REPORT: str(report)},
                start_new_session=True,  # Ctrl+C reaches only this program, which then ends the benchmark
            )
            try:
                status = benchmark.wait(timeout_s)
                problem = "" if status in (0, MISSED) else f"exit status {status}"
            except subprocess.TimeoutExpired:
                problem = f"stopped after its limit of {timeout_s / 60:.3g} min"
            finally:
                end(benchmark)
        figures = [decode(line, Figure, program.name) for line in report.read_bytes().splitlines()]
        last_lines = output.read_text(errors="replace").splitlines()[-LINES_SHOWN:]
    if not problem and last_lines and last_lines[-1].startswith(LEFT_OUT):
        return figures, last_lines[-1]
    return figures, "\n    ".join((problem, *last_lines)) if problem else ""


def end(benchmark: subprocess.Popen[bytes]) -> None:
    """End a benchmark that still runs. It gets time to remove its lab."""
    if benchmark.poll() is None:
        benchmark.send_signal(signal.SIGINT)
        try:
            benchmark.wait(CLEARING_S)
        except subprocess.TimeoutExpired:
            benchmark.kill()
            benchmark.wait()


def this_machine() -> str:
    """Return the number of CPUs and the kernel of this machine."""
    return f"{os.cpu_count()} processors, {platform.system()} {platform.release()}"


def run_to_keep(machine: str, figures: dict[str, list[Figure]], stolen: dict[str, float]) -> Run:
    """Return the run as it is written to a file: without disturbed benchmarks, and rounded to four digits."""
    words = ("git", "-C", str(DIRECTORY), "describe", "--always", "--dirty")
    commit = subprocess.run(words, capture_output=True, text=True, check=False).stdout.strip()
    return Run(
        date=f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}",
        commit=commit or "unknown",
        machine=machine,
        figures={
            command: {comparison.key_of(one): float(f"{one.value:.4g}") for one in found}
            for command, found in figures.items()
            if found and stolen[command] <= DISTURBED_PERCENT
        },
        stolen_percent=stolen,
    )


if __name__ == "__main__":
    sys.exit(main())
