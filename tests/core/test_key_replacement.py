"""Test that nodes always understand each other while shared keys are replaced."""

from __future__ import annotations

import pytest
from hypothesis import given, strategies

from quorate.core.housekeeping.key_rotation import next_rotation_state, nodes_with_new_keys
from quorate.model.security.shared_keys import KEY_ROTATION_STEPS, KeyRotation, KeyRotationProgress, next_rotation

UP = (1, 2, 3)


def run(change: KeyRotation, reached: dict[int, KeyRotationProgress], up: tuple[int, ...]) -> list[KeyRotation]:
    """Return every state until the end. Each node takes its step when it is its turn."""
    seen = [change]
    while (following := next_rotation_state(seen[-1], reached, up)) is not None:
        seen.append(following)
        if following.node_in_turn is not None:
            reached[following.node_in_turn] = KeyRotationProgress(number=following.number, step=following.step)
    return seen


def test_nodes_take_each_step_of_a_key_replacement_one_after_the_other() -> None:
    states = run(KeyRotation(number=2), {}, UP)
    turns = [(state.step, state.node_in_turn) for state in states if state.node_in_turn is not None]
    assert turns == [(step, node) for step in ("accept", "send", "refuse") for node in UP]
    assert states[-1] == KeyRotation(number=2, step="done")


def test_new_keys_are_not_used_before_every_node_that_is_up_accepts_them() -> None:
    reached = {1: KeyRotationProgress(number=2, step="accept"), 2: KeyRotationProgress(number=2, step="accept")}
    following = next_rotation_state(KeyRotation(number=2, node_in_turn=2), reached, UP)
    assert following == KeyRotation(number=2, node_in_turn=3)


def test_key_replacement_does_not_wait_for_a_node_that_is_down() -> None:
    assert run(KeyRotation(number=2), {}, (1, 3))[-1].step == "done"


def test_new_keys_are_given_up_if_the_only_node_that_has_them_is_lost() -> None:
    assert next_rotation_state(KeyRotation(number=2, node_in_turn=1), {}, (2, 3)) == KeyRotation(
        number=3, node_in_turn=2
    )


def test_new_keys_are_kept_if_their_maker_is_lost_but_another_node_has_them() -> None:
    reached = {node: KeyRotationProgress(number=2, step="accept") for node in (1, 2)}
    assert nodes_with_new_keys(KeyRotation(number=2), reached, (2, 3)) == (2,)
    assert next_rotation_state(KeyRotation(number=2, node_in_turn=1), reached, (2, 3)) == KeyRotation(
        number=2, node_in_turn=3
    )


def test_new_key_replacement_can_start_before_the_previous_one_has_finished() -> None:
    begun = next_rotation(KeyRotation(number=4, step="send", node_in_turn=2))
    assert begun == KeyRotation(number=5)
    reached = dict.fromkeys(UP, KeyRotationProgress(number=4, step="send"))
    assert run(begun, reached, UP)[-1] == KeyRotation(number=5, step="done")


@given(strategies.lists(strategies.sets(strategies.integers(1, 4), min_size=1), min_size=1, max_size=20))
def test_key_replacement_continues_only_when_all_nodes_that_are_up_took_the_step(days: list[set[int]]) -> None:
    """Nodes come and go during the replacement."""
    reached: dict[int, KeyRotationProgress] = {}
    change = KeyRotation(number=2)
    for up in days:
        following = next_rotation_state(change, reached, up)
        if following is None:
            continue
        if following.step != change.step:
            assert KEY_ROTATION_STEPS.index(following.step) == KEY_ROTATION_STEPS.index(change.step) + 1
            assert all(reached[node].has_completed(change) for node in up)
        change = following
        if change.node_in_turn is not None:
            reached[change.node_in_turn] = KeyRotationProgress(number=change.number, step=change.step)
    assert run(change, reached, UP)[-1].step == "done"


@pytest.mark.parametrize(("number", "step", "taken"), [(2, "accept", False), (2, "send", True), (3, "accept", True)])
def test_later_key_replacement_counts_for_every_step_of_a_previous_one(number: int, step: str, taken: bool) -> None:
    status = KeyRotationProgress(number=number, step=step)
    assert status.has_completed(KeyRotation(number=2, step="send")) is taken
