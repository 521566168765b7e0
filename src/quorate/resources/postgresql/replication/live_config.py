"""Reconfigures a running PostgreSQL server: its upstream primary, synchronous standbys and client access."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Final

from quorate.model.base import replace
from quorate.resources.postgresql.config.configuration import (
    HBA_CONF,
    IDENT_CONF,
    MAIN_CONF,
    NONEXISTENT_STANDBY_NAME,
    PASSFILE,
    REPLICATION_CONF,
    ReplicationConfig,
    render_hba_conf,
    render_ident_conf,
    render_passfile,
    render_postgresql_conf,
    render_replication_conf,
    replication_parameter_values,
)
from quorate.resources.postgresql.config.tls import CA_FILE, CERTIFICATE_FILE, RECEIVER_CERTIFICATE_FILE
from quorate.resources.postgresql.replication.logins import LoginManager
from quorate.resources.postgresql.server.directories import DirectoryManager
from quorate.resources.postgresql.server.postmaster import Server
from quorate.resources.postgresql.server.session import QueryFailed, QueryRejected
from quorate.resources.postgresql.server.statements import (
    ALTER_SYSTEM_OVERRIDES_QUERY,
    AWAIT_NO_SYNC_STANDBYS_SQL,
    DUMMY_COMMIT_SQL,
    ENABLE_SYNC_WAIT_SQL,
    FLUSH_LSN_QUERY,
    LOADED_SETTINGS_QUERY,
    NO_TRANSACTION_TIMEOUT_SQL,
    RELOAD_SQL,
    SYNC_WAIT_WARNING,
    terminate_untrusted_replicas_sql,
)
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.sdk.replicated_type import Replica
from quorate.sdk.resource_type import Context, ResourceFailed

CONFIG_RELOAD_TIMEOUT_S: Final = 20.0
RELOAD_POLL_INTERVAL_S: Final = 0.001
REMOVE_SETTING_SCRIPT: Final = read_script(__file__, "remove-setting")


class LiveConfigManager:
    """Tracks the replication configuration that the server uses, and writes its files."""

    def __init__(self, context: Context, directories: DirectoryManager, server: Server, logins: LoginManager) -> None:
        self.current = ReplicationConfig()
        self.was_overridden = False
        """True if `check` has found that the running server used a different configuration."""
        self._context = context
        self._directories = directories
        self._server = server
        self._logins = logins
        self._loaded_logins: object = None
        """The value of `_logins_in_files` when the server last reloaded its files."""
        self._written: dict[str, str] = {}
        self._is_loaded = False

    def is_active(self, setting: ReplicationConfig) -> bool:
        """Return True if the server is known to use this configuration."""
        return self._is_loaded and replace(setting, number=self.current.number) == self.current

    async def write(self, primary: Replica | None = None, *, readers: bool = False) -> None:
        """Write all configuration files for the server's next start, with settings that block all commits.

        Setting `primary` or `readers` allows client connections. The caller must then start the server as a standby.
        """
        await self._logins.renew()
        login = self._logins.accepted if primary else None
        self.current = ReplicationConfig(
            number=self.current.number + 1, primary=primary, login=login, admits_clients=readers or primary is not None
        )
        self._written = {}
        self._is_loaded, self.was_overridden = True, False  # loaded by the start that follows
        await self._write_properties()
        self._loaded_logins = await self._logins_in_files()

    async def load_properties(self) -> None:
        """Reload the running server with the changed properties. May raise QueryFailed or ResourceFailed."""
        await self._write_properties()
        await self.load(self.current)

    async def _write_properties(self) -> None:
        settings = self._server.settings
        main = render_postgresql_conf(
            settings,
            str(self._directories.run),
            await self._directories.wal_disk_bytes(settings),
            self._directories.version,
        )
        await self._write_changes({MAIN_CONF: main, IDENT_CONF: render_ident_conf(settings)})

    async def load(self, setting: ReplicationConfig) -> None:
        """Make the server use a configuration. Raise QueryFailed, or ResourceFailed if it does not reload."""
        self.current, self._is_loaded = replace(setting, number=self.current.number + 1), False
        await self._write_changes()
        await self._remove_overrides()
        await self._server.query(RELOAD_SQL)
        deadline_s = asyncio.get_running_loop().time() + CONFIG_RELOAD_TIMEOUT_S
        while (loaded := (await self._server.query(LOADED_SETTINGS_QUERY))[0])[0] != str(self.current.number):
            if asyncio.get_running_loop().time() > deadline_s:
                raise ResourceFailed("PostgreSQL does not load its configuration; the cluster log has its messages")
            await asyncio.sleep(RELOAD_POLL_INTERVAL_S)
        if loaded != self._values():
            self.was_overridden = True
            raise QueryFailed("somebody has just changed the replication settings with ALTER SYSTEM")
        self._is_loaded = True

    async def check(self) -> None:
        """Undo ALTER SYSTEM changes to cluster-managed settings. May raise QueryFailed.

        Set `was_overridden` if the server's active replication settings differ from the expected ones.
        """
        await self._remove_overrides()
        if self._is_loaded and await self._server.query(LOADED_SETTINGS_QUERY) != [self._values()]:
            self._is_loaded, self.was_overridden = False, True

    async def _remove_overrides(self) -> None:
        for (name,) in await self._server.query(ALTER_SYSTEM_OVERRIDES_QUERY):
            self._context.log(f"undoing ALTER SYSTEM SET {name}, because the cluster decides about it", level="warning")
            try:
                await self._server.query(f"ALTER SYSTEM RESET {name}")
            except QueryRejected:  # ALTER SYSTEM is disabled, so its file was edited by hand
                await self._server.run(
                    *shell_command(REMOVE_SETTING_SCRIPT, self._server.settings.data_directory, name)
                )

    def _values(self) -> tuple[str, ...]:
        return replication_parameter_values(
            self.current, self._server.settings, str(self._directories.run), self._context.node
        )

    async def write_credentials(self) -> None:
        """Write the current credentials with which a standby logs in to its primary, if it has one."""
        await self._logins.renew()
        await self._write_changes()

    async def load_credentials(self) -> None:
        """Reload renewed credentials, and disconnect replicas with an untrusted CA. May raise QueryFailed."""
        await self.write_credentials()
        for address, _ in await self._server.query(terminate_untrusted_replicas_sql(self._logins.credentials.issuers)):
            self._context.log(f"ending the replication to {address}: it has no valid certificate", level="warning")
        if (wanted := await self._logins_in_files()) != self._loaded_logins:
            try:
                await self._server.merge_cas()
            except ResourceFailed as problem:
                raise QueryFailed(str(problem)) from problem
            await self._server.query(RELOAD_SQL)
            self._loaded_logins = wanted

    async def _logins_in_files(self) -> object:
        changed_ns = await self._directories.ca_file_ctime_ns(self._server.settings)
        return self._logins.credentials, self._logins.required_method, changed_ns

    async def block_commits(self, *statements: str, reject_clients: bool = False) -> int:
        """Make PostgreSQL stop acknowledging commits, and return the current end of the WAL.

        Any SQL `statements` run after that change, and before a test that commits really block. With `reject_clients`,
        new client connections are refused too. May raise QueryFailed or ResourceFailed.
        """
        nobody = replace(
            self.current,
            sync_standby_names=NONEXISTENT_STANDBY_NAME,
            admits_clients=self.current.admits_clients and not reject_clients,
        )
        if not self.is_active(nobody):
            await self.load(nobody)
        await self._server.query(*statements)
        await self._verify_commits_block()
        ((end,),) = await self._server.query(AWAIT_NO_SYNC_STANDBYS_SQL, FLUSH_LSN_QUERY)
        return int(end)

    async def _verify_commits_block(self) -> None:
        session = await self._server.session()
        try:
            async with asyncio.timeout(CONFIG_RELOAD_TIMEOUT_S):
                await session.execute_with_retry(ENABLE_SYNC_WAIT_SQL)
                session.warnings.clear()
                while not any(SYNC_WAIT_WARNING in warning for warning in session.warnings):
                    await session.execute_with_retry(DUMMY_COMMIT_SQL)
                await session.execute_with_retry(f"RESET ALL; {NO_TRANSACTION_TIMEOUT_SQL}")
        except TimeoutError:
            raise ResourceFailed("PostgreSQL acknowledges changes, although no other node has them") from None
        except BaseException:
            session.close()  # its commits would still wait for standbys
            raise

    async def _write_changes(self, more: Mapping[str, str] | None = None) -> None:
        settings, directory = self._server.settings, str(self._directories.run)
        own, login = self._logins.credentials, self._logins.accepted if self.current.primary else None
        files = {
            # A replica without a primary must not log in, even before it has reloaded `REPLICATION_CONF`.
            RECEIVER_CERTIFICATE_FILE: own.certificate + own.key if login else "",
            PASSFILE: render_passfile(login.password) if login and login.password else "",
            CA_FILE: own.authorities + own.revocation_lists,
            CERTIFICATE_FILE: own.certificate + own.key,
            REPLICATION_CONF: render_replication_conf(self.current, settings, directory, self._context.node),
            HBA_CONF: render_hba_conf(
                settings, self._logins.required_method, admits_clients=self.current.admits_clients
            ),
            **(more or {}),
        }
        changed = {name: text for name, text in files.items() if self._written.get(name) != text}
        if changed:
            self._written = {}  # unknown until all are written
            await self._directories.write(settings, changed)
            self._written = files
