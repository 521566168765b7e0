"""Defines the machines, networks, addresses and directories of a lab (a test cluster on one host).

Each network is a Linux bridge. All bridges are in one network namespace, called the switch. A veth pair connects each
machine to each of its networks.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final, override

if TYPE_CHECKING:
    from quorate.model.problems import Problem

LAB_DIRECTORY_ENV_VAR: Final = "QUORATE_LAB"
DEFAULT_LOOPBACK_PREFIX: Final = "127.77.0"
LOOPBACK_PREFIX_ENV_VAR: Final = "QUORATE_LAB_BLOCK"
"""The environment variable that selects another loopback address block, so that two loopback labs can run
concurrently."""
MACHINE_ENV_VAR: Final = "QUORATE_LAB_MACHINE"
"""An environment variable that a lab sets for all its processes. A loopback lab uses it to find them."""

MAX_NODES: Final = 64
TIMING_PROFILES: Final = ("default", "fast", "wide")
PLAN_FILE: Final = "lab.json"
LEDGER_FILE: Final = "ledger"
IMAGE_DIRECTORY: Final = "image"
SHARED_DIRECTORY: Final = "shared"
SHARED_MOUNT_POINT: Final = "/run/lab/shared"
"""The mount point of the lab's shared directory on every machine."""
SWITCH_MACHINE_NAME: Final = "switch"
CLIENT_MACHINE_NAME: Final = "client"
PER_MACHINE_DIRECTORIES: Final = ("/etc", "/run", "/var/lib", "/var/log", "/proc", "/sys", "/dev")
"""Every machine has its own version of these directories, so the lab's directory cannot be inside them."""

_NAME = re.compile(r"[a-z][a-z0-9-]{0,19}")


class LabError(Exception):
    """Raised if a lab command fails.

    `code` names a message in the catalog, and `values` fill its placeholders. The catalog is loaded only when the
    message is shown, because every machine's init process imports this module.
    """

    def __init__(self, code: str, **values: object) -> None:
        super().__init__(code)
        self._code, self._values = code, values

    @override
    def __str__(self) -> str:
        """Return the error message, followed by "→" and the suggested remedy if there is one."""
        return " → ".join(filter(None, (self.problem.what, self.problem.remedy)))

    @property
    def problem(self) -> Problem:
        """Return the error as a `Problem` for the user."""
        from quorate.model.messages.catalogue import render_message
        from quorate.model.problems import Problem, Severity

        what, remedy = render_message(self._code, self._values)
        return Problem(code=self._code, severity=Severity.ERROR, what=what, where="", remedy=remedy)


@dataclass(frozen=True, slots=True)
class Network:
    """A network of a lab. Machine number n has the address `prefix`.n/24 on it."""

    name: str
    prefix: str

    @property
    def interface(self) -> str:
        """Return the name of this network's interface, which is the same on every machine."""
        return f"net-{self.name}"

    @property
    def bridge(self) -> str:
        """Return the name of this network's bridge in the switch."""
        return f"bridge-{self.name}"

    def address(self, host: int) -> str:
        """Return the IP address of a machine on this network, without the prefix length."""
        return f"{self.prefix}.{host}"

    def mac_address(self, host: int) -> str:
        """Return the MAC address of machine number `host` on this network.

        The address stays the same after a reboot, because other machines keep it in their ARP caches.
        """
        return f"02:77:00:00:{int(self.prefix.rpartition('.')[2]):02x}:{host:02x}"


CLUSTER_NETWORKS: Final = (Network("a", "10.77.1"), Network("b", "10.77.2"))
CLIENT_NETWORK: Final = Network("client", "10.77.9")
NETWORKS: Final = (*CLUSTER_NETWORKS, CLIENT_NETWORK)
STORAGE_NETWORKS: Final = (Network("san1", "10.77.5"), Network("san2", "10.77.6"))
"""Only virtual machines have these networks."""
CONTROL_NETWORK: Final = Network("control", "10.77.0")
"""Commands reach virtual machines over this network, so it is never partitioned."""


@dataclass(frozen=True, slots=True)
class Machine:
    """A node, client or switch of a lab. The number `host` is the last octet of its IP addresses."""

    name: str
    host: int
    networks: tuple[Network, ...]
    number: int = 0
    """The node number, or 0 if the machine is not a node."""
    block: str = DEFAULT_LOOPBACK_PREFIX
    """The address prefix that a loopback lab uses."""

    def port(self, network: Network) -> str:
        """Return the name of the switch port that connects this machine to a network."""
        return f"{self.name}-{network.name}"

    @property
    def loopback_address(self) -> str:
        """Return the address of a node in a lab without namespaces."""
        return f"{self.block}.{self.number}"


QUORUM_STORAGE_CHOICES: Final = ("directory", "share")


@dataclass(frozen=True, slots=True)
class VirtualMachineSettings:
    """The settings of a lab's virtual machines."""

    disks_mib: Sequence[int] = ()
    """The sizes of the data disks of each node."""
    slow: int = 0
    """The slowdown factor: real seconds per second of a busy machine. 0 lets the lab choose, and use KVM if it
    works."""
    is_emulated: bool = False
    made_s: float = 0.0
    """The Unix time at which the machines' clocks started to run slowly."""

    @property
    def disks(self) -> tuple[str, ...]:
        """Return the names of the data disks. On a machine, data1 is /dev/disk/by-id/virtio-data1."""
        return tuple(f"data{number}" for number in range(1, len(self.disks_mib) + 1))


@dataclass(frozen=True, slots=True)
class LabPlan:
    """The configuration of a lab: its name, number of nodes, timing profile and backend options."""

    name: str
    nodes: int
    profile: str
    word: str
    namespaces: bool
    quorum: str = ""
    """What the cluster uses the lab's shared directory for.

    `directory`: as the quorum storage. `share`: for the record of a light witness. Empty: not at all."""
    block: str = DEFAULT_LOOPBACK_PREFIX
    systemd: bool = False
    """True if every node's init process is a real systemd."""
    console: bool = True
    """True if every node has its web console, which takes as much CPU time to start as the node."""
    hardware: VirtualMachineSettings | None = None
    """Set if the nodes are virtual machines."""

    def __post_init__(self) -> None:
        if not _NAME.fullmatch(self.name):
            raise LabError("lab_name_form", name=repr(self.name))
        if not 1 <= self.nodes <= MAX_NODES:
            raise LabError("lab_size", nodes=self.nodes, maximum=MAX_NODES)
        if self.hardware and not self.namespaces:
            raise LabError("lab_without_namespaces", missing="virtual machines")
        if self.hardware and self.quorum:
            raise LabError("lab_without_shared_directory")
        if self.systemd and not self.namespaces:
            raise LabError("lab_without_namespaces", missing="machines with systemd")
        if self.quorum not in {"", *QUORUM_STORAGE_CHOICES}:
            raise LabError(
                "input_unknown", kind="quorum storage", name=repr(self.quorum), known=", ".join(QUORUM_STORAGE_CHOICES)
            )
        if self.profile not in TIMING_PROFILES:
            raise LabError("input_unknown", kind="profile", name=repr(self.profile), known=", ".join(TIMING_PROFILES))

    def quorum_path(self, directory: Path) -> str:
        """Return the path of the lab's shared directory, as its nodes see it."""
        return SHARED_MOUNT_POINT if self.namespaces else str(directory / SHARED_DIRECTORY)

    @property
    def slow(self) -> int:
        """Return the factor by which the machines' clocks are slowed down: 1 unless their CPUs are emulated."""
        return self.hardware.slow if self.hardware else 1

    @property
    def node_machines(self) -> tuple[Machine, ...]:
        """Return the machines that are nodes, in the order of their numbers."""
        numbers = range(1, self.nodes + 1)
        networks = (*NETWORKS, *STORAGE_NETWORKS, CONTROL_NETWORK) if self.hardware else NETWORKS
        return tuple(Machine(f"node{number}", number, networks, number, self.block) for number in numbers)

    @property
    def machines(self) -> tuple[Machine, ...]:
        """Return all machines in creation order. A lab without namespaces has only nodes."""
        if not self.namespaces:
            return self.node_machines
        networks = (CLIENT_NETWORK, CONTROL_NETWORK) if self.hardware else (CLIENT_NETWORK,)
        return (Machine(SWITCH_MACHINE_NAME, 0, ()), Machine(CLIENT_MACHINE_NAME, 254, networks), *self.node_machines)

    def machine(self, name_or_number: str) -> Machine:
        """Return the machine for a name or number such as `2`, `node2` or `client`."""
        wanted = f"node{name_or_number}" if name_or_number.isdigit() else name_or_number
        for machine in self.machines:
            if machine.name == wanted and machine.name != SWITCH_MACHINE_NAME:
                return machine
        names = ", ".join(machine.name for machine in self.machines if machine.name != SWITCH_MACHINE_NAME)
        raise LabError("input_unknown", kind="machine", name=repr(name_or_number), known=names)

    def write(self, folder: Path) -> None:
        """Write the lab's configuration to its directory."""
        (folder / PLAN_FILE).write_text(json.dumps(asdict(self), indent=1) + "\n")

    @staticmethod
    def read(folder: Path) -> LabPlan:
        """Read a lab's configuration from its directory. Raise LabError if there is no lab."""
        try:
            plan = dict(json.loads((folder / PLAN_FILE).read_text()))
            hardware = plan.pop("hardware", None)
            return LabPlan(**plan, hardware=VirtualMachineSettings(**hardware) if hardware else None)
        except FileNotFoundError:
            raise LabError("lab_missing", directory=folder) from None
        except (TypeError, ValueError) as problem:
            raise LabError("lab_damaged", file=folder / PLAN_FILE, problem=problem) from None


def default_directory(name: str) -> Path:
    """Return the directory for the lab with this name: QUORATE_LAB if set, otherwise one under /var/tmp."""
    named = os.environ.get(LAB_DIRECTORY_ENV_VAR)
    if named:
        return Path(named).absolute()
    # Each user has a separate base directory, because /var/tmp is world-writable.
    base = "quorate-lab" if os.geteuid() == 0 else f"quorate-lab-{os.geteuid()}"
    return Path("/var/tmp") / base / name


def parse_networks(names: tuple[str, ...]) -> tuple[Network, ...]:
    """Return the networks with these names, or all networks if no name is given."""
    known = {network.name: network for network in (*NETWORKS, *STORAGE_NETWORKS)}
    if unknown := sorted(set(names) - set(known)):
        raise LabError("input_unknown", kind="network", name=repr(unknown[0]), known=", ".join(known))
    return tuple(known[name] for name in names or known)
