"""Choose how often each event happens in one run of the simulated database."""

from __future__ import annotations

import random
from itertools import accumulate

WEIGHTS = {
    "step": 40.0,
    "stream": 15.0,
    "deliver": 15.0,
    "write": 12.0,
    "order": 15.0,
    "coordinate": 10.0,
    "lose": 3.0,
    "accept": 0.7,
    "move": 0.7,
    "power off": 0.9,
    "power on": 3.0,
    "crash": 0.7,
    "restart": 0.5,
    "cut": 0.8,
    "heal": 1.5,
    "late": 2.0,
    "old disk": 0.5,
    "hang": 0.5,
    "wake": 1.5,
}
"""How often each event happens. Every run multiplies each weight by a factor of its own, so that some runs consist
mostly of events that are rare in others."""

FAULTS = ("lose", "accept", "move", "power off", "crash", "restart", "cut", "old disk", "hang")
FEW_FAULTS = 0.4
"""The share of the runs that have only two or three kinds of faults, but have these often.

Some rules matter only if the same faults happen several times within a few events. Other faults would end such a
history before it is complete.
"""


def cumulative_weights(chance: random.Random) -> list[float]:
    """Return the weights of one run in the order of WEIGHTS, each added to those before it."""
    weights = {event: weight * chance.choice([0.1, 0.4, 1, 1, 3]) for event, weight in WEIGHTS.items()}
    if chance.random() < FEW_FAULTS:
        chosen = chance.sample(FAULTS, chance.choice([2, 3]))
        weights |= {fault: chance.choice([2.0, 6.0, 15.0]) if fault in chosen else 0.0 for fault in FAULTS}
    return list(accumulate(weights.values()))
