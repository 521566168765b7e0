"""Check that the clocks of the machines agree, and that NTP or another time service synchronizes them."""

from __future__ import annotations

from typing import Final

from quorate.core.validation.measurements import Measurements, build_check_result, join_names, machine_location
from quorate.model.problems import warning
from quorate.schema.validation import ValidationCheck

CLOCK_SKEW_WARNING_S: Final = 1.0
"""The maximum clock skew without a warning. The measurement can be off by some tenths of a second."""


def check_clocks(measured: Measurements) -> ValidationCheck:
    """Check clock skew and NTP synchronization. Leases do not need the wall clock, but certificates and tokens do."""
    problems = [
        warning("validation_clock_not_synchronised", where=machine_location(machine), machine=machine)
        for machine, facts in measured.machines.items()
        if not facts.clock_synchronised
    ]
    by_time = sorted(measured.clocks_s, key=lambda machine: measured.clocks_s[machine])
    if len(by_time) < 2:
        found = "the clock is synchronised" if not problems else "NTP has not synchronized the clock"
        return build_check_result("clocks", found, problems)
    difference_s = measured.clocks_s[by_time[-1]] - measured.clocks_s[by_time[0]]
    if difference_s > CLOCK_SKEW_WARNING_S:
        first, last, seconds = by_time[-1], by_time[0], f"{difference_s:.1f}"
        problems.append(warning("validation_clocks_differ", ahead=first, behind=last, seconds=seconds))
    found = f"the clocks of {join_names(by_time)} differ by at most {max(difference_s, 0.1):.1f} s"
    return build_check_result("clocks", found, problems)
