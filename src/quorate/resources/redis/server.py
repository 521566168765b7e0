"""Runs one Redis server in a sandbox, and sends commands to it."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from typing import Final

from quorate.resources.long_steps import wait_with_progress
from quorate.resources.redis.manifest import Settings
from quorate.resources.redis.state import READ, RedisState, read_state
from quorate.sdk.facilities import CallEnd, CannotStart, Program, Sandbox
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, CannotComeOnlineHere, Context, ResourceFailed

LIMIT_MS: Final = 10_000
STOP_LIMIT_S: Final = 20.0
"""The longest time for a normal stop. Redis itself waits up to 10 s until its replicas have everything."""
INTERVAL_S: Final = 0.02
LONGEST_INTERVAL_S: Final = 0.5
KILL_ATTEMPTS: Final = 10
NOBODY: Final = ("127.0.0.1", "0")
"""An address that no server can have. A replica that follows it gets no changes, and accepts none from clients."""
SOCKET: Final = "quorate.socket"

HAS_DATA: Final = 'test -e "$1/appendonlydir"'
HAS_SNAPSHOT: Final = 'test -e "$1/dump.rdb"'
WRITE_LIMITS: Final = ("maxmemory", "min-replicas-to-write")
"""The settings because of which Redis can refuse changes."""
FOREIGN_FILES: Final = 3
START: Final = f"""mkdir -p -m 700 "$1" && cd "$1" || exit
if [ ! -e appendonlydir ] && [ -n "$(ls -A)" ]; then exit {FOREIGN_FILES}; fi
printf '%s\\n' "$CONFIGURATION" | redis-server - 2>&1 | sed -uE "$2" &"""
DROPPED: Final = "/(MASTER|master) |socket for SYNC|overcommit/d"
"""Removes messages that the server repeats every second while it follows nobody."""


class NoAnswer(Exception):
    """The server has refused a command, or does not answer. The text says why."""


class Server:
    """One Redis server, which runs or not. `on_end` is called if it ends by itself."""

    def __init__(self, context: Context, settings: Settings, on_end: Callable[[], None]) -> None:
        self.settings = settings
        """The properties with which the server runs. They are replaced only while it is stopped."""
        self._started_with = ""
        """The password that the running server expects. The property can have another one already."""
        self.refusal = ""
        """Why the server has not reported its state when it was last asked. Empty if it has."""
        self._context = context
        self._on_end = on_end
        self._sandbox: Sandbox | None = None
        self._runs = False
        self._ended = asyncio.Event()

    @property
    def running(self) -> bool:
        """Return True if the server runs, or is starting."""
        return self._runs

    async def has_data(self) -> bool:
        """Return True if the data folder has data."""
        return await self._holds(HAS_DATA, self.settings.data_folder)

    async def has_any_data(self, folder: str) -> bool:
        """Return True if a folder has data of Redis, also in a form that this type cannot use."""
        return await self._holds(f"{HAS_DATA} || {HAS_SNAPSHOT}", folder)

    async def _holds(self, condition: str, folder: str) -> bool:
        end = await self._call(("/bin/sh", "-c", condition, "sh", folder))
        if not self._runs:
            await self.kill()
        return end.exit_code == 0

    async def needs_restart(self, wanted: Settings) -> bool:
        """Return True if the running server must start again to use these properties and the present password."""
        own = self.settings
        differs = (own.port, own.listen_addresses, own.settings) != (
            wanted.port,
            wanted.listen_addresses,
            wanted.settings,
        )
        return differs or self._started_with != await self._password()

    async def start(self) -> None:
        """Start the server as a replica that follows nobody, and wait until it has read its data."""
        await self.kill()
        self._ended.clear()
        self._started_with = await self._password()
        words = ("/bin/sh", "-c", START, "sh", self.settings.data_folder, DROPPED)
        end = await self._call(words, CONFIGURATION=self._configuration())
        if end.exit_code == FOREIGN_FILES:
            folder = self.settings.data_folder
            raise CannotComeOnlineHere(
                f"{folder} has files, but no append-only file of Redis; to use a dump.rdb, start its former server, "
                "and run CONFIG SET appendonly yes; otherwise set data_folder to an empty folder"
            )
        if end.exit_code != 0:
            raise ResourceFailed(f"Redis was not started: {end.text}")
        assert self._sandbox is not None
        self._runs = self._sandbox.running
        await wait_with_progress(self._context, "reading the data", self._wait_until_ready())

    async def _wait_until_ready(self) -> None:
        interval_s = INTERVAL_S
        while True:
            with contextlib.suppress(NoAnswer):  # with some settings, a replica without a primary refuses PING
                if "loading:0" in (await self.send("INFO", "persistence")).split():
                    return
            if not self._runs:
                raise ResourceFailed("Redis ended during its start; its messages are in the cluster log")
            await asyncio.sleep(interval_s)
            interval_s = min(interval_s * 1.2, LONGEST_INTERVAL_S)

    def _configuration(self) -> str:
        own, secret = self.settings, _quoted(self._started_with)
        given = [setting.partition("=") for setting in own.settings]
        lines = [f"{name.replace('_', '-')} {value}" for name, _, value in given]
        lines += [f"bind {' '.join(own.listen_addresses)}", f"port {own.port}", "protected-mode no"]
        lines += [f"unixsocket {SOCKET}", "unixsocketperm 700", f"requirepass {secret}", f"masterauth {secret}"]
        lines += ["appendonly yes", 'save ""', "repl-diskless-sync-delay 0"]
        lines += [f"replicaof {' '.join(NOBODY)}", f"replica-announce-ip {_quoted(self._context.node)}"]
        return "\n".join(lines)

    async def _password(self) -> str:
        password = await self._context.secret("password")
        if not isinstance(password, str) or not password:
            raise CannotComeOnlineAnywhere("password is not set")
        return password

    async def send(self, *command: str, address: str = "") -> str:
        """Send a command to this server or to the one at `address`, and return the answer.

        Raise NoAnswer if there is none, or if it is an error.
        """
        server = ("-h", address, "-p", str(self.settings.port)) if address else ("-s", SOCKET)
        words = ("redis-cli", "-e", *server, *command)
        call = ("/bin/sh", "-c", 'cd "$1" && shift && exec "$@"', "sh", self.settings.data_folder, *words)
        end = await self._call(call, REDISCLI_AUTH=self._started_with)
        if end.exit_code != 0:
            raise NoAnswer(end.text)
        return end.output

    async def state(self) -> RedisState | None:
        """Return the state of the data. Return None if there are none yet, or if the server does not answer."""
        try:
            answer = await self.send(*READ)
        except NoAnswer as problem:
            self.refusal = str(problem)
            return None
        self.refusal = ""
        return read_state(answer)

    async def store(self, state: RedisState) -> None:
        """Store the identity, generation and mark, also if Redis refuses the changes of clients. Raise NoAnswer."""
        try:
            await self.send(*state.library())
        except NoAnswer:
            limits = (await self.send("CONFIG", "GET", *WRITE_LIMITS)).split()
            await self.send("CONFIG", "SET", *(word for name in WRITE_LIMITS for word in (name, "0")))
            try:
                await self.send(*state.library())
            finally:
                await self.send("CONFIG", "SET", *limits)

    async def end_script(self) -> None:
        """Ask for the state, and end the script of a reader if Redis refuses all commands because of it."""
        for _ in range(KILL_ATTEMPTS):  # a script ends a moment after the answer
            if await self.state() is not None or not self.refusal.startswith("BUSY"):
                return
            with contextlib.suppress(NoAnswer):
                await self.send("FUNCTION" if "FUNCTION KILL" in self.refusal else "SCRIPT", "KILL")
        await self.start()  # with replica-serve-stale-data off, Redis also refuses to end the script

    async def stop(self) -> bool:
        """Stop the server after its replicas have got everything. Return False if that took too long."""
        if not self._runs:
            return True
        self._runs = False
        try:
            await self.send("SHUTDOWN")
        except NoAnswer as problem:  # an answer is possible only if it does not stop
            self._context.log(f"Redis does not stop normally: {problem}", level="warning")
        ended = asyncio.wait_for(self._ended.wait(), STOP_LIMIT_S)
        try:
            await wait_with_progress(self._context, "waiting until the replicas have everything", ended)
        except TimeoutError:
            return False
        finally:
            await self.kill()
        return True

    async def kill(self) -> None:
        """Kill the server, and all programs that were started here."""
        self._runs = False
        sandbox, self._sandbox = self._sandbox, None
        if sandbox is not None:
            await sandbox.kill()

    async def _call(self, words: tuple[str, ...], **environment: str) -> CallEnd:
        program = Program(arguments=words, environment=environment, user=self.settings.user, uses_cluster=False)
        try:
            if self._sandbox is None:
                self._sandbox = await self._context.processes.open_sandbox(self._on_empty)
            return await self._sandbox.call(program, limit_ms=LIMIT_MS)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem

    def _on_empty(self) -> None:
        self._ended.set()
        if self._runs:
            self._runs = False
            self._on_end()


def _quoted(text: str) -> str:
    """Return a text as a word of the configuration. Each byte is written as a number, so that none has a meaning."""
    return '"' + "".join(f"\\x{byte:02x}" for byte in text.encode()) + '"'
