"""Runs one Redis server in a sandbox, and sends commands to it."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import Callable
from typing import Final, override

from quorate.resources.existing_data import require_no_unmanaged_server
from quorate.resources.packages import install_hint
from quorate.resources.progress import await_with_timeout, wait_with_progress
from quorate.resources.redis.access import (
    QUORATE_ACL_USER,
    REPLICA_ACL_USER,
    CredentialFiles,
    acl_lines,
    password_rules,
)
from quorate.resources.redis.controlled_server import (
    DUMMY_PRIMARY_ADDRESS,
    HELPER_COMMAND_TIMEOUT_MS,
    REPAIR_SCRIPT,
    CommandFailed,
    ControlledServer,
)
from quorate.resources.redis.manifest import Settings
from quorate.resources.redis.server_certificate import ServerCertificate, UnusableCertificate, check_certificate
from quorate.resources.redis.state import (
    INFO_COMMAND,
    READ_STATE_COMMAND,
    RedisState,
    estimate_redis_state,
    parse_state,
)
from quorate.resources.server_ports import IPV4_WILDCARD, IPV6_WILDCARD, PortChecker
from quorate.resources.server_processes import REDIS_DATASET_ID_FILE, ServerSearchKey
from quorate.runtime.clock import boot_time_s, unfrozen_time_s
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.sdk.authority import Credentials, NoCredentials
from quorate.sdk.facilities import CallEnd, CannotStart, Program, Sandbox
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, CannotComeOnlineHere, Context, ResourceFailed

STOP_TIMEOUT_S: Final = 30.0
"""The timeout for a graceful stop. Redis itself waits up to 10 s for its replicas to catch up."""
MIN_START_POLL_INTERVAL_S: Final = 0.02
MAX_SERVER_POLL_INTERVAL_S: Final = 0.5
CERTIFICATE_CHECK_INTERVAL_S: Final = 60.0
"""How often an unchanged `tls_certificate` is checked. After it has expired, replicas cannot connect until then."""
SCRIPT_KILL_ATTEMPTS: Final = 10
SOCKET_FILE: Final = "quorate.socket"
FUNCTION_MISSING_ERROR: Final = "Function not found"
"""Part of the error that Redis returns if the function `quorate_state`, which identifies the dataset, is missing."""
FUNCTION_REPLACED_ERROR: Final = "script with write flag"
"""Part of the error that Redis returns if a client has replaced the cluster's function with one that may write."""
WRITE_DATASET_ID_SCRIPT: Final = read_script(__file__, "note-identity", REDIS_IDENTITY=REDIS_DATASET_ID_FILE)

WRITE_BLOCKING_SETTINGS: Final = ("maxmemory", "min-replicas-to-write")
EXIT_UNRELATED_FILES, EXIT_NO_TLS_SUPPORT = 3, 4
PRESTART_SCRIPT: Final = read_script(
    __file__, "prepare", NO_TLS=EXIT_NO_TLS_SUPPORT, FOREIGN_FILES=EXIT_UNRELATED_FILES
)
START_SCRIPT: Final = read_script(__file__, "start")
LOG_FILTER_SED_SCRIPT: Final = "/certificate/b; /(MASTER|master) |socket for SYNC|overcommit/d"
"""A sed script that drops the messages that the server repeats every second while it has no primary."""
SEND_COMMAND_SCRIPT: Final = read_script(__file__, "send")
ANY_FILE_EXISTS_SCRIPT: Final = read_script(__file__, "has-any")
READ_DATASET_ID_SCRIPT: Final = read_script(__file__, "read-identity", REDIS_IDENTITY=REDIS_DATASET_ID_FILE)


class Server(ControlledServer):
    """One Redis server, running or stopped. `on_end` is called if it exits unexpectedly."""

    def __init__(self, context: Context, settings: Settings, on_end: Callable[[], None]) -> None:
        super().__init__(context)
        self.settings = settings
        """The properties with which the server runs. They are replaced only while it is stopped."""
        self._started_with = ""
        """The password that the running server expects. The property may already have a new one."""
        self.files = CredentialFiles(context.resource_id)
        self._own_password = ""
        self._credentials: Credentials | None = None
        self._certificate: ServerCertificate | None = None
        """The property `tls_certificate`, as the running server uses it."""
        self._usable: ServerCertificate | None = None
        self._checked = ("", 0.0)
        """The value of `tls_certificate` that was checked last, and when."""
        self.certificate_warning = ""
        self.refusal = ""
        """Why the server did not report its state at the last query. Empty if it did."""
        self._known: RedisState | None = None
        """The last state that the running server reported while the cluster's function was intact."""
        self._written_identity = ""
        self._on_end = on_end
        self._sandbox: Sandbox | None = None
        self._ports = PortChecker()
        self._plain_port = 0
        """The port without TLS on which the running server listens, or 0."""
        self.responded_s = 0.0
        """When the server last executed a command."""
        self._runs = False
        self._ended = asyncio.Event()

    @property
    @override
    def running(self) -> bool:
        """Return True if the server runs, or is starting."""
        return self._runs

    async def has_data(self) -> bool:
        """Return True if the data directory has an append-only file."""
        return await self._has_any(self.settings.data_directory, "appendonlydir")

    async def has_any_data(self, directory: str) -> bool:
        """Return True if a directory has any Redis data, even in a format that Quorate cannot use."""
        return await self._has_any(directory, "appendonlydir", "dump.rdb")

    async def _has_any(self, directory: str, *names: str) -> bool:
        result = await self._call(shell_command(ANY_FILE_EXISTS_SCRIPT, directory, *names))
        if not self._runs:
            await self.kill()
        return result.exit_code == 0

    async def needs_restart(self, wanted: Settings) -> bool:
        """Return True if applying the settings `wanted`, or a changed password, requires a restart of Redis."""
        own = self.settings
        differs = (own.port, own.tls_port, own.listen_addresses, own.settings, own.client_functions) != (
            wanted.port,
            wanted.tls_port,
            wanted.listen_addresses,
            wanted.settings,
            wanted.client_functions,
        )
        return differs or self._started_with != await self._password()

    async def start(self) -> None:
        """Start the server as a replica without a primary, and wait until it has loaded its data."""
        await self.kill()
        self._plain_port = await self._wanted_plain_port()
        self._ports = redis_port_checker(self.settings, has_plain_port=bool(self._plain_port))
        try:
            await self._ports.require_free()
        finally:  # if a server with our data has the port, that error wins: it is no reason for a failover
            await require_no_unmanaged_server(
                ServerSearchKey("redis", self.settings.data_directory, self.settings.user)
            )
        self._started_with, self._own_password = await self._password(), secrets.token_hex(32)
        self._known, self._written_identity, self._before_refusal = None, "", {}
        await self._prepare()
        self._credentials = credentials = await self._current_credentials()
        self._certificate = await self._usable_certificate()
        await self.files.write(self.settings.user, credentials, self._own_password, self._certificate)
        argv = shell_command(START_SCRIPT, self.settings.data_directory, LOG_FILTER_SED_SCRIPT)
        result = await self._call(argv, CONFIGURATION=self._configuration(credentials))
        if result.exit_code != 0:
            raise ResourceFailed(f"Redis was not started: {result.error}")
        assert self._sandbox is not None
        self._runs = self._sandbox.running
        self._ended.clear()  # the sandbox was also empty after the preparation
        await wait_with_progress(self._context, "reading the data", self._wait_until_ready())
        if fault := await self.listen_error():
            await self.kill()
            raise ResourceFailed(fault)

    async def listen_error(self) -> str:
        """Describe a configured address on which Redis does not listen, or return "" if it listens on all."""
        fault = await self._ports.listen_error(self._sandbox) if self._sandbox is not None else ""
        return fault and f"Redis {fault}"

    async def _prepare(self) -> None:
        """Check Redis's TLS support and data directory before a start, and repair what a power loss has left."""
        result = await self._call(shell_command(PRESTART_SCRIPT, self.settings.data_directory))
        if result.exit_code == EXIT_NO_TLS_SUPPORT:
            raise CannotComeOnlineHere(
                "Redis on this node was built without TLS, which its replicas need; build it with BUILD_TLS=yes, or: "
                + install_hint("redis-server")
            )
        if result.exit_code == EXIT_UNRELATED_FILES:
            directory = self.settings.data_directory
            raise CannotComeOnlineHere(
                f"{directory} has files, but no append-only file of Redis; to use a dump.rdb, "
                "start its previous server, "
                "and run CONFIG SET appendonly yes; otherwise set data_directory to an empty directory"
            )
        if result.exit_code == 0:
            result = await self._call(shell_command(REPAIR_SCRIPT, f"{self.settings.data_directory}/appendonlydir"))
        if result.exit_code != 0:
            raise ResourceFailed(f"Redis was not started: {result.error}")

    async def _wait_until_ready(self) -> None:
        interval_s = MIN_START_POLL_INTERVAL_S
        while True:
            with contextlib.suppress(CommandFailed):  # with some settings, a replica without a primary rejects PING
                if "loading:0" in (await self.send("INFO", "persistence")).split():
                    return
            if not self._runs:
                raise ResourceFailed("Redis exited during its start; its messages are in the cluster log")
            await asyncio.sleep(interval_s)
            interval_s = min(interval_s * 1.2, MAX_SERVER_POLL_INTERVAL_S)

    def _configuration(self, credentials: Credentials) -> str:
        own, files = self.settings, self.files
        given = [setting.partition("=") for setting in own.settings]
        lines = ["replica-serve-stale-data no"]  # without its primary, a replica's data can be of any age
        lines += [f"{name.replace('_', '-')} {value}" for name, _, value in given]
        lines += [f"bind {' '.join(own.listen_addresses)}", f"port {self._plain_port}", "protected-mode no"]
        lines += [f"unixsocket {SOCKET_FILE}", "unixsocketperm 700"]
        lines += acl_lines(
            self._started_with,
            self._own_password,
            credentials.passwords,
            client_functions=own.client_functions,
        )
        lines += [f"tls-port {own.tls_port}", "tls-protocols TLSv1.3", "tls-replication yes"]
        lines += [
            f"tls-ca-cert-file {files.ca_file}",
            f"tls-cert-file {files.server_file}",
            f"tls-key-file {files.server_file}",
            f"tls-client-cert-file {files.certificate_file}",
            f"tls-client-key-file {files.certificate_file}",
            f"tls-auth-clients {_client_authentication(self._certificate)}",
        ]
        lines += [f"masteruser {REPLICA_ACL_USER}", f"masterauth {credentials.passwords[0]}"]
        lines += [f"replica-announce-port {self._plain_port or own.tls_port}"]  # for clients that discover replicas
        lines += ["appendonly yes", 'save ""', "repl-diskless-sync-delay 0"]
        lines += [f"replicaof {' '.join(DUMMY_PRIMARY_ADDRESS)}", f"replica-announce-ip {_quoted(self._context.node)}"]
        return "\n".join(lines)

    async def _password(self) -> str:
        password = await self._context.secret("password")
        if not isinstance(password, str) or not password:
            raise CannotComeOnlineAnywhere("password is not set")
        return password

    async def _current_credentials(self) -> Credentials:
        try:
            return await self._context.authority.credentials(REPLICA_ACL_USER)
        except NoCredentials as problem:
            raise ResourceFailed(str(problem)) from problem

    async def _usable_certificate(self) -> ServerCertificate | None:
        """Return `tls_certificate`. If replicas would reject it, warn. All nodes then use the replicas' own."""
        lines = await self._context.secret("tls_certificate")
        pem = "".join(f"{line}\n" for line in lines) if isinstance(lines, list) else ""
        if pem == self._checked[0] and (not pem or boot_time_s() < self._checked[1] + CERTIFICATE_CHECK_INTERVAL_S):
            return self._usable
        self._usable, self.certificate_warning = None, ""
        self._checked = pem, boot_time_s()
        try:
            if pem:
                self._usable = check_certificate(pem)
                self.certificate_warning = self._usable.expiry_warning()
        except UnusableCertificate as problem:
            self.certificate_warning = f"tls_certificate is not usable ({problem}), so clients cannot use TLS"
        return self._usable

    async def _wanted_plain_port(self) -> int:
        """A certificate that has expired still closes the port: clients must not fall back to plaintext."""
        is_open = self.settings.allow_plaintext or not await self._context.secret("tls_certificate")
        return self.settings.port if is_open else 0

    async def apply_plain_port(self) -> None:
        """Open or close the port without TLS. Its connections stay. May raise CommandFailed."""
        if (port := await self._wanted_plain_port()) != self._plain_port:
            announced = str(port or self.settings.tls_port)
            await self.send("CONFIG", "SET", "port", str(port), "replica-announce-port", announced)
            self._plain_port, self._ports = port, redis_port_checker(self.settings, has_plain_port=bool(port))

    async def renew_credentials(self) -> None:
        """Make the running server use the current credentials. May raise CommandFailed or ResourceFailed."""
        previous, current = self._credentials, await self._current_credentials()
        certificate = await self._usable_certificate()
        if previous is None or (current, certificate) == (previous, self._certificate):
            return
        await self.files.write(self.settings.user, current, self._own_password, certificate)
        await self.send("CONFIG", "SET", "tls-cert-file", self.files.server_file)  # Redis reloads all its TLS files
        await self.send("CONFIG", "SET", "tls-auth-clients", _client_authentication(certificate))
        await self.send("ACL", "SETUSER", REPLICA_ACL_USER, *password_rules(*current.passwords))
        await self.send("CONFIG", "SET", "masterauth", secret=current.passwords[0])
        if not set(previous.issuers) <= set(current.issuers):
            # An evicted node may be connected. Redis does not identify the peer, so force all links to reconnect.
            await self.send("CLIENT", "KILL", "USER", REPLICA_ACL_USER)
            await self.send("CLIENT", "KILL", "TYPE", "master")
        self._credentials, self._certificate = current, certificate

    async def follow(self, address: str | None) -> None:
        """Make this server a replica of the primary at `address`. None stops replication. May raise CommandFailed."""
        await self.send("REPLICAOF", *((address, str(self.settings.tls_port)) if address else DUMMY_PRIMARY_ADDRESS))

    async def state_at(self, address: str) -> RedisState | None:
        """Query the replication state of a remote Redis over TLS. May raise CommandFailed."""
        assert self._credentials is not None
        files, password = self.files, self._credentials.passwords[0]
        options = ["-p", str(self.settings.tls_port), "--user", REPLICA_ACL_USER, "--tls", "--cacert", files.ca_file]
        options += ["--cert", files.certificate_file, "--key", files.certificate_file]
        return parse_state(await self._run_client(("-h", address, *options, *READ_STATE_COMMAND), password))

    @override
    async def send(self, *command: str, secret: str = "") -> str:
        """Send a command to Redis with redis-cli, and return the reply. Raise CommandFailed on an error or no reply.

        `secret`, if given, is the command's last argument. It is passed on stdin, to keep it out of the process list.
        """
        options = ("-s", SOCKET_FILE, "--user", QUORATE_ACL_USER, *(("-x",) if secret else ()))
        reply = await self._run_client((*options, *command), self._own_password, secret)
        self.responded_s = unfrozen_time_s()
        return reply

    async def log_in_as_client(self) -> None:
        """Send PING on a new connection, with the user and password of clients. May raise CommandFailed."""
        reply = await self._run_client(("-s", SOCKET_FILE, "PING"), self._started_with)
        if reply.strip() != "PONG":  # after a failed login, the client prints an error and continues
            raise CommandFailed(" ".join(reply.split()))

    async def _run_client(self, arguments: tuple[str, ...], password: str, secret: str = "") -> str:
        call = shell_command(SEND_COMMAND_SCRIPT, self.settings.data_directory, *arguments)
        result = await self._call(call, REDISCLI_AUTH=password, LAST_WORD=secret)
        if result.exit_code != 0:
            raise CommandFailed(result.text)
        return result.output

    async def state(self) -> RedisState | None:
        """Return the server's dataset id and replication position, or None if it has no data or does not respond."""
        try:
            state = await self._stored_state() or await self._lost_state()
        except CommandFailed as problem:
            self.refusal = str(problem)
            return None
        self.refusal = "" if state is not None else f"{FUNCTION_MISSING_ERROR}: quorate_state"
        return state

    async def _stored_state(self) -> RedisState | None:
        try:
            state = parse_state(await self.send(*READ_STATE_COMMAND))
        except CommandFailed as problem:
            if FUNCTION_MISSING_ERROR in str(problem) or FUNCTION_REPLACED_ERROR in str(problem):
                return None
            raise
        if state is None or (self._known is not None and not state.is_valid_successor_of(self._known)):
            return None
        self._known = state
        if state.data != self._written_identity:
            result = await self._call(shell_command(WRITE_DATASET_ID_SCRIPT, self.settings.data_directory, state.data))
            self._written_identity = state.data if result.exit_code == 0 else ""
        return state

    async def _lost_state(self) -> RedisState | None:
        noted = await self._call(shell_command(READ_DATASET_ID_SCRIPT, self.settings.data_directory))
        return estimate_redis_state(await self.send(*INFO_COMMAND), self._known, noted.output.strip())

    async def store(self, state: RedisState) -> None:
        """Store the dataset id and version in Redis, even if `maxmemory` blocks writes. May raise CommandFailed."""
        self._known = state
        try:
            await self.send(*state.store_command())
        except CommandFailed:
            async with self._limits_lock:
                limits = (await self.send("CONFIG", "GET", *WRITE_BLOCKING_SETTINGS)).split()
                await self.send("CONFIG", "SET", *(word for name in WRITE_BLOCKING_SETTINGS for word in (name, "0")))
                try:
                    await self.send(*state.store_command())
                finally:
                    await self.send("CONFIG", "SET", *limits)

    async def kill_script(self) -> None:
        """Kill any long-running client script that makes Redis reply BUSY. As a last resort, restart Redis."""
        for _ in range(SCRIPT_KILL_ATTEMPTS):  # a script stops shortly after the reply
            if await self.state() is not None or not self.refusal.startswith("BUSY"):
                return
            with contextlib.suppress(CommandFailed):
                await self.send("FUNCTION" if "FUNCTION KILL" in self.refusal else "SCRIPT", "KILL")
        await self.start()  # with replica-serve-stale-data off, Redis also refuses to kill the script

    async def stop(self) -> bool:
        """Stop the server once its replicas have caught up. Return False on timeout."""
        if not self._runs:
            return True
        self._runs = False
        ended = await_with_timeout(STOP_TIMEOUT_S, self._shut_down())
        try:
            await wait_with_progress(self._context, "waiting until the replicas have everything", ended)
        except TimeoutError:
            return False
        finally:
            await self.kill()
        return True

    async def _shut_down(self) -> None:
        refusal = ""
        while not self._ended.is_set():
            try:
                await self.send("SHUTDOWN")
            except CommandFailed as problem:  # it replies only if it does not stop
                if str(problem) != refusal:
                    self._context.log(f"Redis does not stop yet: {problem}", level="warning")
                refusal = str(problem)
                await asyncio.sleep(MAX_SERVER_POLL_INTERVAL_S)
            else:
                await self._ended.wait()

    async def kill(self) -> None:
        """Kill the server and all programs in its sandbox. Remove its key and password files."""
        self._runs = False
        sandbox, self._sandbox = self._sandbox, None
        if sandbox is not None:
            await sandbox.kill()
        with contextlib.suppress(ResourceFailed):  # the server has exited, and the next call retries
            await self.files.remove()

    async def _call(self, argv: tuple[str, ...], **environment: str) -> CallEnd:
        program = Program(arguments=argv, environment=environment, user=self.settings.user, uses_cluster=False)
        try:
            if self._sandbox is None:
                self._sandbox = await self._context.processes.open_sandbox(self._on_empty)
            return await self._sandbox.call(program, limit_ms=HELPER_COMMAND_TIMEOUT_MS)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem

    def _on_empty(self) -> None:
        self._ended.set()
        if self._runs:
            self._runs = False
            self._on_end()


def redis_port_checker(settings: Settings, *, has_plain_port: bool = True) -> PortChecker:
    """Return a checker for the addresses and ports on which the server must listen."""
    words = [word for entry in settings.listen_addresses for word in entry.split()]
    wildcards = {"*": IPV4_WILDCARD, "::*": IPV6_WILDCARD}
    hosts = {word: wildcards.get(word.removeprefix("-"), word.removeprefix("-")) for word in words}
    optional = (host for word, host in hosts.items() if word.startswith("-"))
    ports = (settings.port, settings.tls_port) if has_plain_port else (settings.tls_port,)
    return PortChecker(hosts.values(), *ports, one_per_name=True, optional=optional)


def _client_authentication(certificate: ServerCertificate | None) -> str:
    return "optional" if certificate else "yes"  # clients have a password, but no certificate


def _quoted(text: str) -> str:
    """Quote a string for redis.conf. Every byte is hex-escaped, so that none has a special meaning."""
    return '"' + "".join(f"\\x{byte:02x}" for byte in text.encode()) + '"'
