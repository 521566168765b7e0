"""The port for a light witness: a two-node tie-breaker record with read and compare-and-swap.

Its adapters are in `adapters.quorum_storage`, and its in-memory fake is in `light_witness_memory`.
`core.quorum.light_witness` decides which node may write which record.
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
    """Access to the record, on a share or object store, that decides which of two nodes may run alone."""

    async def check(self) -> tuple[Problem, ...]:
        """Test the share or object store, leaving nothing behind. Return the problems; none if it is usable."""
        ...

    async def read(self) -> LightWitnessRecord | None:
        """Return the witness record, or None if none was ever written. Raises WitnessLost.

        The share or object store may return a stale record from its cache. A `swap` based on it then changes nothing.
        """
        ...

    async def swap(self, expected: LightWitnessRecord | None, wanted: LightWitnessRecord) -> bool:
        """Compare-and-swap: atomically replace the record if it still equals `expected`.

        Return True if it was replaced. The generation of `wanted` must be higher than that of every earlier record. If
        WitnessLost is raised, it is unknown whether the record was replaced.
        """
        ...
