"""The resource type Redis: one primary, which clients use, and replicas on other nodes.

Redis replication is always asynchronous, so a failover can lose the newest writes (`redis.loss_limit`). Replicas are
ranked for promotion by a version counter stored with the data (`redis.state`), because the replication offset resets on
each restart.
"""

from __future__ import annotations

import asyncio
import secrets
import shutil
from collections.abc import Mapping
from typing import ClassVar, Final, NoReturn, override

from quorate.model.base import replace
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.replication import ReplicaDetails
from quorate.model.resources.resource_type import Manifest
from quorate.resources.existing_data import foreign_database_error, no_data_error
from quorate.resources.program_checks import check_program
from quorate.resources.progress import wait_with_progress
from quorate.resources.readiness import check_connections
from quorate.resources.redis.controlled_server import CommandFailed, command_errors_as_failure
from quorate.resources.redis.loss_limit import LossLimit
from quorate.resources.redis.manifest import MANIFEST, Settings
from quorate.resources.redis.server import FUNCTION_MISSING_ERROR, Server, redis_port_checker
from quorate.resources.redis.state import RedisState
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.connection_errors import connection_failure
from quorate.sdk.replicated_type import Replica, ReplicaPosition, ReplicatedType
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, CannotComeOnlineHere, ResourceFailed, ResourceProblem

SYNC_POLL_INTERVAL_S: Final = 0.05
CONNECT_STALL_TIMEOUT_S: Final = 10.0
"""A replica counts as stalled if it has had no link to its primary for this long."""
MAX_BUSY_S: Final = 600.0
"""How long a script may block the primary. A restart would abort it, so only an endless one should cause that."""


class Redis(ReplicatedType):
    """One replica of a Redis database."""

    manifest: ClassVar[Manifest] = MANIFEST

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that this node has Redis or Valkey, its user, and free ports."""
        program = next(filter(shutil.which, ("redis-server", "valkey-server")), "redis-server")
        settings = self.read_settings(Settings)
        return *check_program("type", program, settings.user), await redis_port_checker(settings).node_check()

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that Redis and its user exist, and that a new connection reaches the other replicas."""
        port = self.read_settings(Settings).tls_port
        return *await super().check_readiness(request), *await check_connections(request, self.context.node, port)

    @override
    async def open(self) -> None:
        """Create the helpers that manage this replica, without starting Redis."""
        self._server = Server(self.context, self.read_settings(Settings), self._on_exit)
        self._access_problem = ""
        self._is_primary = self._is_standby = False
        self._followed: Replica | None = None
        self._connected_s = 0.0
        """When the standby started to follow its primary, or last had a link to it."""
        self._replid = ""
        self._marked = RedisState(data="")
        """The primary's state after it last incremented the version counter (`RedisState.mark`)."""
        self._stopped_at: ReplicaPosition | None = None
        self._loss_limit: LossLimit | None = None

    # ---------------------------------------------------------------- data

    @override
    async def has_data(self) -> bool:
        """Return True if the data directory has an append-only file or an RDB snapshot."""
        return await self._server.has_any_data(self.read_settings(Settings).data_directory)

    @override
    async def create(self) -> None:
        """Create an empty database, or use the one that exists in the data directory."""
        settings = self.read_settings(Settings)
        if settings.take_over and not await self.has_data():
            raise no_data_error(settings.data_directory)
        await self._start()
        state = await self._server.state()
        if state is None:
            state = RedisState(data=secrets.token_hex(16))
            await self._send("REPLICAOF", "NO", "ONE")
            await self._store(state)
        self._stopped_at = state.position
        await self._server.stop()

    @override
    async def rebuild(self, primary: Replica) -> None:
        """Follow the primary, and wait until the replica is in sync. Redis chooses a partial or full resync."""
        if self._is_primary or not self._server.running or await self._is_outdated():
            await self.offline()
            await self._start()
        own = await self._server.state()
        if own is not None and own.data != await self._data_id_of(primary):
            await self._refuse_overwrite()
        await self._follow(primary)
        detail = f"copying the data of the primary, from port {self._server.settings.tls_port} of {primary.node}"
        await wait_with_progress(self.context, detail, self._wait_for_sync())

    async def _data_id_of(self, primary: Replica) -> str:
        await self._check_access(None)
        with command_errors_as_failure():
            state = await self._server.state_at(primary.address)
        if state is None:
            raise ResourceFailed("the primary does not say which data it has")
        return state.data

    async def _refuse_overwrite(self) -> NoReturn:
        """Stop the server and raise, to keep Redis from silently overwriting the local data with the primary's."""
        await self.offline()
        raise foreign_database_error(self._server.settings.data_directory)

    async def _wait_for_sync(self) -> None:
        while (state := await self._server.state()) is None or not state.is_synchronized:
            if not self._server.running:
                raise ResourceFailed("Redis has exited; its messages are in the cluster log")
            await self._check_access(state)
            await asyncio.sleep(SYNC_POLL_INTERVAL_S)

    # ---------------------------------------------------------------- standby

    @override
    async def stand_by(self, primary: Replica | None) -> None:
        """Run the server as replica, and let it follow the primary."""
        if self._is_primary or not self._server.running or (primary is not None and await self._is_outdated()):
            await self.offline()
            if not await self._server.has_data():
                directory = self._server.settings.data_directory
                raise CannotComeOnlineHere(f"there is no replica of the database in {directory}")
            await self._start()
        await self._follow(primary)

    async def _is_outdated(self) -> bool:
        return self._server.running and await self._server.needs_restart(self.read_settings(Settings))

    async def _must_stop(self, state: RedisState | None) -> bool:
        if state is None:
            return not await self._server.has_data()
        previous, self._replid = self._replid, state.replid
        is_interrupted = not state.is_synchronized or state.replid != previous
        return self._followed is not None and is_interrupted and await self._is_outdated()

    async def _follow(self, primary: Replica | None) -> None:
        self._is_standby = True
        if primary == self._followed:
            return
        await self._server.kill_script()
        is_unknown = self._followed is None and FUNCTION_MISSING_ERROR in self._server.refusal
        if is_unknown and "keys=" in await self._send("INFO", "keyspace"):
            await self._refuse_overwrite()
        await self._send_primary(primary)
        self._followed, self._connected_s = primary, unfrozen_time_s()

    @override
    def details(self) -> ReplicaDetails:
        """Return the replica's status details, including a warning if its primary has been unreachable for a while."""
        primary = self._followed if self._is_standby else None
        if primary is None or unfrozen_time_s() - self._connected_s < CONNECT_STALL_TIMEOUT_S:
            return ReplicaDetails()
        failure = connection_failure(primary.address, self._server.settings.tls_port, "Redis reports the link as down")
        return ReplicaDetails(stall=f"it cannot reach the primary on {primary.node}: {failure}")

    async def _send_primary(self, primary: Replica | None) -> None:
        with command_errors_as_failure():
            await self._server.follow(primary.address if primary is not None else None)

    async def _is_connected(self, state: RedisState | None) -> bool:
        """Return False if the standby's link to the primary is down. If `state` is None, ask Redis with INFO."""
        if state is not None:
            return state.is_synchronized or state.is_resyncing
        try:
            info = await self._server.send("INFO", "replication")
        except CommandFailed:
            return True
        return "master_link_status:up" in info or "master_sync_in_progress:1" in info

    async def _check_access(self, state: RedisState | None) -> None:
        """Note a working link, and renew Redis's credentials. Save any error for the status report."""
        server, primary = self._server, self._followed
        if primary is not None and await self._is_connected(state):
            self._connected_s = unfrozen_time_s()
        try:
            await server.renew_credentials()
            server.settings = replace(server.settings, allow_plaintext=self.read_settings(Settings).allow_plaintext)
            await server.apply_plain_port()
        except (CommandFailed, ResourceProblem) as problem:
            self._access_problem = f"the certificates and rights of Redis were not renewed: {problem}"
        else:
            self._access_problem = ""

    @override
    async def seal(self) -> None:
        """Detach the replica from its primary. Redis closes the replication link before it replies."""
        if self._server.running or await self._server.has_data():
            await self.stand_by(None)
        self._followed = None  # even if the data are missing, because they can reappear

    @override
    async def fits(self) -> bool:
        """Return True if the replica is running or has data. Redis can then resync it without a rebuild."""
        return self._server.running or await self._server.has_data()

    # ---------------------------------------------------------------- position

    @override
    async def position(self) -> ReplicaPosition | None:
        """Return the position of the newest change. Restart a replica that has exited."""
        if self._server.running:
            state = await self._repaired_state()
            await self._check_access(state)
            if self._is_standby and await self._must_stop(state):
                await (self._server.kill() if state is None else self._server.stop())
            elif state is None or state.is_resyncing:
                return None
            else:
                return (await self._mark(state) if self._is_primary else state).position
        if self._is_standby:
            await self._restart_standby()
        elif self._stopped_at is None and await self._server.has_data():
            await self._start()
            state = await self._server.state()
            self._stopped_at = state.position if state is not None else None
            await self._server.stop()
        return self._stopped_at

    async def _repaired_state(self) -> RedisState | None:
        """Undo client commands that would break a failover, such as REPLICAOF NO ONE. Return the server's state."""
        state = await self._server.state()
        if state is None and self._is_standby and self._followed is None:
            await self._server.kill_script()
        elif state is not None and self._is_standby and not state.is_replica:
            self.context.log("undoing REPLICAOF NO ONE, because the cluster chooses the primary", level="warning")
            await self._send_primary(self._followed)
        elif state is not None and not state.aof_enabled and not state.is_resyncing:
            self.context.log("undoing CONFIG SET appendonly no, because the cluster decides about it", level="warning")
            await self._send("CONFIG", "SET", "appendonly", "yes")
        else:
            return state
        return await self._server.state()

    @override
    def problem(self) -> str:
        """Return a warning if the server does not report its state, or has a problem with certificates, or else ""."""
        server = self._server
        if not (self._is_primary or self._is_standby):
            return ""
        if server.refusal:
            return f"Redis does not say what it has: {server.refusal}" if "LOADING" not in server.refusal else ""
        return self._access_problem or server.certificate_warning

    async def _restart_standby(self) -> None:
        followed = self._followed
        if not await self._server.has_data():
            return
        try:
            await self.stand_by(followed)
        except ResourceProblem:
            await self._server.kill()
            self._is_standby, self._followed = True, followed
            raise

    async def _mark(self, state: RedisState) -> RedisState:
        marked = self._marked
        written = replace(marked, mark=marked.mark + 1)
        if state.is_lost or state.stamp != marked.stamp:
            self.context.log("restoring the function quorate_state, which the cluster needs", level="warning")
            await self._store(written)
        elif state.changes == marked.changes:
            return state
        else:
            try:
                await self._server.send(*written.store_command())
            except CommandFailed:  # Redis rejects writes now, for example at maxmemory
                return state
        return await self._read_mark(written)

    async def _read_mark(self, written: RedisState) -> RedisState:
        """Read and remember the server's state after Quorate has stored a new version counter in Redis."""
        state = await self._server.state()
        if state is None:
            raise ResourceFailed("Redis does not respond any more")
        self._marked = replace(state, data=written.data, generation=written.generation, mark=written.mark)
        return self._marked

    # ---------------------------------------------------------------- primary

    @override
    async def online(self) -> None:
        """Promote this replica, so that it accepts writes."""
        promotion = self.promotion
        if promotion is None:
            raise CannotComeOnlineAnywhere("the cluster has not chosen this replica as primary")
        if await self._is_outdated() or await self._server.listen_error():
            await self.offline()
        await self.seal()
        state = await self._server.state() if self._server.running else None
        if state is None:
            raise CannotComeOnlineHere(f"there is no replica of the database in {self._server.settings.data_directory}")
        await self._send("REPLICAOF", "NO", "ONE")
        self._is_primary, self._is_standby = True, False
        # The marks of a generation must increase, even if the state was lost before a restart.
        mark = max((state.mark, *promotion.reached[1:2]))
        written = replace(state, generation=promotion.generation, mark=mark + 1)
        await self._store(written)
        await self._read_mark(written)
        self._loss_limit = LossLimit(self._server, self.context.resource_id)
        await self._rely_on(promotion.members)

    async def _rely_on(self, members: tuple[str, ...]) -> None:
        with command_errors_as_failure():
            await self._running_loss_limit().rely_on(members)

    def _running_loss_limit(self) -> LossLimit:
        if self._loss_limit is None:
            raise ResourceFailed("Redis is not the primary any more")
        return self._loss_limit

    async def _end_loss_limit(self) -> None:
        limit, self._loss_limit = self._loss_limit, None
        if limit is not None:
            await limit.close()

    @override
    async def acknowledge_by(self, members: tuple[str, ...], copies: int) -> ReplicaPosition:
        """Accept writes only while one of `members` keeps up. Return the current position."""
        await self._rely_on(members)
        position = await self.position()
        if position is None:
            raise ResourceFailed("Redis does not respond")
        return position

    @override
    async def followers(self) -> Mapping[str, tuple[int, ...]]:
        """Return the position of each replica that keeps up with this primary, by node name."""
        with command_errors_as_failure():
            offsets, marked = await self._running_loss_limit().followers(), self._marked
        # A replica lacks the newest mark if its acknowledged offset is below the primary's offset at that mark.
        return {
            node: (marked.generation, marked.mark - (offset < marked.offset), offset)
            for node, offset in offsets.items()
        }

    @override
    async def offline(self) -> None:
        """Stop the server. A primary exits only after its connected replicas have caught up."""
        await self._end_loss_limit()
        state = await self._server.state() if self._is_primary and self._server.running else None
        if state is not None:
            await self._mark(state)
        self._is_primary = self._is_standby = False
        self._followed = self._stopped_at = None
        if not await self._server.stop():
            self.context.log("Redis was killed, because it did not stop in time", level="warning")

    @override
    async def terminate(self) -> None:
        """Kill all processes of the server."""
        await self._end_loss_limit()
        self._is_primary = self._is_standby = False
        self._followed = self._stopped_at = None
        await self._server.kill()

    @override
    async def is_alive(self) -> bool:
        """Return True if a client can log in, or if a client's script has been blocking the server for a while."""
        if not self._server.running:
            return False
        with command_errors_as_failure():
            try:
                await self._server.log_in_as_client()
            except CommandFailed as problem:
                is_busy = str(problem).startswith("BUSY")
                if not is_busy or unfrozen_time_s() > self._server.responded_s + MAX_BUSY_S:
                    raise
        if fault := await self._server.listen_error():
            raise ResourceFailed(fault)
        return True

    async def _start(self) -> None:
        self._server.settings = self.read_settings(Settings)
        self._followed = self._stopped_at = None
        await self._server.start()

    async def _store(self, state: RedisState) -> None:
        try:
            await self._server.store(state)
        except CommandFailed as problem:
            raise ResourceFailed(f"Redis does not store the generation of its data: {problem}") from problem

    async def _send(self, *command: str) -> str:
        with command_errors_as_failure():
            return await self._server.send(*command)

    def _on_exit(self) -> None:
        self._stopped_at = None
        if self._is_primary:
            self.context.report_failure("general", "Redis has exited; its messages are in the cluster log")
        else:
            self.context.log("the replica has exited, and will be started again", level="warning")
