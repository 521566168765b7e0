"""Print the name of the node whose member is the etcd leader. Benchmarks run this program on a node."""

from __future__ import annotations

import asyncio
import sys

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.errors import EtcdError
from quorate.node.config.identity import load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.etcd.member import member_name
from quorate.node.store_client import tls_context


async def leader(file_paths: FilePaths) -> str:
    """Return the name of the node whose member is the leader, or an empty string if no member responds."""
    identity = load_identity(file_paths)
    if identity is None:
        return ""
    for spec in load_saved_cluster(file_paths, identity).nodes:
        async with EtcdClient([spec.client_url], tls=tls_context(file_paths.pki)) as etcd_client:
            try:
                status = await etcd_client.status(spec.client_url)
                members = await etcd_client.members(timeout_s=1.0)
            except EtcdError:
                continue
            names = {member.id: member.name for member in members}
            numbers = {member_name(s.node): s.name for s in load_saved_cluster(file_paths, identity).nodes}
            return numbers.get(names.get(status.leader, ""), "")
    return ""


if __name__ == "__main__":
    sys.stdout.write(asyncio.run(leader(FilePaths.from_environment())) + "\n")
