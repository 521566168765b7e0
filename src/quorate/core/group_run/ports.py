"""Notice that a resource does not listen on a port that it had on its previous owner."""

from __future__ import annotations

import ipaddress
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue, replace
from quorate.model.resources.workload import ListeningPort, ProcessObservation, ResourceSpec, ResourceStatus

TYPES_WITHOUT_FIXED_PORTS: Final = frozenset({"scheduled_job", "virtual_machine"})
"""A job listens only while it runs, and libvirt chooses the ports of a console at each start."""


class KnownPorts(LocalValue):
    """The fields of `ResourceStatus` that are about ports."""

    ports: tuple[ListeningPort, ...] = ()
    node: int = 0
    digest: str = ""
    missing: tuple[int, ...] = ()

    @staticmethod
    def of(status: ResourceStatus) -> KnownPorts:
        """Return the ports in a stored status."""
        return KnownPorts(status.ports, status.ports_node, status.ports_digest, status.missing_ports)


def last_ports(view: ClusterView, group: str) -> dict[str, KnownPorts]:
    """Return the ports that the last owner of a group has reported, by resource."""
    reports = sorted((report for _, report in view.group_statuses(group)), key=lambda report: report.number)
    found = {own: KnownPorts.of(status) for report in reports for own, status in report.resources.items()}
    return {own: known for own, known in found.items() if own in view.resources_of.get(group, {})}


def updated_ports(
    known: KnownPorts, spec: ResourceSpec, observed: ProcessObservation | None, node: int, digest: str
) -> KnownPorts:
    """Return the ports of a resource after a report on `node`, where it runs with the settings `digest`.

    While a port is missing, the ports of the earlier owner are kept, so that the next owner is compared with them, too.
    A change on the same node, or with other settings, counts as intended.
    """
    expected = tuple(one for one in known.ports if not spec.ignores_port(one.port))
    if observed is None or spec.type in TYPES_WITHOUT_FIXED_PORTS:
        return replace(known, ports=expected, missing=())
    current = tuple(one for one in observed.ports if not spec.ignores_port(one.port))
    has_overrides = ":" in digest  # they can give each node another port
    is_comparable = known.node != node and known.digest == digest and not has_overrides
    missing = sorted({one.port for one in expected if is_comparable and not _is_open(one, current)})
    if missing or not (observed.is_complete or current):
        return replace(known, ports=expected, missing=tuple(missing) if observed.is_complete else ())
    return KnownPorts(current, node, digest) if current else KnownPorts()


def _is_open(wanted: ListeningPort, current: tuple[ListeningPort, ...]) -> bool:
    """Addresses differ between nodes. But a port on loopback does not replace one that clients could reach."""
    return any(one.port == wanted.port and (_is_loopback(wanted) or not _is_loopback(one)) for one in current)


def _is_loopback(one: ListeningPort) -> bool:
    return ipaddress.ip_address(one.address).is_loopback
