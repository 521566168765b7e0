"""A cluster with nginx, a cloned HAProxy and PostgreSQL, on machines that root on the first one reaches over SSH."""

from __future__ import annotations

import contextlib
import re
import shlex
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from real_nodes import database_prober
from real_nodes.built_packages import ROOT, execute, install
from real_nodes.made_labs import shown
from real_nodes.ssh_servers import allow_logins
from real_nodes.under_watch import until
from servers.postgresql_programs import PROGRAMS

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_MOUNT_POINT as SHARED
from quorate.lab.power_switch import FENCE_AGENT_NAME, FENCE_AGENT_SOURCE, run_power_switch
from quorate.lab.probes.probing import run_prober

PAGES: Final = ROOT / "docs/howto"
TIMEOUT_S: Final = 180.0
WEB, DATABASE, PROXY = "10.77.9.100", "10.77.9.101", "10.77.9.102"
FRONT_END: Final = "frontend web\n  bind :8080\n  http-request return status 200 content-type text/plain string proxy\n"
CREATE: Final = "quorate cluster create alpha root@n1 root@n2 root@n3 --client-network front=10.77.9.0/24 --yes"
ADD_DATABASE: Final = (
    f"quorate add db --postgresql --address {DATABASE}/24 --preferred n2 'access=host all postgres 10.77.8.0/23 trust'"
)
ADD_SERVICES: Final = (
    f"quorate add web --unit nginx --address {WEB}/24 --preferred n3,n2",
    f"quorate add proxy --unit haproxy --instances all --address {PROXY}/24",
    f"{ADD_DATABASE} backup_options=repo1-path={SHARED}/backups",
)


def run(lab: Lab, command: str, *, on: int = 1, typed: str = "", status: int | None = 0) -> str:
    """Run a command line as a person would, and print the whole screen. The status None accepts any."""
    line = f"printf %s {shlex.quote(typed)} | {command} 2>&1"
    done = backends.run(lab.backend, lab.machine(on), ("sh", "-c", line), timeout_s=600.0, capture=True)
    print(f"$ {command}\n{done.stdout}")
    assert status in {None, done.returncode}, done.stdout
    return done.stdout


def of_page(page: str, start: str) -> str:
    """Return the command of a page that begins with these words."""
    found = re.search(rf"^ +(quorate {re.escape(start)}.*)$", (PAGES / page).read_text(), re.MULTILINE)
    assert found is not None, start
    return found[1]


def replicas_in_sync(lab: Lab) -> set[str]:
    """Return the nodes with the primary of the database, or with a replica that has each commit."""
    replicas = (shown(lab, "group", "show", "db").get("replication") or {}).get("replicas", ())
    return {one["node"] for one in replicas if one["role"] in {"primary", "complete"}}


def is_served(lab: Lab) -> bool:
    """Return True if the client reaches nginx and HAProxy."""
    both = f"curl -sfm 2 -o /dev/null http://{WEB}/ && curl -sfm 2 -o /dev/null http://{PROXY}:8080/"
    return backends.run(lab.backend, lab.machine("client"), ("sh", "-c", both)).returncode == 0


def sql(lab: Lab, statement: str, hosts: str = DATABASE) -> str:
    """Run a statement as the client, on the first host that accepts writes. Return its result or its error."""
    source = f"host={hosts} user=postgres connect_timeout=2 target_session_attrs=read-write"
    words = (f"{PROGRAMS}/psql", "-XAtq", "-d", source, "-c", statement)
    done = backends.run(lab.backend, lab.machine("client"), words, timeout_s=TIMEOUT_S, capture=True)
    return f"{done.stdout}{done.stderr}".strip()


def set_up(lab: Lab, package: Path) -> None:
    """Install the package on all machines, and create the cluster with its services on the first three."""
    allow_logins(lab, 1)
    execute(lab, 1, f"install -d -o postgres {SHARED}/backups")
    for machine in lab.plan.node_machines:
        install(lab, machine.number, package)
        execute(lab, machine.number, f"mkdir -p /var/log/nginx; printf '{FRONT_END}' >>/etc/haproxy/haproxy.cfg")
    for command in (CREATE, *ADD_SERVICES):
        run(lab, command)
    assert sql(lab, "CREATE TABLE written (number bigint PRIMARY KEY)") == ""


@contextlib.contextmanager
def power_switch(lab: Lab) -> Iterator[None]:
    """Install the lab's fence agent on all machines, and run its power switch."""
    for machine in lab.plan.node_machines:
        agent = f"/usr/sbin/{FENCE_AGENT_NAME}"
        execute(
            lab,
            machine.number,
            f"printf %s {shlex.quote(FENCE_AGENT_SOURCE)} >{agent}; chmod 755 {agent}; sync {agent}",
        )
    with run_power_switch(lab, lambda name: lab.backend.is_on(lab.machine(name)) and lab.power_off(name)):
        yield


@contextlib.contextmanager
def writer(lab: Lab) -> Iterator[Path]:
    """Let clients write without pause, and yield the record of commits. Fail at the end if one is lost."""
    record = lab.directory / "commits"
    with run_prober(lab, f"{DATABASE}:5432", record, program=database_prober.__name__):
        yield record
        size = record.stat().st_size
        until("commits are acknowledged", lambda: record.stat().st_size > size, TIMEOUT_S)
    kept = set(sql(lab, "SELECT number FROM written").split())
    assert {str(commit.row) for commit in database_prober.read(record)} - kept == set()


@contextlib.contextmanager
def _firmware(lab: Lab, *machines: int) -> Iterator[None]:
    """Start machines again that reboot. A machine of the lab only powers off."""
    ended = threading.Event()

    def watch() -> None:
        while not ended.wait(0.5):
            for machine in (one for one in machines if not lab.backend.is_on(lab.machine(one))):
                lab.power_on(machine)

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def patch_and_reboot(lab: Lab, package: Path, *, on: int) -> None:
    """Install a package on the three nodes and reboot them, with one command on this machine. Wait for the end."""
    before = {one["name"]: one["boot_id"] for one in shown(lab, "node", "list")["nodes"]}
    execute(lab, 1, f"cat >{SHARED}/new.deb <{package}")
    command = of_page("upgrade.md", 'cluster upgrade --command "ssh').removesuffix("\\").replace("sudo ", "")
    command = command.replace("apt-get upgrade --yes", f"dpkg --force-unsafe-io -i {SHARED}/new.deb")

    def is_finished() -> bool:
        status = shown(lab, "status", on=2)
        nodes = [
            one for one in status.get("nodes", ()) if one["state"] == "up" and one["boot_id"] != before[one["name"]]
        ]
        return (
            len(nodes) == len(before) and status["rolling_update"] is None and len(replicas_in_sync(lab)) == len(before)
        )

    with _firmware(lab, 1, 2, 3):
        is_node = on <= len(before)  # its own reboot ends the command
        run(lab, f"{command} --trial 3s", on=on, status=None if is_node else 0)
        until("all nodes have rebooted, and the update has ended", is_finished, TIMEOUT_S)
