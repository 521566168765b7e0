"""Compare a takeover, a move and an idle node with those of an earlier release, in one run.

    sudo .venv/bin/python bench/against_release.py [--commit COMMIT] [--rounds 2]

Each release runs its own `outages.py` and `idle.py`, with the libraries and the etcd of this environment. The releases
take turns, because the speed of a computer changes within minutes. Each figure is the median of the rounds.
If Pacemaker is installed, one of its idle nodes is measured after each round.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import sysconfig
import venv
from collections import defaultdict
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final

from all import DIRECTORY, run
from figures import LEFT_OUT, exit_status, report, sized

RELEASE_1_0_0: Final = "8c715fb4f5333702dd525db3ca9f42c1caa239b6"
MAX_PERCENT: Final = 110.0
TIMEOUT_S: Final = 600.0
IDLE_S: Final = sized("15", "1")
OPTIONS: Final = {
    "outages.py": ("--only", "power,move", "--runs", sized("5", "1")),
    "idle.py": ("--groups", "0", "--seconds", IDLE_S),
}
SERVER_START: Final = "start of the web server alone"
OUTAGES: Final = {
    "takeover": "power loss, owner does not lead the store [default], median",
    "planned move": "planned move [default], median",
}
IDLE: Final = {
    "CPU time": ("processor time", "% of a core"),
    **{f"CPU time of {one}": (f"processor time of {one}", "% of a core") for one in ("etcd", "sentinel", "daemon")},
    "memory (PSS)": ("memory (PSS)", "MiB"),
    "resident memory of the sentinel": ("resident memory of the sentinel", "MB"),
}


def unpack(archive: bytes, directory: Path) -> Path:
    """Unpack and compile a source tree. Return a Python that imports it instead of this one."""
    directory.chmod(0o755)  # the programs of groups run as other users
    subprocess.run(("tar", "-x"), cwd=directory, input=archive, check=True)
    venv.create(environment := directory / ".venv", symlinks=True)
    libraries, python = Path(sysconfig.get_path("purelib")), environment / "bin/python"
    paths = (directory / "src", directory / "tests/helpers", libraries)
    (environment / libraries.relative_to(sys.prefix) / "paths.pth").write_text("".join(f"{one}\n" for one in paths))
    subprocess.run((python, "-m", "compileall", "-q", directory / "src"), check=True)
    return python


def measure(python: Path, benchmarks: Path) -> dict[str, float]:
    """Run the benchmarks of one release. Return their figures by name. The outages include the server's start."""
    found = dict[str, float]()
    for program, options in OPTIONS.items():
        figures, problem = run(benchmarks / program, ("--profile", "default", *options), TIMEOUT_S, python)
        assert not problem, f"{benchmarks / program}: {problem}"
        found |= {one.name.replace("of service", "of daemon"): one.value for one in figures}  # its name in 1.0.0
    return found | {name: found[name] + found[SERVER_START] for name in OUTAGES.values()}


def measure_pacemaker() -> dict[str, float]:
    """Return the figures of an idle node of Pacemaker by name; none if it is not installed."""
    figures, problem = run(DIRECTORY / "pacemaker.py", ("--only-idle", "--seconds", IDLE_S), TIMEOUT_S)
    assert not problem or problem.startswith(LEFT_OUT), f"pacemaker.py: {problem}"
    return {one.name: one.value for one in figures}


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--commit", default=RELEASE_1_0_0)
    parser.add_argument("--rounds", type=int, default=sized(2, 1))
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error(f"--rounds {options.rounds}: give at least 1")
    archive = subprocess.run(("git", "archive", options.commit), cwd=DIRECTORY.parent, capture_output=True, check=False)
    if archive.returncode:
        print(f"{LEFT_OUT}this clone has no commit {options.commit}")
        return
    values = {"earlier": defaultdict[str, list[float]](list), "now": defaultdict[str, list[float]](list)}
    pacemaker = list[dict[str, float]]()
    with TemporaryDirectory(prefix="quorate-release-") as made:
        turns = [
            ("earlier", unpack(archive.stdout, Path(made)), Path(made, "bench")),
            ("now", Path(sys.executable), DIRECTORY),
        ]
        for number in range(options.rounds):
            for release, python, benchmarks in reversed(turns) if number % 2 else turns:
                for name, value in measure(python, benchmarks).items():
                    values[release][name].append(value)
            pacemaker.append(measure_pacemaker())

    def compare(what: str, name: str, unit: str, less: float = 0.0, target: float | None = None) -> None:
        earlier, now = ([value - less for value in figures[name]] for figures in values.values())
        note = " against ".join(f"{', '.join(f'{value:.1f}' for value in one)} {unit}" for one in (now, earlier))
        percent = 100 * median(now) / max(median(earlier), 0.01)
        report(f"{what}, against {options.commit[:8]}", percent, "%", target, note=note)

    start_ms = median(value for figures in values.values() for value in figures[SERVER_START])
    for what, name in OUTAGES.items():
        compare(what, name, "ms", start_ms, MAX_PERCENT)
    for what, (name, unit) in IDLE.items():
        compare(f"idle node, {what}", f"node3 (idle) [default]: {name}", unit)
        if (key := f"node3 (idle) [Pacemaker]: {name}") in pacemaker[0]:
            report(f"idle node of Pacemaker, {what}", median(one[key] for one in pacemaker), unit)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
