"""Messages for `quorate validate`: network probes between machines, and the check before a join."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.problems import Problem
from quorate.schema.validation import LockTestResult, ReservationTestResult


class ProbeTarget(Value, frozen=True, kw_only=True):
    """A machine to probe: its address on each shared network, and its ports."""

    host_name: str
    """The machine's host name, which the others try to resolve."""
    addresses: dict[str, str]
    """The machine's IP address on each network, by network name."""
    udp_port: int
    """The port for heartbeats, to which the probe packets go."""
    tcp_ports: tuple[int, ...]
    """The TCP ports that the other machines must be able to connect to."""
    permit: str = ""
    """The probe permit in hexadecimal, if this machine is a node of a running cluster. Its sentinel uses the port
    for heartbeats, and ignores probes without a permit (`wire.probe_permit`)."""
    fabric_addresses: dict[str, str] = {}
    """The machine's fabric address for the test of each network. A machine that is no node has it only for the test."""
    fabric_ports: tuple[int, ...] = ()
    """The TCP ports that the other machines must be able to connect to from their fabric addresses."""


class ProbePlan(Value, frozen=True, kw_only=True):
    """Tells a machine which other machines to probe for `quorate validate`."""

    own: int
    """The index in `machines` of the machine that receives this plan."""
    secret: str
    """32 hexadecimal digits. Packets without this secret are ignored."""
    machines: tuple[ProbeTarget, ...]
    """All machines that take part, including the one that receives this plan."""
    disks: tuple[str, ...] = ()
    """The disks to reserve briefly as a test. No machine uses them."""

    @property
    def has_nodes(self) -> bool:
        """Return True if any machine in the plan is already a node of a running cluster."""
        return any(machine.permit for machine in self.machines)


class NetworkProbeResult(Value, frozen=True, kw_only=True):
    """The results of the probe packets that one machine has sent to another over one network."""

    receiver: int
    """The index of the probed machine in `machines` of the plan."""
    network: str
    """The name of the network that the packets were sent on."""
    sent: int
    """The number of small packets that were sent."""
    large_bytes: int
    """The size of the large packets, which test the MTU."""
    answered: int = 0
    """The number of small packets that got a reply."""
    large_answered: int = 0
    """The number of large packets that got a reply. Only nodes of a running cluster reply to them."""
    round_trip_us: int = -1
    """The median round-trip time of small packets, in µs. -1 if no reply arrived."""
    shortest_us: int = -1
    """The shortest round-trip time, in µs. -1 if no reply arrived."""
    blocked_ports: tuple[str, ...] = ()
    """The TCP ports of the receiver that could not be reached, such as `7400/tcp`."""
    fabric_failure: str = ""
    """Why a connection from the sender's fabric address has failed. Empty if it succeeded, or was not tried."""


class MachineProbeResults(Value, frozen=True, kw_only=True):
    """The results of one machine's validation tests: network probes, locks, disk reservations and DNS."""

    probes: tuple[NetworkProbeResult, ...] = ()
    """One result for each probed machine on each network."""
    locks: dict[str, LockTestResult] = {}
    """For each shared directory: what happened when this machine tried to take the first machine's lock."""
    reservations: dict[str, ReservationTestResult] = {}
    """For each disk of the plan: what happened when this machine tried to reserve it."""
    names: dict[str, tuple[str, ...]] = {}
    """The addresses to which a node of a running cluster resolves the host name of each machine."""


class JoinValidationRequest(Value, frozen=True, kw_only=True):
    """The request to validate machines before they join. The machines must listen on the ports in `plan`."""

    plan: ProbePlan
    """The machines and ports that the nodes of the cluster should probe."""
    machines: dict[str, EnrolmentRequest]
    """The request with which each machine would join. No token is needed."""
    replaces: bool = False
    """True if each machine will replace the node that has the name in its request."""


class JoinValidationResponse(Value, frozen=True, kw_only=True):
    """The result of validating machines before a join: reasons for refusal, and network probe results."""

    refusals: dict[str, tuple[Problem, ...]]
    """For each machine: everything that would prevent it from joining."""
    sent: dict[str, MachineProbeResults]
    """For each node that responded: the packets that it has sent to the machines."""
