"""Query and change the etcd membership of a two-node cluster with a file or object-store witness.

This module reads the member list from etcd's peer port, because the client port stays closed until etcd has a leader.
The local member's ID is saved in a file, so that the member can be found in the list.
"""

from __future__ import annotations

import contextlib
from typing import Final, Literal

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.messages import Member, StatusResponse
from quorate.adapters.etcd.peers import PeerClient, PeerUnreachable
from quorate.model import keys
from quorate.model.base import LocalValue, encode, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.messages.message import with_node_prefix
from quorate.model.quorum.configuration import QuorumStorageStatus
from quorate.model.records import KeyUnchanged, Put
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.quorum.light_witness_state import LightWitnessStateFile
from quorate.node.store_client import tls_context

ETCD_STATUS_TIMEOUT_S: Final = 0.3


class MemberPair(LocalValue):
    """The voting etcd members of a two-node cluster with a file or object-store witness, as last queried.

    `own` and `other` are both None if this node has no vote, or if there are more than two voters.
    """

    has_leader: bool
    """True if this node's etcd member has a leader, so the store responds."""
    revision: int
    """The revision that this node's member reports, or 0 if it does not respond."""
    own: Member | None
    other: Member | None
    spec: NodeSpec | None
    """The node to which the member `other` belongs."""

    @property
    def voters(self) -> Literal["alone", "both", "other"]:
        """Return who votes in etcd: "alone" for only this node, "both" for it and its peer, otherwise "other"."""
        if self.own is None:
            return "other"
        return "alone" if self.other is None else "both"

    @property
    def ids(self) -> tuple[int, int]:
        """The etcd member IDs of this node and its peer; 0 for a member that does not exist."""
        return (self.own.id if self.own else 0, self.other.id if self.other else 0)


class MemberPairManager:
    """Queries and changes the etcd membership of a two-node cluster with a file or object-store witness."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._peers: PeerClient | None = None
        self._written_with_both: tuple[tuple[int, int], int] | None = None
        """The ids of both members, and the revision of the last change that needed the votes of both."""

    async def aclose(self) -> None:
        """Close the connection to the local etcd member."""
        if self._peers is not None:
            await self._peers.aclose()
            self._peers = None

    async def read_pair(self, state_file: LightWitnessStateFile) -> MemberPair | None:
        """Return the etcd members of both nodes, or None if the local etcd member does not respond.

        Raises OSError if the local member's ID cannot be saved on disk.
        """
        own = self._context.local_spec()
        status: StatusResponse | None = None
        with contextlib.suppress(EtcdError):
            status = await self._context.etcd_client.status(own.client_url, timeout_s=ETCD_STATUS_TIMEOUT_S)
        if status is not None:
            await state_file.record_member(status.header.member_id)
        self._peers = self._peers or PeerClient(tls_context(self._context.file_paths.pki))
        try:
            members = await self._peers.members(own.peer_url)
        except PeerUnreachable:
            await self.aclose()  # the keys may have been replaced, so read them again at the next attempt
            return None
        mine, other = _own_and_other(members, state_file.state.member)
        urls = other.peerURLs if other is not None else ()
        spec = next((spec for spec in self._context.nodes() if spec.peer_url in urls), None)
        has_leader, revision = (status.leader != 0, status.header.revision) if status is not None else (False, 0)
        return MemberPair(has_leader, revision, mine, other, spec)

    async def remove(self, other: Member, spec: NodeSpec, state_file: LightWitnessStateFile) -> None:
        """Perform the next step of removing the peer's etcd member, so that this node can continue alone.

        The steps are: save the member's ID on disk, record the removal as pending, and ask etcd to remove the member.
        etcd rejects the request until all voters have been connected for 5 s.
        """
        context = self._context
        await state_file.record_removal(other.id)
        self._written_with_both = None
        known = context.view.nodes.get(spec.node)
        if known is None:
            return
        if known.record.votes or not known.record.vote_pending:
            changed = replace(known.record, votes=0, vote_pending=True)
            key = f"{keys.SPEC_NODE}{spec.node}"
            await context.store.commit([KeyUnchanged(key, known.revision)], [Put(key, encode(changed))])
            return
        await context.etcd_client.remove_member(other.id)
        log.info("votes", detail=f"{with_node_prefix(spec.name)} has no vote for now: this node continues alone")

    async def write_barrier(self, pair: MemberPair, status: QuorumStorageStatus | None, *, needed: bool) -> None:
        """Write `status` to etcd as a barrier: with two voters, a successful commit proves that both are in sync."""
        context = self._context
        member = context.view.authority.up().get(context.node)
        if not needed or pair.voters != "both" or context.view.authority.pending_voters:
            self._written_with_both = None
        elif (
            member is not None
            and status is not None
            and (self._written_with_both is None or self._written_with_both[0] != pair.ids)
        ):
            guard = KeyUnchanged(keys.member_key(context.node), member.revision)
            result = await context.store.commit(
                [guard], [Put(keys.node_status_key(context.node, "quorum"), encode(status))]
            )
            if result.succeeded:
                self._written_with_both = (pair.ids, result.position.revision)

    def is_confirmed(self, pair: MemberPair) -> bool:
        """Return True if both etcd members are known to be in sync, and no membership change is pending.

        The evidence is a write by `write_barrier` that both members have committed and the local one has applied.
        """
        needed = self._written_with_both
        if needed is None or pair.voters != "both" or self._context.view.authority.pending_voters:
            return False
        return needed[0] == pair.ids and pair.revision >= needed[1]

    def has_applied_vote(self, pair: MemberPair) -> bool:
        """Return True if the peer reports that its etcd member has applied its promotion to voter."""
        status = self._context.view.quorum_status(pair.spec.node) if pair.spec is not None else None
        return status is not None and pair.other is not None and status.member == f"{pair.other.id:x}"


def _own_and_other(members: tuple[Member, ...], own_id: int) -> tuple[Member | None, Member | None]:
    voters = {m.id: m for m in members if not m.isLearner}
    own = voters.pop(own_id, None)
    if own is None or len(voters) > 1:
        return None, None
    return own, next(iter(voters.values()), None)
