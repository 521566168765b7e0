"""The port for the record of a light witness: one small value with read and compare-and-swap.

Its adapters are in `adapters.quorum_storage`, and its in-memory fake is in `light_witness_memory`.
`core.quorum.light_witness` decides which node may write which record.
"""

from __future__ import annotations

from typing import Protocol

from quorate.model.problems import Problem
from quorate.model.quorum.light_witness import LightRecord


class WitnessLost(Exception):
    """Raised if the light witness does not respond.

    The request may have been executed, or may be executed later. Read the record to find out.
    """


class LightWitness(Protocol):
    """Gives one node access to the record of a light witness."""

    async def check(self) -> tuple[Problem, ...]:
        """Return all reasons why this location cannot be used for a light witness.

        The check leaves no files or objects behind.
        """
        ...

    async def read(self) -> LightRecord | None:
        """Return the record of the light witness, or None if no record was ever written.

        Raises WitnessLost. The record may be stale if the share or object store caches it. If `swap` expects a stale
        record, it changes nothing.
        """
        ...

    async def swap(self, expected: LightRecord | None, wanted: LightRecord) -> bool:
        """Compare-and-swap: atomically replace the record if it still equals `expected`.

        Return True if it was replaced. The generation of `wanted` must be higher than that of every earlier record. If
        WitnessLost is raised, it is unknown whether the record was replaced.
        """
        ...
