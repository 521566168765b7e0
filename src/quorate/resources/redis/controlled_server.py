"""What the cluster does with every replicated Redis, whether the type Redis or the OCF agent has started it."""

import asyncio
import contextlib
from abc import ABC, abstractmethod
from collections.abc import Iterator
from typing import Final

from quorate.resources.redis.state import RedisState, parse_state
from quorate.runtime.shell_scripts import read_script
from quorate.sdk.resource_type import Context, ResourceFailed

HELPER_COMMAND_TIMEOUT_MS: Final = 10_000
DUMMY_PRIMARY_ADDRESS: Final = ("127.0.0.1", "0")
"""An address that no server can have. A replica of it receives no changes, and accepts no writes from clients."""
REFUSING_SETTINGS: Final = {"min-replicas-to-write": "1000000", "min-replicas-max-lag": "1"}
"""With these settings, Redis answers every write with the error NOREPLICAS."""
REPAIR_SCRIPT: Final = read_script(__file__, "repair")


class CommandFailed(Exception):
    """Raised if the server rejected a command or did not respond. The message says why."""


@contextlib.contextmanager
def command_errors_as_failure() -> Iterator[None]:
    """Raise ResourceFailed instead of CommandFailed."""
    try:
        yield
    except CommandFailed as problem:
        raise ResourceFailed(f"Redis does not respond as expected: {problem}") from problem


class ControlledServer(ABC):
    """A Redis server to which the cluster can send commands."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._before_refusal: dict[str, str] = {}
        """The values that `REFUSING_SETTINGS` have replaced. Empty while the server accepts writes."""
        self._limits_lock = asyncio.Lock()

    @property
    @abstractmethod
    def running(self) -> bool:
        """Return True if the server runs, or is starting."""

    @abstractmethod
    async def send(self, *command: str) -> str:
        """Send a command, and return the reply. Raise CommandFailed on an error or no reply."""

    async def offsets(self) -> RedisState:
        """Return the replication offsets, without the stamp. Safe beside other calls. May raise CommandFailed."""
        state = parse_state(f"{'0' * 32} 0 0\n{await self.send('INFO')}")
        if state is None:
            raise CommandFailed("INFO lacks the replication offsets")
        return state

    async def refuse_writes(self, refuses: bool) -> None:
        """Make the server refuse the writes of clients, or accept them again. May raise CommandFailed."""
        async with self._limits_lock:  # Redis 6 reads and writes one setting at a time
            if refuses and not self._before_refusal:
                self._before_refusal = {
                    name: (await self.send("CONFIG", "GET", name)).strip().rpartition("\n")[2]
                    for name in REFUSING_SETTINGS
                }
                self._context.log("refusing writes, because no replica confirms them", level="warning")
            for name, value in (REFUSING_SETTINGS if refuses else self._before_refusal).items():
                await self.send("CONFIG", "SET", name, value)
            if self._before_refusal and not refuses:
                self._before_refusal = {}
                self._context.log("accepting writes again")
