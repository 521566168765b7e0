"""Run a resource type's preflight check of whether this node has what a new resource needs (decision 0184).

The type's code runs in a separate process, because it can be third-party code, and can block on a disk or a server.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.model.base import CorruptData, decode, encode
from quorate.model.resources.node_check import LONG_PREFLIGHT_TIMEOUT_S, PreflightRequest, PreflightResult
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.process_setup import quorate_environment

PREFLIGHT_TIMEOUT_S: Final = 2.0
"""Seconds after which an unresponsive check process is killed."""
MAX_CONCURRENT_CHECKS: Final = 4


class PreflightRunner:
    """Runs preflight checks on this node, with limited concurrency."""

    def __init__(self, timeout_s: float = PREFLIGHT_TIMEOUT_S) -> None:
        self._timeout_s = timeout_s
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_CHECKS)

    async def run(self, request: PreflightRequest) -> PreflightResult | None:
        """Run the resource type's check and return its response, or None on a timeout."""
        argv = python_module_argv("quorate.resource_host.node_check")
        timeout_s = LONG_PREFLIGHT_TIMEOUT_S if request.is_patient else self._timeout_s
        program = ChildProgram(
            argv, timeout_s=timeout_s, input=encode(request), errors="dropped", environment=quorate_environment()
        )
        try:
            async with asyncio.timeout(timeout_s), self._slots:
                return decode((await program.run()).output, PreflightResult, "response")
        except (TimeoutError, OSError, CorruptData):
            return None
