"""The protobuf messages of etcd's API, as Python classes.

Field names and numbers match etcd's `rpc.proto` and `kv.proto`. Messages and fields that Quorate does not use are
omitted.
"""

from __future__ import annotations

from typing import Annotated, Final, Literal

from quorate.adapters.etcd.protobuf import Message


class ResponseHeader(Message, frozen=True):
    """The header of every etcd response. `revision` is the store's current revision."""

    cluster_id: Annotated[int, 1] = 0
    member_id: Annotated[int, 2] = 0
    revision: Annotated[int, 3] = 0


class HeaderOnlyResponse(Message, frozen=True):
    """A response of which only the header is used."""

    header: Annotated[ResponseHeader, 1] = ResponseHeader()


class EmptyRequest(Message, frozen=True):
    """A request without content."""


# Keys: ranges, transactions


class StoredKey(Message, frozen=True):
    """An etcd key-value pair. For a deleted key, only `key` and `mod_revision` are set."""

    key: Annotated[bytes, 1] = b""
    value: Annotated[bytes, 5] = b""
    create_revision: Annotated[int, 2] = 0
    mod_revision: Annotated[int, 3] = 0


class RangeRequest(Message, frozen=True):
    """A request to read one key, or all keys in the range [`key`, `range_end`)."""

    key: Annotated[bytes, 1]
    range_end: Annotated[bytes, 2] = b""
    revision: Annotated[int, 4] = 0
    """The revision at which the range is read. 0 means now."""
    serializable: Annotated[bool, 7] = False
    """True for a serializable read: served locally, possibly stale, and without quorum."""
    limit: Annotated[int, 3] = 0
    """The maximum number of keys in the response; 0 means all."""
    sort_order: Annotated[int, 5] = 0
    sort_target: Annotated[int, 6] = 0


SORT_ASCENDING: Final = 1
SORT_DESCENDING: Final = 2
SORT_BY_MOD_REVISION: Final = 3


class RangeResponse(Message, frozen=True):
    """The keys of a range, by default sorted by name."""

    header: Annotated[ResponseHeader, 1] = ResponseHeader()
    kvs: Annotated[tuple[StoredKey, ...], 2] = ()
    count: Annotated[int, 4] = 0
    """The number of keys in the range, regardless of the limit."""


class PutRequest(Message, frozen=True):
    """A request to write one key."""

    key: Annotated[bytes, 1]
    value: Annotated[bytes, 2]


class DeleteRangeRequest(Message, frozen=True):
    """A request to delete one key."""

    key: Annotated[bytes, 1]


class Compare(Message, frozen=True):
    """One condition of an etcd transaction. `target` selects the attribute of the key that is compared."""

    key: Annotated[bytes, 3]
    target: Annotated[Literal["VERSION", "CREATE", "MOD", "VALUE"], 2]
    create_revision: Annotated[int | None, 5] = None
    mod_revision: Annotated[int | None, 6] = None
    value: Annotated[bytes | None, 7] = None


class RequestOp(Message, frozen=True):
    """One operation of an etcd transaction. Exactly one field is set."""

    request_range: Annotated[RangeRequest | None, 1] = None
    request_put: Annotated[PutRequest | None, 2] = None
    request_delete_range: Annotated[DeleteRangeRequest | None, 3] = None


class ResponseOp(Message, frozen=True):
    """The response to one operation of a transaction. It is empty for a write."""

    response_range: Annotated[RangeResponse | None, 1] = None


class TxnRequest(Message, frozen=True):
    """An etcd transaction: atomically run `success` if all comparisons hold, otherwise `failure`."""

    compare: Annotated[tuple[Compare, ...], 1] = ()
    success: Annotated[tuple[RequestOp, ...], 2] = ()
    failure: Annotated[tuple[RequestOp, ...], 3] = ()


class TxnResponse(Message, frozen=True):
    """The response to a transaction.

    `succeeded` is True if all compares held. `responses` are the results of the executed operations, in order.
    """

    header: Annotated[ResponseHeader, 1] = ResponseHeader()
    succeeded: Annotated[bool, 2] = False
    responses: Annotated[tuple[ResponseOp, ...], 3] = ()


class CompactionRequest(Message, frozen=True):
    """Compact the history before `revision`."""

    revision: Annotated[int, 1]


# Watches


class WatchCreateRequest(Message, frozen=True):
    """Watch a key range from `start_revision`. With `fragment`, etcd may split a large response."""

    key: Annotated[bytes, 1]
    range_end: Annotated[bytes, 2]
    start_revision: Annotated[int, 3]
    progress_notify: Annotated[bool, 4] = False
    fragment: Annotated[bool, 8] = False


class WatchRequest(Message, frozen=True):
    """The request that creates a watch. Quorate sends nothing else on its stream."""

    create_request: Annotated[WatchCreateRequest, 1]


class Event(Message, frozen=True):
    """An etcd watch event: a put or delete of one key."""

    kv: Annotated[StoredKey, 2]
    type: Annotated[Literal["PUT", "DELETE"], 1] = "PUT"


class WatchResponse(Message, frozen=True):
    """One message of an etcd watch stream. It reports events, progress, or the watch's creation or cancellation."""

    header: Annotated[ResponseHeader, 1] = ResponseHeader()
    created: Annotated[bool, 3] = False
    canceled: Annotated[bool, 4] = False
    compact_revision: Annotated[int, 5] = 0
    cancel_reason: Annotated[str, 6] = ""
    fragment: Annotated[bool, 7] = False
    events: Annotated[tuple[Event, ...], 11] = ()


# Members and maintenance


class StatusResponse(Message, frozen=True):
    """The status that one member of etcd reports about itself. `leader` is 0 if the member knows no leader."""

    header: Annotated[ResponseHeader, 1] = ResponseHeader()
    version: Annotated[str, 2] = ""
    dbSize: Annotated[int, 3] = 0  # noqa: N815 - etcd's name
    dbSizeInUse: Annotated[int, 9] = 0  # noqa: N815
    leader: Annotated[int, 4] = 0
    raftIndex: Annotated[int, 5] = 0  # noqa: N815
    raftTerm: Annotated[int, 6] = 0  # noqa: N815
    isLearner: Annotated[bool, 10] = False  # noqa: N815
    errors: Annotated[tuple[str, ...], 8] = ()


class Member(Message, frozen=True):
    """An etcd member. It has no name if it was added but never started."""

    id: Annotated[int, 1] = 0
    name: Annotated[str, 2] = ""
    peerURLs: Annotated[tuple[str, ...], 3] = ()  # noqa: N815
    clientURLs: Annotated[tuple[str, ...], 4] = ()  # noqa: N815
    isLearner: Annotated[bool, 5] = False  # noqa: N815


class MemberListResponse(Message, frozen=True):
    """All etcd members, both voters and learners."""

    header: Annotated[ResponseHeader, 1] = ResponseHeader()
    members: Annotated[tuple[Member, ...], 2] = ()


class MemberAddRequest(Message, frozen=True):
    """Add a voting member, or with `isLearner` a non-voting one."""

    peerURLs: Annotated[tuple[str, ...], 1]  # noqa: N815
    isLearner: Annotated[bool, 2] = False  # noqa: N815


class MemberAddResponse(Message, frozen=True):
    """The newly added member, and the list of all members."""

    header: Annotated[ResponseHeader, 1] = ResponseHeader()
    member: Annotated[Member, 2] = Member()
    members: Annotated[tuple[Member, ...], 3] = ()


class MemberIdRequest(Message, frozen=True):
    """Remove or promote the member with this ID."""

    id: Annotated[int, 1]


class MemberUpdateRequest(Message, frozen=True):
    """Update the peer URLs of a member."""

    id: Annotated[int, 1]
    peerURLs: Annotated[tuple[str, ...], 2]  # noqa: N815


class Alarm(Message, frozen=True):
    """An alarm that one member of etcd has raised."""

    memberID: Annotated[int, 1] = 0  # noqa: N815
    alarm: Annotated[Literal["NONE", "NOSPACE", "CORRUPT"], 2] = "NONE"


class AlarmRequest(Message, frozen=True):
    """List all etcd alarms, or disarm one."""

    action: Annotated[Literal["GET", "ACTIVATE", "DEACTIVATE"], 1]
    memberID: Annotated[int, 2] = 0  # noqa: N815
    alarm: Annotated[Literal["NONE", "NOSPACE", "CORRUPT"], 3] = "NONE"


class AlarmResponse(Message, frozen=True):
    """The active etcd alarms."""

    header: Annotated[ResponseHeader, 1] = ResponseHeader()
    alarms: Annotated[tuple[Alarm, ...], 2] = ()
