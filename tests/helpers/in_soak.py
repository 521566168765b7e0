"""What differs between `./test` and the soak: how many parameters a long test gets, and the seed."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Final

import pytest

SEED_VARIABLE: Final = "QUORATE_TEST_SEED"
SEED: Final = int(os.environ.get(SEED_VARIABLE, "0"))
"""The seed for everything that tests draw at random. It is 0 in `./test`, and new in each run of the soak."""

variant: Final = pytest.mark.soak(part="variants")
"""Marks a test of some seconds whose subject has another test in `./test`. It must need no test before it.

The part `variants` of the soak runs all of them, with the timings that users get.
"""


def first(count: int, values: Sequence[object]) -> list[object]:
    """Mark every value after the first `count` for the soak."""
    rest = [pytest.param(value, marks=pytest.mark.soak) for value in values[count:]]
    return [*(pytest.param(value) for value in values[:count]), *rest]
