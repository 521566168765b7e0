"""Formats networks, network interfaces and the heartbeat quality between nodes."""

from __future__ import annotations

from quorate.output.page import Page, Section, Table
from quorate.schema.networks import HeartbeatPathMatrix, HeartbeatPathView
from quorate.schema.objects import InterfaceView, NetworkView


def network_table(networks: tuple[NetworkView, ...], *, with_metric: bool = True) -> Table:
    """Return a table with one row for each network."""
    rows = tuple(
        (
            network.name,
            network.state,
            network.role,
            ", ".join(network.prefixes),
            *[f"{network.metric}{' (automatic)' if network.auto_metric else ''}"] * with_metric,
            _interfaces(network),
        )
        for network in networks
    )
    return Table(("network", "state", "role", "subnets", *["metric"] * with_metric, "interfaces"), rows)


def _interfaces(network: NetworkView) -> str:
    others = [f"{interface.node} {interface.state}" for interface in network.interfaces if interface.state != "up"]
    up = len(network.interfaces) - len(others)
    return ", ".join([f"{up} of {len(network.interfaces)} up", *others])


def interface_table(interfaces: tuple[InterfaceView, ...]) -> Table:
    """Return a table with one row for each network interface."""
    rows = tuple(
        (
            interface.name,
            interface.network,
            interface.state,
            "yes" if interface.has_link else "no",
            ", ".join((*interface.ipv4_addresses, *interface.ipv6_addresses)) or "-",
            ", ".join(interface.unreachable) or "-",
        )
        for interface in interfaces
    )
    return Table(("interface", "network", "state", "link", "addresses", "cannot reach"), rows)


def network_page(network: NetworkView) -> Page:
    """Return the page of one network."""
    details = (
        ("network", f"{network.name} ({network.id})"),
        ("state", network.state),
        ("role", network.role),
        ("subnets", ", ".join(network.prefixes)),
        (
            "metric",
            f"{network.metric}, {'chosen by the cluster' if network.auto_metric else 'set by an administrator'}",
        ),
        ("description", network.description or "-"),
    )
    return Page((Section(details=details), Section("Interfaces", table=interface_table(network.interfaces))))


def interface_page(interface: InterfaceView) -> Page:
    """Return the page of one network interface."""
    details = (
        ("interface", f"{interface.name} ({interface.id})"),
        ("state", interface.state),
        ("node", interface.node),
        ("network", interface.network),
        ("adapter", f"{interface.adapter or 'unknown'}, {'link' if interface.has_link else 'no link'}"),
        ("address", interface.address or "-"),
        ("addresses", ", ".join((*interface.ipv4_addresses, *interface.ipv6_addresses)) or "-"),
        ("cannot reach", ", ".join(interface.unreachable) or "-"),
        ("description", interface.description or "-"),
    )
    return Page((Section(details=details),))


def heartbeat_matrix_page(matrix: HeartbeatPathMatrix) -> Page:
    """Format the heartbeat matrix of each network. Rows are receiving nodes, columns are sending nodes."""
    sections = []
    for network in dict.fromkeys(path.network for path in matrix.paths):
        paths = {(path.hearer, path.sender): path for path in matrix.paths if path.network == network}
        names = dict.fromkeys((*(hearer for hearer, _ in paths), *(sender for _, sender in paths)))
        rows = tuple(
            (hearer, *("·" if hearer == sender else _path_cell(paths.get((hearer, sender))) for sender in names))
            for hearer in names
        )
        sections.append(Section(f"Network {network}", table=Table(("hears →", *names), rows)))
        lost = tuple(_loss_sentence(path) for path in paths.values() if not path.heard and path.history)
        if lost:
            sections.append(Section(sentences=lost))
    if not sections:
        return Page(
            (
                Section(
                    sentences=("there are no measurements: the cluster has only one node, or no node has reported yet",)
                ),
            )
        )
    return Page(tuple(sections))


def _path_cell(path: HeartbeatPathView | None) -> str:
    if path is None:
        return "-"
    if not path.heard:
        return f"lost for {path.silent_ms / 1000:.1f} s" if path.silent_ms >= 0 else "lost"
    if not path.measured:
        return "heard"
    trip = f"{path.round_trip_us / 1000:.2f} ms" if path.round_trip_us >= 0 else "heard"
    return f"{trip}, {path.loss:.0%} lost" if path.missing else trip


def _loss_sentence(path: HeartbeatPathView) -> str:
    last = ", ".join(f"{heartbeat.serial} ({heartbeat.before_loss_ms} ms)" for heartbeat in path.history)
    return f"{path.hearer} no longer hears {path.sender}; last heartbeats (time before the loss): {last}"
