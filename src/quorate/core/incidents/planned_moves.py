"""Track requested moves of groups, and measure the downtime of each group.

One record covers all moves of one request, such as a node drain. A request is identified by its etcd revision.

Only the coordinator (the cluster's leader) stores the records. Every node tracks the moves, so that no record is lost
if the coordinator changes.
"""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet
from typing import Final

from quorate.core.incidents.recorder import changed_groups
from quorate.core.incidents.timeline import AffectedGroup
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import MutableState
from quorate.model.history.planned_moves import MovedGroup, PlannedMoves
from quorate.model.resources.workload import Assignment, should_group_be_online
from quorate.model.text.formatting import format_duration_ms, humanize_identifier

MOVE_QUIET_PERIOD_S: Final = 2.0
"""A request's moves are complete when no group has moved for this many seconds. A drain moves some groups later."""
MAX_MOVE_TRACKING_S: Final = 1800.0
MAX_GROUPS_PER_RECORD: Final = 100
MAX_UNWRITTEN_MOVE_RECORDS: Final = 50


class _Request(MutableState):
    marker: str
    revision: int


class _OpenMoves(MutableState):
    began_s: float
    last_s: float
    groups: dict[str, AffectedGroup] = {}

    def is_over(self, now_s: float) -> bool:
        """Return True if all groups have finished moving, or if tracking has timed out."""
        settled = all(group.done for group in self.groups.values())
        return (settled and now_s >= self.last_s + MOVE_QUIET_PERIOD_S) or now_s >= self.began_s + MAX_MOVE_TRACKING_S


class MoveRecorder:
    """Tracks planned group moves from changes in the cached cluster state.

    Call `update` after each change, and persist the records that appear in `ended`.
    """

    def __init__(self) -> None:
        self.ended: dict[int, PlannedMoves] = {}
        """Moves that have finished but are not in the store yet, by the revision of their change."""
        self._open: dict[int, _OpenMoves] = {}
        self._requests: dict[str, _Request] = {}
        """The current move requests, by the store key of the desired-state record that contains them."""
        self._leaving: dict[str, int] = {}
        """The groups that are leaving their nodes, each with the number of its assignment."""

    @property
    def in_progress(self) -> bool:
        """True if groups are moving, so that `update` must be called again even if nothing changes."""
        return bool(self._open)

    def update(self, view: ClusterView, changed: Iterable[str] | None, now_s: float) -> None:
        """Update the tracked moves after the store keys in `changed` were modified (None: all keys)."""
        kept = (
            [
                *(keys.INTENT_GROUP + group for group in view.intents),
                *(f"{keys.INTENT_NODE}{node}" for node in view.node_intents),
                *(keys.ASSIGNMENT + group for group in view.assignments),
            ]
            if changed is None
            else list(changed)
        )
        for key in kept:
            if key.startswith((keys.INTENT_GROUP, keys.INTENT_NODE)):
                self._track_request(view, key)
        for key in kept:
            if key.startswith(keys.ASSIGNMENT):
                self._check_assignment(view, key.removeprefix(keys.ASSIGNMENT), now_s, is_new=changed is not None)
        touched = changed_groups(kept)
        for revision, moves in list(self._open.items()):
            self._advance(view, revision, moves, now_s, touched if kept else moves.groups.keys())
        for revision, made in list(self.ended.items()):
            known = view.planned_moves.get(revision)
            if known is not None and known.record.total >= made.total:
                del self.ended[revision]

    def _advance(
        self, view: ClusterView, revision: int, moves: _OpenMoves, now_s: float, touched: AbstractSet[str]
    ) -> None:
        for name in touched & moves.groups.keys():
            if not (group := moves.groups[name]).done:
                group.update(view, now_s)
                moves.last_s = now_s
        if moves.is_over(now_s):
            del self._open[revision]
            self.ended[revision] = _record(view, revision, moves, now_s)
            while len(self.ended) > MAX_UNWRITTEN_MOVE_RECORDS:
                del self.ended[next(iter(self.ended))]

    def _track_request(self, view: ClusterView, key: str) -> None:
        marker, revision = "", 0
        if key.startswith(keys.INTENT_GROUP):
            group_intent = view.intents.get(key.removeprefix(keys.INTENT_GROUP))
            if group_intent is not None and group_intent.record.move is not None:
                marker, revision = group_intent.record.move.id, group_intent.revision
        elif (intent := view.node_intents.get(int(key.removeprefix(keys.INTENT_NODE)))) is not None:
            record = intent.record
            eviction = record.eviction.id if record.eviction is not None else ""
            stop = "stop" if record.stopping else ""
            marker = " ".join(filter(None, (record.drain, stop, eviction, record.failback_after_drain)))
            revision = intent.revision
        known = self._requests.get(key)
        if not marker:
            self._requests.pop(key, None)
        elif known is None or known.marker != marker:
            self._requests[key] = _Request(marker, revision)

    def _check_assignment(self, view: ClusterView, group: str, now_s: float, *, is_new: bool) -> None:
        """Start tracking the group if a requested move of it has begun.

        `is_new` is True for a live update. Moves found in a full cache reload are ignored: their start time is unknown.
        """
        known = view.assignments.get(group)
        if known is None or not known.record.is_moving:
            self._leaving.pop(group, None)
            return
        if known.record.phase == "choose":
            return  # the group has left its node, and its replicas are reporting their positions
        now = known.record
        if self._leaving.get(group) == now.number:
            return
        self._leaving[group] = now.number
        request = self._requests.get(_move_request_key(now))
        if request is None or not is_new or group not in view.groups or not should_group_be_online(view.intent(group)):
            return
        moves = self._open.setdefault(request.revision, _OpenMoves(now_s, now_s))
        name = view.groups[group].record.name
        moves.groups[group] = AffectedGroup(group, name, now.owner, now.owner, now_s, number=0)


def _move_request_key(now: Assignment) -> str:
    match now.cause:
        case "moved":
            return keys.INTENT_GROUP + now.group
        case "drained":
            return f"{keys.INTENT_NODE}{now.owner}"
        case "failback" if any(reason.code == "drain_over" for reason in now.reasons):
            return f"{keys.INTENT_NODE}{now.to}"
        case _:
            return ""


def _record(view: ClusterView, revision: int, moves: _OpenMoves, now_s: float) -> PlannedMoves:
    """Build the record of `moves`, including any moves already stored for the same request."""
    known = view.planned_moves.get(revision)
    earlier = known.record if known is not None else PlannedMoves(revision=revision, groups=())
    groups = [group for group in earlier.groups if group.id not in moves.groups]
    groups += [_moved_group(group, now_s) for group in moves.groups.values()]
    groups.sort(key=lambda group: (group.outcome == "online", -group.duration_ms, group.name))
    surplus = max(0, len(groups) - MAX_GROUPS_PER_RECORD)
    return PlannedMoves(
        revision=revision, groups=tuple(groups[:MAX_GROUPS_PER_RECORD]), more_groups=earlier.more_groups + surplus
    )


def _moved_group(group: AffectedGroup, now_s: float) -> MovedGroup:
    began_s = group.stop_ordered_s if group.stop_ordered_s is not None else now_s
    ended_s = group.done_s if group.done_s is not None else now_s
    return MovedGroup(
        id=group.group,
        name=group.name,
        previous_owner=group.previous,
        owner=group.owner,
        outcome=group.outcome,
        why=group.why,
        duration_ms=max(0, round(1000 * (ended_s - began_s))),
    )


def describe_moves(view: ClusterView, moves: PlannedMoves) -> str:
    """Summarize planned moves in one line: where the groups went, how long that took, and which are not online."""
    online = [group for group in moves.groups if group.outcome == "online"]
    description = [_online_groups(view, online, moves.more_groups)] if online else []
    for outcome in dict.fromkeys(group.outcome for group in moves.groups if group.outcome != "online"):
        names = ", ".join(group.name for group in moves.groups if group.outcome == outcome)
        description.append(f"{humanize_identifier(outcome)}: {names}")
    return "; ".join(description)


def _online_groups(view: ClusterView, groups: list[MovedGroup], more: int) -> str:
    previous, owners = (
        ", ".join(node_name(view, node) for node in sorted(nodes))
        for nodes in ({group.previous_owner for group in groups}, {group.owner for group in groups})
    )
    longest = format_duration_ms(max(group.duration_ms for group in groups))
    if len(groups) + more > 1:
        return f"{len(groups) + more} groups moved from {previous} to {owners}, each within {longest}"
    if previous == owners:
        return f"group {groups[0].name} is online on {owners} again after {longest}"
    return f"group {groups[0].name} moved from {previous} to {owners} in {longest}"
