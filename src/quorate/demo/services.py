"""Defines `./demo --services`: three machines with systemd, and five services under continuous client load.

| Group | Resource | Type |
|---|---|---|
| web | nginx | a systemd unit |
| db | PostgreSQL, with its data in a directory that all machines share | an OCF agent |
| site | a web server for the files in a directory | the type that docs/howto/write-a-resource-type.md builds |
| orders | PostgreSQL, with its data on a disk that moves with the group | Generic Application, File System |
| files | a directory on another such disk, to which a client writes | NFS Share, File System |

Groups with a disk fail over only after the lost machine is fenced. The fence device is the lab's power switch.

Quorate is installed on the machines from its Debian package. Clients use each service at its group's virtual IP.
"""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Final, override

from quorate.cli.terminal import echo
from quorate.demo.client import TIMEOUT_OPTION, Client
from quorate.demo.run import HANG_TIMEOUT_S, OUTAGE_TOLERANCE_MS, Demo
from quorate.lab import backends, outages
from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT, LabError
from quorate.lab.power_switch import FENCE_AGENT_NAME, FENCE_AGENT_SOURCE, run_power_switch
from quorate.lab.probes.nfs_prober import LINE_FORMAT
from quorate.lab.probes.probing import run_prober
from quorate.lab.shared_disks import SharedDisks, disk_path
from quorate.runtime.clock import boot_time_s
from quorate.runtime.shell_scripts import read_script

REPOSITORY_ROOT: Final = Path(__file__).resolve().parents[3]
TUTORIAL_PATH: Final = "docs/howto/write-a-resource-type.md"
POSTGRESQL_DATA_DIRECTORY: Final = f"{SHARED_MOUNT_POINT}/database"

PREPARE_MACHINE_SCRIPT: Final = read_script(
    __file__, "prepare-machine", SHARED_POINT=SHARED_MOUNT_POINT, AGENT=FENCE_AGENT_NAME
)

CREATE_DATABASE_SCRIPT: Final = read_script(__file__, "make-database", DATA=POSTGRESQL_DATA_DIRECTORY)

POPULATE_DISKS_SCRIPT: Final = read_script(
    __file__, "fill-disks", ORDERS=disk_path("orders"), DATA=POSTGRESQL_DATA_DIRECTORY, FILES=disk_path("files")
)

CREATE_TABLE_SQL: Final = "create table written (at timestamptz default now(), node text)"
INSERT_SQL: Final = "insert into written (node) values (trim(pg_read_file('/etc/hostname'))) returning node"


@dataclass(frozen=True, slots=True)
class DemoService:
    """A service of the demo: its group, the last octet of its address, its port, and its test client."""

    group: str
    what: str
    number: int
    port: int
    start_ms: float
    """Milliseconds that the service itself may take to start, while other services are also starting."""
    probe: tuple[str, ...] = ("--every-ms", "20")
    prober: str = "quorate.lab.probes.prober"
    threshold_ms: float = outages.OUTAGE_THRESHOLD_MS

    @property
    def address(self) -> str:
        """Return the group's virtual IP."""
        return f"10.77.9.{self.number}"


NGINX_SERVICE: Final = DemoService("web", "nginx, a systemd unit", 101, 80, 1000.0)
SQL_PROBER_OPTIONS: Final = ("--every-ms", "100", "--query", INSERT_SQL)
WRITE_OUTAGE_THRESHOLD_MS: Final = 300.0
"""The outage threshold for clients that write to disk. They send fewer requests, and wait longer."""
OCF_POSTGRESQL_SERVICE: Final = DemoService(
    "db", "PostgreSQL, by its OCF agent", 102, 5432, 8000.0, SQL_PROBER_OPTIONS, threshold_ms=WRITE_OUTAGE_THRESHOLD_MS
)
STATIC_SITE_SERVICE: Final = DemoService("site", "a type of our own", 103, 8000, 3000.0)
DISK_POSTGRESQL_SERVICE: Final = DemoService(
    "orders",
    "PostgreSQL on a disk that moves",
    104,
    5433,
    5000.0,
    SQL_PROBER_OPTIONS,
    threshold_ms=WRITE_OUTAGE_THRESHOLD_MS,
)
NFS_GRACE_PERIOD_S: Final = 5
"""The NFS grace period. The demo's client cannot reclaim its open file, so it has to wait."""
NFS_TEST_FILE: Final = "/srv/files/public/record"
NFS_SERVICE: Final = DemoService(
    "files",
    f"an NFS share on a disk that moves (grace period {NFS_GRACE_PERIOD_S} s)",
    105,
    2049,
    NFS_GRACE_PERIOD_S * 1000 + 2000.0,
    ("--file", NFS_TEST_FILE),
    "quorate.lab.probes.nfs_prober",
    WRITE_OUTAGE_THRESHOLD_MS,
)
SERVICES_WITH_DISKS: Final = (DISK_POSTGRESQL_SERVICE, NFS_SERVICE)
SERVICES: Final = (NGINX_SERVICE, OCF_POSTGRESQL_SERVICE, STATIC_SITE_SERVICE, *SERVICES_WITH_DISKS)


class ServicesDemo(Demo):
    """The demo with five services on machines with systemd."""

    systemd = True

    @override
    def start(self, stack: ExitStack) -> list[Client]:
        scenario = self.scenario
        self._install()
        scenario.bring_up()
        self.read_takeover_bound()
        self._set_up_disks(stack)
        self._create_groups()
        for machine in scenario.lab.plan.node_machines:  # the installation must survive a power loss
            self._shell(machine.name, f"sync --file-system / {SHARED_MOUNT_POINT}")
        for service in SERVICES:
            target, options = f"{service.address}:{service.port}", (*service.probe, *TIMEOUT_OPTION)
            stack.enter_context(run_prober(scenario.lab, target, self._client(service).record, options, service.prober))
        return [self._client(service) for service in SERVICES]

    @override
    def steps(self) -> None:
        self._step(
            "node2, which runs all services, loses power",
            lambda: self.disks.power_off("node2"),
            SERVICES,
            self.bound_ms,
        )
        fenced = self.scenario.cli_json("node", "show", "node2")["proof"] == "fenced"
        self.check("the disks moved after the fence device had confirmed that node2 is off", passed=fenced)
        self._power_on("node2")
        owner = self._owners()[NGINX_SERVICE.group]
        self._step(f"nginx on {owner} crashes", lambda: self._crash(owner), (NGINX_SERVICE,), OUTAGE_TOLERANCE_MS)
        owners = self._owners()
        on_owner = [service for service in SERVICES if owners[service.group] == owner]
        self._step(f"{owner} reboots", lambda: self._shut_down(owner), on_owner, OUTAGE_TOLERANCE_MS)
        self._power_on(owner)

    # ---------------------------------------------------------------- start

    def _install(self) -> None:
        lab = self.scenario.lab
        self.say("three machines with systemd have started; building the Debian package")
        shared = lab.directory / SHARED_DIRECTORY
        built = subprocess.run(
            (REPOSITORY_ROOT / "packaging/build", "--local"), capture_output=True, text=True, check=False
        )
        if built.returncode:
            raise LabError("lab_program_failed", command="packaging/build", problem=backends.error_text(built))
        (shared / "quorate.deb").write_bytes((REPOSITORY_ROOT / built.stdout.strip()).read_bytes())
        (code,) = re.findall(
            r"^```python\n(.*?)^```$", (REPOSITORY_ROOT / TUTORIAL_PATH).read_text(), re.DOTALL | re.MULTILINE
        )
        (shared / "static_site.py").write_text(code)
        (shared / FENCE_AGENT_NAME).write_text(FENCE_AGENT_SOURCE)
        for machine in lab.plan.node_machines:
            self._shell(
                machine.name, f"dpkg --force-unsafe-io -i {SHARED_MOUNT_POINT}/quorate.deb; {PREPARE_MACHINE_SCRIPT}"
            )
        self.say("Quorate is installed on all machines")

    def _set_up_disks(self, stack: ExitStack) -> None:
        lab = self.scenario.lab
        self.binaries = self._shell("node1", CREATE_DATABASE_SCRIPT).split()[-1]
        self.disks = SharedDisks(lab, [service.group for service in SERVICES_WITH_DISKS])
        for machine in lab.plan.node_machines:
            self.disks.attach(machine.name)
        self._shell("node1", POPULATE_DISKS_SCRIPT)
        stack.enter_context(run_power_switch(lab, self.disks.power_off))
        plugs = [word for machine in lab.plan.node_machines for word in ("--node", f"{machine.name}={machine.name}")]
        self.cli("fence", "create", "power-switch", "--agent", FENCE_AGENT_NAME, *plugs)
        self.cli("fence", "test", "power-switch")
        self.say("all machines see two disks, and a fence device can switch each machine off")

    def _create_groups(self) -> None:
        programs = self.binaries
        pgsql = (f"pgdata={POSTGRESQL_DATA_DIRECTORY}", f"pgctl={programs}/pg_ctl", f"psql={programs}/psql")
        postgres = (
            f"command_line={programs}/postgres -D /srv/orders/data -p {DISK_POSTGRESQL_SERVICE.port} "
            "-c recovery_init_sync_method=syncfs"
        )
        share = (f"directory={Path(NFS_TEST_FILE).parent}", "clients=10.77.9.0/24", f"grace_s={NFS_GRACE_PERIOD_S}")
        self._create_group(NGINX_SERVICE, "systemd:nginx")
        self._create_group(OCF_POSTGRESQL_SERVICE, "ocf:heartbeat:pgsql", *pgsql)
        self._create_group(STATIC_SITE_SERVICE, "static_site", "directory=/srv/www")
        self._create_group(
            DISK_POSTGRESQL_SERVICE, "Generic Application", postgres, "user=postgres", "stop_signal=SIGINT"
        )
        self._create_group(NFS_SERVICE, "NFS Share", *share)
        for service in (OCF_POSTGRESQL_SERVICE, DISK_POSTGRESQL_SERVICE):
            self._query(service, CREATE_TABLE_SQL)

    def _create_group(self, service: DemoService, type_name: str, *settings: str) -> None:
        group, needs = service.group, list[str]()
        address = (f"address={service.address}", "prefix_length=24")
        self.cli("group", "create", group, "--preferred", "node2")
        if service in SERVICES_WITH_DISKS:
            disk = (f"device={disk_path(group)}", f"mount_point=/srv/{group}")
            needs += self._create_resource(group, "disk", "File System", disk)
        if service is not NFS_SERVICE:
            needs += self._create_resource(group, "address", "IP Address", address)
        made = self._create_resource(group, "service", type_name, settings, needs)
        if service is NFS_SERVICE:  # clients must never reach a node whose NFS server does not run yet
            self._create_resource(group, "address", "IP Address", address, made)
        self.cli("group", "start", group, "--wait")
        self.say(f"group {group} is online: {service.what}, at {service.address}")

    def _create_resource(
        self, group: str, part: str, type_name: str, settings: Sequence[str], needs: Sequence[str] = ()
    ) -> list[str]:
        name = f"{group}-{part}"
        argv = [word for setting in settings for word in ("--set", setting)]
        if needs:
            argv += ["--depends-on", " and ".join(f"[{need}]" for need in needs)]
        self.cli(*("resource", "create", name, "--group", group, "--type", type_name, *argv, "--restart-delay-ms", "0"))
        return [name]

    # ---------------------------------------------------------------- steps

    def _step(self, title: str, act: Callable[[], float], affected: Sequence[DemoService], bound_ms: float) -> None:
        echo("")
        self.say(title)
        self.watch(act(), {service.group: bound_ms + service.start_ms for service in affected})

    def _crash(self, machine: str) -> float:
        began_s = boot_time_s()
        self._shell(machine, "systemctl kill --signal KILL nginx")
        return began_s

    def _shut_down(self, machine: str) -> float:
        lab = self.scenario.lab
        began_s = boot_time_s()
        self._shell(machine, "systemctl poweroff")
        self.wait_until("the machine is off", lambda: not lab.backend.is_on(lab.machine(machine)))
        self.disks.detach(machine)
        return began_s

    def _power_on(self, machine: str) -> None:
        self.scenario.lab.power_on(machine)
        self.disks.attach(machine)
        self.wait_until_all_vote()
        self.say("all nodes are up again")

    @override
    def check_at_the_end(self) -> None:
        super().check_at_the_end()
        self._check_writes()

    def _check_writes(self) -> None:
        for service in (OCF_POSTGRESQL_SERVICE, DISK_POSTGRESQL_SERVICE):
            confirmed = sum(probe.ok for probe in self._client(service).probes())
            stored = int(self._query(service, "select count(*) from written"))
            self.check(
                f"{service.what}: has all {confirmed} rows that it had confirmed", passed=0 < confirmed <= stored
            )
        confirmed = sum(probe.ok for probe in self._client(NFS_SERVICE).probes())
        written = self._shell(self._owners()[NFS_SERVICE.group], f"cat {NFS_TEST_FILE}")
        whole = written.startswith("".join(map(LINE_FORMAT.format, range(confirmed))))
        self.check(
            f"{NFS_SERVICE.what}: has all {confirmed} lines that it had confirmed", passed=confirmed > 0 and whole
        )

    # ---------------------------------------------------------------- queries

    def _client(self, service: DemoService) -> Client:
        record = self.scenario.lab.directory / f"{service.group}.jsonl"
        return Client(service.group, service.what, record, service.threshold_ms)

    def _owners(self) -> dict[str, str]:
        groups = self.scenario.cli_json("group", "list")["groups"]
        assert isinstance(groups, list)
        return {str(group["name"]): str(group["owner"]) for group in groups}

    def _query(self, service: DemoService, text: str) -> str:
        words = f'psql -h {service.address} -p {service.port} -U postgres -tAc "{text}"'
        return self._shell(self.running_node(), words).strip()

    def _shell(self, machine: str, command: str) -> str:
        lab = self.scenario.lab
        argv = ("bash", "-ec", command)
        done = backends.run(lab.backend, lab.machine(machine), argv, timeout_s=HANG_TIMEOUT_S, capture=True)
        if done.returncode:
            first = command.strip().splitlines()[0]
            raise LabError("lab_program_failed", command=f"{first} on {machine}", problem=backends.error_text(done))
        return done.stdout
