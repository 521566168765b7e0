"""Run a short-lived helper program for a resource, such as a command that reconfigures the node."""

from __future__ import annotations

from quorate.sdk.facilities import CallEnd, Program
from quorate.sdk.resource_type import Context


async def run_one_shot(context: Context, program: Program, timeout_ms: int) -> CallEnd:
    """Run a program in a temporary sandbox, and kill any processes that it leaves. May raise FacilityError."""
    sandbox = await context.processes.open_sandbox(lambda: None)
    try:
        return await sandbox.call(program, limit_ms=timeout_ms)
    finally:
        await sandbox.kill()
