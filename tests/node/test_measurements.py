"""What a node measures for its metrics."""

from __future__ import annotations

from quorate.telemetry import ROLLING_MINIMUM_WINDOW_S, RollingMinimum


def test_lowest_value_is_remembered_for_at_least_a_minute_and_at_most_two() -> None:
    lowest = RollingMinimum()
    assert lowest.value is None
    for now_s, value, expected in (
        (0.0, 5, 5),
        (ROLLING_MINIMUM_WINDOW_S - 1, 2, 2),
        (2 * ROLLING_MINIMUM_WINDOW_S - 2, 7, 2),
        (3 * ROLLING_MINIMUM_WINDOW_S, 8, 7),
        (4 * ROLLING_MINIMUM_WINDOW_S, 9, 8),
    ):
        lowest.observe(value, now_s)
        assert lowest.value == expected, now_s
