"""Random clusters with a cloned group. The checkers count its instances, and all must run again in the end."""

from __future__ import annotations

import random

import pytest
from in_soak import first
from simulator.random_cluster import draw
from simulator.run import run

from quorate.model.base import replace

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]


@pytest.mark.parametrize("seed", first(1, (40, *range(40), *range(41, 60))))  # 40: a transaction is executed late
def test_group_never_has_more_instances_than_it_should(seed: int) -> None:
    options, chance = draw(seed), random.Random(f"copies {seed}")
    maximum = chance.choice((2, 2, 3, 64))
    times = sorted(chance.uniform(4.0, options.quiet_after_s) for _ in range(chance.choice((0, 2, 4))))
    changes = tuple((at_s, chance.choice((1, maximum))) for at_s in times)
    assert run(replace(options, copies=((0.0, maximum), *changes))).problem == ""
