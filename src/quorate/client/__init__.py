"""The Python client: connect to a cluster through any of its nodes, then read, watch and change it.

    with open_cluster("alpha") as cluster:
        cluster.groups.move("web", to="node2").wait()

The responses are values of `quorate.schema`. `client.errors` lists the exceptions.
"""

from __future__ import annotations

from typing import Final

from quorate.client.changes import Pending
from quorate.client.cluster import AsyncCluster, Cluster
from quorate.client.endpoints import find_cluster_endpoints
from quorate.client.errors import CallFailed, ChangeFailed, NoConnection, NotFinished, OutcomeUnknown, Unavailable
from quorate.client.modes import Async, Blocking
from quorate.model.problems import Refused

__all__ = [
    "AsyncCluster",
    "AsyncPendingChange",
    "CallFailed",
    "ChangeFailed",
    "Cluster",
    "NoConnection",
    "NotFinished",
    "OutcomeUnknown",
    "PendingChange",
    "Refused",
    "Unavailable",
    "open_cluster",
]

PendingChange = Pending[Blocking]
AsyncPendingChange = Pending[Async]

DEFAULT_RETRY_PERIOD_S: Final = 10.0


def open_cluster(name: str = "", *, retry_for_s: float = DEFAULT_RETRY_PERIOD_S) -> Cluster:
    """Return a cluster, for `with` or for `async with`. Raise NoConnection if the cluster cannot be found.

    `name` is the name of the cluster, the address of any node, or the path of a Unix socket. The name and the address
    need a saved context. Without `name`, the local node is used, or else the only saved context.

    If the connection is lost, requests go to another node. If no node responds, they are retried for `retry_for_s`
    seconds.
    """
    return Cluster(find_cluster_endpoints(name), retry_for_s=retry_for_s)
