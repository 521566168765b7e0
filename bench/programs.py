"""Measure what programs of resources cost: their start, their memory, their end, and calls in a sandbox.

    sudo .venv/bin/python bench/programs.py [--programs 500] [--profile fast|default]

On each node of a lab with three nodes, a third of the programs is started at the same time, beside the running cluster.
They are started as a resource host starts them, but without groups. `bench/many_groups.py` measures groups. While all
programs run, the first node measures how a program ends, and how long a call takes.

At the end, one resource host runs 1,000 programs that do nothing. Their CPU time is that of the resource host
with all its processes.
"""

from __future__ import annotations

import argparse
import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from figures import exit_status, report, sized
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.scenario import Scenario
from quorate.model.resources.properties import PropertyValue
from quorate.runtime.command_lines import python_module_argv
from quorate.wire.host_channel import Online, Open, ReportedState, StateReport, encode, report_decoder

LAB = "programs"
NODES = 3
TIMEOUT_S = 120.0
TARGETS = {
    "start of all": (10.0, "s"),
    "memory of each": (1.5, "MB"),
    "time until an end is noticed": (20.0, "ms"),
    "additional time of a call": (10.0, "ms"),
    "processor time for 1,000 running programs": (10.0, "% of a core"),
}
MONITORED = sized(1000, 3)
MONITORED_S = sized(20.0, 0.5)

MEASURE = """
import asyncio, json, os, statistics, subprocess, sys, time
from pathlib import Path
from quorate.adapters.process.launcher import LaunchSpec, Launcher

def below(pid):
    for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
        yield int(child)
        yield from below(child)

def memory_kib(pid):
    lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("Pss:"))

async def register(pid, start_time_ticks):
    pass

async def main(count):
    launcher = Launcher()
    sleep, nothing = (LaunchSpec(arguments=words, working_directory="/", environment=dict(os.environ))
                      for words in (("/bin/sleep", "86400"), ("/bin/true",)))
    began_s = time.monotonic()
    programs = await asyncio.gather(*(launcher.launch(sleep, register) for _ in range(count)))
    started_s = time.monotonic() - began_s
    memory_mb = sum(map(memory_kib, below(os.getpid()))) * 1024 / 1e6 / count
    print(json.dumps([started_s, memory_mb]), flush=True)
    if not sys.stdin.readline():
        return launcher.close()
    ends_s = []
    for program in programs[:20]:
        (pid,) = below(program.pid)
        began_s = time.monotonic()
        os.kill(pid, 9)
        await program.wait()
        ends_s.append(time.monotonic() - began_s)
    sandbox = await launcher.open_sandbox(register)
    calls_s, plain_s = [], []
    for _ in range(20):
        began_s = time.monotonic()
        await launcher.call(sandbox, nothing, 10, print)
        called_s = time.monotonic()
        subprocess.run(nothing.arguments)
        calls_s.append(called_s - began_s)
        plain_s.append(time.monotonic() - called_s)
    launcher.close()
    call_s = statistics.median(calls_s) - statistics.median(plain_s)
    print(json.dumps([1000 * statistics.median(ends_s), 1000 * call_s]), flush=True)

asyncio.run(main(int(sys.argv[1])))
"""


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--programs", type=int, default=sized(500, 3))
    parser.add_argument("--profile", default="fast")
    chosen = parser.parse_args()
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, NODES, chosen.profile, namespaces=True), lambda _: None)
    try:
        scenario.bring_up()
        measure(scenario.lab, chosen.programs)
    finally:
        destroy_lab(directory)


def measure(lab: Lab, programs: int) -> None:
    """Report the largest value of each figure."""
    words = (sys.executable, "-c", MEASURE, str(programs // NODES))
    running = [
        subprocess.Popen(
            lab.backend.command(lab.machine(number), words), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        for number in range(1, NODES + 1)
    ]
    starts = [json.loads(process.stdout.readline()) for process in running if process.stdout is not None]
    figures = [max(values) for values in zip(*starts, strict=True)]
    figures += json.loads(running[0].communicate("go on\n", timeout=TIMEOUT_S)[0])
    for process in running[1:]:
        process.communicate(timeout=TIMEOUT_S)
    figures.append(cpu_percent())
    for (what, (target, unit)), value in zip(TARGETS.items(), figures, strict=True):
        report(f"{programs} programs: {what}", value, unit, target)


def cpu_percent() -> float:
    """Let a resource host run programs for some time. Return the CPU time that this takes, in % of one core."""
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "host.sock")
        words = python_module_argv("quorate.resource_host", "--name", "bench", "--socket", str(path))
        host = subprocess.Popen((*words, "--lease", "-", "--holdings", "-"))
        try:
            with connection(path) as service:
                start_programs(service)
                before_s = cpu_time_s(host.pid)
                time.sleep(MONITORED_S)
                return 100 * (cpu_time_s(host.pid) - before_s) / MONITORED_S
        finally:
            host.kill()
            host.wait()


def connection(path: Path) -> socket.socket:
    """Connect to the resource host as soon as it listens."""
    deadline_s = time.monotonic() + TIMEOUT_S
    while True:
        service = socket.socket(socket.AF_UNIX)
        try:
            service.connect(str(path))
        except OSError:
            service.close()
            if time.monotonic() > deadline_s:
                raise
            time.sleep(0.05)
        else:
            return service


def start_programs(service: socket.socket) -> None:
    """Start all programs, and wait until they are online."""
    properties: dict[str, PropertyValue] = {"command_line": "/bin/sleep 86400", "user": "root"}
    decoder, online = report_decoder(), set[str]()
    for number in range(MONITORED):
        name = f"r{number}"
        service.sendall(encode(Open(name, "generic_application", name, properties)) + encode(Online(name, 1)))
    service.settimeout(TIMEOUT_S)
    while len(online) < MONITORED:
        for told in decoder.feed(service.recv(1 << 16)):
            if isinstance(told, StateReport) and told.state is ReportedState.ONLINE:
                online.add(told.resource_id)


def cpu_time_s(pid: int) -> float:
    """Return the CPU time that a process and all its descendants have used."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    own_s = sum(map(int, fields[11:13])) / os.sysconf("SC_CLK_TCK")
    return own_s + sum(map(cpu_time_s, map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())))


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
