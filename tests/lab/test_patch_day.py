"""One command on a node patches and reboots all machines. A directory that they share stands in for ssh."""

from __future__ import annotations

import subprocess

import pytest
from real_nodes.made_labs import quorate_output, run_long, shown, voters_up, with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_MOUNT_POINT
from quorate.lab.scenario import CLI_ARGV

pytestmark = [
    pytest.mark.soak,
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.needs("systemd", "nginx", "postgresql"),
]

TIMEOUT_S = 180.0
OWNERS = {"web": "node2", "db": "node1"}
UPDATE = (
    *("cluster", "upgrade", "--trial", "3s"),
    *("--command", f"sh -c 'echo {{node}} >>{SHARED_MOUNT_POINT}/patched'"),
    *("--reboot", f"sh -c 'echo {{node}} >>{SHARED_MOUNT_POINT}/rebooted'"),
)


def noted(lab: Lab, name: str) -> list[str]:
    file = lab.directory / "shared" / name
    return file.read_text().split() if file.exists() else []


def start_update(lab: Lab) -> subprocess.Popen[bytes]:
    machine = lab.machine(1)
    return subprocess.Popen(lab.backend.command(machine, (*CLI_ARGV, *UPDATE)), env=lab.backend.environment(machine))


def shut_down_as_requested(lab: Lab, count: int) -> str:
    until(f"reboot {count} is requested", lambda: len(noted(lab, "rebooted")) >= count, TIMEOUT_S)
    node = noted(lab, "rebooted")[count - 1]
    backends.run(lab.backend, lab.machine(node), ("systemctl", "poweroff"))
    until(f"{node} is off", lambda: not lab.backend.is_on(lab.machine(node)), TIMEOUT_S)
    return node


def is_finished(lab: Lab) -> bool:
    status = shown(lab, "status", on=2)
    owners = {one["name"]: one["owner"] for one in status.get("groups", ()) if one["state"] == "online"}
    return owners == OWNERS and status["rolling_update"] is None and {one["state"] for one in status["nodes"]} == {"up"}


def test_each_machine_reboots_once_and_no_failure_is_recorded() -> None:
    with with_systemd("patch-day", 3) as lab:
        for node in (1, 2, 3):
            backends.run(lab.backend, lab.machine(node), ("mkdir", "-p", "/var/log/nginx")).check_returncode()
        lab.bootstrap(lambda _: None).bring_up()
        until("all nodes vote", lambda: len(voters_up(lab)) == 3, TIMEOUT_S)
        quorate_output(lab, 1, "cluster", "set", "lease_ms=12000")  # as the status recommends for a database
        run_long(lab, "add", "web", "--unit", "nginx", "--address", "10.77.9.100/24", "--preferred", "node2")
        run_long(lab, "add", "db", "--postgresql", "--address", "10.77.9.101/24", "--preferred", "node1")

        with start_update(lab):
            first = shut_down_as_requested(lab, 1)
            kill = ("pkill", "-KILL", "-f", "cluster upgrade")  # as if the terminal were closed
            backends.run(lab.backend, lab.machine(1), kill).check_returncode()
        with start_update(lab) as update:
            lab.power_on(first)
            lab.power_on(shut_down_as_requested(lab, 2))
            assert update.wait(TIMEOUT_S) == 0
        lab.power_on(shut_down_as_requested(lab, 3))

        until("the cluster has ended the update, and the groups are back", lambda: is_finished(lab), TIMEOUT_S)
        assert noted(lab, "rebooted") == noted(lab, "patched") == ["node2", "node3", "node1"]
        assert shown(lab, "incident", "list")["incidents"] == []
