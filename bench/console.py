"""Measure the web console with 64 nodes and 1,000 groups.

It starts a cluster in memory, whose API serves the console, the console in a process of its own, and readers that keep
the overview open. It prints one line per figure, with its target.
"""

from __future__ import annotations

import asyncio
import gc
import os
import resource
import sys
import tempfile
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import httpx2

sys.path.insert(0, str(Path(__file__).parents[1] / "tests" / "helpers"))
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from figures import exit_status, report, sized
from quorate.api.listeners.server import ApiServer, ConsoleSocket
from quorate.control.cluster.sessions import create_session, new_session, token_hash
from quorate.control.groups.group import start_group, stop_group
from quorate.web.sign_in_pages import SESSION_COOKIE_NAME
from quorate.wire.console_connection import make_session_key

NODES, GROUPS, READERS = sized((64, 1000, 50), (3, 15, 2))
FIRST_BYTE_MS, COMPLETE_MS, VISIBLE_MS, MEMORY_MB, IDLE_PERCENT, READERS_PERCENT = 150, 1000, 100, 60, 0.5, 10
SESSION = "a session of this benchmark"
IDLE_S, READ_S = sized((10.0, 60.0), (0.5, 1.0))
TIMEOUT_S = 60.0


def cpu_s(pid: int) -> float:
    """Return the CPU time of a process in seconds."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_mb(pid: int) -> float:
    """Return the memory of a process in MB. What it shares with others counts in part."""
    lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("Pss:")) / 1024


def browser(directory: Path) -> httpx2.AsyncClient:
    """Return a client that is signed in at the console."""
    transport = httpx2.AsyncHTTPTransport(uds=str(directory / "console-own.sock"))
    headers = {"cookie": f"{SESSION_COOKIE_NAME}={SESSION}"}
    return httpx2.AsyncClient(transport=transport, base_url="http://console", headers=headers, timeout=60)


async def open_overview(directory: Path) -> None:
    """Keep the overview open, and ask for it again after each change, as the script of the page does."""
    async with browser(directory) as http, http.stream("GET", "/live") as stream:
        last_s = 0.0
        async for line in stream.aiter_lines():
            if line == "event: changed" and time.monotonic() >= last_s + 1:
                last_s = time.monotonic()
                await http.get("/")


async def readers(directory: Path) -> None:
    """Keep many overviews open until the process is killed."""
    await asyncio.gather(*(open_overview(directory) for _ in range(READERS)))


@asynccontextmanager
async def process(*words: object) -> AsyncIterator[int]:
    """Run a Python program, and end it afterwards. Return its process id."""
    started = await asyncio.create_subprocess_exec(sys.executable, *map(str, words))
    try:
        yield started.pid
    finally:
        started.terminate()
        await started.wait()


async def fill(world: NodeInMemory) -> str:
    """Make the groups, and sign somebody in. Return the id of one group."""
    for number in range(GROUPS):
        name = f"g{number:04}"
        await make_group(world, name)
        await make_resource(world, f"{name}-app", name)
        await world.assign(name, 1 + number % NODES)
        await run(world, lambda view, context, name=name: start_group(view, name, context))
        await world.report_desired_states(name)
    signed_in = new_session("ann", "viewer", "node 1", "", world.now_s)
    await run(world, lambda view, _: create_session(view, token_hash(make_session_key(SESSION, "")), signed_in))
    return world.group_id("g0007")


async def measure(directory: Path) -> list[tuple[str, float, float, str]]:
    """Return each figure: what it is, its value, its target and its unit."""
    async with faces_world(directory, NODES) as world:
        await fill(world)
        gc.freeze()  # as the daemon does
        server = ApiServer()
        console_socket = ConsoleSocket(directory / "console.sock", os.geteuid())
        assert not await server.start(world, None, (), None, console_socket)
        words = ("-m", "quorate.web.server", directory / "console.sock", directory / "console-own.sock")
        async with process(*words) as console, browser(directory) as http:
            while not (directory / "console-own.sock").exists():  # noqa: ASYNC110 - the console reports it in no other way
                await asyncio.sleep(0.05)
            await asyncio.sleep(2)
            before_s = cpu_s(console)
            await asyncio.sleep(IDLE_S)
            idle = 100 * (cpu_s(console) - before_s) / IDLE_S
            async with http.stream("GET", "/live") as stream:
                lines = stream.aiter_lines()
                await anext(lines)
                await http.get("/")
                first_ms, complete_ms = await overview_ms(http)
                visible_ms = await change_ms(world, http, lines)
            memory = memory_mb(console)
            async with process(__file__, "--readers", directory):
                await asyncio.sleep(5)
                own_s = resource.getrusage(resource.RUSAGE_SELF)
                end_s = time.monotonic() + READ_S
                while time.monotonic() < end_s:
                    await world.report_desired_states("g0003")
                    await run(world, lambda view, context: stop_group(view, "g0003", context))
                    await run(world, lambda view, context: start_group(view, "g0003", context))
                    await asyncio.sleep(1)
                used = resource.getrusage(resource.RUSAGE_SELF)
                busy_s = used.ru_utime + used.ru_stime - own_s.ru_utime - own_s.ru_stime
        await server.stop()
    return [
        ("first byte of the overview", first_ms, FIRST_BYTE_MS, "ms"),
        ("complete overview", complete_ms, COMPLETE_MS, "ms"),
        ("a change is visible", visible_ms, VISIBLE_MS, "ms"),
        ("memory of the console", memory, MEMORY_MB, "MB"),
        ("console while nobody looks", idle, IDLE_PERCENT, "% of a core"),
        (f"service with {READERS} open overviews", 100 * busy_s / READ_S, READERS_PERCENT, "% of a core"),
    ]


async def overview_ms(http: httpx2.AsyncClient) -> tuple[float, float]:
    """Return the median times until the first byte and until the end of the overview."""
    times = []
    for _ in range(9):
        began_s = time.perf_counter()
        async with http.stream("GET", "/") as answer:
            assert answer.status_code == 200
            chunks = answer.aiter_bytes()
            first = await anext(chunks)
            first_s = time.perf_counter() - began_s
            size = len(first) + sum([len(chunk) async for chunk in chunks])
            assert size > GROUPS
            times.append((1000 * first_s, 1000 * (time.perf_counter() - began_s)))
    return sorted(first for first, _ in times)[4], sorted(complete for _, complete in times)[4]


async def change_ms(world: NodeInMemory, http: httpx2.AsyncClient, lines: AsyncIterator[str]) -> float:
    """Return the median time from a change in the cluster until the overview shows it."""
    times = []
    for number in range(5):
        name = f"g{number + 10:04}"
        await asyncio.sleep(1.5)
        began_s = time.perf_counter()
        await run(world, lambda view, context, name=name: stop_group(view, name, context))
        while await anext(lines) != "event: changed":
            pass
        async with asyncio.timeout(TIMEOUT_S):
            while f"stopped {name}" not in (await http.get("/")).text:  # among the latest changes
                pass
        times.append(1000 * (time.perf_counter() - began_s))
    return sorted(times)[2]


def main() -> None:
    """Print all figures."""
    if sys.argv[1:2] == ["--readers"]:
        asyncio.run(readers(Path(sys.argv[2])))
        return
    with tempfile.TemporaryDirectory() as directory:
        figures = asyncio.run(measure(Path(directory)))
    for what, value, target, unit in figures:
        report(what, value, unit, target)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
