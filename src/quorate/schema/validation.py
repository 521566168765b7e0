"""Defines what `quorate validate` measures on machines and between them, and its report."""

from __future__ import annotations

import enum
from typing import Literal

from quorate.model.base import Value
from quorate.model.problems import Problem

CheckResult = Literal["passed", "warning", "failed", "not_run", "not_applicable"]


class ValidationStatus(enum.IntFlag):
    """The status of a validation, with the numbers of Windows Server Failover Clustering (WSFC)."""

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
    """True if the kernel drops packets that arrive on another interface than its answers would take."""
    used_by: str = ""
    """The hardware address of another machine that also uses this IP address."""


LockTrial = Literal["refused", "taken", "other_folder"]
"""What happens if a machine tries to take a lock that another machine holds: the lock is refused, as it must be, or the
machine gets it, too, or it sees another folder."""

ReservationTrial = Literal["held", "refused", "taken", "not_seen"]
"""What happens if a machine tries to reserve a disk. The first machine must hold the reservation, and all others must
be refused. `taken`: another machine gets the reservation, too. `not_seen`: it does not see the reservation of the first
machine."""


class MachineFacts(Value, frozen=True, kw_only=True):
    """What a machine knows about itself."""

    host_name: str
    cluster: str = ""
    """The cluster to which the machine belongs. Empty: none."""
    quorate: str = ""
    release: int = 2
    lowest_release: int = 2
    """The oldest release with which the software of the machine can work."""
    python: str = ""
    etcd: str = ""
    kernel: str = ""
    machine_id: str = ""
    """A hash of /etc/machine-id."""
    programs: tuple[str, ...] = ()
    """The installed programs that some resource types need."""
    addresses: tuple[MachineAddress, ...] = ()
    own_name_addresses: tuple[str, ...] = ()
    """The addresses that the machine finds for its own host name."""
    clock_synchronised: bool = True
    wall_time_s: float = 0.0
    """The time of day when the machine sent these facts, in seconds since 1970."""
    sync_ms: float = -1.0
    """The mean time in ms until a small write is durable on the disk of the cluster database. -1: not measured."""
    problems: tuple[Problem, ...] = ()
    """The problems that the machine has found by itself, such as a missing etcd."""
    storage_problems: tuple[Problem, ...] = ()
    """Why shared folders and disks cannot be a quorum storage, as this machine reaches them."""
    storage: dict[str, str] = {}
    """The shared folders and disks that the machine has checked. For a quorum disk: the key of the node that has
    reserved it."""
    disks: dict[str, str] = {}
    """For each disk that should be the quorum storage: what uses it already. Empty: nothing that this machine sees."""


class MeasuredPath(Value, frozen=True, kw_only=True):
    """How packets get from one machine to another over one network."""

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
    """The median time until an answer arrived, in µs. -1: no answer arrived."""
    shortest_us: int = -1
    """The shortest of these times. It shows the distance, also if a machine is busy. -1: not measured."""
    blocked_ports: tuple[str, ...] = ()
    """The ports of the receiver that packets of the sender do not reach, such as 7400/tcp."""


class ValidationCheck(Value, frozen=True, kw_only=True):
    """The result of one check."""

    area: str
    """What was checked: software, clocks, names, networks, storage, quorum or configuration."""
    result: CheckResult
    found: str
    """What the check has found or compared, as a sentence."""
    problems: tuple[Problem, ...] = ()


class ValidatedMachine(Value, frozen=True, kw_only=True):
    """The part of a report that is about one machine."""

    name: str
    status: int
    """The sum of the numbers in the table of docs/howto/validate.md. 0: the machine did not answer."""
    clock_ahead_s: float = 0.0
    """By how many seconds the clock of the machine is ahead of the clock of the machine that has asked."""
    facts: MachineFacts | None = None
    """None if the machine did not answer."""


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
    paths: tuple[MeasuredPath, ...] = ()
