"""Run another cluster program on the machines of a lab, so that its figures can be compared with those of Quorate."""

from __future__ import annotations

import contextlib
import random
import shutil
import signal
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from figures import LEFT_OUT
from quorate.lab import backends, outages
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import PROBE_TARGET, Scenario
from quorate.runtime.clock import boot_time_s
from recovery_times import has_recovered, recovery_ms

NODES: Final = ("node1", "node2", "node3")
TIMEOUT_S: Final = 120.0


def require(name: str, programs: Sequence[str], packages: str) -> None:
    """End the benchmark with status 0 and without figures if one of these programs is not installed."""
    if not all(shutil.which(program, path=backends.base_environment()["PATH"]) for program in programs):
        print(f"{LEFT_OUT}{name} is not installed; install it with `sudo apt-get install {packages}`.")
        sys.exit(0)


@contextlib.contextmanager
def machines(name: str, nodes: int = len(NODES)) -> Iterator[Scenario]:
    """Make a lab on which Quorate does not run. Remove the lab at the end, also after a signal."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    directory = default_directory(name)
    destroy_lab(directory)
    try:
        yield Scenario(Lab.create(name, nodes, "default", namespaces=True), lambda _: None)
    finally:
        destroy_lab(directory)


def run(lab: Lab, machine: str, *words: str, timeout_s: float = TIMEOUT_S) -> str:
    """Run a command on a machine, and return its output. Raise RuntimeError if the command fails."""
    done = backends.run(lab.backend, lab.machine(machine), words, timeout_s=timeout_s, capture=True)
    if done.returncode:
        raise RuntimeError(f"`{' '.join(words)}` failed on {machine}: {backends.error_text(done)}")
    return done.stdout


def start(lab: Lab, machine: str, *words: str) -> None:
    """Start a program on a machine. Its output goes to the file `output` in the machine's directory."""
    backends.start(lab.backend, lab.machine(machine), words, lab.directory / machine / "output")


def pause_at_random(interval_s: float) -> None:
    """Wait for a random part of an interval, so that faults do not always come at the same time between two checks."""
    time.sleep(random.uniform(0.0, interval_s))


def outage_ms(scenario: Scenario, act: Callable[[], object]) -> float:
    """Call `act` while the prober runs. Return the longest time without a response from the web server."""

    def answers_again() -> bool:
        return has_recovered(outages.read_probes(scenario.record_path), fault_ms)

    scenario.record_path.unlink(missing_ok=True)
    with run_prober(scenario.lab, PROBE_TARGET, scenario.record_path):
        time.sleep(0.3)
        pause_at_random(1.0)
        act()
        fault_ms = 1000 * boot_time_s()
        scenario.wait_until("the web server answers again", answers_again, TIMEOUT_S)
        time.sleep(0.5)
    return recovery_ms(outages.read_probes(scenario.record_path))


def first_answer_ms(scenario: Scenario, silence_s: float) -> float:
    """Take all networks down for this time. Return the time from their return until the web server responds."""

    def answers() -> list[float]:
        return [
            one.completed_ms
            for one in outages.read_probes(scenario.record_path)
            if one.ok and one.completed_ms > back_ms
        ]

    scenario.record_path.unlink(missing_ok=True)
    with run_prober(scenario.lab, PROBE_TARGET, scenario.record_path):
        time.sleep(0.5)
        scenario.lab.partition_all()
        time.sleep(silence_s)
        back_ms = 1000 * scenario.lab.heal()
        scenario.wait_until("the web server answers again", lambda: bool(answers()), TIMEOUT_S)
    return min(answers()) - back_ms
