"""Benchmarks report figures in one way, and `bench/all` reads them, keeps them and finds those that got worse."""

from __future__ import annotations

import textwrap
from pathlib import Path

import pytest

from all import BENCHMARKS, DIRECTORY, kept_commands, run, run_to_keep, stolen_percent
from comparison import Comparison, Run, compare, page, read, write
from curves import picture
from figures import LEFT_OUT, Figure
from quorate.output.render import plain_lines

MOVE = Figure(name="planned move", value=50.0, unit="ms", target=60.0)
SPEED = Figure(name="simulation", value=50.0, unit="s per s", target=20.0, larger_is_better=True)


def kept(date: str, value: float, *, machine: str = "here", command: str = "outages") -> Run:
    return Run(date=date, commit="abc", machine=machine, figures={command: {"planned move (ms)": value}})


def test_only_a_figure_that_lost_more_than_chance_explains_is_clearly_worse() -> None:
    stops = Figure(name="stops", value=1, unit="", target=0)
    assert [Comparison(MOVE, last).is_clearly_worse for last in (None, 30.0, 45.0, 90.0)] == [False, True, False, False]
    assert [Comparison(SPEED, last).is_clearly_worse for last in (30.0, 60.0, 90.0)] == [False, False, True]
    assert [Comparison(stops, last).is_clearly_worse for last in (0.0, 1.0)] == [True, False]
    tiny = Figure(name="idle", value=0.2, unit="%", target=4)
    assert not Comparison(tiny, 0.1).is_clearly_worse
    assert not Comparison(MOVE, 30.0, "other machine").is_clearly_worse


def test_figures_are_compared_with_the_newest_run_of_the_same_machine_and_options(tmp_path: Path) -> None:
    directory = tmp_path / "results"
    assert read(directory) == []
    assert compare(MOVE, "outages", "here", []) == Comparison(MOVE)
    runs = [
        kept("2026-12-01T10:00:00Z", 10.0),
        kept("2026-12-02T10:00:00Z", 20.0),
        kept("2026-12-03T10:00:00Z", 30.0, command="outages --runs 2"),
        kept("2026-12-04T10:00:00Z", 40.0, machine="there"),
    ]
    for one in runs:
        write(directory, one)
    assert read(directory) == [runs[3], runs[2]]
    assert compare(MOVE, "outages", "here", runs[::-1]) == Comparison(MOVE, 20.0)
    assert compare(MOVE, "outages --runs 3", "here", runs[::-1]) == Comparison(MOVE, 40.0, "other machine")


def test_table_has_targets_in_words_and_ends_with_what_got_worse_and_what_failed() -> None:
    slow = Figure(name="idle", value=7.25, unit="%", target=4)
    lines = plain_lines(page([Comparison(MOVE, 30.0), Comparison(slow)], {"cli": "exit status 1"}, {}))
    assert [" ".join(line.split()) for line in lines[:3]] == [
        "FIGURE VALUE TARGET MET LAST CHANGE",
        "planned move 50 ms at most 60 ms yes 30 ms +67 %",
        "idle 7.25 % at most 4 % NO - new",
    ]
    assert lines[-8:] == [
        *("Targets that were missed", "  - idle: 7.25 %, target: at most 4 %", ""),
        *("Clearly worse than in the last kept run", "  - planned move: 50 ms, before: 30 ms", ""),
        *("Benchmarks that failed", "  - cli: exit status 1"),
    ]


@pytest.mark.parametrize(
    ("end", "problem", "timeout_s"),
    [
        ("sys.exit(exit_status())", "", 60.0),
        ("sys.exit('no etcd')", "exit status 1\n    move: 70 ms (target: at most 60 ms)\n    no etcd", 60.0),
        ("time.sleep(60)", "stopped after its limit of", 5.0),
    ],
)
@pytest.mark.slow
def test_benchmark_reports_its_figures_even_if_it_fails_or_takes_too_long(
    tmp_path: Path, end: str, problem: str, timeout_s: float
) -> None:
    program = f"""
        import sys, time
        from pathlib import Path
        sys.path.insert(0, {str(DIRECTORY)!r})
        from figures import exit_status, report
        try:
            report("move", 70, "ms", 60)
            {end}
        finally:
            Path({str(tmp_path)!r}, "cleared").touch()
    """
    path = tmp_path / "benchmark.py"
    path.write_text(textwrap.dedent(program))
    figures, found = run(path, (), timeout_s)
    assert figures == [Figure(name="move", value=70.0, unit="ms", target=60.0)]
    assert found.startswith(problem)
    assert bool(found) == bool(problem)
    assert (tmp_path / "cleared").exists()


def test_figure_of_another_program_is_shown_below_the_same_figure_of_quorate() -> None:
    names = ("move [fast], median", "move [fast], worst", "move [Pacemaker], median", "move [Pacemaker], worst")
    lines = plain_lines(page([Comparison(Figure(name=name, value=1, unit="ms")) for name in names], {}, {}))
    assert [line.split("  ")[0] for line in lines[1:]] == [names[0], names[2], names[1], names[3]]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["pacemaker", "patroni", "keepalived"])
def test_benchmark_of_a_program_that_is_not_installed_is_left_out(tmp_path: Path, name: str) -> None:
    program = f"""
        import runpy, shutil, sys
        sys.path.insert(0, {str(DIRECTORY)!r})
        shutil.which = lambda *_, **__: None
        runpy.run_module({name!r}, run_name="__main__")
    """
    path = tmp_path / "benchmark.py"
    path.write_text(textwrap.dedent(program))
    figures, found = run(path, (), 60.0)
    assert figures == []
    assert found.startswith(LEFT_OUT)
    assert f"apt-get install {name}" in found
    assert plain_lines(page([], {}, {name: "why"}))[-2:] == ["Benchmarks that were left out", f"  - {name}: why"]


def test_benchmark_is_not_kept_if_the_host_has_stolen_its_cpu_time() -> None:
    before = "cpu  100 0 50 9000 7 0 3 20 0 0\ncpu0 1 2 3"
    stolen = {
        "calm": stolen_percent(before, "cpu  190 0 59 9900 7 0 3 21 0 0"),
        "disturbed": stolen_percent(before, "cpu  170 0 60 99000 7 0 3 40 0 0"),
    }
    made = run_to_keep("here", {"calm": [MOVE], "disturbed": [MOVE]}, stolen)
    assert (list(made.figures), made.stolen_percent) == (["calm"], {"calm": 1.0, "disturbed": 20.0})


def test_only_figures_of_this_machine_and_this_product_save_a_run() -> None:
    previous = Run(date="", commit="old", machine="here", figures={"idle": {}})
    runs = [kept("", 1.0), kept("", 1.0, machine="there", command="sizes"), previous]
    assert kept_commands(runs, "here", lambda commit: commit == "abc") == {"outages"}


def test_curve_has_the_newest_value_of_each_size() -> None:
    def idle(percents: dict[int, float]) -> Run:
        figures = {f"{n} real nodes: processor time of the last node (% of a core)": one for n, one in percents.items()}
        return Run(date="", commit="abc", machine="here", figures={"sizes": figures})

    drawn = picture([idle({24: 4.0}), idle({4: 2.0, 24: 9.0})])
    assert '<polyline points="45,125 355,55"' in drawn


def test_every_benchmark_is_run() -> None:
    programs = {path.stem for path in DIRECTORY.glob("*.py") if '__name__ == "__main__"' in path.read_text()}
    assert programs - {"all", "client_programs"} == {one.name for one in BENCHMARKS}


def test_kept_run_deletes_the_figures_that_it_replaces(tmp_path):
    for day, commands in enumerate((("a", "b"), ("a",), ("a", "c")), 1):
        write(tmp_path, Run(date=f"day{day}", commit="", machine="", figures={one: {"x": day} for one in commands}))
    assert [one.figures for one in read(tmp_path)] == [{"a": {"x": 3}, "c": {"x": 3}}, {"b": {"x": 1}}]
