"""Random faults on real nodes with the shipped defaults and six kinds of groups, while clients use all of them.

Each round causes up to three faults that overlap, and then ends them. Edits and clean reboots are mixed in. The
checkers run outside the nodes: no group has two owners, no acknowledged row is lost, and every group serves its clients
again, with no help but the commands in the status. In the second half, the cluster has no fence device. In the end, a
restore of the database with replicas must have every acknowledged row, too. One seed gives the same faults and pauses,
but the nodes can react with another timing. To repeat a run:

    QUORATE_TEST_SEED=7 QUORATE_TEST_FAULTS=10 .venv/bin/python -m pytest -m soak -s tests/lab/test_random_faults.py
"""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import random
import re
import shlex
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import pytest
from promises import check_nothing_lost, check_one_owner
from real_nodes.made_labs import node_states, quorate_output, run_long, shown, sync_disk, voters_up, with_systemd
from real_nodes.postgresql_backups import backup_after_gaps
from real_nodes.process_watch import ProcessWatch
from real_nodes.under_watch import until
from servers.postgresql_programs import PROGRAMS, programs_of

from quorate.lab import backends, outages
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT, LabError
from quorate.lab.power_switch import FENCE_AGENT_NAME, FENCE_AGENT_SOURCE, run_power_switch
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import WEB_SERVER_ARGV, Scenario, is_web_server
from quorate.lab.shared_disks import SharedDisks, disk_path
from quorate.lab.type_check.replicas import FaultInjector
from quorate.model.base import decode, encode
from quorate.runtime.clock import boot_time_s
from quorate.schema.objects import ClusterStatus

SEED = int(os.environ.get("QUORATE_TEST_SEED", "0"))
FAULTS = int(os.environ.get("QUORATE_TEST_FAULTS", "100"))
TIMEOUT_S = 120.0

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.timeout(30 * FAULTS + 5 * TIMEOUT_S),
    pytest.mark.needs("systemd", "ocf", "nginx", "haproxy", "postgresql", "pgbackrest", "procps"),
]

NODES = ("node1", "node2", "node3")
ROLES = ("sentinel", "daemon", "etcd", "host")
PAUSES_S = (0.0, 0.5, 1.0, 2.0, 4.0, 8.0)
"""The time after a fault: the next step comes before, while or after the cluster reacts."""
OFF_S = 2.0
"""Seconds that a fenced machine stays off. If the machine is on again too early, the cluster fences it once more."""
PERSON_S = 15.0
"""Seconds without service after which the administrator reads the status."""
REMEDY = re.compile(
    r"quorate (?:node confirm-off (?P<off>node\d)|node resume --from-quarantine node\d|cluster resume-failover)"
    r"|(?P<stuck>node\d): systemctl reboot"
)
EDITS = (
    "resource set agent/agent-service start_timeout_ms=4{}",
    "resource set alias/alias-address monitor_timeout_ms=2{}",
    "resource set disk/disk-service environment=EDITED={}",
    "resource set replicas/replicas-service settings=work_mem=1{}kB",
    "group set unit description=edit-{}",
)

TABLE = "CREATE TABLE written (token text)"
INSERT = (
    "INSERT INTO written VALUES (rtrim(pg_read_file('/etc/hostname'), E'\\n') || '/' || gen_random_uuid()) "
    "RETURNING token"
)
"""Each row has the name of the node that has written it. No later row can stand in for a lost one."""
VERSION = ("15", "18")[SEED % 2]
"""The version of the database with replicas."""
REPOSITORY = f"{SHARED_MOUNT_POINT}/backups"
ON_DISK = f"{PROGRAMS}/postgres -D /srv/disk/data -p 5433"


@dataclass(frozen=True, slots=True)
class Group:
    """A group with an address, and what its clients and the checkers must know about it."""

    name: str
    address: str
    port: int
    service: str
    """The options of `resource create` for its service."""
    is_database: bool = False
    is_main_process: Callable[[bytes], bool] | None = None
    """Finds the process that may run on only one node, by its command line."""


GROUPS = (
    Group("unit", "10.77.9.101", 8080, "--type systemd:web", is_main_process=is_web_server),
    Group(
        "agent",
        "10.77.9.102",
        80,
        "--type ocf:heartbeat:nginx --set configfile=/etc/nginx/nginx.conf",
        is_main_process=lambda line: line.startswith(b"nginx: master"),
    ),
    Group("alias", "10.77.9.105", 8081, "--type systemd:alias"),
    Group("entry", "10.77.9.106", 8082, ""),
    Group(
        "disk",
        "10.77.9.103",
        5433,
        f"--type 'Generic Application' --set 'command_line={ON_DISK}' --set user=postgres --set stop_signal=SIGINT",
        is_database=True,
        is_main_process=lambda line: line.startswith(ON_DISK.replace(" ", "\0").encode()),
    ),
    Group(
        "replicas",
        "10.77.9.104",
        5432,
        f"--type postgresql --set 'access=host all all all trust' --set 'backup_options=repo1-path={REPOSITORY}'",
        is_database=True,
    ),
)

PREPARE = f"""
cat >/etc/systemd/system/web.service <<END
[Service]
ExecStart={" ".join(WEB_SERVER_ARGV)} {GROUPS[0].address} {GROUPS[0].port}
END
cat >/etc/systemd/system/alias.service <<END
[Service]
ExecStart=/usr/sbin/haproxy -db -f /etc/haproxy/alias.cfg
END
for one in alias:8081 haproxy:8082; do cat >/etc/haproxy/${{one%:*}}.cfg <<END
frontend hello
  mode http
  timeout client 5s
  bind :${{one#*:}}
  http-request return status 200 content-type text/plain string $HOSTNAME
END
done
cat >/etc/nginx/nginx.conf <<END
user www-data;
pid /run/nginx.pid;
error_log /var/log/nginx/error.log;
events {{}}
http {{ access_log off; server {{ listen 80; location / {{ return 200 "$HOSTNAME"; }} }} }}
END
install {SHARED_MOUNT_POINT}/{FENCE_AGENT_NAME} /usr/sbin/
install -d -o postgres {REPOSITORY}
mkdir -p {SHARED_MOUNT_POINT}/$HOSTNAME /var/log/quorate
echo "{SHARED_MOUNT_POINT}/$HOSTNAME /var/log/quorate none bind" >/etc/fstab
mount /var/log/quorate
systemctl daemon-reload
"""
"""The logs are in the shared directory, so that a failure report has the last lines before each power loss."""
FILL_DISK = f"""
mount --mkdir {disk_path("disk")} /srv/disk
install -d -o postgres /srv/disk/data
setpriv --reuid postgres --regid postgres --clear-groups {PROGRAMS}/initdb --no-sync -A trust -D /srv/disk/data
echo "host all all all trust" >>/srv/disk/data/pg_hba.conf
printf '%s\\n' "listen_addresses = '*'" "recovery_init_sync_method = syncfs" >>/srv/disk/data/postgresql.conf
umount /srv/disk
"""


def shell(lab: Lab, machine: str, script: str) -> None:
    done = backends.run(lab.backend, lab.machine(machine), ("bash", "-ec", script), timeout_s=TIMEOUT_S, capture=True)
    assert done.returncode == 0, done.stderr


class Machines:
    """Three machines with a shared disk. The test and the fence device change them, but never at the same time."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self._disks = lab, SharedDisks(lab, ["disk"])
        self._alone = threading.RLock()
        self._began_s = boot_time_s()
        self.commands = Counter[str]()
        """How often each command of the status was run."""
        self._fenced_s = dict.fromkeys(NODES, 0.0)
        for node in NODES:
            self._disks.attach(node)

    def say(self, text: str) -> None:
        print(f"{boot_time_s() - self._began_s:6.1f} s (boot time {boot_time_s():.1f}): {text}", flush=True)

    def cause(self, what: str, act: Callable[[], object]) -> None:
        """Cause a fault, unless an earlier one prevents it. For example, a machine that is off cannot freeze."""
        with self._alone:
            self.say(what)
            try:
                act()
            except LabError as problem:
                self.say(f"  not possible: {problem.problem.what}")

    def power_off(self, *nodes: str) -> None:
        for node in nodes:
            self._disks.power_off(node)

    def fence(self, node: str) -> None:
        with self._alone:
            self.cause(f"  the cluster fences {node}", partial(self.power_off, node))
            self._fenced_s[node] = boot_time_s()

    def reboot(self, node: str) -> None:
        """Stop the node as a reboot does, and restart its machine."""
        if self.lab.backend.is_on(self.lab.machine(node)):
            self.say(f"{node} reboots")
            backends.run(
                self.lab.backend, self.lab.machine(node), ("systemctl", "stop", "quorate"), timeout_s=TIMEOUT_S
            )
            with self._alone:
                if self.lab.backend.is_on(self.lab.machine(node)):
                    sync_disk(self.lab, node)
                    self.power_off(node)
        self.power_on()

    def follow_status(self, severity: str) -> None:
        """Run the first command that a problem of this severity names, if what the command asserts is true."""
        scenario = Scenario(self.lab, print)
        for problem in decode(encode(scenario.cli_json("status")), ClusterStatus).problems:
            found = REMEDY.search(problem.remedy) if problem.severity.value == severity else None
            if found is None or (found["off"] and self.lab.backend.is_on(self.lab.machine(found["off"]))):
                continue
            self.say(f"  the status says: {problem.what} → {found[0]}")
            if found["stuck"]:
                self.reboot(found["stuck"])
            else:
                scenario.cli_json(*found[0].split()[1:], *(("--yes",) if found["off"] else ()))
            self.commands[re.sub(r"node\d", "NODE", found[0])] += 1
            return

    def power_on(self) -> None:
        """Start all machines that are off, except those whose fencing may still go on."""
        for node in NODES:
            with self._alone:
                if not self.lab.backend.is_on(self.lab.machine(node)) and boot_time_s() > self._fenced_s[node] + OFF_S:
                    self.lab.power_on(node)
                    self._disks.attach(node)

    def repair(self) -> None:
        """End all faults."""
        with self._alone:
            self.say("all faults end")
            self.lab.heal()
            for node in NODES:
                if self.lab.backend.is_on(self.lab.machine(node)):
                    self.lab.unfreeze(node)
        self.power_on()


def return_last(lab: Lab, node: str) -> None:
    lab.heal()
    lab.partition(node, "others")


def draw_fault(choose: random.Random, machines: Machines) -> tuple[str, Callable[[], object]]:
    """Return a fault, and the function that causes it. The choice does not depend on the state of the cluster."""
    lab, (node, other) = machines.lab, choose.sample(NODES, 2)
    role, group = choose.choice(ROLES), choose.choice(GROUPS).name
    move = partial(Scenario(lab, print).cli_json, "group", "move", group, "--to", node)
    fail = partial(Scenario(lab, print).cli_json, "resource", "fail", f"{group}/{group}-address")
    faults: list[tuple[int, str, Callable[[], object]]] = [
        (4, f"{node} loses power", partial(machines.power_off, node)),
        (1, "all nodes lose power", partial(machines.power_off, *choose.sample(NODES, 3))),
        (4, f"the {role} of {node} is killed", partial(lab.kill, node, [role])),
        (2, f"the {role} of {node} is stopped", partial(lab.freeze, node, role)),
        (2, f"{node} freezes", partial(lab.freeze, node)),
        (2, f"{node} is cut off from the other nodes", partial(lab.partition, node, "others", networks=("a", "b"))),
        (1, f"{node} is cut off from {other}", partial(lab.partition, node, other)),
        (1, f"packets from {node} to {other} are lost", partial(lab.partition, node, other, one_way=True)),
        (1, f"all packets from {node} are lost", partial(lab.partition, node, "others", one_way=True)),
        (1, f"all packets to {node} are lost", partial(lab.partition, "others", node, one_way=True)),
        (4, "all networks are silent", lab.partition_all),
        (2, "the cluster networks are silent", partial(lab.partition_all, ("a", "b"))),
        (2, f"all links return, those of {node} last", partial(return_last, lab, node)),
        (4, f"group {group} moves to {node}", move),
        (2, f"the address of group {group} fails", fail),
    ]
    ((_, what, act),) = choose.choices(faults, [weight for weight, _, _ in faults])
    return what, act


@pytest.fixture
def machines() -> Iterator[Machines]:
    """A cluster with a fence device, in which all groups are online."""
    with with_systemd("random", 3) as lab:
        (lab.directory / SHARED_DIRECTORY / FENCE_AGENT_NAME).write_text(FENCE_AGENT_SOURCE)
        for node in NODES:
            shell(lab, node, PREPARE)
            sync_disk(lab, node)
            (lab.directory / node / "log").symlink_to(lab.directory / SHARED_DIRECTORY / node)
        made = Machines(lab)
        shell(lab, "node1", FILL_DISK)
        Scenario(lab, print).bring_up()
        with run_power_switch(lab, made.fence):
            for words in commands():
                quorate_output(lab, 1, *shlex.split(words))
            yield made


def commands() -> Iterator[str]:
    yield f"fence create switch --agent {FENCE_AGENT_NAME} " + " ".join(f"--node {node}={node}" for node in NODES)
    for group, node in zip(GROUPS, itertools.cycle(NODES)):
        name, needs = group.name, f"[{group.name}-address]"
        create = f"resource create --group {name}"
        yield f"group create {name} --preferred {node}"
        address = f"'IP Address' --set address={group.address} --set prefix_length=24"
        if name == "alias":  # only the agent can remove this address
            address = f"ocf:heartbeat:IPaddr2 --set ip={group.address} --set cidr_netmask=24"
        yield f"{create} {name}-address --type {address}"
        if name == "disk":
            device = disk_path("disk")
            yield f"{create} disk-files --type 'File System' --set device={device} --set mount_point=/srv/disk"
            needs += " and [disk-files]"
        programs = f"--set bin_directory={programs_of(VERSION)}" if name == "replicas" else ""
        if group.service:
            yield f"{create} {name}-service {group.service} {programs} --depends-on '{needs}'"
        else:
            yield "add proxy --unit haproxy --instances all"
            yield f"group set {name} needs_instance_of=proxy"
        yield f"group start {name} --wait"


def record(lab: Lab, group: Group) -> Path:
    return lab.directory / f"{group.name}.jsonl"


def query(lab: Lab, group: Group, statement: str) -> list[str]:
    """Return the response that a client gets from the database of a group."""
    source = f"host={group.address} port={group.port} user=postgres connect_timeout=2 tcp_user_timeout=5000"
    words, answer = (f"{PROGRAMS}/psql", source, "-XAtqc", statement), list[str]()

    def is_answered() -> bool:
        done = backends.run(lab.backend, lab.machine("client"), words, timeout_s=TIMEOUT_S, capture=True)
        answer[:] = done.stdout.split()
        return done.returncode == 0

    until(f"group {group.name} answers {statement}", is_answered, TIMEOUT_S)
    return answer


def check_answers(lab: Lab, group: Group) -> None:
    """Check that two nodes have never responded to the clients of a group at the same time."""
    probes = (replace(probe, node=probe.node.partition("/")[0]) for probe in outages.read_probes(record(lab, group)))
    check_one_owner([f"{group.name}: {proof}" for proof in outages.find_split_brain(probes)])


def check_rows(lab: Lab, group: Group) -> int:
    """Check that the database of a group has every acknowledged row. Return their number."""
    acknowledged = {probe.node for probe in outages.read_probes(record(lab, group)) if probe.ok}
    check_nothing_lost([f"{group.name}: {row}" for row in acknowledged - {*query(lab, group, "TABLE written")}])
    return len(acknowledged)


def check_service(machines: Machines, *, has_all_machines: bool = True) -> None:
    """Wait until a client reaches every group. Only an error in the status may bring help."""
    lab, since_s = machines.lab, boot_time_s()

    def is_served(group: Group) -> bool:
        last = [json.loads(line) for line in record(lab, group).read_bytes().rsplit(b"\n", 6)[1:-1]]
        return len(last) == 5 and all(outages.Probe(**one).ok and one["sent_ms"] > 1000 * since_s for one in last)

    def are_all_served() -> bool:
        if has_all_machines:
            machines.power_on()  # a fencing that began during the faults can end after them
        if all(map(is_served, GROUPS)):
            return True
        if boot_time_s() > since_s + PERSON_S:
            with contextlib.suppress(LabError):  # no node has the cluster database yet
                machines.follow_status("error")
        return False

    try:
        until("all groups serve their clients", are_all_served, TIMEOUT_S)
    except AssertionError:
        scenario = Scenario(lab, print)
        print(scenario.cli_json("status")["problems"])
        for group in itertools.filterfalse(is_served, GROUPS):
            print(scenario.cli_json("explain", "group", group.name))
        raise


def check_recovery(machines: Machines) -> None:
    """Wait until all groups serve their clients, then until all nodes vote, and check the data."""
    lab = machines.lab

    def is_whole() -> bool:
        machines.power_on()
        with contextlib.suppress(LabError):
            states = {*node_states(lab).values()}
            if "in_quarantine" in states:
                machines.follow_status("warning")
            return states == {"up"} and len(voters_up(lab)) == 3
        return False

    check_service(machines)
    until("all nodes are up and vote", is_whole, TIMEOUT_S)
    rows = {group.name: check_rows(lab, group) for group in GROUPS if group.is_database}
    machines.say(f"all groups are served; acknowledged rows: {rows}")


@contextlib.contextmanager
def watched(lab: Lab, group: Group) -> Iterator[None]:
    """Run the client of a group, and look for two owners. The checks also run after a failure."""
    with contextlib.ExitStack() as stack:
        options: tuple[str, ...] = ("--every-ms", "40")  # with longer gaps, the record cannot prove two owners
        if group.is_database:
            query(lab, group, TABLE)
            options += ("--limit-ms", "1000", "--query", INSERT)
        stack.callback(check_answers, lab, group)
        stack.enter_context(run_prober(lab, f"{group.address}:{group.port}", record(lab, group), options))
        if group.is_main_process is None:
            yield
            return
        watch = ProcessWatch(lab, group.is_main_process, pause_s=0.1)
        stack.callback(lambda: check_one_owner([f"{group.name}: {both}" for both in watch.active_on_two_nodes]))
        stack.enter_context(watch.running())
        yield
        assert watch.has_seen_group, "the watch does not know the process"


def check_restore(lab: Lab, group: Group, backup: str) -> None:
    """Check that an old backup and the archive have every acknowledged row. No client may write any more."""
    run_long(lab, "postgresql", "backup", group.name)  # it waits until the primary has filled all gaps
    logs = (file.read_text(errors="replace") for file in (lab.directory / SHARED_DIRECTORY).glob("node*/**/*.log"))
    print(run_long(lab, "postgresql", "restore", group.name, "--backup", backup_after_gaps(backup, logs), "--yes"))
    check_rows(lab, group)


def run_rounds(machines: Machines, choose: random.Random, faults: int) -> None:
    while faults:
        if choose.random() < 0.3:
            edit = choose.choice(EDITS).format(choose.randint(1000, 9999))
            machines.say(edit)
            Scenario(machines.lab, print).cli_json(*edit.split())
        if choose.random() < 0.15:
            machines.reboot(choose.choice(NODES))
            check_recovery(machines)
        drawn = [draw_fault(choose, machines) for _ in range(min(faults, choose.choice((1, 1, 2, 3))))]
        stays_off = len(drawn) == 1 and drawn[0][0].endswith("loses power")
        if stays_off:  # a database whose only replica in sync is off must wait for it
            until("all replicas follow", partial(has_replicas_in_sync, machines.lab), TIMEOUT_S)
        for fault in drawn:
            machines.cause(*fault)
            time.sleep(choose.choice(PAUSES_S))
        faults -= len(drawn)
        if stays_off:
            check_service(machines, has_all_machines=False)
        machines.repair()
        check_recovery(machines)


def has_replicas_in_sync(lab: Lab) -> bool:
    replicas = shown(lab, "group", "show", "replicas").get("replication", {}).get("replicas", ())
    return sorted(one["role"] for one in replicas) == ["complete", "complete", "primary"]


def test_mixed_groups_keep_one_owner_and_all_data_under_random_faults(machines: Machines) -> None:
    print(f"QUORATE_TEST_SEED={SEED} QUORATE_TEST_FAULTS={FAULTS}")
    choose = random.Random(SEED)
    with contextlib.ExitStack() as stack:
        for group in GROUPS:
            stack.enter_context(watched(machines.lab, group))
        check_recovery(machines)
        backup = run_long(machines.lab, "postgresql", "backup", "replicas").split()[2]
        run_rounds(machines, choose, FAULTS // 2)
        quorate_output(machines.lab, 1, "fence", "delete", "switch")
        run_rounds(machines, choose, FAULTS - FAULTS // 2)
        machines.say(f"{FAULTS} faults; commands of the status: {dict(machines.commands)}")
        FaultInjector(Scenario(machines.lab, print), "replicas", choose).wait_for_replicas()
    check_restore(machines.lab, GROUPS[-1], backup)
