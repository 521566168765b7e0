"""The replicas of the OCF agent `redis`. The agent reports neither their lag nor their data, so Redis is asked."""

import contextlib
import re
import socket
from collections.abc import Awaitable, Callable, Iterator, Mapping
from pathlib import Path
from typing import Final, override

from quorate.files.paths import read_head
from quorate.model.base import replace
from quorate.model.resources.properties import PropertyValue
from quorate.resources.ocf.replica import OcfReplica
from quorate.resources.redis.controlled_server import (
    DUMMY_PRIMARY_ADDRESS,
    HELPER_COMMAND_TIMEOUT_MS,
    REPAIR_SCRIPT,
    CommandFailed,
    ControlledServer,
    command_errors_as_failure,
)
from quorate.resources.redis.foreign_configuration import agent_directives
from quorate.resources.redis.loss_limit import LossLimit
from quorate.resources.redis.state import RedisState
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.shell_scripts import shell_command
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import CallEnd, FacilityError, Program, Sandbox
from quorate.sdk.replicated_type import Replica, ReplicaPosition
from quorate.sdk.resource_type import Context, ResourceFailed

AGENT_DEFAULTS: Final = {
    "client_bin": "/usr/bin/redis-cli",
    "rundir": "/var/run/redis",
    "socket_name": "redis.sock",
    "user": "redis",
}
NAME_LOOKUP_INTERVAL_S: Final = 30.0
_ERROR_REPLY: Final = re.compile(r"[A-Z]{3,} ")
"""Before version 6.2, redis-cli cannot exit with an error for such a reply."""
_MAX_EMPTY_SNAPSHOT_BYTES: Final = 4096
_RDB_HEADER_BYTES, _RDB_END_BYTES = 9, 9
_RDB_INTEGER_BYTES: Final = {0xC0: 1, 0xC1: 2, 0xC2: 4}


class RedisAgentReplica(OcfReplica):
    """One replica of a Redis that the agent manages. A failover loses no more than with the type Redis."""

    _loss_limit: LossLimit | None = None
    _server: _AgentServer | None = None

    @override
    async def has_data(self) -> bool:
        """Return True if the snapshot or the append-only file has anything. A new package leaves an empty snapshot."""
        values = await self._values()
        return await in_thread(lambda: any(map(_has_keys, _data_files(values))))

    @override
    async def _call(self, action: str, depth: int = 0, *, is_probe: bool = False) -> CallEnd:
        if action == "start":
            assert self._sandbox is not None
            values = await self._values()
            directives = await in_thread(agent_directives, values) or {}
            self._server = _AgentServer(self.context, self._sandbox, values, directives, self._find_nodes)
            await self._server.repair()
        return await super()._call(action, depth, is_probe=is_probe)

    @override
    async def _detach(self) -> int:
        with command_errors_as_failure():
            await self._started.send("SLAVEOF", *DUMMY_PRIMARY_ADDRESS)  # the agent uses this name, too
            return (await self._started.offsets()).offset

    @override
    async def online(self) -> None:
        """Promote the replica, and watch the lag of the others."""
        await super().online()
        assert self.promotion is not None
        self._loss_limit = LossLimit(self._started, self.context.resource_id)
        await self._rely_on(self.promotion.members)

    @override
    async def acknowledge_by(self, members: tuple[str, ...], copies: int) -> ReplicaPosition:
        """Accept writes only while one of `members` keeps up, and record that they are in sync."""
        await self._rely_on(members)
        return await super().acknowledge_by(members, copies)

    async def _rely_on(self, members: tuple[str, ...]) -> None:
        with command_errors_as_failure():
            await self._limit.rely_on(members)

    @override
    async def _standbys_in_sync(self) -> tuple[str, ...]:
        with command_errors_as_failure():
            return tuple(await self._limit.followers())

    @override
    def problem(self) -> str:
        """Return a warning if no node's replica is known to follow, although some replica does."""
        if self._loss_limit is None or not (address := self._started.unknown_follower):
            return ""
        return (
            f"a replica connects from {address}, which is not the address of a node's name, so it does not count; "
            "if it is a node's replica, write `replica-announce-ip NODE` into its configuration"
        )

    async def _find_nodes(self) -> dict[str, str]:
        return await in_thread(_nodes_by_address, [one for one in self.replicas if one.node != self.context.node])

    @override
    async def _stop_monitor(self) -> None:
        limit, self._loss_limit = self._loss_limit, None
        if limit is not None:
            await limit.close()
        await super()._stop_monitor()

    @property
    def _started(self) -> _AgentServer:
        if self._server is None:
            raise ResourceFailed("Redis does not run")
        return self._server

    @property
    def _limit(self) -> LossLimit:
        if self._loss_limit is None:
            raise ResourceFailed("Redis is not the primary any more")
        return self._loss_limit


class _AgentServer(ControlledServer):
    """One run of the agent's Redis, which is reached in the same way as by the agent."""

    def __init__(
        self,
        context: Context,
        sandbox: Sandbox,
        values: Mapping[str, PropertyValue],
        directives: Mapping[str, str],
        find_nodes: Callable[[], Awaitable[dict[str, str]]],
    ) -> None:
        super().__init__(context)
        self._sandbox, self._values, self._directives, self._find_nodes = sandbox, values, directives, find_nodes
        self._nodes, self._nodes_until_s = dict[str, str](), 0.0
        self.unknown_follower = ""
        """The address of a connected replica, if none belongs to a node."""

    @property
    @override
    def running(self) -> bool:
        return self._sandbox.running

    async def repair(self) -> None:
        """Let Redis start after a power loss. If that fails, the agent's start reports the cause."""
        argv = shell_command(REPAIR_SCRIPT, str(_append_only_directory(self._values, self._directives)))
        with contextlib.suppress(CommandFailed):
            await self._run(Program(arguments=argv, user=_parameter(self._values, "user"), uses_cluster=False))

    @override
    async def send(self, *command: str) -> str:
        client, directory, name = (_parameter(self._values, one) for one in ("client_bin", "rundir", "socket_name"))
        password = self._directives.get("requirepass")
        environment = {"REDISCLI_AUTH": password} if password else {}
        argv = (client, "-s", f"{directory}/{name}", *command)
        return await self._run(Program(arguments=argv, environment=environment, user="root", uses_cluster=False))

    async def _run(self, program: Program) -> str:
        try:
            result = await self._sandbox.call(program, limit_ms=HELPER_COMMAND_TIMEOUT_MS)
        except FacilityError as problem:
            raise CommandFailed(str(problem)) from problem
        if result.exit_code != 0 or _ERROR_REPLY.match(result.output):
            raise CommandFailed(result.text)
        return result.output

    @override
    async def offsets(self) -> RedisState:
        """Return the offsets with the names of nodes. Redis knows its replicas by their addresses."""
        state = await super().offsets()
        if state.followers.keys() - self._nodes.keys() and boot_time_s() >= self._nodes_until_s:
            self._nodes = await self._find_nodes()
            self._nodes_until_s = boot_time_s() + NAME_LOOKUP_INTERVAL_S
        known = {self._nodes[one]: offset for one, offset in state.followers.items() if one in self._nodes}
        self.unknown_follower = "" if known else min(state.followers, default="")
        return replace(state, followers=known)


def _nodes_by_address(replicas: list[Replica]) -> dict[str, str]:
    """The agent lets replicas connect to the names of nodes, so they use the network of these names."""
    found = dict[str, str]()
    for one in replicas:
        found |= dict.fromkeys((one.node, one.address), one.node)
        with contextlib.suppress(OSError):
            found |= {str(entry[4][0]): one.node for entry in socket.getaddrinfo(one.node, None)}
    return found


def _parameter(values: Mapping[str, PropertyValue], name: str) -> str:
    return str(values.get(name) or AGENT_DEFAULTS[name])


def _append_only_directory(values: Mapping[str, PropertyValue], directives: Mapping[str, str]) -> Path:
    """The agent starts Redis in `rundir`."""
    return Path(
        _parameter(values, "rundir"), directives.get("dir", ""), directives.get("appenddirname", "appendonlydir")
    )


def _data_files(values: Mapping[str, PropertyValue]) -> Iterator[Path]:
    directives = agent_directives(values) or {}
    directory, name = _append_only_directory(values, directives), directives.get("appendfilename", "appendonly.aof")
    yield from (directory.parent / directives.get("dbfilename", "dump.rdb"), directory.parent / name)
    yield from (one for one in file_status.glob(directory, f"{name}.*") if one.suffix != ".manifest")


def _has_keys(file: Path) -> bool:
    """Return False for a missing or empty file, and for a snapshot that has only its metadata (AUX fields)."""
    try:
        content = read_head(str(file), _MAX_EMPTY_SNAPSHOT_BYTES)
    except FileNotFoundError:
        return False
    rest = content[_RDB_HEADER_BYTES:]
    while rest.startswith(b"\xfa"):
        rest = _after_string(_after_string(rest[1:]))
    return bool(content) and not (rest.startswith(b"\xff") and len(rest) == _RDB_END_BYTES)


def _after_string(rest: bytes) -> bytes:
    """Skip a short string or an integer. Return b"" after any other encoding."""
    length = rest and (rest[0] if rest[0] < 0x40 else _RDB_INTEGER_BYTES.get(rest[0]))
    return rest[1 + length :] if isinstance(length, int) else b""
