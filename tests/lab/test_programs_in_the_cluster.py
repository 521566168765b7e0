"""Programs and OCF agents that use the cluster, on real nodes: the example of the how-to page, and redis."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from own_user import OWN_USER
from real_nodes.under_watch import Cluster

from quorate.lab import backends

pytestmark = [pytest.mark.root, pytest.mark.etcd]

TIMEOUT_S = 60.0
PAGE = Path(__file__).parents[2] / "docs/howto/use-the-cluster-from-a-program.md"
COUNTER = "/usr/local/bin/counter"


def block(language: str) -> str:
    found = re.search(rf"```{language}\n(.*?)```", PAGE.read_text(), re.DOTALL)
    assert found is not None
    return found[1]


def numbers(cluster: Cluster, sentence: str) -> list[int]:
    """Return the numbers after a sentence in the logs of all nodes, in the order of the numbers."""
    logs = "".join(log.read_text() for log in cluster.lab.directory.rglob("service.log"))
    return sorted(int(number) for number in re.findall(rf"{sentence} ([0-9]+)", logs))


def call(cluster: Cluster, number: int, *words: str) -> str:
    """Run a program on a machine, and return what it prints."""
    machine = cluster.lab.machine(number)
    done = backends.run(cluster.lab.backend, machine, words, timeout_s=TIMEOUT_S, capture=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def shown_group(cluster: Cluster, name: str) -> dict[str, Any]:
    """Return what the cluster knows about a group."""
    found: dict[str, Any] = json.loads(cluster.scenario.cli(1, "group", "show", name, "--json"))
    return found


def owner(cluster: Cluster, name: str) -> int:
    return int(shown_group(cluster, name)["owner"].removeprefix("node"))


CLIENT = """
import sys
from quorate.sdk.application import Cluster, ClusterRefused
cluster = Cluster(sys.argv[1])
with cluster.lock("jobs"):
    version = cluster.put("jobs/last", b"x", "0")
assert cluster.keys("jobs") == ["jobs/last"]
try:
    cluster.delete("jobs/last", "0")
except ClusterRefused as refused:
    print(refused.status, refused)
cluster.delete("jobs/last", version)
assert cluster.get("jobs/last") == (b"", "0")
print(cluster.state()["node"])
"""


def test_example_of_the_page_keeps_counting_after_a_daemon_restart_and_a_move(
    three_machines: Cluster,
) -> None:
    cluster = three_machines
    program = cluster.lab.directory / "counter"
    program.write_text(block("python").replace("/usr/lib/quorate/current/bin/python", sys.executable))
    for line in block("sh").replace(COUNTER, str(program)).replace("user=nobody", f"user={OWN_USER}").splitlines():
        match shlex.split(line):
            case ["sudo", "chmod", mode, path]:
                Path(path).chmod(int(mode, 8))
            case ["sudo", "quorate", *words]:
                cluster.scenario.cli(1, *words)
            case _:
                pytest.fail(f"unknown command: {line}")
    before = owner(cluster, "count")
    (resource,) = shown_group(cluster, "count")["resources"]
    said = call(cluster, before, sys.executable, "-c", CLIENT, f"/run/quorate/hosts/{resource['id']}.sock")
    assert re.fullmatch(rf"412 .*has version \d+, not '0'; read the key again.*\nnode{before}\n", said)
    cluster.lab.kill(before, ["daemon"])
    cluster.scenario.cli(before % 3 + 1, "group", "move", "count", "--wait")
    group = shown_group(cluster, "count")
    assert (group["state"], group["resources"][0]["restarts"]) == ("online", 0)
    assert group["owner"] != f"node{before}"
    (stopped,) = numbers(cluster, "stopped at")
    assert stopped > 1
    assert numbers(cluster, "the next number is") == [1, stopped + 1]
    cluster.scenario.cli(1, "group", "delete", "--stop", "count", "--yes")


@pytest.fixture
def redis_directory() -> Iterator[Path]:
    """A directory with the settings and data of redis, which the user redis can reach."""
    with tempfile.TemporaryDirectory(prefix="ocf", ignore_cleanup_errors=True) as name:
        directory = Path(name)
        directory.chmod(0o755)
        (directory / "redis.conf").write_text(f'port 6379\nbind 127.0.0.1\ndir {directory}/data\nsave ""\n')
        (directory / "data").mkdir()
        shutil.chown(directory / "data", "redis", "redis")
        yield directory


@pytest.mark.needs("ocf", "redis")
@pytest.mark.soak
@pytest.mark.parametrize("moves", [False, True])
def test_redis_is_promoted_by_its_agent(three_machines: Cluster, redis_directory: Path, *, moves: bool) -> None:
    cluster = three_machines
    cli = cluster.scenario.cli
    cli(1, "group", "create", "cache")
    words = ("--set", f"config={redis_directory}/redis.conf", "--set", "user=redis")
    cli(1, "resource", "create", "redis", "--group", "cache", "--type", "ocf:heartbeat:redis", *words)
    cli(1, "group", "start", "cache", "--wait")
    first = owner(cluster, "cache")
    if moves:
        cli(1, "group", "move", "cache", "--wait")
        assert owner(cluster, "cache") != first
    assert "role:master" in call(cluster, owner(cluster, "cache"), "redis-cli", "info", "replication")
    cli(1, "group", "delete", "--stop", "cache", "--yes")


@pytest.mark.shows("scheduled_job")
def test_interrupted_run_of_a_job_is_repeated_on_the_next_owner_and_both_runs_are_in_the_history(
    three_machines: Cluster,
) -> None:
    cluster = three_machines
    cli = cluster.scenario.cli
    cli(1, "group", "create", "jobs")
    words = ["schedule=* * * * * *", "command_line=/bin/sleep 600", "user=root", "after_failure=repeat"]
    settings = [word for given in (*words, "finish_timeout_ms=0") for word in ("--set", given)]
    cli(1, "resource", "create", "nightly", "--group", "jobs", "--type", "Scheduled Job", *settings)
    cli(1, "group", "start", "jobs", "--wait")

    def runs() -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = json.loads(cli(1, "logs", "--runs", "nightly", "--json"))["runs"]
        return found

    cluster.scenario.wait_until("the job runs", lambda: [run["state"] for run in runs()] == ["running"])
    cli(1, "group", "move", "jobs", "--wait")
    cluster.scenario.wait_until("it runs again", lambda: [run["state"] for run in runs()] == ["running", "interrupted"])
    repeated, interrupted = runs()
    assert (repeated["cause"], repeated["due_at"]) == ("repeated", interrupted["due_at"])
    assert repeated["node"] != interrupted["node"]
    cli(1, "group", "delete", "--stop", "jobs", "--yes")
