"""Build the etcd transactions that publish a node's software, watchdog, lease and connectivity status.

An unchanged status is not written again. A transaction fails if the node's membership record or the stored status has
changed since it was read (design §4 rule 14).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.messages import SentinelReport
from quorate.core.authority.step_context import CommitRequest
from quorate.core.authority.watchdog_promise import WatchdogCondition
from quorate.core.network.paths import PathState
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, encode
from quorate.model.cluster.lease_expiry import LeaseExpiryStatus
from quorate.model.cluster.membership import WatchdogStatus
from quorate.model.cluster.topology import HeartbeatPathsStatus
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.records import Delete, Guard, KeyUnchanged, Put, unchanged_guard


def build_unreadable_status_delete(view: ClusterView, node: int) -> CommitRequest | None:
    """Build the transaction that deletes an unreadable status of this node, or None if it has none.

    No guard from the cache holds for such a record, so the node could never replace it.
    """
    key = next((key for key in view.corrupt if key.startswith(f"{keys.STATUS}{node}/")), "")
    if (revision := view.corrupt_revision(key)) is None:
        return None
    return CommitRequest(purposes.DeleteUnreadableStatus(), (KeyUnchanged(key, revision),), (Delete(key),))


def build_software_status_write(view: ClusterView, node: int, ours: SoftwareInfo) -> CommitRequest | None:
    """Build the transaction that publishes this node's software versions, or None if none is needed."""
    return _status_request(view, node, "software", view.software.get(node), ours) if view.cluster is not None else None


def build_watchdog_status_write(
    view: ClusterView, node: int, incarnation: str, report: SentinelReport
) -> CommitRequest | None:
    """Build the transaction that publishes what the sentinel reports about its watchdog; None if that is unchanged."""
    if report.incarnation != incarnation or not (report.watchdog or report.watchdog_s):
        return None
    condition = report.watchdog or WatchdogCondition()
    ours = WatchdogStatus(
        incarnation=incarnation,
        timeout_s=report.watchdog_s,
        serial=condition.serial,
        device=condition.device,
        problem=condition.problem,
    )
    return _status_request(view, node, "watchdog", view.watchdogs.get(node), ours)


def build_lease_expiry_write(view: ClusterView, node: int, ours: LeaseExpiryStatus | None) -> CommitRequest | None:
    """Build the transaction that publishes this node's lease expiries and stalls, or None if unchanged."""
    return _status_request(view, node, "lapses", view.lapses.get(node), ours) if ours is not None else None


def build_connectivity_write(
    view: ClusterView,
    node: int,
    paths: Sequence[PathState],
    not_hearing_us: frozenset[int],
    duplicate_nodes: tuple[int, ...],
) -> CommitRequest | None:
    """Build the transaction that publishes whose heartbeats this node receives on each network.

    Return None if no write is needed. `not_hearing_us` are the peers that do not receive this node's heartbeats.
    """
    member = view.authority.members.get(node)
    networks = {known.record.name: known.record.id for known in view.networks.values()}
    here = [path for path in paths if path.network in networks]
    if member is None or not here:
        return None

    def rows(counts: Callable[[PathState], bool]) -> dict[str, tuple[int, ...]]:
        found: dict[str, list[int]] = {}
        for path in here:
            if counts(path):
                found.setdefault(networks[path.network], []).append(path.node)
        return {network: tuple(sorted(nodes)) for network, nodes in sorted(found.items())}

    heard = dict.fromkeys(sorted({networks[path.network] for path in here}), ()) | rows(lambda path: path.heard)
    others = (known.record for other, known in sorted(view.authority.members.items()) if other != node)
    ours = HeartbeatPathsStatus(
        node=node,
        incarnation=member.record.incarnation,
        heard=heard,
        missed=tuple(other.incarnation for other in others if any(other.node not in row for row in heard.values())),
        blocked=rows(lambda path: path.received and (not path.heard or path.node in not_hearing_us)),
        loses_large_packets=rows(lambda path: path.loses_large_packets),
        duplicate_nodes=duplicate_nodes,
    )
    return _status_request(view, node, "paths", view.paths.get(node), ours)


def _status_request(
    view: ClusterView,
    node: int,
    kind: keys.StatusKind,
    known: Versioned[SoftwareInfo]
    | Versioned[WatchdogStatus]
    | Versioned[HeartbeatPathsStatus]
    | Versioned[LeaseExpiryStatus]
    | None,
    ours: Value,
) -> CommitRequest | None:
    member, key = view.authority.members.get(node), keys.node_status_key(node, kind)
    if member is None or (known is not None and known.record == ours):
        return None
    before: Guard = unchanged_guard(key, known)
    return CommitRequest(
        purposes.ReportNode(kind),
        (KeyUnchanged(keys.member_key(node), member.revision), before),
        (Put(key, encode(ours)),),
    )
