"""The networks page: the networks, and the heartbeat quality between nodes on each."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.text.formatting import humanize_identifier, join_names, pluralize
from quorate.output.cluster_summary import ClusterSummary
from quorate.schema.networks import HeartbeatPathMatrix, HeartbeatPathView
from quorate.schema.objects import NetworkView

NETWORK_RANK_LABELS: Final = ("first", "second", "third")
NETWORK_ROLE_LABELS: Final = {"cluster": "nodes", "client": "clients", "both": "nodes and clients", "none": "nobody"}


class NetworkRow(LocalValue):
    """A row of the network list."""

    name: str
    is_up: bool
    state: str
    used_by: str
    prefixes: str
    priority: str
    interfaces_up: int
    interfaces: int


class HeartbeatCell(LocalValue):
    """A cell of the heartbeat matrix: the packet loss or round-trip time from one node to another."""

    kind: str
    """`self`, `gone`, `lossy` or `good`."""
    text: str
    label: str = ""


class HeartbeatMatrix(LocalValue):
    """The heartbeat quality between all pairs of nodes on one network.

    Rows are receivers and columns are senders. A down node's row has no cells.
    """

    network: str
    nodes: tuple[str, ...]
    rows: tuple[tuple[str, tuple[HeartbeatCell, ...]], ...]
    directions: int
    bad: int


class HeartbeatPathDetails(LocalValue):
    """Details of the heartbeats from one node to another on one network."""

    network: str
    sender: str
    receiver: str
    details: tuple[tuple[str, str], ...]


class NetworksPage(LocalValue):
    """The content of the networks page."""

    summary: str
    is_clean: bool
    networks: tuple[NetworkRow, ...]
    matrices: tuple[HeartbeatMatrix, ...]
    path: HeartbeatPathDetails | None


def networks_page(summary: ClusterSummary, found: HeartbeatPathMatrix, params: Mapping[str, str]) -> NetworksPage:
    """Return the content of the networks page.

    The query parameters `from`, `to` and `over` select the network path to detail. The default is the lossiest path.
    """
    down = {node.name for node in summary.status.nodes if node.state == "down"}
    made = _matrices(found, down)
    worst = max(found.paths, key=lambda path: (not path.heard, path.loss), default=None)
    wanted = (params.get("from"), params.get("to"), params.get("over"))
    chosen = next((one for one in found.paths if (one.sender, one.hearer, one.network) == wanted), worst)
    clean = [one.network for one in made if not one.bad]
    order = {
        name: number
        for number, name in enumerate(
            one.name
            for one in sorted(summary.status.networks, key=lambda one: one.metric)
            if one.role in _HEARTBEAT_ROLES
        )
    }
    return NetworksPage(
        _summary(made, clean, len(summary.status.nodes) - len(down)),
        len(clean) == len(made),
        tuple(_row(one, order) for one in summary.status.networks),
        made,
        _path_details(chosen, found) if chosen is not None else None,
    )


_HEARTBEAT_ROLES: Final = frozenset(("cluster", "both"))


def _summary(made: tuple[HeartbeatMatrix, ...], clean: list[str], up: int) -> str:
    if not made:
        return ""
    if len(clean) < len(made):
        bad = [one.network for one in made if one.bad]
        return f"Heartbeats are lost over {join_names(bad)}. " + (
            f"All nodes hear each other over {join_names(clean)}." if clean else "No network works between all nodes."
        )
    more = " Either may fail." if len(clean) == 2 else " All but one may fail." if len(clean) > 2 else ""
    return f"All {up} nodes that are up hear each other over {join_names(clean)}.{more}"


def _row(network: NetworkView, order: Mapping[str, int]) -> NetworkRow:
    place = order.get(network.name)
    return NetworkRow(
        network.name,
        network.state == "up",
        humanize_identifier(network.state),
        NETWORK_ROLE_LABELS.get(network.role, network.role),
        ", ".join(network.prefixes),
        "not for heartbeats"
        if place is None
        else NETWORK_RANK_LABELS[place]
        if place < len(NETWORK_RANK_LABELS)
        else str(place + 1),
        sum(one.state == "up" for one in network.interfaces),
        len(network.interfaces),
    )


def _matrices(found: HeartbeatPathMatrix, down: set[str]) -> tuple[HeartbeatMatrix, ...]:
    made = []
    for network in dict.fromkeys(path.network for path in found.paths):
        paths = {(path.hearer, path.sender): path for path in found.paths if path.network == network}
        nodes = tuple(sorted({name for pair in paths for name in pair} | down))
        rows = tuple(
            (
                hearer,
                ()
                if hearer in down
                else tuple(
                    HeartbeatCell("gone", "–", "down")
                    if sender in down
                    else _cell(paths.get((hearer, sender)), own=hearer == sender)
                    for sender in nodes
                ),
            )
            for hearer in nodes
        )
        bad = sum(not path.heard or path.missing > 0 for path in paths.values())
        made.append(HeartbeatMatrix(network, nodes, rows, len(paths), bad))
    return tuple(made)


def _cell(path: HeartbeatPathView | None, *, own: bool) -> HeartbeatCell:
    if own:
        return HeartbeatCell("self", "")
    if path is None or not path.heard:
        return HeartbeatCell("lossy", "none", "not heard")
    if path.missing:
        return HeartbeatCell("lossy", f"{path.loss * 100:.0f} %", "loses heartbeats")
    return HeartbeatCell("good", f"{path.round_trip_us / 1000:.2f}" if path.round_trip_us >= 0 else "heard")


def _path_details(path: HeartbeatPathView, found: HeartbeatPathMatrix) -> HeartbeatPathDetails:
    pair = {path.hearer, path.sender}
    others = [one for one in found.paths if {one.hearer, one.sender} == pair and one.network != path.network]
    bad = {one.network for one in others if not one.heard or one.missing}
    spare = sorted({one.network for one in others} - bad)
    if path.heard and not path.missing:
        meaning = "All is well."
    elif spare:
        meaning = (
            f"No effect yet, because {join_names(spare)} works in both directions. Look at the cables and the switch."
        )
    else:
        meaning = "The two nodes have no other network without losses. If this gets worse, one of them may be expelled."
    facts = [("What it means", meaning)]
    if path.silence_limit_ms:
        facts.insert(0, ("Counts as lost after", f"{path.silence_limit_ms} ms without heartbeats"))
    if path.round_trip_us >= 0:
        facts.insert(0, ("Round trip", f"{path.round_trip_us / 1000:.2f} ms"))
    if path.measured:
        lately = f"{path.missing} of the last {pluralize(path.expected, 'heartbeat')} did not arrive"
        lately = lately if path.missing else "every heartbeat has arrived"
        facts.insert(0, ("Lately", lately if path.heard else "no heartbeat arrives"))
    return HeartbeatPathDetails(path.network, path.sender, path.hearer, tuple(facts))
