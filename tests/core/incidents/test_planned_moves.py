"""Test the records of planned moves: what belongs to one record, and how long groups were away."""

from __future__ import annotations

from collections.abc import Iterable

from in_memory.small_views import Cluster

from quorate.core.incidents.planned_moves import (
    MAX_GROUPS_PER_RECORD,
    MOVE_QUIET_PERIOD_S,
    MoveRecorder,
    describe_moves,
)
from quorate.model import keys
from quorate.model.history.planned_moves import MovedGroup, PlannedMoves
from quorate.model.resources.workload import GroupMoveRequest


class Watched:
    """A cluster whose groups run on node 1, and an observer that sees each change at the time that the test gives."""

    def __init__(self, *groups: str) -> None:
        self.cluster, self.recorder = Cluster(), MoveRecorder()
        for group in groups:
            self.cluster.group(group)
            self.cluster.resource(f"r-{group}", group)
            self.cluster.assigned(1, group)
            self.cluster.status(group)
        self.recorder.update(self.cluster.view, None, 0.0)

    def see(self, at_s: float, *changed: str) -> None:
        self.recorder.update(self.cluster.view, changed, at_s)

    def ask(self, group: str, to: int = 2) -> int:
        """Ask for a move, and return the revision of the request."""
        self.cluster.intent(group, persistent_state=True, move=GroupMoveRequest(id=f"move-{group}", to=to))
        self.see(9.0, keys.INTENT_GROUP + group)
        return self.cluster.revision

    def drain(self, node: int = 1) -> int:
        """Drain a node, and return the revision of the request."""
        self.cluster.node(node, paused=True, drain="d")
        self.see(9.0, f"{keys.INTENT_NODE}{node}")
        return self.cluster.revision

    def move(self, group: str, began_s: float, took_s: float) -> None:
        """Let the coordinator and the owners move the group."""
        self.cluster.carry_out(group)
        self.see(began_s, keys.ASSIGNMENT + group)
        self.cluster.status(group, states="offline", stopped=True)
        self.see(began_s + took_s / 2, keys.group_status_key(1, group))
        self.cluster.carry_out(group)
        self.see(began_s + took_s / 2, keys.ASSIGNMENT + group)
        self.cluster.status(group)
        owner = self.cluster.view.assignments[group].record.owner
        self.see(began_s + took_s, keys.group_status_key(owner, group))

    def ended(self, at_s: float) -> dict[int, PlannedMoves]:
        """Return the records that can be written at this time."""
        self.see(at_s)
        return self.recorder.ended


def lines(moves: PlannedMoves) -> list[tuple[str, int, int, str, int]]:
    return [(group.name, group.previous_owner, group.owner, group.outcome, group.duration_ms) for group in moves.groups]


def test_record_of_a_move_names_its_request_and_says_how_long_the_group_was_away() -> None:
    seen = Watched("web")
    request = seen.ask("web")
    seen.cluster.intent("web", persistent_state=True, move=GroupMoveRequest(id="move-web", to=2), clear_failures=1)
    seen.see(9.5, f"{keys.INTENT_GROUP}web")
    seen.move("web", 10.0, 2.5)
    assert seen.recorder.in_progress
    assert not seen.ended(12.6), "more groups could follow"
    made = seen.ended(12.5 + MOVE_QUIET_PERIOD_S)
    assert {revision: lines(moves) for revision, moves in made.items()} == {request: [("web", 1, 2, "online", 2500)]}
    assert describe_moves(seen.cluster.view, made[request]) == "group web moved from n1 to n2 in 2.5 s"
    assert not seen.recorder.in_progress


def test_drain_of_many_groups_makes_one_record_of_limited_size() -> None:
    names = [f"g{number:03}" for number in range(MAX_GROUPS_PER_RECORD + 5)]
    seen = Watched(*names)
    request = seen.drain()
    for number, group in enumerate(names):
        seen.move(group, 10.0 + number, 0.5 + number / 100)
    ((revision, moves),) = seen.ended(200.0).items()
    assert (revision, len(moves.groups), moves.more_groups) == (request, MAX_GROUPS_PER_RECORD, 5)
    assert moves.groups[0].name == names[-1], "the longest interruption comes first"
    sentence = describe_moves(seen.cluster.view, moves)
    assert sentence.startswith(f"{len(names)} groups moved from n1 to ")
    assert sentence.endswith("each within 1.5 s")


def test_group_that_a_drain_moves_later_is_added_to_the_same_record() -> None:
    seen = Watched("web", "mail")
    request = seen.drain()
    seen.move("web", 10.0, 1.0)
    first = seen.ended(20.0)[request]
    seen.cluster.put(f"{keys.PLANNED_MOVES}{request}", first)
    assert not seen.ended(21.0), "the record is in the database"
    seen.move("mail", 600.0, 2.0)
    assert [name for name, *_ in lines(seen.ended(700.0)[request])] == ["mail", "web"]


def test_moves_that_nobody_asked_for_and_offline_groups_are_not_recorded() -> None:
    seen = Watched("web", "mail")
    seen.cluster.group("web", preferred_owners=(2,), auto_failback_type=1)
    seen.move("web", 10.0, 1.0)
    assert seen.cluster.view.assignments["web"].record.cause == "failback"
    seen.cluster.intent("mail", persistent_state=False)
    seen.drain()
    seen.move("mail", 20.0, 1.0)
    assert not seen.recorder.in_progress
    assert not seen.ended(100.0)


def test_move_that_began_before_the_observer_is_left_to_others() -> None:
    seen = Watched("web")
    seen.ask("web")
    seen.cluster.carry_out("web")
    late = MoveRecorder()
    late.update(seen.cluster.view, None, 50.0)
    late.update(seen.cluster.view, [f"{keys.ASSIGNMENT}web"], 51.0)
    assert not late.in_progress


def test_sentence_about_moves_names_the_groups_that_are_not_online() -> None:
    def moved(name: str, outcome: str, owner: int) -> MovedGroup:
        return MovedGroup(id=name, name=name, previous_owner=1, owner=owner, outcome=outcome, duration_ms=900)

    def sentence(groups: Iterable[MovedGroup]) -> str:
        return describe_moves(Cluster().view, PlannedMoves(revision=1, groups=tuple(groups)))

    assert sentence([moved("a", "on_hold", 2), moved("b", "online", 2)]) == (
        "group b moved from n1 to n2 in 0.90 s; on hold: a"
    )
    assert sentence([moved("a", "online", 1)]) == "group a is online on n1 again after 0.90 s"
