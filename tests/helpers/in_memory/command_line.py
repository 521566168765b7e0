"""A cluster that responds on a Unix socket in its own thread, and the command line that uses it."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import threading
from collections.abc import Coroutine, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from click.testing import CliRunner, Result
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.api.listeners.server import ApiServer
from quorate.cli.main import main


@dataclass
class CommandLine:
    """Runs commands as root on this machine."""

    world: NodeInMemory
    loop: asyncio.AbstractEventLoop
    root: Path
    printed: list[str] = field(default_factory=list)
    """Everything that the commands have printed, and what the daemon has logged meanwhile."""

    def run(self, *words: str, status: int = 0, charset: str = "utf-8") -> str:
        """Return the standard output of a command. If the command fails, standard error is included."""
        result: Result = CliRunner(charset=charset).invoke(main, words, env={"QUORATE_ROOT": str(self.root)})
        self.printed.append(result.output)
        if result.exception is not None and not isinstance(result.exception, SystemExit):
            raise result.exception
        assert result.exit_code == status, result.output
        return result.output if status else result.stdout

    def do[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine in the thread of the cluster."""
        return asyncio.run_coroutine_threadsafe(work, self.loop).result(120)


@contextlib.contextmanager
def command_line(tmp_path: Path) -> Iterator[CommandLine]:
    """Start the cluster, and return its command line."""
    made: concurrent.futures.Future[tuple[NodeInMemory, asyncio.AbstractEventLoop, asyncio.Event]]
    made = concurrent.futures.Future()

    async def serve() -> None:
        ended = asyncio.Event()
        async with faces_world(tmp_path) as world:
            server = ApiServer()
            await server.start(world, tmp_path / "run/quorate/service.sock", [], None)
            made.set_result((world, asyncio.get_running_loop(), ended))
            await ended.wait()
            await server.stop()

    thread = threading.Thread(target=lambda: asyncio.run(serve()))
    thread.start()
    world, loop, ended = made.result(120)
    try:
        yield CommandLine(world, loop, tmp_path)
    finally:
        loop.call_soon_threadsafe(ended.set)
        thread.join()
