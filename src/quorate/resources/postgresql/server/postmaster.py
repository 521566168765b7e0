"""Runs one PostgreSQL server and its utilities in a sandbox (a set of processes that are killed together).

After a crash, an unrelated process may have the PID in `postmaster.pid`, and PostgreSQL then refuses to start. So that
file is removed before a start, but only if no server is using the data directory.
"""

from __future__ import annotations

import asyncio
import contextlib
import pwd
import re
import socket
import struct
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, Literal

from quorate.resources.existing_data import require_no_unmanaged_server
from quorate.resources.postgresql.config.configuration import (
    MAIN_CONF,
    REPLICATION_ROLE,
    SOCKET_DIRECTORY,
    command_line_settings,
    local_conninfo,
)
from quorate.resources.postgresql.config.managed_settings import LOGIN_CHECK_SETTINGS, MANAGED_SETTINGS
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.config.tls import CA_FILE, MERGED_CA_FILE, custom_tls_files, server_tls_settings
from quorate.resources.postgresql.server.positions import HOT_STANDBY_LIMIT_SETTINGS, ControlData, parse_control_data
from quorate.resources.postgresql.server.session import QueryFailed, Row, Session
from quorate.resources.postgresql.server.statements import IS_REPLAY_PAUSED_QUERY, NO_TRANSACTION_TIMEOUT_SQL
from quorate.resources.progress import await_with_timeout, wait_with_progress
from quorate.resources.server_ports import IPV4_WILDCARD, IPV6_WILDCARD, PortChecker
from quorate.resources.server_processes import ServerSearchKey
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.runtime.tasks import start_task
from quorate.sdk.facilities import CallEnd, CannotStart, HoldRefused, Program, Sandbox
from quorate.sdk.resource_type import CannotComeOnlineHere, Context, ResourceFailed

PG_UTILITY_TIMEOUT_MS: Final = 20_000
QUERY_TIMEOUT_S: Final = 20.0
MIN_READY_POLL_INTERVAL_S: Final = 0.005
MAX_READY_POLL_INTERVAL_S: Final = 0.5
SERVER_KILL_TIMEOUT_S: Final = 10.0
"""How long killed processes may take to exit. After that, they are assumed to be blocked on a disk."""
MIN_SLOT_SYNC_VERSION: Final = "17"

STANDBY_MARKER: Final = "quorate.standby"
"""A marker file in a standby's data directory. The resource removes it before a promotion, while PostgreSQL removes
only `standby.signal`. So the marker alone means that the database has changes that no primary of the cluster made."""
DEFAULT_SOCKET_DIRECTORY: Final = "/run/postgresql"
"""The directory in which psql and other clients look for the socket, on Debian and on RHEL."""
STAT_LOCK_FILE_SCRIPT: Final = read_script(__file__, "lock-version")
REMOVE_STALE_LOCK_SCRIPT: Final = read_script(__file__, "remove-old-lock")
START_SCRIPT: Final = read_script(
    __file__,
    "start",
    USUAL_SOCKETS=DEFAULT_SOCKET_DIRECTORY,
    SOCKET_FOLDER=SOCKET_DIRECTORY,
    STANDBY_MARK=STANDBY_MARKER,
)
STOP_SCRIPT: Final = read_script(__file__, "stop")
EXIT_GRACE_S: Final = 2.0
KILL_PREAUTH_BACKENDS_SCRIPT: Final = read_script(__file__, "end-silent-clients")
PREAUTH_BACKEND_GRACE_S: Final = 0.5
KILL_ARCHIVER_SCRIPT: Final = read_script(__file__, "end-archiver")
ARCHIVER_GRACE_S: Final = 2.0
KILL_WAL_SENDERS_SCRIPT: Final = read_script(__file__, "end-wal-senders", ROLE=REPLICATION_ROLE)
WAL_SENDER_GRACE_S: Final = 1.0
"""How long a stop waits for a subscriber or a backup tool. It gets the rest when it connects again."""
START_MESSAGES_SCRIPT: Final = read_script(__file__, "start-messages")
STARTUP_SLEEPS_SCRIPT: Final = read_script(__file__, "startup-sleeps")
MERGE_CA_FILES_SCRIPT: Final = read_script(__file__, "join-authorities")
READ_SETTINGS_SCRIPT: Final = read_script(__file__, "read-settings")
SUPPRESSED_LOG_MESSAGES: Final = (
    "the database system is starting up",
    "waiting for WAL to become available",
    "received SIGHUP",
    'parameter "quorate.setting" changed',
    "specified neither primary_conninfo",
    "will regularly poll the pg_wal",
)
"""Server messages that are not logged. They only echo the resource's own actions, several times a second."""
START_LOG_FILE: Final = f"{SOCKET_DIRECTORY}/start.log"
CRASH_LOG_FILE: Final = f"{SOCKET_DIRECTORY}/crash.log"
"""The file that gets the first message, since the start, about a process killed by a signal."""
_CRASH: Final = r"/LOG: .*\(PID [0-9]+\) was terminated by signal/"
OOM_SCORE_ADJ: Final = -900
"""Protects the postmaster from the OOM killer, as the distributions' units do. Its children reset it to 0."""

REPLICATION_CONNINFO: Final = "replication=database"
"""The conninfo parameter for a replication connection, the only kind on which a standby reports its timeline."""
SSL_REQUEST: Final = struct.pack("!ii", 8, 80_877_103)
"""The SSLRequest message. A new backend responds to it before it reads anything from disk."""
_LAST_MESSAGE: Final = re.compile(r"\b(FATAL|PANIC): ++(?!the database system is )")
"""Matches a message with which a process exits, but not one that only rejects a client."""
_LOCKED_OUT: Final = re.compile(r"FATAL: ((role|database) .*|permission denied .*)")
_WRONG_SETTING: Final = re.compile(r"\bLOG: .*(parameter|syntax error)")
_ADDITION: Final = re.compile(r"\b(DETAIL|HINT): ")


class Server:
    """One PostgreSQL server, running or stopped. `on_end` is called if it exits unexpectedly."""

    def __init__(
        self,
        context: Context,
        settings: Settings,
        directory: Path,
        on_end: Callable[[], None],
        programs: Callable[[], Path],
        version: Callable[[], str],
    ) -> None:
        """Initialize this object without starting PostgreSQL.

        `directory` holds the configuration files and the socket directory. The callback `programs` returns the bindir.
        The callback `version` returns the major version of the data directory.
        """
        self._programs, self._version = programs, version
        self.settings = settings
        """The properties with which the server runs."""
        self.raised_limits: Mapping[str, int] = {}
        """The settings that were raised above their configured values, so that the server could start as a standby."""
        self.start_result: Literal["", "answered", "ended"] = ""
        """What happened first after the last start: the server responded, or it exited."""
        self._limits: Mapping[str, int] = {}
        self._context = context
        self._directory = directory
        self._on_end = on_end
        self._sandbox: Sandbox | None = None
        self._killed: asyncio.Task[None] | None = None
        self._killed_s = 0.0
        self._ports = PortChecker()
        self._start_fault = ""
        self._runs = False
        self._ended = asyncio.Event()
        self._sessions: dict[str, Session] = {}

    @property
    def running(self) -> bool:
        """Return True if the server runs, or is starting."""
        return self._runs

    @property
    def binary(self) -> str:
        """Return the path of the `postgres` binary."""
        return str(self._programs() / "postgres")

    @property
    def syncs_slots(self) -> bool:
        """Return True if standbys synchronize the logical slots of their primary."""
        return self.settings.logical_replication and self._version() >= MIN_SLOT_SYNC_VERSION

    async def start(self, *, standby: bool) -> None:
        """Start the server, and return immediately. With `standby`, it stays in recovery until it is promoted."""
        await self.kill()
        self._ports, self._start_fault = postgres_port_checker(self.settings), ""
        try:
            await self._ports.require_free()
        finally:  # if a server with our data has the port, that error wins: it is no reason for a failover
            await self.remove_stale_lock()
        self._limits, self.raised_limits = await self._standby_limits() if standby else ({}, {})
        await self.merge_cas()
        await self.kill()
        settings = self.settings
        server = (self.binary, "-D", settings.data_directory, "-c", f"config_file={self._directory / MAIN_CONF}")
        copy = f"0,/ready to accept/w {self._directory / START_LOG_FILE}"
        copy += f"\n0,{_CRASH}{{\n{_CRASH}w {self._directory / CRASH_LOG_FILE}\n}}"
        filters = (f"/{'|'.join(SUPPRESSED_LOG_MESSAGES)}/d\n{copy}", f"/^({'|'.join(sorted(MANAGED_SETTINGS))}) *=/Id")
        arguments = (
            settings.data_directory,
            str(self._directory),
            "yes" if standby else "",
            *filters,
            str(settings.port),
        )
        own = command_line_settings(settings, syncs_slots=self.syncs_slots)
        values = {**own, **server_tls_settings(settings, str(self._directory)), **self.raised_limits}
        fixed = (f"--{name}={value}" for name, value in values.items())
        argv = shell_command(START_SCRIPT, *arguments, *server, *fixed)
        self._ended.clear()
        variables = {"PG_OOM_ADJUST_FILE": "/proc/self/oom_score_adj"}
        binary = Program(
            arguments=argv, environment=variables, user=settings.user, uses_cluster=False, oom_score_adj=OOM_SCORE_ADJ
        )
        result = await self._call(binary, PG_UTILITY_TIMEOUT_MS)
        if result.exit_code != 0:
            raise ResourceFailed(f"PostgreSQL was not started: {result.error}")
        assert self._sandbox is not None
        self._runs = self._sandbox.running
        self.start_result = "" if self._runs else "ended"
        if result.output.strip():
            self._context.log(result.text)

    async def require_unused(self, settings: Settings, directory: str = "") -> None:
        """Raise CannotComeOnlineHere if a PostgreSQL process uses `directory` (default: the data directory).

        Call this only while this resource's server is stopped.
        """
        await self._require_killed()
        await require_no_unmanaged_server(
            ServerSearchKey("postgresql", directory or settings.data_directory, settings.user)
        )

    async def remove_stale_lock(self) -> None:
        """Remove the stale `postmaster.pid` of a crashed server. Raise CannotComeOnlineHere if a server runs.

        A running server is detected by its working directory. The check cannot miss a starting server, because
        PostgreSQL enters the data directory before it writes `postmaster.pid`.
        """
        directory = self.settings.data_directory
        lock = await self.run(*shell_command(STAT_LOCK_FILE_SCRIPT, directory))
        await self.require_unused(self.settings)
        if lock.exit_code == 0:
            await self.run(*shell_command(REMOVE_STALE_LOCK_SCRIPT, directory, lock.output.strip()))

    async def listen_error(self) -> str:
        """Describe a configured address on which the server does not listen, or return "" if it listens on all.

        This check is needed because PostgreSQL starts as long as it can bind one address.
        """
        fault = await self._ports.listen_error(self._sandbox) if self._sandbox is not None else ""
        return fault and f"PostgreSQL {fault}"

    async def merge_cas(self) -> None:
        """Combine the user's `ssl_ca_file`, if set, and the resource's own CA in one file. May raise ResourceFailed."""
        if given := custom_tls_files(self.settings).get("ssl_ca_file"):
            files = (str(self._directory / CA_FILE), given, str(self._directory / MERGED_CA_FILE))
            result = await self.run(*shell_command(MERGE_CA_FILES_SCRIPT, self.settings.data_directory, *files))
            if result.exit_code != 0:
                raise ResourceFailed(f"ssl_ca_file cannot be read: {result.error}")

    async def _standby_limits(self) -> tuple[Mapping[str, int], Mapping[str, int]]:
        """Return a standby's limits, such as `max_connections`, and the subset raised to match the primary."""
        needed = (await self.control_data()).limits
        argv = (
            self.binary,
            self.settings.data_directory,
            str(self._directory / MAIN_CONF),
            *HOT_STANDBY_LIMIT_SETTINGS,
        )
        result = await self.run(*shell_command(READ_SETTINGS_SCRIPT, *argv))
        if result.exit_code != 0:
            return needed, {}  # the configuration is invalid, and the start will report why
        configured = dict(zip(HOT_STANDBY_LIMIT_SETTINGS, map(int, result.output.split()), strict=True))
        raised = {name: value for name, value in needed.items() if value > configured[name]}
        return configured | raised, raised

    async def needs_higher_limits(self) -> bool:
        """Return True if WAL replay has paused because a limit such as `max_connections` is too low."""
        try:
            if not await self.query(IS_REPLAY_PAUSED_QUERY):
                return False
        except QueryFailed:
            return False
        needed = (await self.control_data()).limits
        return any(needed[name] > value for name, value in self._limits.items())

    async def wait_until_ready(self) -> None:
        """Wait until the server answers queries. Raise ResourceFailed if it exits, or never will."""
        interval_s = MIN_READY_POLL_INTERVAL_S
        while True:
            try:
                await self.query("SELECT 1")
            except QueryFailed as problem:
                if not self._runs:
                    reason = await self.startup_error()
                    raise ResourceFailed(f"PostgreSQL exited during its start: {reason}") from problem
                if found := _LOCKED_OUT.search(str(problem)):
                    needs = f"the superuser {self.settings.user} and the database postgres"
                    raise ResourceFailed(f"the cluster logs in with {needs}, but {found[1]}") from problem
                await asyncio.sleep(interval_s)
                interval_s = min(interval_s * 1.2, MAX_READY_POLL_INTERVAL_S)
            else:
                return

    async def startup_error(self) -> str:
        """Return the error with which the server exited during startup, or a pointer to the cluster log."""
        messages = await self._start_messages(100)
        await self.kill()
        return self._start_fault or _parse_fatal(messages) or "its messages are in the cluster log"

    async def is_missing_wal(self) -> bool:
        """Return True if a starting standby keeps requesting WAL that its primary has removed."""
        messages = await self._start_messages(40)
        return messages.count("has already been removed") >= 10  # a few are normal at a timeline switch

    async def _start_messages(self, lines: int) -> str:
        arguments = (self.settings.data_directory, str(self._directory / START_LOG_FILE), str(lines))
        return (await self.run(*shell_command(START_MESSAGES_SCRIPT, *arguments))).output

    async def waits_for_wal(self) -> bool:
        """Return True if a standby is not replaying WAL at this moment. This needs no connection."""
        return (await self.run(*shell_command(STARTUP_SLEEPS_SCRIPT, self.settings.data_directory))).exit_code == 0

    async def query(self, *statements: str, kind: str = "", timeout_s: float = QUERY_TIMEOUT_S) -> list[Row]:
        """Execute SQL statements on a persistent local connection, and return all rows. May raise QueryFailed.

        `kind` is a conninfo fragment, such as `REPLICATION_CONNINFO`. Each distinct `kind` has its own connection.
        """
        rows = list[Row]()
        try:
            async with asyncio.timeout(timeout_s):
                session = await self.session(kind)
                for statement in statements:
                    rows += await session.execute(statement)
        except TimeoutError:
            raise QueryFailed(f"no response within {timeout_s:g} s") from None
        return rows

    async def accepts_clients(self, timeout_s: float) -> bool:
        """Return True if the postmaster responds to a new connection in time."""
        return await accepts_clients(self._socket, self.settings.user, timeout_s)

    @property
    def _socket(self) -> str:
        return f"{self._directory}/{SOCKET_DIRECTORY}/.s.PGSQL.{self.settings.port}"

    async def session(self, kind: str = "") -> Session:
        """Return a cached local connection. `kind` holds extra conninfo parameters. May raise QueryFailed."""
        session = self._sessions.get(kind)
        if session is None or not session.is_open:
            source = f"{local_conninfo(self.settings, str(self._directory))} {kind}"
            session = self._sessions[kind] = await self._open_session(source)
            self.start_result = "answered"
            if not kind:
                await session.execute(NO_TRANSACTION_TIMEOUT_SQL)
        return session

    async def log_in(self, database: str) -> Session:
        """Open a new connection that loads the same libraries as that of a client. May raise QueryFailed."""
        return await Session.open(local_conninfo(self.settings, str(self._directory), database, LOGIN_CHECK_SETTINGS))

    async def _open_session(self, source: str) -> Session:
        """Open a connection with the conninfo string `source`. Raise QueryFailed if this server is not running."""
        if not self._runs:
            raise QueryFailed("the server does not run")
        with contextlib.ExitStack() as unless_returned:
            session = unless_returned.enter_context(contextlib.closing(await Session.open(source)))
            if self.start_result != "answered" and (fault := await self.listen_error()):
                self._start_fault = fault
                await self.kill()
                raise QueryFailed(fault)
            unless_returned.pop_all()
        return session

    def disconnect(self, *kinds: str) -> None:
        """Close the persistent local connections that were opened with these extra conninfo parameters."""
        for kind in kinds:
            if (session := self._sessions.pop(kind, None)) is not None:
                session.close()

    async def run(
        self,
        program: str,
        *arguments: str,
        environment: Mapping[str, str] | None = None,
        limit_ms: int = PG_UTILITY_TIMEOUT_MS,
    ) -> CallEnd:
        """Run a PostgreSQL utility, or a program at an absolute path, and wait for it to exit."""
        argv = (str(self._programs() / program), *arguments)
        variables = {"LC_ALL": "C", **(environment or {})}
        return await self._call(
            Program(arguments=argv, environment=variables, user=self.settings.user, uses_cluster=False), limit_ms
        )

    async def control_data(self) -> ControlData:
        """Run pg_controldata, and return its parsed output."""
        result = await self.run("pg_controldata", self.settings.data_directory)
        if result.exit_code != 0:
            raise ResourceFailed(f"the state of the database cannot be read: {result.error}")
        return parse_control_data(result.output)

    async def stop(self, *, archives: bool = True) -> bool:
        """Stop the server cleanly. Return False if it timed out and was killed.

        Signal only the postmaster, because the WAL senders must still deliver the remaining WAL to the standbys. With
        `archives`, the archiver gets `ARCHIVER_GRACE_S` for the last WAL segments. Otherwise it is ended at once.
        """
        if not self._runs:
            return True
        self._runs = False
        self.disconnect(*self._sessions)
        try:
            result = await self.run(*shell_command(STOP_SCRIPT, f"{self._socket}.lock"))
            refusal = "" if result.exit_code == 0 else result.text
        except (HoldRefused, ResourceFailed) as problem:
            refusal = str(problem)
        if refusal:
            # A smart shutdown that waited only for our sessions has just ended, and has removed the lock file.
            with contextlib.suppress(TimeoutError):
                await await_with_timeout(EXIT_GRACE_S, self._ended.wait())
        if refusal and not self._ended.is_set():
            self._context.log(f"the main process of PostgreSQL cannot be reached: {refusal}", level="warning")
            await self.kill()
            return False
        ended = await_with_timeout(self.settings.stop_timeout_ms / 1000, self._wait_for_exit(archives=archives))
        try:
            await wait_with_progress(self._context, "waiting until the replicas have everything", ended)
        except TimeoutError:
            return False
        finally:
            await self.kill()
        return True

    async def _wait_for_exit(self, *, archives: bool) -> None:
        if not archives:
            await self._end_archiver()
        waited_s, previous, logged = 0.0, False, set[str]()
        while not self._ended.is_set():
            try:
                async with asyncio.timeout(PREAUTH_BACKEND_GRACE_S):
                    await self._ended.wait()
            except TimeoutError:
                with contextlib.suppress(HoldRefused, ResourceFailed):  # the stop then only takes longer
                    await self.run(*shell_command(KILL_PREAUTH_BACKENDS_SCRIPT, f"{self._socket}.lock", self.binary))
                    control = await self.control_data()
                    # The server waits for others before its last checkpoint, and again after it.
                    waited_s = PREAUTH_BACKEND_GRACE_S + (waited_s if control.is_shut_down == previous else 0.0)
                    previous = control.is_shut_down
                    if waited_s >= WAL_SENDER_GRACE_S and not control.is_in_last_checkpoint:
                        await self._end_wal_senders(logged)
                    if control.is_shut_down and waited_s > ARCHIVER_GRACE_S:
                        await self._end_archiver()

    async def _end_wal_senders(self, logged: set[str]) -> None:
        result = await self.run(*shell_command(KILL_WAL_SENDERS_SCRIPT, self.settings.data_directory))
        for client in {line.strip() for line in result.output.splitlines()} - logged:
            logged.add(client)
            self._context.log(
                f"disconnecting a replication client, so that the server can stop: {client}", level="warning"
            )

    async def _end_archiver(self) -> None:
        with contextlib.suppress(HoldRefused, ResourceFailed):
            await self.run(*shell_command(KILL_ARCHIVER_SCRIPT, self.settings.data_directory))

    async def kill(self) -> None:
        """Kill the server and its helper programs.

        A process that is stuck in disk I/O cannot exit, but never runs again. This node cannot restart the server until
        that process is gone. The group can still fail over, because each node has its own disk.
        """
        self._runs = False
        self.disconnect(*self._sessions)
        sandbox, self._sandbox = self._sandbox, None
        if sandbox is not None:
            self._killed = start_task(sandbox.kill(), "end of PostgreSQL")
            self._killed_s = unfrozen_time_s()
        await self._wait_for_killed()

    async def _wait_for_killed(self) -> bool:
        if self._killed is not None and not self._killed.done():
            await asyncio.wait(
                {self._killed}, timeout=max(0.0, self._killed_s + SERVER_KILL_TIMEOUT_S - unfrozen_time_s())
            )
        return self._killed is None or self._killed.done()

    async def _require_killed(self) -> None:
        if not await self._wait_for_killed():
            raise CannotComeOnlineHere("processes of PostgreSQL cannot exit, because they wait for a disk that hangs")

    async def _call(self, binary: Program, timeout_ms: int) -> CallEnd:
        await self._require_killed()
        try:
            if self._sandbox is None:
                self._sandbox = await self._context.processes.open_sandbox(self._on_empty, sees_machine=True)
            return await self._sandbox.call(binary, limit_ms=timeout_ms)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem

    def _on_empty(self) -> None:
        self._ended.set()
        if self._runs:
            self._runs, self.start_result = False, self.start_result or "ended"
            self._on_end()


def postgres_port_checker(settings: Settings) -> PortChecker:
    """Return a checker for the addresses and port on which the server must listen."""
    hosts = [word.strip(' "') for entry in settings.listen_addresses for word in entry.split(",")]
    return PortChecker((IPV4_WILDCARD, IPV6_WILDCARD) if "*" in hosts else hosts, settings.port)


async def accepts_clients(socket_path: str, user: str, timeout_s: float) -> bool:
    """Return True if a PostgreSQL server running as `user` answers a new connection within `timeout_s`.

    The check needs no login or query, so a busy server answers too. If the listening process belongs to another user,
    return False and send nothing, because `socket_path` could be a symlink to another service.
    """
    try:
        async with asyncio.timeout(timeout_s):
            reader, writer = await asyncio.open_unix_connection(socket_path)
            try:
                peer = writer.get_extra_info("socket").getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
                if struct.unpack("iII", peer)[1] != pwd.getpwnam(user).pw_uid:
                    return False
                writer.write(SSL_REQUEST)
                return bool(await reader.read(1))
            finally:
                writer.close()
    except OSError, TimeoutError, KeyError:
        return False


def _parse_fatal(messages: str) -> str:
    lines = messages.splitlines()
    ends = [number for number, line in enumerate(lines) if _LAST_MESSAGE.search(line)]
    if not ends:
        return ""
    first = ends[-1]
    if "contains errors" in lines[first]:  # earlier lines name the settings
        first = next((number for number, line in enumerate(lines) if _WRONG_SETTING.search(line)), first)
    last = first + 1
    while last < len(lines) and (_ADDITION.search(lines[last]) or _WRONG_SETTING.search(lines[last])):
        last += 1
    return " ".join(" ".join(lines[first:last]).split())
