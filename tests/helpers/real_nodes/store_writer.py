"""A client that writes to the store without a pause, and logs every write that was acknowledged.

It writes numbered keys, and the log is on disk. It runs on a node as its own program, with the node's certificate and
client of etcd. If the result of a write is unknown, the client does not repeat it, and continues with the next number.
"""

from __future__ import annotations

import asyncio
import itertools
import os
import sys
from pathlib import Path

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.store import EtcdStore
from quorate.model.records import KeyAbsent, Put
from quorate.node.config.identity import load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.store_client import PrefixedStore, tls_context
from quorate.ports.store import Store, StoreError

PREFIX = "app/fire/"


async def write(store: Store, log: Path) -> None:
    """Write until killed."""
    descriptor = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    for number in itertools.count(1):
        key = f"{PREFIX}{number:08}"
        try:
            done = await store.commit([KeyAbsent(key)], [Put(key, str(number).encode())], timeout_s=1.0)
        except StoreError:
            await asyncio.sleep(0.01)
            continue
        assert done.succeeded, "nobody else writes here, and no number is used twice"
        os.write(descriptor, f"{number}\n".encode())
        os.fsync(descriptor)


async def read(store: Store) -> None:
    """Print every number that is in the store."""
    snapshot = await store.read(prefixes=[PREFIX], timeout_s=5.0)
    assert all(int(item.key.removeprefix(PREFIX)) == int(item.value) for item in snapshot.items)
    print("\n".join(item.value.decode() for item in snapshot.items))


async def main(words: list[str]) -> None:
    """`write LOG` or `read`."""
    file_paths = FilePaths.from_environment()
    identity = load_identity(file_paths)
    assert identity is not None
    nodes = load_saved_cluster(file_paths, identity).nodes
    endpoints = [spec.client_url for spec in nodes]
    async with EtcdClient(endpoints, tls=tls_context(file_paths.pki)) as etcd_client:
        store = PrefixedStore(EtcdStore(etcd_client), f"/quorate/{identity.cluster_id}/")
        await (write(store, Path(words[1])) if words[0] == "write" else read(store))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
