"""The resource type PostgreSQL: one primary, which clients use, and standbys on other nodes.

A standby accepts read-only connections even without a primary, so clients can see its role and try their next host. A
new primary accepts no clients until its synchronous standbys have caught up, so clients see only durable data.

The cluster assigns each promotion a new number, the *generation*, which becomes the timeline ID. Otherwise two nodes
that were promoted independently would use the same timeline for different data. Before a failover, standbys are
*sealed*: disconnected from the old primary, so that their WAL positions are final and can be compared.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import ClassVar, Final, override

from quorate.model.base import replace
from quorate.model.resources.database_jobs import DATABASE_JOB_OPERATION
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.replication import ReplicaDetails
from quorate.model.resources.resource_type import Manifest
from quorate.resources.postgresql.backups.manager import BackupManager
from quorate.resources.postgresql.config.binaries import BinariesNotFound, find_bindir
from quorate.resources.postgresql.config.manifest import DEFAULT_ACCESS, MANIFEST, Settings
from quorate.resources.postgresql.reconfiguration import Reconfigurer
from quorate.resources.postgresql.replication.history import HistoryArchiver, history_file_name
from quorate.resources.postgresql.replication.initdb import create_database
from quorate.resources.postgresql.replication.lag import StallDetector
from quorate.resources.postgresql.replication.live_config import LiveConfigManager
from quorate.resources.postgresql.replication.logins import LoginManager
from quorate.resources.postgresql.replication.rebuild import Rebuilder
from quorate.resources.postgresql.replication.slots import SLOTS_DROPPED_MARKER, SlotManager
from quorate.resources.postgresql.replication.stale_data import check_recovered_position, stale_data_error
from quorate.resources.postgresql.replication.sync_standbys import SyncStandbyManager
from quorate.resources.postgresql.server import statements
from quorate.resources.postgresql.server.crash import find_crash_in_log
from quorate.resources.postgresql.server.directories import DirectoryManager, data_version
from quorate.resources.postgresql.server.disk_check import DiskWriteChecker
from quorate.resources.postgresql.server.full_disk import FullDiskPolicy
from quorate.resources.postgresql.server.login_check import LoginChecker
from quorate.resources.postgresql.server.postmaster import (
    REPLICATION_CONNINFO,
    STANDBY_MARKER,
    Server,
    postgres_port_checker,
)
from quorate.resources.postgresql.server.session import QueryFailed
from quorate.resources.postgresql.server.wal_end import WalInspector
from quorate.resources.postgresql.validation import validate_properties
from quorate.resources.program_checks import check_program
from quorate.resources.progress import report_waiting, wait_with_progress
from quorate.resources.readiness import check_connections
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.runtime.tasks import start_task
from quorate.sdk.replicated_type import Adoption, Promotion, Replica, ReplicaPosition, ReplicatedType
from quorate.sdk.resource_type import (
    CannotComeOnlineAnywhere,
    CannotComeOnlineHere,
    Json,
    ResourceFailed,
    ResourceProblem,
)

STANDBY_READY_TIMEOUT_S: Final = 2.0
LOOKS_ALIVE_TIMEOUT_S: Final = 2.0
IS_ALIVE_TIMEOUT_S: Final = 3.0
"""How long a new connection may wait for the first response, in the looks-alive and is-alive checks.

With seven runnable processes per CPU, a server needed at most 0.3 s."""
FOLLOW_PRIMARY_RETRY_DELAY_S: Final = 0.01
SLOT_CHECK_INTERVAL_S: Final = 10.0
PREPARE_PROMOTION_SCRIPT: Final = read_script(
    __file__, "before-promotion", STANDBY_MARK=STANDBY_MARKER, SLOTS_MARK=SLOTS_DROPPED_MARKER
)


class Postgresql(ReplicatedType):
    """One replica of a PostgreSQL database."""

    manifest: ClassVar[Manifest] = MANIFEST

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that the database's OS user and the right PostgreSQL version exist here, and validate the settings."""
        settings = self.read_settings(Settings)
        try:
            programs = find_bindir(settings, data_version(settings))
        except (BinariesNotFound, OSError) as problem:
            words = f"PostgreSQL can use {settings.data_directory}"
            return (
                NodeCheck(
                    code="data_version", words=words, passed=False, reason=str(problem), property="data_directory"
                ),
            )
        server = programs / "postgres"
        values = await validate_properties(settings, server)
        return (
            *check_program("bin_directory", str(server), settings.user),
            await postgres_port_checker(settings).node_check(),
            *values,
        )

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that PostgreSQL and its user exist, and that a new connection reaches the other replicas."""
        settings = self.read_settings(Settings)
        try:
            server = find_bindir(settings, data_version(settings)) / "postgres"
        except BinariesNotFound, OSError:
            return await self.check_node()
        installed = check_program("bin_directory", str(server), settings.user)
        return *installed, *await check_connections(request, self.context.node, settings.port)

    @override
    async def open(self) -> None:
        """Create the helpers that manage this replica, without starting PostgreSQL."""
        self._directories = DirectoryManager(self.context.resource_id)
        settings, directories = self.read_settings(Settings), self._directories
        self._server = Server(
            self.context,
            settings,
            directories.run,
            self._on_exit,
            lambda: directories.bindir,
            lambda: directories.version,
        )
        self._logins = LoginManager(self.context, self._server)
        self._config = LiveConfigManager(self.context, self._directories, self._server, self._logins)
        self._sync_standbys = SyncStandbyManager(self.context, self._server, self._config)
        self._wal = WalInspector(self._server)
        self._backups = BackupManager(
            self.context, self._directories, self._server, lambda: self.read_settings(Settings)
        )
        self._rebuilder = Rebuilder(self.context, self._directories, self._server, self._logins)
        self._disk = FullDiskPolicy(self.context, self._directories, self._server)
        self._disk_check = DiskWriteChecker(self.context, self._server)
        self._login_check = LoginChecker(self._server)
        self._reconfigurer = Reconfigurer(self._directories, self._server, self._config, lambda: self.own_file)
        self._slots = SlotManager(self.context, self._server)
        self._stall = StallDetector(unfrozen_time_s())
        self._slot_problem, self._slots_due_s = "", 0.0
        self._is_primary = self._is_standby = False
        self._is_sealed = False
        """True if the standby is guaranteed to receive no WAL."""
        self._lacks_data = False
        """True if the data directory was unusable when the replica was sealed. It can recover, for example when its
        disk is mounted."""
        self._sealed_at: ReplicaPosition | None = None
        """The position of a sealed replica, which cannot change."""
        self._primary_problem = self._start_problem = ""
        self._followed: Replica | None = None
        """The primary that this replica should follow. It does so only if it can catch up from that primary."""
        self._fits = True
        self._streams = False
        self._exit_report: asyncio.Task[None] | None = None

    @override
    async def close(self) -> None:
        """Remove the generated configuration and TLS keys. Keep the data directory, which is irreplaceable."""
        await self._backups.stop_all()
        await self._directories.remove()

    @override
    async def control(self, verb: str, body: Json) -> Json:
        """Start a backup or restore job, or return its progress."""
        return (
            await self._backups.handle_job(body)
            if verb == DATABASE_JOB_OPERATION
            else await super().control(verb, body)
        )

    # ---------------------------------------------------------------- data

    @override
    async def has_data(self) -> bool:
        """Return True if the data directory holds a database of any version."""
        return await self._directories.has_database(self.read_settings(Settings))

    @override
    async def create(self) -> None:
        """Create an empty database, or use the one that exists in the data directory."""
        await self.terminate()
        settings = await self._reload_settings()
        await self._server.require_unused(settings)
        if (await self._directories.inspect(settings)).has_diverged:  # the administrator has chosen these data
            await self._server.run("/bin/rm", f"{settings.data_directory}/{STANDBY_MARKER}")
        if not (await self._directories.inspect(settings)).usable:
            await create_database(self.context, self._directories, self._server)
            return
        is_open = settings.access == [DEFAULT_ACCESS] and not settings.take_over  # take_over demands an own value
        if is_open and await self._directories.was_served_by_others(settings):
            raise CannotComeOnlineHere(
                f"{settings.data_directory} has a database, and the default of access would open it to every address; "
                "set take_over=true, and access to the lines of its pg_hba.conf, or choose an empty data_directory"
            )
        if (await self._server.control_data()).was_standby:
            await self._config.write()
            await self._rebuilder.leave_standby_mode()
        if await self._stopped_position() is None:
            raise ResourceFailed(
                f"the database in {settings.data_directory} still runs, or was not stopped cleanly; stop it with "
                "pg_ctl or systemctl, and after a crash start it once before that"
            )
        self.context.log(f"using the database that exists in {settings.data_directory}")

    @override
    async def adopt_data(self, adoption: Adoption) -> tuple[str, int]:
        """Replace the data directory with the one that the administrator has named, keeping the old one aside.

        Return the new database's system identifier, and the highest timeline used so far.
        """
        self._disk.stop_withholding()
        await self.offline()
        settings = self._server.settings = self.read_settings(Settings)
        for directory in {settings.data_directory, adoption.folder}:
            await self._server.require_unused(settings, directory)
        used = await self._backups.adopter.adopt(settings, adoption)
        await self._reload_settings()
        await self.seal()
        while self._sealed_at is None and await self._standby_position() is None:
            report_waiting(self.context, "replaying the WAL")
            if self._wal.refusal or not self._server.running:
                reason = self._wal.refusal or await self._server.startup_error()
                raise ResourceFailed(f"PostgreSQL does not start with the adopted data: {reason}")
        assert self._sealed_at is not None
        return self._sealed_at.data, used

    async def _discard_previous_data(self, primary: Replica) -> None:
        """Discard the local database if an administrator has replaced it on the primary, for example by a restore."""
        settings, other = self.read_settings(Settings), self._backups.adopter
        if await other.has_discarded_database(settings, self.given_up):
            self._server.settings = settings
            await self._config.write()
            if await self._rebuilder.query_state(primary) is None:
                raise ResourceFailed(self._rebuilder.refusal or self._rebuilder.query_error)
            await other.discard(settings)

    @override
    async def rebuild(self, primary: Replica) -> None:
        """Rebuild the replica with pg_rewind or a base backup, and follow the primary."""
        self._disk.stop_withholding()
        await self.offline()
        await self._backups.before_rebuild()
        await self._server.require_unused(self.read_settings(Settings))
        await postgres_port_checker(
            self.read_settings(Settings)
        ).require_free()  # otherwise every rebuild would be wasted
        await self._discard_previous_data(primary)
        settings = await self._reload_settings()
        await self._config.write()
        tablespaces = await self._rebuilder.check(primary)
        with self._rebuilder.attempt(primary):
            query_primary, after_adoption = partial(self._rebuilder.query_state, primary), bool(self.given_up)
            await self._rebuilder.replace(
                primary, tablespaces, lambda: self._backups.seed_replica(query_primary, after_adoption=after_adoption)
            )
            await self._reconfigurer.record_binaries(settings)  # the copied data determine the version
            await self._config.write(primary)
            await self._server.start(standby=True)
            # The copied files become consistent only by replaying the primary's WAL.
            self._rebuilder.progress = "replaying the WAL of the primary"
            await wait_with_progress(self.context, self._rebuilder.progress, self._wait_until_consistent(primary))
        with contextlib.suppress(QueryFailed):  # a copy has none; this protects those that clients create from now on
            await self._slots.drop_stale_slots()
        await self._directories.mark_complete(settings)
        self._is_standby, self._is_sealed, self._sealed_at = True, False, None
        self._begin_to_follow(primary)

    def _begin_to_follow(self, primary: Replica | None) -> None:
        self._followed, self._fits, self._streams = primary, True, False
        self._stall, self._slot_problem, self._slots_due_s = StallDetector(unfrozen_time_s()), "", 0.0

    async def _wait_until_consistent(self, primary: Replica) -> None:
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(STANDBY_READY_TIMEOUT_S):
                    return await self._server.wait_until_ready()
            await self._rebuilder.query_state(primary)
            await self._config.write_credentials()
            if await self._server.is_missing_wal():
                raise ResourceFailed(f"{primary.node} has removed WAL that the base backup needs; raise wal_keep_size")

    # ---------------------------------------------------------------- standby

    @override
    async def stand_by(self, primary: Replica | None) -> None:
        """Run the server as a standby, and follow the primary if the standby can catch up from it."""
        if primary is not None:
            self._disk.stop_withholding()
        if not self._is_standby or self._has_other_port:
            await self.offline()
        if not self._server.running:
            await self._start_standby()
        elif self._config.current.primary != primary:
            await self.seal()  # only then is this replica's position exact
        self._begin_to_follow(primary)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(STANDBY_READY_TIMEOUT_S):
                while not await self._follow():  # noqa: ASYNC110 - other machines decide when it ends
                    await asyncio.sleep(FOLLOW_PRIMARY_RETRY_DELAY_S)

    @property
    def _has_other_port(self) -> bool:
        """True if the configured port differs from the port of the running server, which must then restart."""
        return self._server.settings.port != self.read_settings(Settings).port

    @override
    async def stop_standby(self) -> None:
        """Stop the standby cleanly, so that its next start is quick."""
        await self.offline()

    async def _start_standby(self) -> None:
        await self._directories.require_usable(await self._reload_settings())
        await self._server.require_unused(self._server.settings)  # after `pg_ctl restart`, it reads the same files
        await self._config.write(readers=True)
        self._login_check.stop()
        await self._server.start(standby=True)
        self._is_standby, self._is_sealed, self._sealed_at = True, True, None

    async def _follow(self) -> bool:
        """Start replicating from the primary if this replica can catch up. Return False if a retry is needed."""
        if self._followed is not None:
            if not self._server.running:
                raise ResourceFailed(f"the standby has exited: {await self._server.startup_error()}")
            position = self._sealed_at or await self._standby_position()
            if position is None:
                if self._is_sealed and self._server.start_result != "answered":
                    await self._check_startup(self._followed)
                return False
            if (primary := await self._rebuilder.query_state(self._followed)) is None:
                return False
            self._fits = primary.can_stream_to(position)
            await self._config.write_credentials()  # the primary has just accepted them
        source, login = (self._followed, self._logins.accepted) if self._fits and self._followed else (None, None)
        wanted = replace(self._config.current, primary=source, login=login, admits_clients=self._fits)
        wanted = replace(wanted, syncs_slots=self._server.syncs_slots)
        if not self._config.is_active(wanted):
            self._is_sealed, self._sealed_at = False, None
            try:
                if source is not None and self._config.current.primary is None:
                    await self._slots.drop_stale_slots()
                await self._config.load(wanted)
            except QueryFailed:
                return False
        return True

    async def _check_startup(self, primary: Replica) -> None:
        """Notice a standby that needs WAL from the primary to start. It gets none, because its position is unknown."""
        waits_for_wal = await self._server.waits_for_wal()
        self._stall.record_no_response(unfrozen_time_s(), waits_for_wal=waits_for_wal)
        if waits_for_wal:
            await self._rebuilder.query_state(primary)  # only a primary that responds can replace the data

    @override
    async def seal(self) -> None:
        """Detach the standby from its primary before a failover, so that it can receive no more WAL."""
        self._followed, self._streams = None, False
        if not self._is_standby:
            await self.offline()
        if self._server.running:
            if self._is_sealed:
                return
            try:
                await self._config.load(replace(self._config.current, primary=None, login=None))
                await self._server.query(statements.AWAIT_WAL_RECEIVER_EXIT_SQL)
            except QueryFailed:  # it is still replaying WAL
                await self._server.kill()
            else:
                self._is_sealed, self._sealed_at = True, None
                return
        self._lacks_data = not (await self._directories.inspect(self._server.settings)).usable
        if not self._lacks_data:
            await self._server.require_unused(self._server.settings)
            # A stopped server receives no WAL. Start it only if its position cannot be read otherwise.
            self._sealed_at = await self._stopped_position()
            if self._sealed_at is None:
                await self._start_standby()

    @override
    async def fits(self) -> bool:
        """Return False if the replica needs a rebuild: its data is incomplete, or it cannot catch up."""
        if not self._server.running:
            return (await self._directories.inspect(self._server.settings)).usable
        is_current = self._streams and self._logins.is_current(self._config.current.login)
        if self._fits and self._followed is not None and not is_current:
            await self._follow()  # the primary may have removed needed WAL, or the keys were rotated
        elif self._followed is not None and self._server.syncs_slots and unfrozen_time_s() >= self._slots_due_s:
            self._slots_due_s = unfrozen_time_s() + SLOT_CHECK_INTERVAL_S
            with contextlib.suppress(QueryFailed):
                self._slot_problem = await self._slots.unsynced_slots(
                    await self._rebuilder.failover_slots(self._followed)
                )
        if self._followed is not None and self._stall.needs_rebuild(self._rebuilder.query_error, unfrozen_time_s()):
            self._fits = False
        return self._fits

    # ---------------------------------------------------------------- position

    @override
    async def position(self) -> ReplicaPosition | None:
        """Return the position of the newest WAL record. Restart a standby that has exited."""
        if not self._is_primary:
            await self._backups.poll_as_standby()
        if not self._is_primary and await self._disk.withholds_position():
            return None
        if self._lacks_data and not self._server.running:
            await self.seal()
        if self._is_standby and not self._server.running:
            self._start_problem = f"the standby has exited: {await self._server.startup_error()}"
        if self._is_standby and self._server.running and (reason := await self._reason_to_stop()):
            self.context.log(f"stopping the standby, because {reason}")
            self._sealed_at = None
            await self._server.stop()
        if self._server.running:
            if self._is_primary:
                return await self._wal.end_of_primary()
            return (self._sealed_at or await self._standby_position()) if self._is_standby else None
        if self._is_standby:
            try:
                if self._followed is not None:
                    await self._rebuilder.create_tablespaces(self._followed)
                await self.stand_by(self._followed)
            except ResourceProblem as problem:
                self._start_problem = f"the standby cannot be started again: {problem}"
            return None
        if self._sealed_at is None and (await self._directories.inspect(self._server.settings)).usable:
            return await self._stopped_position()
        return self._sealed_at

    async def _reason_to_stop(self) -> str:
        found = await self._directories.inspect(self._server.settings)
        if not found.usable:  # PostgreSQL itself notices missing data only after a minute
            return "somebody has promoted it" if found.has_diverged else "its data are missing"
        if found.is_shutting_down:
            return "somebody has begun to shut it down"
        wanted, primary = self.read_settings(Settings), self._followed
        if primary is not None:  # otherwise a failover may wait for this replica
            self._login_check.start_if_due()
            if self._login_check.needs_restart:
                return self._login_check.problem
        if self._has_other_port and primary is not None and await self._rebuilder.responds_at(primary, wanted):
            return "the primary uses another port"
        if (
            self._wal.refusal
            and not self._reconfigurer.problem
            and (self._reconfigurer.pending or wanted != self._server.settings)
        ):
            return "it does not respond, and its properties have changed"
        if self._sealed_at is None and await self._server.needs_higher_limits():
            return "its WAL needs higher limits, such as max_connections"
        with contextlib.suppress(QueryFailed):
            await self._config.check()
            await self._config.load_credentials()
            if primary is not None:  # otherwise a failover may wait for this replica
                await self._reconfigurer.apply_changes(wanted)
        return "ALTER SYSTEM has changed its replication settings" if self._config.was_overridden else ""

    async def _stopped_position(self) -> ReplicaPosition | None:
        try:
            return (await self._server.control_data()).position
        finally:
            await self._server.kill()

    async def _standby_position(self) -> ReplicaPosition | None:
        state = await self._wal.end_of_standby(follows=self._config.current.primary is not None)
        if state is None:
            return None
        self._streams, self._start_problem = state.is_streaming, ""
        self._stall.record(state, unfrozen_time_s())
        self._sealed_at = state.position if self._is_sealed else None
        return state.position

    # ---------------------------------------------------------------- primary

    @override
    async def online(self) -> None:
        """Promote this replica. Return when clients can log in."""
        promotion = self.promotion
        if promotion is None:
            raise CannotComeOnlineAnywhere("the cluster has not chosen this replica as primary")
        await self._disk.before_start()
        if not self._is_standby or self._has_other_port or await self._server.listen_error():
            await self.offline()
        previous = await self._sealed_generation() if self._server.running else await self._start_as(promotion)
        try:
            end = await self._promote(promotion.generation, previous)
            if self._server.raised_limits:  # only a server that starts as primary can lower them
                await self.offline()
                end = await self._promote(promotion.generation, await self._start_as(promotion))
            await self._reconfigurer.apply_changes(self.read_settings(Settings))
            await self._sync_standbys.admit_clients(promotion.members, promotion.copies, end)
        except QueryFailed as problem:
            raise ResourceFailed(f"this replica did not become primary: {problem}") from problem

    async def _sealed_generation(self) -> int:
        await self.seal()
        position = await self.position()
        if position is None:
            raise ResourceFailed("the replica still replays its WAL, so it cannot become primary yet")
        return position.order[0]

    async def _start_as(self, promotion: Promotion) -> int:
        """Start the stopped PostgreSQL server in preparation for a promotion. Return the timeline ID of its data.

        The server starts as a standby, unless it has already been promoted to the timeline `promotion.generation`.
        """
        await self._directories.require_usable(await self._reload_settings())
        await self._server.require_unused(self._server.settings)
        control = await self._server.control_data()
        if control.position is not None and control.position.order < promotion.reached:
            raise stale_data_error(self._server)
        await self._config.write()
        was_primary = control.generation == promotion.generation and not control.was_standby
        await self._server.start(standby=not was_primary)
        await wait_with_progress(self.context, "replaying the WAL", self._server.wait_until_ready())
        if control.position is None:
            check = check_recovered_position(self._server, self._wal, promotion.reached, standby=not was_primary)
            await wait_with_progress(self.context, "replaying the WAL", check)
        return control.generation

    async def _promote(self, generation: int, previous: int) -> int:
        """Promote PostgreSQL to timeline `generation`, but keep clients blocked. Return an LSN on that timeline."""
        self._is_primary, self._is_standby, self._followed, self._primary_problem = True, False, None, ""
        self._login_check.stop()
        self._history = HistoryArchiver(self.context, self._server, generation)
        if previous > generation:
            raise CannotComeOnlineAnywhere(
                f"the database has the timeline {previous}, so the generation {generation} is too low"
            )
        unused = (history_file_name(number) for number in range(previous + 1, generation))
        end = await self._server.run(
            *shell_command(PREPARE_PROMOTION_SCRIPT, self._server.settings.data_directory, *unused)
        )
        if end.exit_code != 0:
            raise ResourceFailed(f"the promotion cannot be prepared: {end.error}")
        await self._config.load_credentials()
        await self._backups.before_promotion()
        role = self._logins.role_setup_statements(generation)
        self._server.disconnect(REPLICATION_CONNINFO)  # a primary lists such sessions among its standbys
        return await self._config.block_commits(
            statements.TERMINATE_READERS_SQL, statements.promote_sql(generation), *role, reject_clients=True
        )

    @override
    async def acknowledge_by(self, members: tuple[str, ...], copies: int) -> ReplicaPosition:
        """Make each commit wait for `copies` synchronous standbys among the nodes `members`. Return the flush LSN."""
        try:
            await self._config.check()
            await self._sync_standbys.configure(members, copies)
        except QueryFailed as problem:
            raise ResourceFailed(f"the replication setting was not changed: {problem}") from problem
        state = await self._wal.state()
        if state is None or state.flush_lsn is None:
            raise ResourceFailed("PostgreSQL does not respond any more")
        return ReplicaPosition(state.system_id, (state.generation, state.flush_lsn))

    @override
    async def followers(self) -> Mapping[str, tuple[int, ...]]:
        """Return the WAL position of each standby that is in sync, by node name.

        The resource host calls this every second, so it also runs the primary's periodic maintenance.
        """
        assert self.promotion is not None
        self._login_check.start_if_due()
        try:
            followers = await self._sync_standbys.followers()
            weak = ", ".join(words for (words,) in await self._server.query(statements.ASYNC_COMMIT_OVERRIDES_QUERY))
        except QueryFailed as problem:
            raise ResourceFailed(f"PostgreSQL does not respond: {problem}") from problem
        self._disk_check.start_if_due()
        await self._backups.poll_as_primary()
        problems = [weak and f"a failover can lose acknowledged commits, because {weak}"]
        for work, harm in (
            (self._renew_logins, "the certificates of the replicas cannot be renewed"),
            (self._history.poll, "the archive may lack history files that a restore needs"),
            (
                lambda: self._reconfigurer.apply_changes(self.read_settings(Settings)),
                "changed properties cannot be loaded",
            ),
            (self._slots.maintain_on_primary, "the slots cannot be checked"),
        ):
            try:
                problems.append(await work() or "")
            except (QueryFailed, ResourceFailed) as problem:  # the standbys are still in sync
                problems.append(f"{harm}: {problem}")
        self._primary_problem = "; ".join(
            filter(None, (*problems, self._reconfigurer.problem, self._reconfigurer.start_fault))
        )
        return {node: (self.promotion.generation, lsn) for node, lsn in followers.items()}

    async def _renew_logins(self) -> str:
        await self._config.load_credentials()
        problem = await self._logins.problem()
        await self._logins.update_role_password()
        return problem

    @override
    def details(self) -> ReplicaDetails:
        """Return status details: replication lag or standby progress, backup times, and pending restarts."""
        raised = (name for name in self._server.raised_limits if name not in self._reconfigurer.pending)
        pending = (*raised, *self._reconfigurer.pending) if self._server.running else ()
        details = ReplicaDetails(pending=pending, backups=self._backups.times, backup_problem=self._backups.problem)
        if self._is_primary:
            return replace(details, lags=self._sync_standbys.lags.by_node, local_slots=self._slots.local_slots)
        follows = self._is_standby and self._followed is not None and self._fits
        stall = self._stall.reason(self._rebuilder.query_error, unfrozen_time_s()) if follows else ""
        if self._rebuilder.progress and not self._is_standby:  # a rebuild waits for the primary too
            stall = self._rebuilder.query_error
        fault = self._reconfigurer.start_fault
        return replace(details, stall=stall, progress=self._rebuilder.progress, start_fault=fault)

    @override
    def problem(self) -> str:
        """Return a warning if a standby does not replicate, or a primary's commits are at risk. Otherwise ""."""
        if self._is_primary:
            problems = (self._login_check.problem, self._sync_standbys.problem or self._primary_problem)
            return "; ".join(filter(None, problems))
        if not self._is_standby:
            return ""
        is_refused = self._followed is not None and not self._streams
        refusal = self._rebuilder.refusal if is_refused else ""
        changes = self._reconfigurer.problem or self._reconfigurer.start_fault
        slots = "" if self.details().stall else self._slot_problem  # a stall also blocks slot synchronization
        return self._wal.refusal or self._start_problem or refusal or changes or self._login_check.problem or slots

    @override
    async def offline(self) -> None:
        """Stop the server. A primary exits only after its connected standbys have received all WAL."""
        if self._is_primary and self._server.running:
            with contextlib.suppress(QueryFailed):  # shortens the shutdown while clients can still work
                await wait_with_progress(self.context, "writing to the disk", self._server.query("CHECKPOINT"))
        # Clients wait during a switchover, and the next primary completes the archive of pgBackRest.
        has_successor = self._is_primary and bool(self.context.moves_to and self._server.settings.backup_options)
        self._is_primary, self._is_standby, self._sealed_at = False, False, None
        self._disk_check.stop()
        self._login_check.stop()
        await self._backups.stop_primary()
        if not await self._server.stop(archives=not has_successor):
            self.context.log("PostgreSQL was killed, because it did not stop in time", level="warning")

    @override
    async def terminate(self) -> None:
        """Kill all processes of the server."""
        self._is_primary, self._is_standby, self._sealed_at = False, False, None
        self._disk_check.stop()
        self._login_check.stop()
        if self._exit_report is not None:
            self._exit_report.cancel()
        await self._server.kill()
        await self._backups.stop_all()

    @override
    async def looks_alive(self) -> bool:
        """Return True if the server accepts new connections, and its disks work and have free space."""
        accepts = (
            self._server.running
            and not self._disk_check.fault()
            and not self._login_check.needs_restart
            and await self._server.accepts_clients(LOOKS_ALIVE_TIMEOUT_S)
        )
        if not accepts:
            return False
        found = await self._directories.inspect(self._server.settings)
        return found.usable and not found.is_shutting_down and not await self._disk.check()

    @override
    async def is_alive(self) -> bool:
        """Return True if the server accepts new connections and answers queries."""
        if not self._server.running:
            await self._report_exit()
            return False
        try:
            await self._check_server()
        except ResourceFailed:
            if crash := await find_crash_in_log(self._directories.run, Path(self._server.settings.data_directory)):
                self.context.report_failure(*crash)  # the server is about to exit
            raise
        return True

    async def _check_server(self) -> None:
        found = await self._directories.inspect(self._server.settings)
        if not found.usable:
            raise ResourceFailed(f"the data in {self._server.settings.data_directory} are missing")
        if found.is_shutting_down:
            raise ResourceFailed("PostgreSQL refuses new clients, because somebody has begun to shut it down")
        if not await self._server.accepts_clients(IS_ALIVE_TIMEOUT_S):
            raise ResourceFailed("the main process of PostgreSQL hangs, so clients cannot connect")
        if self._login_check.needs_restart:
            raise ResourceFailed(self._login_check.problem)
        if fault := await self._server.listen_error():
            raise ResourceFailed(fault)
        try:
            counted = await self._server.query(statements.SYNC_STANDBYS_QUERY)
        except QueryFailed as problem:
            raise ResourceFailed(f"PostgreSQL does not respond: {problem}") from problem
        self._disk_check.handle_fault(has_successor=bool(counted))
        if await self._disk.check():
            self._disk.handle_full(has_successor=bool(counted))

    async def _report_exit(self) -> None:
        kind, why = await find_crash_in_log(self._directories.run, Path(self._server.settings.data_directory)) or (
            "general",
            "",
        )
        if self._is_primary:
            self.context.report_failure(kind, why or "PostgreSQL has exited; its messages are in the cluster log")

    def _on_exit(self) -> None:
        if self._is_primary:
            self._exit_report = start_task(self._report_exit(), "why PostgreSQL has exited")
        else:
            self.context.log("the standby has exited, and will be started again", level="warning")

    async def _reload_settings(self) -> Settings:
        self._server.settings, self._lacks_data = (
            await self._reconfigurer.before_start(self.read_settings(Settings)),
            False,
        )
        return self._server.settings
