"""The interface to a light witness, the tie-breaker of a two-node cluster.

A light witness is one record on a file share or object store, and runs no etcd member. `adapters.quorum_storage`
implements this interface. `core.quorum.light_witness` decides which node may write the record.
"""

from __future__ import annotations

from typing import Protocol

from quorate.model.problems import Problem
from quorate.model.quorum.light_witness import LightWitnessRecord


class WitnessLost(Exception):
    """Raised if the witness share or object store does not respond.

    The request may have been executed, or may be executed later. Read the record to find out.
    """


class LightWitness(Protocol):
    """Reads and updates the tie-breaker record that decides which of two nodes may run alone."""

    async def check(self) -> tuple[Problem, ...]:
        """Test the witness share or object store, and delete the test data. Return the problems found, if any."""
        ...

    async def read(self) -> LightWitnessRecord | None:
        """Return the witness record, or None if none was ever written. May raise WitnessLost.

        The result may come from a stale cache. That is safe, because `swap` fails if `expected` is outdated.
        """
        ...

    async def swap(self, expected: LightWitnessRecord | None, wanted: LightWitnessRecord) -> bool:
        """Compare-and-swap: atomically replace the record if it still equals `expected`.

        Return True if it was replaced. The generation of `wanted` must be higher than that of every earlier record. If
        WitnessLost is raised, it is unknown whether the record was replaced.
        """
        ...
