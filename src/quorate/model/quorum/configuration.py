"""The quorum configuration, and the nodes' reports about quorum storage (design §3).

Quorum storage is a shared disk, directory or object store that breaks ties. `core.quorum.votes` decides how votes
change, and `core.quorum.storage_claims` decides which node controls the storage.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

QuorumModel = Literal["node_majority", "node_and_disk_majority", "disk_only", "light_witness", "fenced_pair"]
"""The quorum models. With `light_witness`, two nodes vote, and the witness record says which may continue alone. With
`fenced_pair`, the node that has fenced the other one continues."""
QuorumStorageKind = Literal["", "directory", "block_device", "witness", "share", "s3", "azure", "fence_devices"]
"""The kinds of quorum storage. `witness` is a witness host, which always runs the member of the quorum resource.
`share`, `s3` and `azure` contain the record of a light witness. `fence_devices` is set while a node may act as one of a
fenced pair."""

LIGHT_WITNESS_STORAGE_KINDS: Final = frozenset[QuorumStorageKind]({"share", "s3", "azure"})
TIE_BREAKER_KINDS: Final = LIGHT_WITNESS_STORAGE_KINDS | frozenset[QuorumStorageKind]({"fence_devices"})
TIE_BREAKER_MODELS: Final = frozenset[QuorumModel]({"light_witness", "fenced_pair"})
"""The models in which two nodes vote, and one of them can continue alone."""
MODELS_WITH_QUORUM_RESOURCE: Final = frozenset[QuorumModel]({"node_and_disk_majority", "disk_only"})
"""The models in which the quorum resource has an etcd member."""

QUORUM_RESOURCE_VOTER_ID: Final = 0
"""The number of the quorum resource among the voters. Nodes have the numbers from 1."""

QUORUM_MEMBER_NAME: Final = "quorum"
"""Name of the quorum resource's etcd member."""


class QuorumSpec(Value, frozen=True, kw_only=True):
    """The quorum configuration, which determines which partition of the cluster may continue.

    An administrator sets `model`, `kind` and `path`. The cluster updates fields such as `votes` as it applies a change.
    """

    model: QuorumModel = "node_majority"
    kind: QuorumStorageKind = ""
    path: str = ""
    """The path of the quorum storage or of the light witness's record, the same for every node. For a witness host,
    `address:port`."""
    profile: str = "default"
    """The cluster's profile when the storage was configured. Claims keep these timings: two nodes with different
    ones could both run the member, and they cannot consult the store."""
    votes: int = 0
    """The number of votes of the quorum resource."""
    vote_pending: bool = False
    """True while it is unknown if the quorum resource votes already. During this time, every majority must be valid
    with and without this vote (rule 4)."""
    member: str = ""
    """Hex ID of the quorum resource's etcd member, which is also the name of its data directory. Empty if there is
    none."""
    dynamic_votes: bool = True
    """If true, lost nodes lose their votes when that lets the cluster survive more failures."""
    lower_priority_node: int = 0
    """The node that gets no vote if the number of voters is even and there is no quorum resource. 0 means no such
    node."""


class QuorumStorageStatus(Value, frozen=True, kw_only=True):
    """One node's status report about the tiebreaker storage: a quorum disk, file share or object store."""

    incarnation: str
    controls_storage: bool = False
    runs: bool = False
    """True if the quorum resource's member runs on this node."""
    lacks_data: bool = False
    """True if this node controls the storage, but the member's data directory is missing there."""
    reached: bool = True
    """True if this node can reach the storage."""
    seen_holder: int = 0
    """The node whose claim this node finds on the storage, or 0 if there is no claim. For a light witness: the `holder`
    of the record, see `model.quorum.light_witness`."""
    record_opened: bool = False
    """For a light witness: true if the record exists and is not closed."""
    member: str = ""
    """For a light witness: the id of this node's own member, in hexadecimal. The id is set after the member has applied
    its vote."""
    stopped_using_witness: bool = False
    """True if this node has durably recorded that the tie-breaker was removed, and now ignores it."""
    ticket: str = ""
    peer_ticket: str = ""
    """For a fenced pair: this node's ticket, and the peer's ticket to which it is bound. Empty if there is none."""
    may_continue: bool = False
    """For a fenced pair: true if this node has a paired ticket or the survivor record."""
    code: str = ""
    problem: str = ""
    """The reason why this node does not control the storage, if it should."""


class ForcedQuorum(Value, frozen=True, kw_only=True):
    """The record that an administrator forced quorum, using the etcd data of one node."""

    at: str
    author: str
    node: int
    without: tuple[int, ...]
    """The voters that were declared lost. They include `QUORUM_RESOURCE_VOTER_ID` if the quorum resource was lost."""
    had_vote: bool = True
    """False if `node` had given up its vote. Any single lost node may then still have a majority."""
