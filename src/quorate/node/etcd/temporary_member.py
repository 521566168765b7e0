"""Prepare the member list and certificate for an empty etcd member that temporarily replaces a lost one.

`core.quorum.light_witness` and `node.setup.force_quorum` decide when such a temporary member may run.

A new etcd member exits if its configured member list differs from the surviving member's. The survivor's list still
changes while it replays its log after a start, so this module waits until that list is stable.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.member_config import MemberTls
from quorate.adapters.etcd.messages import Member
from quorate.adapters.etcd.peers import PeerClient, PeerUnreachable
from quorate.files import key_names
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import QUORUM_MEMBER_NAME
from quorate.node.config.paths import FilePaths
from quorate.node.keys.node_certificate import issue_node_certificate
from quorate.node.store_client import tls_context

MEMBER_LIST_POLL_INTERVAL_S: Final = 0.2

PeerList = tuple[tuple[str, str], ...]
"""The name and the peer address of each member."""


async def wait_for_stable_members(
    fetch: Callable[[], Awaitable[tuple[Member, ...]]],
    needed: Iterable[str],
    *,
    pause_s: float = MEMBER_LIST_POLL_INTERVAL_S,
) -> tuple[Member, ...]:
    """Poll `fetch` until the member list is stable and has every needed peer URL, then return it.

    Cancel the call to give up. `fetch` may raise PeerUnreachable while the member does not respond.
    """
    wanted = frozenset(needed)
    previous: tuple[Member, ...] | None = None
    while True:
        found: tuple[Member, ...] | None = None
        with contextlib.suppress(PeerUnreachable):
            found = await fetch()
        if found is not None and found == previous and wanted <= {url for m in found for url in m.peerURLs}:
            return found
        previous = found
        await asyncio.sleep(pause_s)


async def fetch_members(
    file_paths: FilePaths, node: NodeSpec, needed: Iterable[str], timeout_s: float
) -> tuple[Member, ...]:
    """Return the stable member list of `node`'s etcd member; empty if it still changes after `timeout_s`."""
    async with contextlib.aclosing(PeerClient(tls_context(file_paths.pki))) as peers:
        try:
            async with asyncio.timeout(timeout_s):
                return await wait_for_stable_members(lambda: peers.members(node.peer_url), needed)
        except TimeoutError:
            return ()


def initial_cluster_peers(members: Iterable[Member]) -> PeerList:
    """Return etcd's `--initial-cluster` list for a new member, as (name, peer address) pairs.

    A member that has never started has no name in etcd, and is listed as `QUORUM_MEMBER_NAME`.
    """
    return tuple((m.name or QUORUM_MEMBER_NAME, m.peerURLs[0].removeprefix("https://")) for m in members)


def issue_temporary_member_cert(
    file_paths: FilePaths, own: NodeSpec, replaced_nodes: Iterable[NodeSpec], directory: Path
) -> MemberTls:
    """Issue one TLS certificate for this node's etcd member and for the temporary members that replace lost ones.

    The certificate lists the IP addresses of all these members. They run on one machine, so a connection between them
    can come from any of these addresses, and etcd checks the source address against the certificate.
    """
    from quorate.adapters import pki  # a large module, and most daemons never sign anything

    ca = pki.load_ca(file_paths.pki, key_names.NODE_CA_CERT_FILE, key_names.NODE_CA_KEY_FILE)
    key = pki.generate_key()
    addresses = {spec.name: spec.fabric_address for spec in replaced_nodes}
    spec = replace(own, addresses={**own.addresses, **addresses})
    certificate = issue_node_certificate(ca, pki.create_csr(key, spec.name), spec)
    pki.write_pem_files(directory, {key_names.NODE_CERT_FILE: certificate, key_names.NODE_KEY_FILE: key})
    return MemberTls(
        directory / key_names.NODE_CERT_FILE,
        directory / key_names.NODE_KEY_FILE,
        file_paths.pki / key_names.NODE_CA_CERT_FILE,
    )
