"""Timeouts of resources do not run while their host is frozen."""

from __future__ import annotations

from quorate.runtime.clock import set_frozen_time_source, unfrozen_time_s


def test_a_freeze_between_two_readings_is_not_running_time() -> None:
    frozen_s = 0.0

    def read_after_freeze() -> float:
        nonlocal frozen_s
        frozen_s = 30.0
        return 100.0

    set_frozen_time_source(lambda: frozen_s)
    try:
        assert unfrozen_time_s(read_after_freeze) == 70.0
    finally:
        set_frozen_time_source(lambda: 0.0)
