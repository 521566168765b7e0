"""Write to the cluster database again and again, and record when each write was acknowledged.

Tests run this program on a node, with the node's certificate. The program ends after the given number of seconds. Each
write has its own key with a number. The record has the boot time and the number of each acknowledged write.

    python -m real_nodes.store_prober <record> <seconds>
    python -m real_nodes.store_prober <record> missing      # acknowledged numbers that are not in the store
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator
from itertools import pairwise
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.store import EtcdStore
from quorate.model.records import Put
from quorate.node.config.identity import load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.store_client import PrefixedStore, tls_context
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread

KEYS: Final = "app/store-prober/"
PAUSE_S: Final = 0.005
READ_TIMEOUT_S: Final = 10.0
TIMEOUT_S: Final = 0.25
"""The timeout of one write, in seconds. After this time, the program tries the next write, as a daemon would do."""


async def write(record: Path, seconds: float) -> None:
    """Write to the store for `seconds` seconds, and add a line to the record for each acknowledged write."""
    until_s = boot_time_s() + seconds
    number = 0
    async with _store() as store:
        with record.open("w", buffering=1) as lines:
            while boot_time_s() < until_s:
                number += 1
                try:
                    await store.commit([], [Put(f"{KEYS}{record.stem}/{number}", b"")], timeout_s=TIMEOUT_S)
                except StoreError:
                    continue
                lines.write(f"{boot_time_s():.6f} {number}\n")
                await asyncio.sleep(PAUSE_S)


async def missing(record: Path) -> list[int]:
    """Return the numbers of writes that were acknowledged, but are missing in the store."""
    prefix = f"{KEYS}{record.stem}/"
    lines = (await in_thread(record.read_text)).splitlines()  # read first: a writer may still run
    async with _store() as store:
        snapshot = await store.read(prefixes=[prefix], timeout_s=READ_TIMEOUT_S)
    there = {int(item.key.removeprefix(prefix)) for item in snapshot.items}
    return sorted({int(line.split()[1]) for line in lines} - there)


@contextlib.asynccontextmanager
async def _store() -> AsyncIterator[PrefixedStore]:
    file_paths = FilePaths.from_environment()
    identity = load_identity(file_paths)
    if identity is None:
        raise SystemExit("this machine is not a node")
    # Connect to the node's own etcd member first, as the daemon does (design §3).
    nodes = sorted(
        load_saved_cluster(file_paths, identity).nodes, key=lambda spec: (spec.node != identity.node, spec.node)
    )
    async with EtcdClient([spec.client_url for spec in nodes], tls=tls_context(file_paths.pki)) as etcd_client:
        yield PrefixedStore(EtcdStore(etcd_client), f"/quorate/{identity.cluster_id}/")


def longest_gap_ms(record: Path, since_s: float) -> float:
    """Return the longest time in milliseconds without an acknowledged write.

    Only times that ended after `since_s`, a boot time in seconds, count.
    """
    times = [float(line.split()[0]) for line in record.read_text().splitlines()]
    return max((later - earlier) * 1000 for earlier, later in pairwise(times) if later > since_s)


if __name__ == "__main__":
    if sys.argv[2] == "missing":
        print(*asyncio.run(missing(Path(sys.argv[1]))))
    else:
        asyncio.run(write(Path(sys.argv[1]), float(sys.argv[2])))
