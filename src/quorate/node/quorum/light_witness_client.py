"""Read and compare-and-swap the record on a light witness: a tie-breaker file or object.

The record says which of the two nodes may continue alone. `core.quorum.light_witness` decides what to write.
"""

from __future__ import annotations

import secrets
from typing import Final

from quorate.core.quorum.light_witness import WITNESS_RECORD_LOST_MESSAGE, WITNESS_ROLLBACK_MESSAGE
from quorate.model.quorum.light_witness import (
    WITNESS_ALLOWS_EITHER_NODE,
    WITNESS_ALLOWS_NO_NODE,
    LightWitnessRecord,
    next_witness_record,
)
from quorate.model.quorum.light_witness_address import LightWitnessKind
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.quorum.light_witness_config import open_witness
from quorate.node.quorum.light_witness_state import LightWitnessStateFile
from quorate.ports.light_witness import LightWitness, WitnessLost

WITNESS_REQUEST_TIMEOUT_S: Final = 5.0


class LightWitnessClient:
    """Reads and updates the tie-breaker file or object that says which of two nodes may continue alone."""

    def __init__(self, context: NodeContext) -> None:
        self.record: LightWitnessRecord | None = None
        self.reached = False
        self.problem = ""
        """Why this node cannot reach the light witness."""
        self.in_doubt = True
        """True if the light witness may still execute an old swap request, from this daemon or a previous one."""
        self.won_record: LightWitnessRecord | None = None
        """The record with which this node won the right to continue alone. None until the witness has confirmed it."""
        self._context = context
        self._witness: LightWitness | None = None
        self._state_file: LightWitnessStateFile | None = None
        self._location = ("", "")

    @property
    def state_file(self) -> LightWitnessStateFile:
        """This node's persistent state for the light witness. Available only after `open`."""
        assert self._state_file is not None
        return self._state_file

    def close(self) -> None:
        """Forget the tie-breaker witness and its cached record, because the cluster no longer uses that witness."""
        self._witness, self._state_file, self._location = None, None, ("", "")
        self.record, self.won_record, self.reached, self.problem, self.in_doubt = None, None, False, "", True

    async def open(self, kind: LightWitnessKind, path: str) -> None:
        """Use the light witness at the given path from now on. May raise Refused, CorruptData, OSError."""
        if self._witness is None or (kind, path) != self._location:
            self.close()
            self._state_file = LightWitnessStateFile(self._context.file_paths.light_state)
            await self._state_file.select_witness(kind, path)
            cluster = self._context.identity.cluster_id
            self._witness = await open_witness(self._context.file_paths, kind, path, cluster, WITNESS_REQUEST_TIMEOUT_S)
            self._location = (kind, path)

    async def read(self) -> None:
        """Read the two-node tie-breaker's record from the witness into `self.record`.

        Raises OSError if the record's generation number cannot be saved on the local disk.
        """
        assert self._witness is not None
        try:
            self.record = await self._witness.read()
        except WitnessLost as lost:
            self.reached, self.problem = False, f"the light witness does not respond: {lost}"
            return
        foreign = self.record is not None and self.record.cluster != self._context.identity.cluster_id
        self.reached, self.problem = (
            not foreign,
            "the record of the light witness belongs to another cluster" if foreign else "",
        )
        if self.record is not None and not foreign:
            await self.state_file.record_generation(self.record.generation)
            if self.record.holder == WITNESS_ALLOWS_EITHER_NODE:
                await self.state_file.record_swap(alone=False)

    async def swap(self, holder: int, *, alone: bool) -> None:
        """Compare-and-swap the tie-breaker record, to set `holder` as the node that may continue alone.

        `alone` marks a claim to win the tie-break; if the claim succeeds, `won_record` is set. Raises WitnessLost if
        the witness does not respond. The outcome is then unknown, and `in_doubt` is True.
        """
        assert self._witness is not None
        node, previous, doubted = self._context.node, self.record, self.in_doubt
        claim, cluster = f"{node}-{secrets.token_hex(8)}", self._context.identity.cluster_id
        wanted = next_witness_record(previous, self.state_file.state.seen, cluster=cluster, holder=holder, claim=claim)
        self.won_record, self.in_doubt = None, True
        if holder == node:
            await self.state_file.record_swap(alone=True)
        done = await self._witness.swap(previous, wanted)
        log.info(
            "light witness",
            detail=f"write record {wanted.generation} for {_describe_holder(holder)}: {'done' if done else 'refused'}",
        )
        self.in_doubt = doubted and not done
        if done:
            await self.state_file.record_generation(wanted.generation)
            await self.state_file.record_swap(alone=holder == node)
            self.record, self.won_record = wanted, wanted if alone else None

    def record_problem(self) -> str:
        """Return a message if the light witness's record was deleted or restored from a backup, else ""."""
        if not self.reached or self._state_file is None:
            return ""
        if self.record is None:
            return WITNESS_RECORD_LOST_MESSAGE if self.state_file.state.seen else ""
        return WITNESS_ROLLBACK_MESSAGE if self.record.generation < self.state_file.state.seen else ""

    def is_held_by_peer(self) -> bool:
        """Return True if the witness's record names the other node as the winner of the two-node tie-break."""
        return (
            self.reached
            and self.record is not None
            and self.record.holder not in {WITNESS_ALLOWS_EITHER_NODE, WITNESS_ALLOWS_NO_NODE, self._context.node}
        )

    def why_not_closed(self) -> str:
        """Return "" if the witness record lets no node continue alone. Otherwise return the obstacle.

        Some etcd membership changes must wait until this method returns "".
        """
        if not self.reached:
            return "the light witness does not respond, and its record may still be open"
        if self.record is None:
            return "the record of the light witness is missing" if self.state_file.state.seen else ""
        return (
            "" if self.record.holder == WITNESS_ALLOWS_NO_NODE else "the record of the light witness is not closed yet"
        )


def _describe_holder(holder: int) -> str:
    return {WITNESS_ALLOWS_EITHER_NODE: "both nodes", WITNESS_ALLOWS_NO_NODE: "no node (closed)"}.get(
        holder, f"node {holder}"
    )
