"""What a node reports about its probes of the virtual IPs of other nodes' groups."""

from __future__ import annotations

from quorate.model.base import Value


class ProbeFailure(Value, frozen=True, kw_only=True):
    """A probe that has passed before, and now fails again and again."""

    group: str
    number: int
    """The number of the group's assignment. The failure says nothing about a later one."""
    problem: str
    """The error, with both ends of the connection."""


class ServiceProbesStatus(Value, frozen=True, kw_only=True):
    """The results of one node's probes. The keys are those of `core.incidents.service_probes.ProbeTarget`."""

    passed_from: dict[str, str] = {}
    """The probes that have ever passed on this node, each with the subnet from which it passed."""
    incarnation: str = ""
    """The incarnation for which `failures` is valid. Empty if there are none."""
    failures: dict[str, ProbeFailure] = {}
