"""Defines what machines send to each other during a validation, and the check of machines that want to join."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.enrolment import EnrolmentRequest
from quorate.model.problems import Problem
from quorate.schema.validation import LockTrial, ReservationTrial


class Target(Value, frozen=True, kw_only=True):
    """One of the machines, its address on each network that it shares with others, and its ports."""

    host_name: str
    addresses: dict[str, str]
    udp_port: int
    tcp_ports: tuple[int, ...]
    permit: str = ""
    """The permit with which this machine answers, in hexadecimal, if it is a node of a running cluster. Its sentinel
    uses the port for heartbeats, and answers nothing without a permit (`wire.probe_permit`)."""


class ProbePlan(Value, frozen=True, kw_only=True):
    """Says which machines send packets to each other. The nodes of a running cluster send none to each other."""

    own: int
    """The place of the machine that gets this plan in `machines`."""
    secret: str
    """32 hexadecimal digits. Packets without this secret are ignored."""
    machines: tuple[Target, ...]
    disks: tuple[str, ...] = ()
    """The disks to reserve for a moment. No machine uses them."""

    @property
    def has_nodes(self) -> bool:
        """Return True if some of the machines are nodes of a running cluster, which the others want to join."""
        return any(machine.permit for machine in self.machines)


class SentProbe(Value, frozen=True, kw_only=True):
    """The packets that a machine has sent to another one over one network."""

    receiver: int
    network: str
    sent: int
    large_bytes: int
    answered: int = 0
    """The number of small packets that were answered."""
    large_answered: int = 0
    """The number of large packets that were answered. Only nodes of a running cluster answer them."""
    round_trip_us: int = -1
    shortest_us: int = -1
    blocked_ports: tuple[str, ...] = ()


class SentProbes(Value, frozen=True, kw_only=True):
    """Everything that one machine has sent."""

    probes: tuple[SentProbe, ...] = ()
    locks: dict[str, LockTrial] = {}
    """For each shared folder: what happened when this machine tried to take the lock of the first machine."""
    reservations: dict[str, ReservationTrial] = {}
    """For each disk of the plan: what happened when this machine tried to reserve it."""
    names: dict[str, tuple[str, ...]] = {}
    """The addresses that a node of a running cluster finds for the host name of each machine."""


class JoiningCheck(Value, frozen=True, kw_only=True):
    """The request to check machines that want to join. They must listen already, as the plan says."""

    plan: ProbePlan
    machines: dict[str, EnrolmentRequest]
    """The request with which each machine would join. No token is needed."""


class JoiningAnswer(Value, frozen=True, kw_only=True):
    """Says if the cluster would accept the machines, and what its nodes have sent to them."""

    refusals: dict[str, tuple[Problem, ...]]
    """For each machine: everything that would prevent it from joining."""
    sent: dict[str, SentProbes]
    """For each node that has answered: the packets that it has sent to the machines."""
