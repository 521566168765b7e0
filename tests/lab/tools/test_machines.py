"""Lab machines in namespaces: what they share, what they do not, and every fault that can be injected. Needs root."""

from __future__ import annotations

import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes import stand_ins
from real_nodes.made_labs import seen_from_here, sync_disk

from quorate.lab import backends, cgroup
from quorate.lab.backends import is_stopped
from quorate.lab.cleanup_ledger import ProcessIdentity
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.outages import find_outages, find_split_brain, read_probes
from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR, LabError
from quorate.lab.probes.probing import run_prober
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv

pytestmark = pytest.mark.root

STREAM = """
import socket, sys
s = socket.create_connection((sys.argv[1], 9000), 0.4)
s.send(b"who?")
print(s.recv(99).split()[-1].decode())
"""
DATAGRAM = """
import socket, sys
s = socket.socket(type=socket.SOCK_DGRAM)
s.settimeout(0.4)
s.sendto(sys.argv[2].encode(), (sys.argv[1], 9000))
s.recvfrom(99)
"""


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """Three nodes without Quorate, and a client. Simple test programs replace the real ones."""
    directory = tmp_path_factory.mktemp("lab") / "lab"
    programs = stand_ins.make(tmp_path_factory.mktemp("programs"))
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv(LAB_DIRECTORY_ENV_VAR, str(directory))
        environment.setenv("PYTHONPATH", str(programs))
        environment.setenv("PATH", f"{programs}:{os.environ['PATH']}")
        made = Lab.create("test", 3, "fast", namespaces=True)
        try:
            for number in (1, 2, 3):
                listen(made, number)
            yield made
        finally:
            destroy_lab(directory)


@pytest.fixture(autouse=True)
def whole(lab: Lab) -> Iterator[None]:
    """After each test, switch on every machine and restore all connections."""
    yield
    lab.heal()
    for machine in lab.plan.node_machines:
        if not lab.backend.is_on(machine):
            power_on(lab, machine.number)
        if lab.backend.is_frozen(machine):
            lab.unfreeze(machine.number)


def power_on(lab: Lab, number: int) -> None:
    lab.power_on(number, None)
    listen(lab, number)


def listen(lab: Lab, number: int) -> None:
    start(lab, number, sys.executable, "-m", "listener")
    wait_until_there(seen_from_here(lab, number, "/run/quorate/listening"))


def start(lab: Lab, number: int, *words: str) -> None:
    machine = lab.machine(number)
    backends.start(lab.backend, machine, words, lab.directory / machine.name / "test.log")


def inside(lab: Lab, machine: str | int, *words: str) -> subprocess.CompletedProcess[str]:
    return backends.run(lab.backend, lab.machine(machine), words, capture=True)


def wait_until_there(path: Path) -> None:
    tick = threading.Event()
    for _ in range(1000):
        if path.exists():
            return
        tick.wait(0.01)
    pytest.fail(f"{path} did not appear")


def hears(lab: Lab, origin: str | int, address: str) -> str:
    """Return the machine that responds to a connection, or the error."""
    done = inside(lab, origin, sys.executable, "-S", "-c", STREAM, address)
    return done.stdout.strip() or done.stderr.strip().splitlines()[-1].partition(":")[0]


def hears_again(lab: Lab, origin: int, address: str) -> str:
    """Return the machine that responds after a partition has ended.

    The kernel looks for an address that did not respond only once a second, so the client tries several times.
    """
    return next((who for _ in range(10) if (who := hears(lab, origin, address)).startswith("node")), "nobody")


def test_lab_machines_are_isolated_and_connected_by_three_networks(lab: Lab) -> None:
    assert inside(lab, 2, "hostname").stdout.strip() == "node2"
    assert hears(lab, 1, "10.77.1.2") == "node2"
    assert hears(lab, 3, "10.77.2.1") == "node1"
    assert hears(lab, "client", "10.77.9.3") == "node3"
    assert hears(lab, "client", "10.77.1.3") == "OSError", "the client is on its own network only"
    pids = inside(lab, 1, "sh", "-c", "echo /proc/[0-9]*").stdout.split()
    assert "/proc/1" in pids
    assert len(pids) < 10, "a machine sees its own processes"


def test_each_lab_machine_has_its_own_directories_and_a_reboot_clears_only_run(lab: Lab) -> None:
    before = Path("/etc/quorate").exists()
    inside(lab, 1, "sh", "-c", "echo here >/etc/quorate/x; echo kept >/var/lib/quorate/x; echo gone >/run/quorate/x")
    assert seen_from_here(lab, 1, "/etc/quorate/x").read_text() == "here\n"
    assert Path("/etc/quorate").exists() == before
    assert not Path("/run/quorate/x").exists()
    assert inside(lab, 2, "cat", "/var/lib/quorate/x").returncode != 0
    sync_disk(lab, 1)
    lab.power_off(1)
    power_on(lab, 1)
    assert inside(lab, 1, "cat", "/var/lib/quorate/x").stdout == "kept\n"
    assert inside(lab, 1, "cat", "/run/quorate/x").returncode != 0, "a reboot forgets this"


def test_cut_connection_gets_no_response_and_works_again_when_restored(lab: Lab) -> None:
    lab.partition(1, 2, networks=["a"])
    assert hears(lab, 1, "10.77.1.2") == "TimeoutError"
    assert hears(lab, 1, "10.77.2.2") == "node2", "the other network is whole"
    assert hears(lab, 1, "10.77.1.3") == "node3", "so is the other node"
    assert [(cut.sender, cut.receiver, cut.network) for cut in lab.status()[1]] == [
        ("node1", "node2", "a"),
        ("node2", "node1", "a"),
    ]
    lab.heal()
    assert hears_again(lab, 1, "10.77.1.2") == "node2"
    assert lab.status()[1] == []


def test_one_way_cut_blocks_packets_in_only_one_direction(lab: Lab) -> None:
    assert inside(lab, 1, sys.executable, "-S", "-c", DATAGRAM, "10.77.1.2", "first").returncode == 0
    lab.partition(2, 1, one_way=True)
    assert inside(lab, 1, sys.executable, "-S", "-c", DATAGRAM, "10.77.1.2", "unanswered").returncode != 0
    assert "unanswered" in (lab.directory / "node2/log/heard").read_text()
    lab.heal()
    assert hears_again(lab, 1, "10.77.1.2") == "node2"
    lab.partition(1, 2, one_way=True)
    assert inside(lab, 1, sys.executable, "-S", "-c", DATAGRAM, "10.77.1.2", "not_heard").returncode != 0
    assert "not_heard" not in (lab.directory / "node2/log/heard").read_text()


def test_machine_can_be_cut_from_all_other_nodes_and_still_reach_clients(lab: Lab) -> None:
    lab.partition(1, "others", networks=["a", "b"])
    assert hears(lab, 2, "10.77.1.1") == "TimeoutError"
    assert hears(lab, 3, "10.77.2.1") == "TimeoutError"
    assert hears(lab, "client", "10.77.9.1") == "node1"
    assert hears(lab, 2, "10.77.1.3") == "node3"


def test_frozen_machine_does_not_respond_until_it_is_unfrozen(lab: Lab) -> None:
    before = sorted(lab.backend.processes(lab.machine(2)))
    lab.freeze(2)
    assert hears(lab, 1, "10.77.1.2") in {"TimeoutError", "OSError"}
    assert [machine.state for machine in lab.status()[0]] == ["on", "frozen", "on"]
    with pytest.raises(LabError, match="node2 is frozen"):
        inside(lab, 2, "true")
    with pytest.raises(LabError, match="already frozen"):
        lab.freeze(2)
    lab.unfreeze(2)
    assert hears_again(lab, 1, "10.77.1.2") == "node2"
    assert sorted(lab.backend.processes(lab.machine(2))) == before


def test_power_off_kills_every_process_even_on_a_frozen_machine(lab: Lab) -> None:
    start(lab, 3, "setsid", "sh", "-c", "trap '' TERM HUP; (setsid sleep 1000 &) ; sleep 1000")
    lab.freeze(3)
    processes = [ProcessIdentity.from_pid(pid) for pid in lab.backend.processes(lab.machine(3))]
    lab.power_off(3)
    assert not any(process.alive for process in processes)
    assert lab.backend.processes(lab.machine(3)) == []
    assert hears(lab, 1, "10.77.1.3") in {"TimeoutError", "OSError"}
    with pytest.raises(LabError, match="node3 is powered off"):
        inside(lab, 3, "true")
    power_on(lab, 3)
    assert hears_again(lab, 1, "10.77.1.3") == "node3"
    assert lab.status()[0][2].state == "on"
    with pytest.raises(LabError, match="is already powered on"):
        lab.power_on(3)


def test_machine_that_ended_by_itself_starts_again_although_its_network_still_exists(lab: Lab) -> None:
    first = lab.backend.execution_target(lab.machine(2)).first_process
    network = os.open(f"/proc/{first}/ns/net", os.O_RDONLY)
    try:
        backends.kill([first])
        power_on(lab, 2)
    finally:
        os.close(network)


def test_processes_of_a_node_can_be_paused_and_killed_by_role(lab: Lab) -> None:
    for module in (
        "quorate.node.sentinel.sentinel",
        "quorate.node.daemon.main",
        "quorate.resource_host",
        "quorate.resource_host",
    ):
        start(lab, 1, *python_module_argv(module))
    start(lab, 1, "etcd", "1000")
    roles = wait_for_roles(lab, {"sentinel": 1, "daemon": 1, "host": 2, "etcd": 1})
    lab.freeze(1, "daemon")
    assert [role for role, pids in roles.items() if all(map(is_stopped, pids))] == ["daemon"]
    lab.unfreeze(1)
    assert not any(is_stopped(pid) for pids in roles.values() for pid in pids)
    lab.kill(1, ["daemon"])
    wait_for_roles(lab, {"sentinel": 1, "host": 2, "etcd": 1})
    with pytest.raises(LabError, match="runs no daemon"):
        lab.kill(1, ["daemon"])
    lab.kill(1, ["sentinel", "host"])
    wait_for_roles(lab, {"etcd": 1})
    lab.kill(1, ["all"])
    wait_for_roles(lab, {})
    assert hears_again(lab, 2, "10.77.1.1") == "node1", "nothing else was touched"


def wait_for_roles(lab: Lab, wanted: dict[str, int]) -> dict[str, list[int]]:
    tick = threading.Event()
    found: dict[str, list[int]] = {}
    for _ in range(500):
        found = lab.status()[0][0].processes
        if {role: len(pids) for role, pids in found.items()} == wanted:
            return found
        tick.wait(0.01)
    pytest.fail(f"wanted {wanted}, found {found}")


def test_bring_up_creates_a_cluster_and_joins_and_starts_every_node(lab: Lab) -> None:
    said: list[str] = []
    lab.bootstrap(said.append, (sys.executable, "-m", "quorate_stand_in")).bring_up()
    calls = [(seen_from_here(lab, number) / "calls").read_text().splitlines() for number in (1, 2, 3)]
    assert calls[0][0] == (
        "cluster create test --profile fast --client-network client=10.77.9.1/24"
        " --node-name node1 --network a=10.77.1.1/24 --network b=10.77.2.1/24"
    )
    assert "node run" in calls[0]
    assert calls[1][0] == "node join TOKEN0 --node-name node2 --network a=10.77.1.2/24 --network b=10.77.2.2/24"
    assert calls[2][0].startswith("node join TOKEN1 --node-name node3")
    assert said[-1] == "node3 is started"


def test_refused_join_reports_the_reason(lab: Lab) -> None:
    (seen_from_here(lab, 2) / "refuse").touch()
    recipe = lab.bootstrap(lambda _: None, (sys.executable, "-m", "quorate_stand_in"))
    with pytest.raises(LabError, match="node join failed on node2: this token was used before"):
        recipe.join(lab.machine(2), "OLD")


def test_invalid_lab_commands_are_refused_with_a_reason(lab: Lab) -> None:
    for order, message in (
        (lambda: lab.power_off(9), "there is no machine '9' → choose one of these: client, node1, node2, node3"),
        (lambda: lab.partition(1, 1), "connection of node1 with itself"),
        (lambda: lab.partition(1, "client", networks=["a"]), "no chosen network connects"),
        (lambda: lab.partition(1, 2, networks=["z"]), "there is no network 'z'"),
        (lambda: Lab.create("test", 1, "fast", namespaces=True), "there is already a lab in"),
        (lambda: Lab.create("Test", 1, "fast", namespaces=True), "is not a valid name for a lab"),
        (lambda: Lab.create("test", 0, "fast", namespaces=True), "1 to 64 nodes"),
    ):
        with pytest.raises(LabError, match=message):
            order()


def test_lab_adds_no_links_and_no_mounts_to_the_host(lab: Lab) -> None:
    links = subprocess.run(["ip", "-o", "link"], capture_output=True, text=True, check=True).stdout
    assert "node1" not in links
    assert "bridge-a" not in links
    assert str(lab.directory) not in Path("/proc/self/mounts").read_text()
    assert cgroup.find_root() is not None


def test_prober_records_one_outage_when_a_machine_loses_power_and_returns(lab: Lab, tmp_path: Path) -> None:
    path = tmp_path / "record"
    with run_prober(lab, "10.77.9.2:9000", path):
        wait_for_answers(path, 5)
        began_s = lab.power_off(2)
        power_on(lab, 2)
        wait_for_answers(path, 5, after_ms=boot_time_s() * 1000)
    probes = read_probes(path)
    # On a busy machine, a slow response also makes a gap. Only the power loss makes probes fail.
    (outage,) = (found for found in find_outages(probes) if found.failed)
    assert outage.begin_ms <= began_s * 1000 + outage.length_ms
    assert (outage.node_before, outage.node_after) == ("node2", "node2")
    assert find_split_brain(probes) == []


def wait_for_answers(path: Path, count: int, after_ms: float = 0) -> None:
    tick = threading.Event()
    for _ in range(1000):
        if sum(probe.ok and probe.sent_ms > after_ms for probe in read_probes(path)) >= count:
            return
        tick.wait(0.01)
    pytest.fail("the prober was not answered")
