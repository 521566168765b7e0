"""Measure how long a change takes over one connection to the API, beside a raw etcd write of the same size.

    sudo .venv/bin/python bench/writes.py [--profile default|fast] [--writes 400]

Both run on a node of a lab with three nodes, over a connection that stays open. The change gives a group another
description. The raw write puts as many bytes under one key as the change has written, through etcd's own HTTP
interface. Both use the same client, Python's module `http.client`, and take turns, so that they meet the same load.
A third figure is the same change through the Python client of Quorate.
"""

from __future__ import annotations

import argparse
import http.client
import itertools
import json
import socket
import sys
from base64 import b64decode, b64encode
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from statistics import median
from time import perf_counter
from urllib.parse import urlsplit

from figures import exit_status, report, sized
from quorate.client import open_cluster
from quorate.lab import backends
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.scenario import Scenario, prepend_venv_to_path
from quorate.node.config.identity import load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.store_client import tls_context

LAB = "bench-writes"
GROUP = "written"
ON_NODE = "--on-node"
TARGET = 2.0
"""How many times longer than the raw write the change may take."""
TURNS = 5
TIMEOUT_S = 120.0


class LocalConnection(http.client.HTTPConnection):
    """A connection to the API over the socket of this node."""

    def __init__(self, path: Path) -> None:
        super().__init__("localhost")
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect(str(path))


def ask(connection: http.client.HTTPConnection, method: str, path: str, body: object) -> bytes:
    """Send a request with a JSON body, and return the response."""
    connection.request(method, path, json.dumps(body).encode())
    answer = connection.getresponse()
    text = answer.read()
    assert answer.status < 300, text
    return text


def written_bytes(etcd: http.client.HTTPConnection, change: Callable[[], object]) -> int:
    """Return the size of all keys and values that a change writes in one transaction."""
    everything = {"key": "AA==", "range_end": "AA=="}
    before = int(json.loads(ask(etcd, "POST", "/v3/kv/range", everything))["header"]["revision"])
    change()
    sizes = Counter[int]()
    for one in json.loads(ask(etcd, "POST", "/v3/kv/range", everything))["kvs"]:
        if (revision := int(one["mod_revision"])) > before:
            sizes[revision] += len(b64decode(one["key"])) + len(b64decode(one["value"]))
    return max(sizes.values())


def medians_ms(writers: Sequence[Callable[[], object]], count: int) -> list[float]:
    """Return the median time of each writer in milliseconds. The first turn of each writer does not count."""
    times: list[list[float]] = [[] for _ in writers]
    for _ in range(TURNS + 1):
        for write, found in zip(writers, times, strict=True):
            for _ in range(count // TURNS):
                began_s = perf_counter()
                write()
                found.append(1000 * (perf_counter() - began_s))
    return [median(found[count // TURNS :]) for found in times]


def on_node(count: int) -> None:
    """Measure on this node. Print the three times in milliseconds and the size of a write in bytes, as JSON."""
    paths = FilePaths.from_environment()
    identity = load_identity(paths)
    assert identity is not None
    own = next(spec for spec in load_saved_cluster(paths, identity).nodes if spec.node == identity.node)
    etcd = http.client.HTTPSConnection(urlsplit(own.client_url).netloc, context=tls_context(paths.pki))
    api = LocalConnection(paths.daemon_socket)
    changes = ({"description": f"change {number}"} for number in itertools.count())

    def change() -> None:
        ask(api, "PATCH", f"/v1/groups/{GROUP}", {"properties": next(changes)})

    size, key = written_bytes(etcd, change), b"/bench/written"
    put = {"key": b64encode(key).decode(), "value": b64encode(b"v" * (size - len(key))).decode()}
    with open_cluster() as cluster:
        writers = (
            change,
            lambda: ask(etcd, "POST", "/v3/kv/put", put),
            lambda: cluster.groups.set(GROUP, next(changes)),
        )
        print(json.dumps([*medians_ms(writers, count), size]))


def main() -> None:
    """Start a lab, and measure on its first node."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="default")
    parser.add_argument("--writes", type=int, default=sized(400, 5))
    options = parser.parse_args()
    prepend_venv_to_path()
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, 3, options.profile, namespaces=True), lambda _: None)
    try:
        scenario.bring_up()
        scenario.cli(1, "group", "create", GROUP)
        words = (sys.executable, __file__, ON_NODE, str(options.writes))
        lab = scenario.lab
        done = backends.run(lab.backend, lab.machine(1), words, timeout_s=TIMEOUT_S, capture=True)
        assert done.returncode == 0, done.stderr
    finally:
        destroy_lab(directory)
    change_ms, raw_ms, client_ms, size = json.loads(done.stdout)
    name = f"a change over one connection [{options.profile}]"
    report(f"{name}, median", change_ms, "ms", note=f"{size} bytes")
    report(f"a raw etcd write of the same size [{options.profile}], median", raw_ms, "ms")
    report(f"{name}, beside the raw write", change_ms / raw_ms, "times", TARGET)
    report(f"a change through the Python client [{options.profile}], median", client_ms, "ms")


if __name__ == "__main__":
    if sys.argv[1:2] == [ON_NODE]:
        on_node(int(sys.argv[2]))
    else:
        main()
        sys.exit(exit_status())
