"""Track which certificates each Prometheus server trusts, and warn if it needs new files."""

from __future__ import annotations

import contextlib
import hashlib
from typing import Final

from quorate.control.execution.change import put
from quorate.control.execution.context import Context
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, warning
from quorate.model.records import unchanged_guard
from quorate.model.security.users import MetricsEndpoint, UserCertificate
from quorate.model.text.formatting import join_names
from quorate.ports.store import StoreError

RECORD_TIMEOUT_S: Final = 1.0
"""A scrape must succeed without quorum, too."""


def metrics_endpoints(view: ClusterView) -> dict[int, MetricsEndpoint]:
    """Return the metrics endpoint of each node that has one, by node number."""
    found = ((node, view.metrics_endpoints.get(node)) for node in sorted(view.nodes))
    return {node: known.record for node, known in found if known is not None and known.record.port}


def endpoint_digest(endpoint: MetricsEndpoint) -> str:
    """Return a short hash, which changes if a client needs new files to scrape this endpoint."""
    return hashlib.sha256(f"{endpoint.port} {endpoint.certificate}".encode()).hexdigest()[:16]


async def record_scrape(context: Context, key: str, port: int) -> None:
    """Record what the client with this public key trusts, because it has just scraped this node on `port`."""
    view, rotation = context.view, context.view.key_change
    known, own = view.users.get(key), metrics_endpoints(view).get(context.node)
    if own is not None and own.port == port:
        ca = 0
    elif rotation is None or rotation.record.step == "done":
        ca = rotation.record.number if rotation is not None else 1
    else:
        return  # this node may still present the previous CA
    if known is not None and known.record.scraper_ca not in {0, ca}:
        write = put(keys.USER + key, replace(known.record, scraper_ca=ca))
        with contextlib.suppress(StoreError):  # the next scrape tries again
            await context.store.commit([unchanged_guard(write.key, known)], [write], timeout_s=RECORD_TIMEOUT_S)


def scraper_warnings(view: ClusterView, now_s: float, *, leaving: int = 0, rotates: bool = False) -> list[Problem]:
    """Return a warning for each Prometheus server that needs new files.

    For a change that is about to begin, `leaving` is the evicted node, and `rotates` says that the CA is replaced.
    """
    generation = (view.key_change.record.number if view.key_change is not None else 1) + rotates
    current = {node: endpoint_digest(endpoint) for node, endpoint in metrics_endpoints(view).items() if node != leaving}
    found = list[Problem]()
    for record in _scrapers(view, now_s):
        user, where = record.name, f"user.{record.name}"
        if record.scraper_ca:
            found += (
                [warning("scraper_trusts_old_ca", where=where, user=user)] if record.scraper_ca < generation else []
            )
            continue
        if missing := [
            node_name(view, node) for node, digest in current.items() if record.endpoints.get(str(node)) != digest
        ]:
            found.append(warning("scraper_lacks_node", where=where, user=user, nodes=join_names(missing)))
        if gone := [node for node in map(int, record.endpoints) if node == leaving or node in view.evicted]:
            names = (view.evicted[node].record.name if node in view.evicted else node_name(view, node) for node in gone)
            found.append(warning("scraper_trusts_evicted_node", where=where, user=user, nodes=join_names([*names])))
    return found


def _scrapers(view: ClusterView, now_s: float) -> list[UserCertificate]:
    """Return the valid certificate with which each user has most recently begun to scrape."""
    records = (known.record for known in sorted(view.users.values(), key=lambda known: known.revision))
    used = (record for record in records if record.scraper_ca is not None and record.expires_s > now_s)
    return list({record.name.casefold(): record for record in used}.values())
