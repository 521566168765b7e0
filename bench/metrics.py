"""Measure `GET /metrics` with 64 nodes and 1,000 groups: the response time, and the CPU time that it costs.

Prometheus asks each node every 15 s. Another process asks here, so that its own work does not count.
"""

from __future__ import annotations

import asyncio
import gc
import ssl
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import httpx2

sys.path.insert(0, str(Path(__file__).parents[1] / "tests" / "helpers"))
from in_memory.node_in_memory import faces_world, issue_client_certificate

from console import GROUPS, NODES, fill
from figures import exit_status, report, sized
from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.core.network.paths import PathState
from quorate.node.config.paths import FilePaths

ANSWERS, INTERVAL_S = sized(20, 2), 15.0
ANSWER_MS, PERCENT = 200, 1.0


def ask(directory: Path, port: str) -> None:
    """Request the metrics several times. Print the size of a response, and its median time in seconds."""
    context = ssl.create_default_context(cafile=str(directory / "node-ca.pem"))
    context.check_hostname = False
    context.load_cert_chain(directory / "client.pem", directory / "client.key")
    times, size = [], 0
    with httpx2.Client(verify=context, trust_env=False) as http:
        for _ in range(ANSWERS + 1):
            began_s = time.perf_counter()
            text = http.get(f"https://127.0.0.1:{port}/metrics").raise_for_status().text
            times.append(time.perf_counter() - began_s)
            size = len(text)
            assert text.count("\nquorate_cluster_group_available{") == GROUPS
            time.sleep(0.1)
    print(size, sorted(times[1:])[ANSWERS // 2])  # the first response loads the code


async def measure(directory: Path) -> tuple[int, float, float]:
    """Return the size of a response, its median time, and the mean CPU time of the daemon, in seconds."""
    async with faces_world(directory, NODES) as world:
        await fill(world)
        world.path_states = tuple(
            PathState(node, network, heard=True, silent_ms=9, round_trip_us=300, expected=64, missing=0)
            for node in range(2, NODES + 1)
            for network in ("a", "b")
        )
        await issue_client_certificate(world, directory / "prometheus", "prometheus", "viewer")
        server = ApiServer()
        assert not await server.start(world, None, [("127.0.0.1", 0)], TlsPaths.in_directory(FilePaths(directory).pki))
        gc.freeze()  # as the daemon does
        began_s = time.process_time()
        words = (sys.executable, __file__, str(directory / "prometheus"), str(server.ports[0]))
        client = await asyncio.create_subprocess_exec(*words, stdout=subprocess.PIPE)
        printed, _ = await client.communicate()
        used_s = time.process_time() - began_s
        await server.stop()
    size, median_s = printed.split()
    return int(size), float(median_s), used_s / (ANSWERS + 1)


def main() -> None:
    """Print both figures."""
    with tempfile.TemporaryDirectory() as directory:
        size, median_s, used_s = asyncio.run(measure(Path(directory)))
    what = f"metrics of {NODES} nodes and {GROUPS} groups"
    report(f"{what}, one answer", 1000 * median_s, "ms", ANSWER_MS, note=f"{size / 1000:.0f} kB")
    report(f"{what}, one answer in {INTERVAL_S:.0f} s", 100 * used_s / INTERVAL_S, "% of a core", PERCENT)


if __name__ == "__main__":
    if len(sys.argv) > 1:
        ask(Path(sys.argv[1]), sys.argv[2])
    else:
        main()
        sys.exit(exit_status())
