"""API requests and responses for quorum and votes."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.schema.objects import Freshness

QuorumAfterLoss = Literal["kept", "lost"]


class QuorumRequest(Value, frozen=True, kw_only=True):
    """The request to change the quorum settings. None leaves a setting unchanged."""

    model: str | None = None
    directory: str | None = None
    device: str | None = None
    witness: str | None = None
    """The address of a witness host that has joined, as `address:port`."""
    share: str | None = None
    """A directory on a network share, in which a light witness keeps its record."""
    s3: str | None = None
    """An S3 bucket, in which a light witness keeps its record: `s3://BUCKET/PREFIX?region=NAME&endpoint=URL`."""
    azure: str | None = None
    """An Azure container, in which a light witness keeps its record: `azure://CONTAINER/PREFIX?account=NAME`."""
    dynamic_votes: bool | None = None
    lower_priority_node: str | None = None
    """The name of the node with lower priority, or an empty string for none."""


class VoterView(Value, frozen=True, kw_only=True):
    """A node, shared storage or witness that has a quorum vote or is eligible for one."""

    name: str
    kind: str
    """The kind of the voter: `node`, `storage` or `witness`."""
    votes: bool
    pending: bool = False
    up: bool
    weight: int = 1
    quorum_if_lost: QuorumAfterLoss
    """Whether the cluster would keep or lose its quorum if this voter were lost now."""


class QuorumView(Value, frozen=True, kw_only=True):
    """The quorum model, the voters, and the losses that the cluster can survive."""

    as_of: Freshness
    model: str
    type: int
    kind: str = ""
    path: str = ""
    holder: str = ""
    """The node that controls the quorum storage.

    With a light witness, it is the node that the witness's record names.
    """
    dynamic_votes: bool = True
    lower_priority_node: str = ""
    voters: tuple[VoterView, ...]
    needed: int
    further_losses: int
    forced: bool = False
    """True if quorum was forced, and a majority of the previous voters is not back yet (FixQuorum)."""
    prevented: bool = False
    """True if the responding node was started so that it never forms a cluster (PreventQuorum)."""
    settled: bool = True
    """False while a change of votes is in progress."""
    waiting: str = ""
    sentences: tuple[str, ...] = ()
    """The same information about quorum as in the other fields, in plain sentences."""


class QuorumWhatIfResponse(Value, frozen=True, kw_only=True):
    """Whether the cluster would keep its quorum without certain voters.

    `answer` is 0 if the cluster would keep its quorum, and 1 if not.
    """

    without: tuple[str, ...]
    answer: int
    quorum: QuorumAfterLoss
