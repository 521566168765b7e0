"""The fake of a light witness in memory: one record, the access of each node to this record, and faults for tests.

No method of this module waits.
"""

from __future__ import annotations

from quorate.model.base import MutableState
from quorate.model.problems import Problem
from quorate.model.quorum.light_witness import LightWitnessRecord
from quorate.ports.light_witness import WitnessLost


class MemoryWitness(MutableState):
    """A light witness in memory, and the nodes that cannot reach it."""

    record: LightWitnessRecord | None = None
    cut_off: set[int] = set()
    lose_answers: set[int] = set()
    """The nodes whose next `swap` is executed, but which get no response to it."""

    def access_for(self, node: int) -> MemoryWitnessAccess:
        """Return the object with which this node reads and replaces the record."""
        return MemoryWitnessAccess(self, node)


class MemoryWitnessAccess:
    """Implements `LightWitness` for one node."""

    def __init__(self, witness: MemoryWitness, node: int) -> None:
        self._witness = witness
        self._node = node

    async def check(self) -> tuple[Problem, ...]:
        """Return no problems. Raises WitnessLost if the node cannot reach the witness."""
        self._answer()
        return ()

    async def read(self) -> LightWitnessRecord | None:
        """See `LightWitness.read`."""
        self._answer()
        return self._witness.record

    async def swap(self, expected: LightWitnessRecord | None, wanted: LightWitnessRecord) -> bool:
        """See `LightWitness.swap`."""
        self._answer()
        if self._witness.record != expected:
            return False
        self._witness.record = wanted
        if self._node in self._witness.lose_answers:
            self._witness.lose_answers.discard(self._node)
            raise WitnessLost("the response was lost")
        return True

    def _answer(self) -> None:
        if self._node in self._witness.cut_off:
            raise WitnessLost("the witness does not respond")
