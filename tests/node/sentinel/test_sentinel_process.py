"""One node with real processes on loopback: it forms a cluster, stops, is killed, and leaves no process behind.

Each start takes seconds, so a test continues with the node of the test before if this node is up. The tests in the lab
show what several nodes do together.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_soak import first, variant
from real_nodes.one_node import Node
from real_nodes.real_processes import has_ended

from quorate.adapters.etcd.member_config import EtcdBinaryNotFound, find_binary
from quorate.node.sentinel.sentinel import TERMINATE_LOG_PREFIX

pytestmark = pytest.mark.etcd


@pytest.fixture(autouse=True)
def binary() -> None:
    try:
        find_binary(os.environ)
    except EtcdBinaryNotFound as missing:
        pytest.fail(str(missing), pytrace=False)


@pytest.fixture(scope="module")
def nodes() -> Iterator[list[Node]]:
    """The nodes that were made for this file. They have the same address, so only the last one may run."""
    made: list[Node] = []
    yield made
    for node in made:
        node.close()
        shutil.rmtree(node.file_paths.root)


def make_node(nodes: list[Node], b: str = "") -> Node:
    """Create a node with its own cluster and directory, and perhaps with a network b. It does not run yet."""
    if nodes:
        nodes[-1].close()
    directory = Path(tempfile.mkdtemp(prefix="q"))  # a socket's path has at most 107 bytes; pytest's are longer
    nodes.append(Node(directory, b=b) if b else Node(directory))
    return nodes[-1]


@pytest.fixture
def node(nodes: list[Node]) -> Node:
    """A new node that does not run yet."""
    return make_node(nodes)


@pytest.fixture
def running(nodes: list[Node]) -> Node:
    """A node that is up."""
    if not nodes or not nodes[-1].leads():
        make_node(nodes).form()
    return nodes[-1]


def test_node_forms_its_cluster_stops_cleanly_and_can_start_again(node: Node) -> None:
    status = node.form()
    assert (status.name, status.profile) == ("alpha", "fast")
    running = " ".join(node.processes().values())
    assert all(
        part in running
        for part in ("quorate.node.sentinel.sentinel", "quorate.node.daemon.main", "quorate.resource_host", "etcd")
    )
    assert node.file_paths.cluster_formed.exists()
    # The sentinel reports the lease after the node is up, and a node that is alone soon has a longer one.
    lease = re.compile(rb"\nquorate_node_lease_lowest_remaining_seconds [0-4]\.\d")
    node.until(lambda: bool(lease.search(node.get("/metrics") or b"")))
    metrics = (node.get("/metrics") or b"").decode()
    assert "quorate_cluster_has_quorum 1.0" in metrics
    assert re.search(r'\nquorate_store_request_duration_seconds_count{operation="read"} [1-9]', metrics)

    assert node.sentinel is not None
    node.sentinel.terminate()
    assert node.wait_ended() == 0
    node.until(lambda: node.processes() == {})  # the helper of a resource host ends when it notices the host's end
    assert not node.file_paths.sentinel_socket.exists()
    assert not node.file_paths.handles_socket.exists()

    node.form(epoch=2)


def test_killed_sentinel_leaves_no_process_and_the_node_can_start_again(running: Node) -> None:
    status = running.status()
    assert status is not None
    assert running.sentinel is not None
    running.sentinel.kill()
    running.wait_ended()
    running.until(lambda: running.processes() == {})
    running.form(status.epoch + 1)


def test_killed_daemon_is_restarted_and_coordinates_the_cluster_again(running: Node) -> None:
    """The node may have to form the cluster again: a new daemon needs about the time of a lease to start."""
    previous = running.process("quorate.node.daemon.main")
    store = running.process("etcd")
    os.kill(previous, signal.SIGKILL)
    running.until(lambda: has_ended(previous) and running.leads())
    assert running.process("quorate.node.daemon.main") != previous
    assert running.process("etcd") == store
    running.close()  # it can still lose its lease, so no other test may use it


def test_daemon_continues_when_the_resource_host_is_killed(running: Node) -> None:
    service, previous = running.process("quorate.node.daemon.main"), running.process("quorate.resource_host")
    assert service != previous
    os.kill(previous, signal.SIGKILL)
    running.until(
        lambda: any(
            "quorate.resource_host" in command for pid, command in running.processes().items() if pid != previous
        )
    )
    running.until(running.leads)
    assert running.process("quorate.node.daemon.main") == service


def test_killed_etcd_member_is_restarted(running: Node) -> None:
    previous = running.process("etcd")
    os.kill(previous, signal.SIGKILL)
    running.until(lambda: any("etcd" in command for pid, command in running.processes().items() if pid != previous))
    running.until(running.leads)
    running.close()  # it can still lose its lease, so no other test may use it


def priorities_of(node: Node) -> list[tuple[int, int]]:
    """Return the scheduling policy and the nice value of the sentinel and the daemon."""
    assert node.sentinel is not None
    pids = node.sentinel.pid, node.process("quorate.node.daemon.main")
    return [(os.sched_getscheduler(pid), os.getpriority(os.PRIO_PROCESS, pid)) for pid in pids]


def test_node_continues_with_the_installed_release_and_keeps_its_lease(running: Node) -> None:
    """The node was not installed from a package, so it executes its own release again."""
    assert running.sentinel is not None
    previous = {part: running.process(part) for part in ("quorate.node.daemon.main", "quorate.resource_host", "etcd")}
    priorities, logged = priorities_of(running), len(running.sentinel_log.read_text())
    assert running.get("/v1/nodes/n1/upgrade", "POST") is not None
    running.until(lambda: all(has_ended(pid) for part, pid in previous.items() if part != "etcd"))
    assert " --continue " in running.processes()[running.sentinel.pid]
    assert running.process("etcd") == previous["etcd"]
    running.until(running.leads)
    assert priorities_of(running) == priorities
    assert TERMINATE_LOG_PREFIX not in running.sentinel_log.read_text()[logged:]
    running.sentinel.terminate()
    assert running.wait_ended() == 0
    running.until(lambda: running.processes() == {})


@variant
def test_node_stops_although_a_child_process_hangs(running: Node) -> None:
    """A suspended process never handles SIGTERM."""
    os.kill(running.process("etcd"), signal.SIGSTOP)
    assert running.sentinel is not None
    running.sentinel.terminate()
    running.wait_ended()
    assert running.processes() == {}


@pytest.mark.parametrize("name", ["identity.json", "replica.json"])
@pytest.mark.parametrize("content", first(1, [b'{"node":"x"}', b"", b"{", b"[]"]))
def test_node_with_a_damaged_state_file_names_the_file_and_does_not_start(
    node: Node, name: str, content: bytes
) -> None:
    path = node.file_paths.state / name
    path.write_bytes(content)
    before = {file: file.read_bytes() for file in node.file_paths.state.rglob("*") if file.is_file()}
    node.start()
    assert node.wait_ended() == 4
    assert name in (node.file_paths.root / "sentinel.log").read_text()
    assert "Traceback" not in (node.file_paths.root / "sentinel.log").read_text()
    assert {file: file.read_bytes() for file in node.file_paths.state.rglob("*") if file.is_file()} == before
    assert node.processes() == {}


@variant
def test_node_reports_a_missing_link_and_forms_its_cluster_after_the_limit(nodes: list[Node]) -> None:
    node = make_node(nodes, b="198.18.77.1/24")  # no machine has this address
    with node.file_paths.settings.open("a") as settings:
        settings.write("link_wait_s = 4\n")
    node.start()
    reported_codes: set[str] = set()

    def leads() -> bool:
        status = node.status()
        if status is not None:
            reported_codes.update(problem.code for problem in status.problems)
        return node.leads()

    node.until(leads)
    assert "node_waits_for_links" in reported_codes
    log = (node.file_paths.log / "service.log").read_text()
    assert log.index("waits up to") < log.index("continues; missing networks: b") < log.index("first forming")
    node.close()  # no other test wants a missing link
