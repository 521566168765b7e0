"""The store as the etcd member of one node has it, independent of the other members."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.store import EtcdStore
from quorate.lab.cluster import Lab
from quorate.node.config.identity import load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.store_client import PrefixedStore, tls_context

TIMEOUT_S = 5.0


def file_paths(lab: Lab, number: int) -> FilePaths:
    """Return the files of a node of a lab on loopback."""
    return FilePaths(lab.directory / f"node{number}" / "root")


@asynccontextmanager
async def member_of(lab: Lab, number: int) -> AsyncIterator[PrefixedStore]:
    """Open the store through the etcd member of that node only."""
    where = file_paths(lab, number)
    identity = load_identity(where)
    assert identity is not None
    spec = next(spec for spec in load_saved_cluster(where, identity).nodes if spec.node == number)
    async with EtcdClient([spec.client_url], tls=tls_context(where.pki)) as etcd_client:
        yield PrefixedStore(EtcdStore(etcd_client), f"/quorate/{identity.cluster_id}/")


def read_member(lab: Lab, number: int, prefixes: Sequence[str]) -> dict[str, bytes]:
    """Return everything below these prefixes that the member of that node has."""

    async def read() -> dict[str, bytes]:
        async with member_of(lab, number) as store:
            found = await store.read(prefixes=prefixes, timeout_s=TIMEOUT_S)
            return {item.key: item.value for item in found.items}

    return asyncio.run(read())
