"""Prepare an empty database member that temporarily takes the place of a lost one: its member list and certificate.

`core.quorum.light_witness` and `node.setup.force_quorum` decide when a temporary member may run.

At its start, a temporary member asks the surviving member for the list of members. It exits if this list differs from
the list that it was given. If the surviving member has just started, it reads its log again, and its list of members
grows meanwhile. So this module uses the list of members only when the list does not change any more.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.messages import Member
from quorate.adapters.etcd.peers import Peers, PeerUnreachable
from quorate.adapters.etcd.program import MemberTls
from quorate.files import key_names
from quorate.model.base import replace
from quorate.model.nodes import NodeSpec
from quorate.model.quorum.configuration import MEMBER_NAME
from quorate.node.config.paths import FilePaths
from quorate.node.keys.node_certificate import issue_node_certificate
from quorate.node.store_client import tls_context

PAUSE_S: Final = 0.2

PeerList = tuple[tuple[str, str], ...]
"""The name and the peer address of each member."""


async def settled_members(
    ask: Callable[[], Awaitable[tuple[Member, ...]]], needed: Iterable[str], *, pause_s: float = PAUSE_S
) -> tuple[Member, ...]:
    """Return the members that `ask` lists, when the list is stable and has every needed peer URL.

    To give up, cancel this call. `ask` may raise PeerUnreachable if the member does not answer yet.
    """
    wanted = frozenset(needed)
    former: tuple[Member, ...] | None = None
    while True:
        found: tuple[Member, ...] | None = None
        with contextlib.suppress(PeerUnreachable):
            found = await ask()
        if found is not None and found == former and wanted <= {url for m in found for url in m.peerURLs}:
            return found
        former = found
        await asyncio.sleep(pause_s)


async def listed_by(file_paths: FilePaths, node: NodeSpec, needed: Iterable[str], limit_s: float) -> tuple[Member, ...]:
    """Return all members of the database, as the member of this node lists them.

    Return nothing if this list still changes after `limit_s`.
    """
    async with contextlib.aclosing(Peers(tls_context(file_paths.pki))) as peers:
        try:
            async with asyncio.timeout(limit_s):
                return await settled_members(lambda: peers.members(node.peer_url), needed)
        except TimeoutError:
            return ()


def peer_list(members: Iterable[Member]) -> PeerList:
    """Return the names and peer addresses of members in the form that a new member needs.

    Only the member of the quorum resource may have no name yet, because it has never run.
    """
    return tuple((m.name or MEMBER_NAME, m.peerURLs[0].removeprefix("https://")) for m in members)


def temporary_member_certificate(
    file_paths: FilePaths, own: NodeSpec, replaced_nodes: Iterable[NodeSpec], folder: Path
) -> MemberTls:
    """Make a certificate for this node's member and for all members that it temporarily replaces.

    The certificate is signed by the authority whose key every voter has. The certificate is valid for every replaced
    address, because a member refuses a certificate without the sender's address. Between two members on one machine,
    the kernel uses the receiver's address also as the sender's address.
    """
    from quorate.adapters import pki  # a large module, and most services never sign anything

    authority = pki.read_authority(file_paths.pki, key_names.NODE_CA, key_names.NODE_CA_KEY)
    key = pki.make_key()
    addresses = {spec.name: spec.fabric_address for spec in replaced_nodes}
    spec = replace(own, addresses={**own.addresses, **addresses})
    certificate = issue_node_certificate(authority, pki.make_request(key, spec.name), spec)
    pki.write_files(folder, {key_names.NODE: certificate, key_names.NODE_KEY: key})
    return MemberTls(folder / key_names.NODE, folder / key_names.NODE_KEY, file_paths.pki / key_names.NODE_CA)
