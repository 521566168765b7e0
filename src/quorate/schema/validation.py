"""The measurements that `quorate validate` takes on and between machines, and its report."""

from __future__ import annotations

import enum
from typing import Literal

from quorate.model.base import Value
from quorate.model.problems import Problem

CheckResult = Literal["passed", "warning", "failed", "not_run", "not_applicable"]


class ValidationStatus(enum.IntFlag):
    """The status flags of a validation. The values match those of Windows Server Failover Clustering (WSFC)."""

    COMPLETED = 1
    HAS_UNSELECTED_TESTS = 2
    HAS_FAILURES = 4
    HAS_WARNINGS = 8
    HAS_INAPPLICABLE_TESTS = 64


class MachineAddress(Value, frozen=True, kw_only=True):
    """One IP address of a machine, and the interface that has it."""

    address: str
    prefix_length: int
    interface: str
    mtu: int = 1500
    """The size of the largest packet, in bytes."""
    strict_source_check: bool = False
    """True if strict reverse path filtering drops packets that arrive on another interface than the reply would use."""
    used_by: str = ""
    """The MAC address of another machine that also uses this IP address."""


LockTestResult = Literal["refused", "taken", "other_folder"]
"""The result when a machine tries to take a lock that another machine holds: it is refused, as it must be, or it
also gets the lock, or it sees a different directory."""

ReservationTestResult = Literal["held", "refused", "taken", "not_seen"]
"""What happens if a machine tries to reserve a disk. The first machine must hold the reservation, and all others must
be refused. `taken`: another machine gets the reservation, too. `not_seen`: it does not see the reservation of the first
machine."""


class MachineInventory(Value, frozen=True, kw_only=True):
    """The software, addresses, clock and storage that a machine reports about itself."""

    host_name: str
    cluster: str = ""
    """The cluster to which the machine belongs. Empty: none."""
    quorate: str = ""
    release: int = 2
    lowest_release: int = 2
    """The oldest release that the machine's software is compatible with."""
    python: str = ""
    etcd: str = ""
    kernel: str = ""
    machine_id: str = ""
    """A hash of /etc/machine-id."""
    programs: tuple[str, ...] = ()
    """The installed programs that some resource types need."""
    addresses: tuple[MachineAddress, ...] = ()
    own_name_addresses: tuple[str, ...] = ()
    """The addresses to which the machine resolves its own host name."""
    clock_synchronised: bool = True
    wall_time_s: float = 0.0
    """The Unix time at which the machine sent this report."""
    sync_ms: float = -1.0
    """The mean fsync latency of a small write on the cluster database's disk, in ms. -1: not measured."""
    problems: tuple[Problem, ...] = ()
    """The problems that the machine has found by itself, such as a missing etcd."""
    storage_problems: tuple[Problem, ...] = ()
    """Why shared directories and disks cannot be a quorum storage, as seen from this machine."""
    storage: dict[str, str] = {}
    """The shared directories and disks that the machine has checked. For a quorum disk: the key of the node that has
    reserved it."""
    disks: dict[str, str] = {}
    """For each disk that should be the quorum storage: what uses it already. Empty: nothing that this machine sees."""


class NetworkMeasurement(Value, frozen=True, kw_only=True):
    """The measured packet loss and latency from one machine to another over one network."""

    sender: str
    receiver: str
    network: str
    sent: int
    """The number of small packets that were sent."""
    received: int
    """The number of small packets that arrived."""
    large_bytes: int = 0
    """The size of the large packets, with their headers. 0: none were sent."""
    large_arrive: bool = True
    round_trip_us: int = -1
    """The median round-trip time, in µs. -1: no reply arrived."""
    shortest_us: int = -1
    """The shortest round-trip time. It reflects the distance even if a machine is busy. -1: not measured."""
    blocked_ports: tuple[str, ...] = ()
    """The ports of the receiver that packets of the sender do not reach, such as 7400/tcp."""


class ValidationCheck(Value, frozen=True, kw_only=True):
    """The result of validating one area, such as clocks or networks."""

    area: str
    """What was checked: software, clocks, names, networks, storage, quorum or configuration."""
    result: CheckResult
    found: str
    """What the check has found or compared, as a sentence."""
    problems: tuple[Problem, ...] = ()


class ValidatedMachine(Value, frozen=True, kw_only=True):
    """The validation result of one machine."""

    name: str
    status: int
    """The sum of the numbers in the table of docs/howto/validate.md. 0: the machine did not respond."""
    clock_ahead_s: float = 0.0
    """How many seconds the machine's clock is ahead of the clock of the machine that ran the validation."""
    facts: MachineInventory | None = None
    """None if the machine did not respond."""


class ValidationReport(Value, frozen=True, kw_only=True):
    """The result of `quorate validate`."""

    at: str
    """The time of the report, in UTC."""
    cluster: str = ""
    """The name of the cluster. Empty if the machines do not belong to a cluster yet."""
    status: int
    """The sum of the numbers in the table of docs/howto/validate.md."""
    successful: bool
    """True if all checks ran and none failed."""
    machines: tuple[ValidatedMachine, ...]
    checks: tuple[ValidationCheck, ...]
    paths: tuple[NetworkMeasurement, ...] = ()
