"""Register resources' processes and virtual IPs with the sentinel, the node's supervisor process (design §2).

Each registration is called a *handle*. When the node's lease expires, the sentinel stops everything that has a handle.
So the resource host starts a process or adds an address only after the sentinel has confirmed the handle.

After a lost connection, the client reconnects and registers all handles again, in case the sentinel has restarted.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from pathlib import Path
from typing import Final

from quorate.runtime.tasks import start_task
from quorate.sdk.facilities import HoldRefused
from quorate.wire.handles import Answer, BadHandleMessage, Handle, HandleMessageDecoder, Register, Release, encode

HANDLE_REGISTRATION_TIMEOUT_S: Final = 0.5
"""The timeout for the sentinel's response, which normally takes a millisecond.

If the sentinel stops responding, the lease expires soon afterwards."""
READ_BUFFER_BYTES: Final = 1 << 16
"""The read buffer size. If hundreds of addresses come online together, each event loop iteration is slow, so all
responses must be read in a few iterations."""
_TIMEOUT_SLICES: Final = 5
"""The number of slices into which the timeout is divided.

On a busy machine, the resource host may stall although the response arrived long ago. Such a stall uses up only one
slice."""


class HandlesClient:
    """Registers processes and virtual IPs with the node's supervisor, which removes them if the lease expires.

    `path` is the socket of that supervisor, the sentinel. If it is None, as in tests, every registration succeeds.
    """

    def __init__(self, host: str, path: Path | None) -> None:
        self._host = host
        self._path = path
        self._writer: asyncio.StreamWriter | None = None
        self._reading: asyncio.Task[None] | None = None
        self._waiting: dict[int, asyncio.Future[Answer]] = {}
        self._numbers = itertools.count(1)
        self._held: dict[tuple[str, Handle], None] = {}
        self._connecting: asyncio.Task[asyncio.StreamWriter] | None = None

    async def register(self, resource_id: str, handle: Handle) -> None:
        """Register a process or address with the sentinel (the node's supervisor) before starting or adding it.

        Raises HoldRefused if the sentinel refuses the request, or does not respond in time.
        """
        if self._path is None:
            return
        response = await self._request(Register(next(self._numbers), self._host, resource_id, handle))
        if not response.granted:
            raise HoldRefused(f"the sentinel refuses what the resource needs: {response.detail}")
        self._held[resource_id, handle] = None

    async def release(self, resource_id: str, handle: Handle) -> None:
        """Notify the sentinel (the node's supervisor) that a process or address no longer exists.

        A lost notification is harmless: the sentinel checks for itself, and gets the full list on reconnection.
        """
        if self._path is None:
            return
        self._held.pop((resource_id, handle), None)
        with contextlib.suppress(HoldRefused):
            await self._request(Release(next(self._numbers), self._host, resource_id, handle))

    async def _request(self, request: Register | Release) -> Answer:
        try:
            writer = await self._connected()
            response: asyncio.Future[Answer] = asyncio.get_running_loop().create_future()
            self._waiting[request.request_id] = response
            writer.write(encode(request))
            return await _wait_for(response)
        except (OSError, TimeoutError) as problem:
            self.close()
            raise HoldRefused(f"the sentinel does not respond: {str(problem) or 'timeout'}") from problem
        finally:
            self._waiting.pop(request.request_id, None)

    async def _connected(self) -> asyncio.StreamWriter:
        if self._writer is not None:
            return self._writer
        if self._connecting is None:
            self._connecting = start_task(self._connect(), "connection to the sentinel", raises=OSError)
        return await _wait_for(self._connecting)

    async def _connect(self) -> asyncio.StreamWriter:
        assert self._path is not None
        reader, writer = await asyncio.open_unix_connection(self._path)
        self._writer = writer
        self._reading = start_task(self._read(reader, writer), "answers of the sentinel")
        for resource_id, handle in self._held:
            writer.write(encode(Register(next(self._numbers), self._host, resource_id, handle)))
        return writer

    async def _read(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        splitter = HandleMessageDecoder()
        with contextlib.suppress(OSError, BadHandleMessage):
            while data := await reader.read(READ_BUFFER_BYTES):
                for message in splitter.feed(data):
                    waiting = self._waiting.get(message.request_id)
                    if isinstance(message, Answer) and waiting is not None and not waiting.done():
                        waiting.set_result(message)
        if self._writer is writer:
            self.close()

    def close(self) -> None:
        """Close the connection to the sentinel."""
        if self._connecting is not None:
            self._connecting.cancel()
            self._connecting = None
        if self._writer is not None:
            self._writer.close()
            self._writer = None
        if self._reading is not None:
            self._reading.cancel()
            self._reading = None
        for response in self._waiting.values():
            if not response.done():
                response.set_exception(ConnectionResetError("the connection to the sentinel was lost"))


async def _wait_for[T](response: asyncio.Future[T]) -> T:
    for _ in range(_TIMEOUT_SLICES):
        if (await asyncio.wait({response}, timeout=HANDLE_REGISTRATION_TIMEOUT_S / _TIMEOUT_SLICES))[0]:
            return response.result()
    raise TimeoutError
