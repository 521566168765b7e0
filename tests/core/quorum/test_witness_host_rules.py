"""Test what a witness host does with old lists, lost data and members that come and go (design §3)."""

from __future__ import annotations

import random

import pytest

from quorate.core.quorum.witness_host import (
    CreateMember,
    ListedMember,
    MemberDataLost,
    NoMember,
    RunMember,
    decide_witness_action,
    members_lost_in_rollback,
)

NOBODY = frozenset[int]()


def listed(number: int, *, started: bool = True, learner: bool = False) -> ListedMember:
    return ListedMember(number, started, learner)


def test_witness_host_waits_if_no_member_is_listed_for_it() -> None:
    assert decide_witness_action([], 0, NOBODY) == NoMember()


def test_witness_host_creates_a_new_member_only_once() -> None:
    fresh = listed(7, started=False, learner=True)
    assert decide_witness_action([fresh], 0, NOBODY) == CreateMember(7, previous=0)
    assert decide_witness_action([fresh], 7, frozenset({7})) == RunMember(7)
    assert decide_witness_action([fresh], 0, frozenset({7})) == MemberDataLost(7)


def test_witness_host_does_not_create_a_member_again_after_its_data_are_lost() -> None:
    """An empty member with an old name could vote twice in one term."""
    for voter in (listed(7), listed(7, learner=True), listed(7, started=False)):
        assert decide_witness_action([voter], 0, NOBODY) == MemberDataLost(7)


def test_witness_host_runs_its_member_even_if_an_old_list_does_not_name_it() -> None:
    """An outdated node that lists no witness must not keep the newest data away from a majority."""
    assert decide_witness_action([], 7, frozenset({7})) == RunMember(7)
    assert decide_witness_action([listed(5)], 7, frozenset({5, 7})) == RunMember(7)
    assert decide_witness_action([listed(5, started=False, learner=True)], 7, frozenset({5, 7})) == RunMember(7)


def test_witness_host_replaces_its_member_if_a_new_one_has_the_same_address() -> None:
    fresh = listed(9, started=False, learner=True)
    assert decide_witness_action([listed(7), fresh], 7, frozenset({7})) == CreateMember(9, previous=7)


def test_only_a_member_that_ran_and_was_not_made_here_shows_that_the_disk_is_older() -> None:
    members = [listed(5), listed(7), listed(9, started=False, learner=True)]
    assert members_lost_in_rollback(members, frozenset({5})) == {7}


@pytest.mark.parametrize("seed", range(200))
def test_witness_host_never_creates_the_same_member_twice(seed: int) -> None:
    """Members are added, promoted and removed. Lists have any age, and data are lost at any time."""
    chance = random.Random(seed)
    current, count, history = None, 0, [tuple[ListedMember, ...]()]
    kept, made, times = 0, set[int](), dict[int, int]()
    for _ in range(60):
        match chance.choice(["add", "promote", "remove", "lose", "act", "act", "act"]):
            case "add" if current is None:
                count += 1
                current = listed(count, started=False, learner=True)
            case "promote" if current is not None and current.started:
                current = listed(current.id)
            case "remove":
                current = None
            case "lose":
                kept = 0
            case "act":
                seen = chance.sample(history[-8:], min(2, len(history)))
                match decide_witness_action([m for shown in seen for m in shown], kept, frozenset(made)):
                    case CreateMember(id=number):
                        made.add(number)
                        times[number] = times.get(number, 0) + 1
                        kept = number
                        if current is not None and current.id == number:
                            current = listed(number, learner=True)
                    case RunMember(id=number):
                        assert number == kept
                    case NoMember() | MemberDataLost():
                        assert kept == 0
            case _:
                pass
        history.append(() if current is None else (current,))
    assert all(count == 1 for count in times.values())
