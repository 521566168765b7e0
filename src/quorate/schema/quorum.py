"""API requests and responses for quorum and votes."""

from __future__ import annotations

from typing import Annotated, Literal, get_args

from quorate.model.base import Value
from quorate.model.formats import one_of
from quorate.model.quorum.configuration import QuorumModel, QuorumStorageKind
from quorate.schema.objects import Freshness

QuorumAfterLoss = Literal["kept", "lost"]


class QuorumRequest(Value, frozen=True, kw_only=True):
    """The request to change the quorum settings. None leaves a setting unchanged."""

    model: Annotated[str, one_of(*get_args(QuorumModel))] | None = None
    """Who votes: the nodes (`node_majority`), the nodes and the quorum resource (`node_and_disk_majority`), only the
    quorum resource (`disk_only`), or two nodes with a `light_witness` or fence devices (`fenced_pair`) as tie-breaker.
    """
    directory: str | None = None
    """The absolute path of a shared directory to use as quorum storage. Name at most one storage or witness."""
    device: str | None = None
    """The absolute path of a shared block device to use as quorum storage."""
    witness: str | None = None
    """The address of a witness host that has joined, as `address:port`."""
    share: str | None = None
    """A directory on a network share, in which a light witness keeps its record."""
    s3: str | None = None
    """An S3 bucket, in which a light witness keeps its record: `s3://BUCKET/PREFIX?region=NAME&endpoint=URL`."""
    azure: str | None = None
    """An Azure container, in which a light witness keeps its record: `azure://CONTAINER/PREFIX?account=NAME`."""
    dynamic_votes: bool | None = None
    """True if the cluster adjusts the votes when nodes leave and return."""
    lower_priority_node: str | None = None
    """The name of the node with lower priority, or an empty string for none."""


class VoterView(Value, frozen=True, kw_only=True):
    """A node, shared storage or witness that has a quorum vote or is eligible for one."""

    name: str
    """The name of the node, or a fixed name for the quorum resource or the witness host."""
    kind: Literal["node", "storage", "witness"]
    """`storage` is the quorum resource on shared storage. `witness` is a witness host."""
    votes: bool
    """True if it has a vote now."""
    pending: bool = False
    """True while it is becoming a voter. Meanwhile, every majority must hold with and without its vote."""
    up: bool
    """True if it is an active member of the cluster now."""
    weight: int = 1
    """1 if it may have a vote. A node with weight 0 never votes."""
    quorum_if_lost: QuorumAfterLoss
    """Whether the cluster would keep or lose its quorum if this voter were lost now."""


class QuorumView(Value, frozen=True, kw_only=True):
    """The quorum model, the voters, and the losses that the cluster can survive."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    model: QuorumModel
    """Who votes: the nodes (`node_majority`), the nodes and the quorum resource (`node_and_disk_majority`), only the
    quorum resource (`disk_only`), or two nodes with a `light_witness` or fence devices (`fenced_pair`) as tie-breaker.
    """
    type: int
    """The model as the number that WSFC uses: 1 node majority, 2 with a witness, 3 with quorum storage."""
    kind: QuorumStorageKind = ""
    """The kind of quorum storage. `witness` is a witness host. `share`, `s3` and `azure` keep the record of a light
    witness. `fence_devices` belongs to a fenced pair. Empty if there is none."""
    path: str = ""
    """The path, address or URL of the quorum storage or witness. Empty if there is none."""
    holder: str = ""
    """The node that controls the quorum storage.

    With a light witness, it is the node that the witness's record names.
    """
    dynamic_votes: bool = True
    """True if the cluster adjusts the votes when nodes leave and return."""
    lower_priority_node: str = ""
    """The name of the node that loses its vote while the number of voters is even. Empty if none is chosen."""
    voters: tuple[VoterView, ...]
    """All nodes, also those without a vote, and the quorum resource or witness host."""
    needed: int
    """The number of voters that must be up for quorum."""
    further_losses: int
    """The number of voters, no matter which, that can still be lost without losing quorum."""
    forced: bool = False
    """True if quorum was forced, and a majority of the previous voters is not back yet (FixQuorum)."""
    prevented: bool = False
    """True if the responding node was started so that it never forms a cluster (PreventQuorum)."""
    settled: bool = True
    """False while a change of votes is in progress."""
    waiting: str = ""
    """What delays the change of votes. Empty if the votes are settled, or if nothing delays it."""
    sentences: tuple[str, ...] = ()
    """The same information about quorum as in the other fields, in plain sentences."""


class QuorumWhatIfResponse(Value, frozen=True, kw_only=True):
    """Whether the cluster would keep its quorum without certain voters."""

    without: tuple[str, ...]
    """The names of the voters that are assumed to be lost, as in the request."""
    answer: int
    """`quorum` as a number: 0 if it would be kept, and 1 if it would be lost."""
    quorum: QuorumAfterLoss
    """Whether the remaining voters would keep the quorum."""
