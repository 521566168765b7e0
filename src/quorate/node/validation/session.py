"""Exchange requests and responses with one machine that `quorate validate` tests, over pipes or a socket."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from typing import Final

from quorate.model.base import CorruptData, Value, decode
from quorate.node.validation.protocol import MAX_LINE_BYTES
from quorate.runtime.child_programs import start_child_program, stop_child_program
from quorate.runtime.process_setup import full_environment

MAX_STDERR_CHARACTERS: Final = 300
RESPONSE_TIMEOUT_S: Final = 20.0
"""The timeout for one response of a machine."""


class MachineUnreachable(Exception):
    """A machine does not respond. The message says why."""


class ValidationSession:
    """A request-response session with one machine that runs `quorate validate` as a responder."""

    def __init__(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        process: asyncio.subprocess.Process | None = None,
    ) -> None:
        """Wrap the streams to the remote machine. `process` is the local subprocess that provides them, if any."""
        self._reader, self._writer, self._process = reader, writer, process

    async def receive[V: Value](self, kind: type[V]) -> V:
        """Return the next message of the machine. May raise MachineUnreachable."""
        try:
            async with asyncio.timeout(RESPONSE_TIMEOUT_S):
                line = await self._reader.readline()
                if not line:
                    raise MachineUnreachable(await self._last_error())
                return decode(line, kind, "response")
        except TimeoutError:
            raise MachineUnreachable(f"no response within {RESPONSE_TIMEOUT_S:.0f} s") from None
        except (CorruptData, ValueError) as problem:
            raise MachineUnreachable(f"its response cannot be read: {problem}") from problem
        except OSError as problem:
            raise MachineUnreachable(str(problem)) from problem

    async def request[V: Value](self, kind: type[V], message: bytes = b"") -> V:
        """Send a message and return the response. May raise MachineUnreachable."""
        with contextlib.suppress(OSError):  # `receive` then fails too
            self._writer.write(message + b"\n")
            await self._writer.drain()
        return await self.receive(kind)

    async def begin(self) -> None:
        """Notify the remote machine that all participants have connected, and the validation starts."""
        with contextlib.suppress(OSError):
            self._writer.write(b"\n")
            await self._writer.drain()

    async def close(self) -> None:
        """Close the session, which makes the remote `quorate validate` process exit."""
        self._writer.close()
        if self._process is not None:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(1.0):
                    await self._process.wait()
            await stop_child_program(self._process, 0)

    async def _last_error(self) -> str:
        errors = self._process.stderr if self._process is not None else None
        printed = b""
        while errors is not None and (more := await errors.read(MAX_LINE_BYTES)):
            printed = (printed + more)[-MAX_LINE_BYTES:]
        words = printed.decode(errors="replace").split()
        return " ".join(words)[-MAX_STDERR_CHARACTERS:] or "it exited without a response"


async def open_command_session(argv: Sequence[str]) -> ValidationSession:
    """Start a command that runs `quorate validate --answer` on a machine. May raise MachineUnreachable."""
    try:
        process = await start_child_program(argv, full_environment(), line_bytes=MAX_LINE_BYTES)
    except OSError as problem:
        raise MachineUnreachable(str(problem)) from problem
    assert process.stdin is not None
    assert process.stdout is not None
    return ValidationSession(process.stdout, process.stdin, process)
