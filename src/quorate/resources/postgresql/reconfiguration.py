"""Applies changed properties to a running server, and reports which changes are pending a restart.

Each change is validated first, so a value that is invalid on this node never reaches the server, even in a failover.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import msgspec

from quorate.files.paths import locate_file, write_file
from quorate.model.base import CorruptData, Value, decode, encode, replace
from quorate.model.stored_names import with_current_names
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.config.tls import TLS_SETTINGS_NEEDING_RESTART
from quorate.resources.postgresql.replication.live_config import LiveConfigManager
from quorate.resources.postgresql.server.directories import DirectoryManager
from quorate.resources.postgresql.server.postmaster import Server
from quorate.resources.postgresql.server.statements import PENDING_RESTART_QUERY
from quorate.resources.postgresql.validation import dry_run_command, parse_dry_run, static_settings_errors
from quorate.runtime.clock import unfrozen_time_s
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding

PROPERTIES_NEEDING_RESTART: Final = ("data_directory", "bin_directory", "user", "port", "logical_replication")
UPGRADE_RESTART_REASON: Final = "the newly installed PostgreSQL"
RECONFIGURE_RETRY_DELAY_S: Final = 10.0
"""The delay before rejected values are tried again. A missing file may have been added."""
CONFIG_POLL_INTERVAL_S: Final = 5.0
"""The polling interval for changes made outside the cluster: ALTER SYSTEM and package upgrades."""
STATE_FILE_TIMEOUT_S: Final = 2.0


_ForStart = tuple[list[str], list[str]]


class _SavedState(Value, frozen=True, kw_only=True):
    started: _ForStart | None = None
    working: dict[str, Any] | None = None
    refused: dict[str, Any] | None = None
    """Properties, not `Settings`: the release that wrote them may have had fewer, or other names."""
    problem: str = ""


def _saved_settings(saved: dict[str, Any] | None, wanted: Settings) -> Settings | None:
    """Return saved properties as settings. A property that the file lacks has its wanted value."""
    if saved is None:
        return None
    return msgspec.convert({**msgspec.to_builtins(wanted), **with_current_names("postgresql", saved)}, Settings)


def _for_start(settings: Settings) -> _ForStart:
    """Return the properties that may prevent a start even if they are valid, such as `huge_pages=on`."""
    return settings.settings, settings.preload


def split_reloadable_settings(running: Settings, wanted: Settings) -> tuple[Settings, tuple[str, ...]]:
    """Return the part of `wanted` that a reload can apply, and the names of the settings that need a restart."""
    old, new = (
        {k: v for k, v in one.parameters.items() if k.lower() in TLS_SETTINGS_NEEDING_RESTART}
        for one in (running, wanted)
    )
    entries = wanted.settings
    if old != new:
        entries = [
            f"{name}={value}" for name, value in (wanted.parameters | old).items() if name not in new.keys() - old
        ]
    possible = replace(
        wanted, settings=entries, **{name: getattr(running, name) for name in PROPERTIES_NEEDING_RESTART}
    )
    names = [name for name in PROPERTIES_NEEDING_RESTART if getattr(running, name) != getattr(wanted, name)]
    return possible, (*names, *(name for name in old.keys() | new if old.get(name) != new.get(name)))


class Reconfigurer:
    """Applies changed properties to a PostgreSQL server, and saves the last working values as a fallback."""

    def __init__(
        self, directories: DirectoryManager, server: Server, setting: LiveConfigManager, file: Callable[[], Path | None]
    ) -> None:
        self.problem = ""
        """Why the server does not use the current properties, or "" if they are valid."""
        self.pending: tuple[str, ...] = ()
        """The names of the changes that are pending a restart."""
        self.start_fault = ""
        """Why the server did not start with the new settings and uses the previous ones. Empty if there was no such
        fallback, or if the settings have changed again."""
        self._starting: _ForStart | None = None
        self._started: _ForStart | None = None
        """The settings of the last start, and of the last successful start."""
        self._directories, self._server, self._setting = directories, server, setting
        self._working: Settings | None = None
        self._tried: Settings | None = None
        self._due_s = 0.0
        self._program: object = None
        self._file, self._saved = file, _SavedState()
        self._disk = DiskExecutor("the disk of the node", STATE_FILE_TIMEOUT_S)

    async def before_start(self, wanted: Settings) -> Settings:
        """Return the properties with which to start PostgreSQL: normally `wanted`.

        If `wanted` has failed validation, or PostgreSQL has failed to start with it, return the last working values.
        """
        if self._working is None:
            await self._load_state(wanted)
        if self._working is None or not self.problem or wanted != self._tried:
            self._working, self.problem = wanted, ""
        self.pending, self._tried, self._due_s, self.start_fault = (
            (),
            wanted,
            unfrozen_time_s() + CONFIG_POLL_INTERVAL_S,
            "",
        )
        last, new = self._starting, _for_start(self._working)
        if self._server.start_result == "answered":
            self._started = last
        elif self._server.start_result == "ended" and self._started is not None and last == new != self._started:
            self._working, self._due_s = replace(self._working, settings=self._started[0], preload=self._started[1]), 0
            reason = await self._server.startup_error()
            self.start_fault = (
                f"it runs with its previous settings, because it does not start with the new ones: {reason}"
            )
        self._starting, self._server.start_result = _for_start(self._working), ""
        await self.record_binaries(self._working)
        return self._working

    async def record_binaries(self, settings: Settings) -> None:
        """Record which `postgres` binary the server starts with, so that a package upgrade can be detected."""
        await self._directories.inspect(settings)
        self._program = await self._directories.binary_identity()

    async def apply_changes(self, wanted: Settings) -> None:
        """Reload the server with changed properties, and update `pending`. May raise QueryFailed or ResourceFailed."""
        if self._server.start_result == "answered":
            self._started = self._starting
        await self._save_state()
        if wanted == self._tried and unfrozen_time_s() < self._due_s:
            return
        if self._tried is not None and _for_start(wanted) != _for_start(self._tried):
            self.start_fault = ""
        if wanted != self._working:
            await self._load(wanted)
        else:
            self.problem = ""
        self._tried, self._due_s = (
            wanted,
            unfrozen_time_s() + (RECONFIGURE_RETRY_DELAY_S if self.problem else CONFIG_POLL_INTERVAL_S),
        )
        names = {name for (name,) in await self._server.query(PENDING_RESTART_QUERY)}
        names.update(split_reloadable_settings(self._server.settings, self._working or wanted)[1])
        is_replaced = await self._directories.binary_identity() != self._program
        self.pending = (*sorted(names), *(UPGRADE_RESTART_REASON,) * is_replaced)

    async def _load_state(self, wanted: Settings) -> None:
        if (file := self._file()) is not None:
            with contextlib.suppress(OSError, CorruptData, msgspec.ValidationError, DiskNotResponding):
                state = self._saved = decode(await self._disk.run(file.read_bytes), _SavedState)
                self._working, self._tried = (_saved_settings(one, wanted) for one in (state.working, state.refused))
                self._started, self.problem = state.started, state.problem

    async def _save_state(self) -> None:
        """Save the fallback settings to disk if they have changed. Disk errors are ignored."""
        state, file = _SavedState(started=self._started), self._file()
        if self.problem:
            working, refused = msgspec.to_builtins((self._working, self._tried))
            state = replace(state, working=working, refused=refused, problem=self.problem)

        def write() -> None:
            with locate_file(str(file), create_parents=True) as place:
                write_file(place.directory, place.name, encode(state))

        if file is not None and state != self._saved:
            self._saved = state
            with contextlib.suppress(OSError, DiskNotResponding):
                await self._disk.run(write)

    async def _load(self, wanted: Settings) -> None:
        tried = replace(wanted, data_directory=self._server.settings.data_directory)
        argv, environment = dry_run_command(tried, Path(self._server.binary))
        fault = static_settings_errors(tried) or parse_dry_run(
            (await self._server.run(*argv, environment=environment)).output
        )
        self.problem = fault and f"it keeps its previous settings, because PostgreSQL refuses the new ones: {fault}"
        if not fault:
            self._server.settings, _ = split_reloadable_settings(self._server.settings, wanted)
            await self._setting.load_properties()
            self._working = wanted
