"""Ask a resource type if this node has what a new resource needs (decision 0184).

The code of the type runs in a process of its own, because it can be code of others, and can wait for a disk or a server
that does not answer.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.model.base import Damaged, decode, encode
from quorate.model.resources.node_check import PATIENT_LIMIT_S, NodeAnswer, NodeQuestion
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.own_programs import python_module
from quorate.runtime.process_setup import quorate_environment

LIMIT_S: Final = 2.0
"""Seconds until a process that does not answer is killed. Nobody waits longer for its answer."""
MOST_PROCESSES: Final = 4


class NodeChecks:
    """Answers questions about this node, a few at a time."""

    def __init__(self, limit_s: float = LIMIT_S) -> None:
        self._limit_s = limit_s
        self._slots = asyncio.Semaphore(MOST_PROCESSES)

    async def answer(self, question: NodeQuestion) -> NodeAnswer | None:
        """Return the answer of the resource type, or None if it does not answer in time."""
        words = python_module("quorate.resource_host.node_check")
        limit_s = PATIENT_LIMIT_S if question.is_patient else self._limit_s
        program = ChildProgram(
            words, limit_s=limit_s, input=encode(question), errors="dropped", environment=quorate_environment()
        )
        try:
            async with asyncio.timeout(limit_s), self._slots:
                return decode((await program.run()).output, NodeAnswer, "answer")
        except (TimeoutError, OSError, Damaged):
            return None
