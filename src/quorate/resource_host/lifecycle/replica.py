"""Run the local replica of a replicated resource (PostgreSQL, Redis, DRBD), as primary or standby.

This module turns the daemon's commands, such as follow or rebuild, into calls of the resource type. Two values are
saved to disk before they are reported to the daemon: the newest fencing token, and whether the data is complete.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Final, Protocol, TypedDict, Unpack

from quorate.files.paths import create_directory, write_file
from quorate.model.base import Value, decode, encode, replace
from quorate.model.resources.replication import (
    EMPTY_REPLICA_DETAILS,
    PROGRAM_OUTPUT_FIELDS,
    ReplicaDetails,
    ReplicaRequest,
)
from quorate.resource_host.lifecycle.type_calls import ResourceTypeCaller
from quorate.resource_host.type_code import call_type_method, sanitize_report_text
from quorate.runtime.tasks import start_supervised, start_task
from quorate.runtime.threads import in_thread
from quorate.sdk.replicated_type import Adoption, MembersDoNotFollow, Promotion, Replica, ReplicatedType
from quorate.sdk.resource_type import ResourceFailed
from quorate.wire.host_channel import ReplicaReport, ReplicaStep

REPLICA_REPORT_INTERVAL_S: Final = 1.0
COMMAND_RETRY_INTERVAL_S: Final = 1.0
"""The delay before a failed replication command is retried."""
FAILURES_BEFORE_REPORTING: Final = 3
"""A replication command is reported after this many failures in a row. Failures are common while a primary starts."""


class SavedReplicaState(Value, frozen=True, kw_only=True):
    """The state of a node's replica that must survive a restart."""

    number: int = 0
    adoption: int = 0
    """The sequence number of the adoption (import of existing data) from which this replica's data originates."""
    used_generation: int = 0
    complete: bool = False
    data: str = ""
    """The identifier of the replicated data set, as the resource type reports it."""
    request: str = ""
    """The id of the last administrator request that was executed."""


class _Changes(TypedDict, total=False):
    number: int
    adoption: int
    used_generation: int
    complete: bool
    data: str
    request: str


class ReplicaInstanceProtocol(Protocol):
    """The interface of a running resource (`Instance`) that its replica uses."""

    @property
    def is_primary(self) -> bool:
        """True if the resource is online on this node, so that its local replica is the primary."""
        ...

    def update_active(self) -> None:
        """Report to the resource host whether any part of the resource may be running here."""
        ...

    def log_replica_failure(self, name: str, problem: Exception) -> None:
        """Log that a call into the resource type has failed."""
        ...

    def report_replica(self, report: ReplicaReport) -> None:
        """Send the state of the local replica to the daemon."""
        ...


class ReplicaRunner:
    """Executes the daemon's replication commands on a resource's local replica, and reports the replica's state."""

    def __init__(
        self,
        resource_id: str,
        kind: ReplicatedType,
        file: Path,
        calls: ResourceTypeCaller,
        host: ReplicaInstanceProtocol,
    ) -> None:
        """Load the replica's persistent state. May raise OSError or CorruptData."""
        self.is_running = False
        """True if a standby's programs may be running."""
        self._resource_id, self._type, self._file, self._calls, self._host = resource_id, kind, file, calls, host
        kind.own_file = file.with_suffix(".own")
        self._saved = SavedReplicaState()
        with contextlib.suppress(FileNotFoundError):
            self._saved = decode(file.read_bytes(), SavedReplicaState, str(file))
        self._step: ReplicaStep | None = None
        self._changed = asyncio.Event()
        self._write_lock = asyncio.Lock()
        self._sync_config: tuple[tuple[str, ...], int] = ((), 0)
        self._order = 0
        """The sequence number of the last command that changed the synchronous replication settings."""
        self._follows = False
        self._since: tuple[int, ...] | None = None
        """The log position from which the synchronous replication settings apply. None if no primary runs here."""
        self._last_report: ReplicaReport | None = None
        self._failures, self._problem = 0, ""
        self._logged: dict[str, str] = {}
        """The last logged failure of each of the type's methods, until the method succeeds again."""
        self._problem_report_count = 0
        self._is_not_followed = False
        self._was_rebuilt = False
        """True from a rebuild until the next state report, which then declares the replica able to follow the
        primary."""
        self._stopped_for: ReplicaRequest | None = None
        """The administrator request for which the replica was stopped, until the request has been executed."""
        self._task = start_supervised(f"replica {resource_id}", self._run)

    def submit(self, step: ReplicaStep) -> None:
        """Schedule a replication command from the daemon, replacing any that is still pending."""
        self._step = step
        self._changed.set()

    async def promote(self, promotion: Promotion, number: int, online: Callable[[], Awaitable[None]]) -> None:
        """Save the group's fencing token `number` to disk, then promote the local replica by calling `online`."""
        self._type.promotion, self._step, self._is_not_followed = promotion, None, False
        self._failures, self._problem, self._stopped_for = 0, "", None
        await self._save(number=number)
        try:
            await online()
        except MembersDoNotFollow:
            self._is_not_followed = True
            if self._last_report is not None:  # the daemon must know this before it orders the restart
                self._host.report_replica(replace(self._last_report, is_not_followed=True))
            raise
        position = await self._type.position()
        self._sync_config, self._since = (promotion.members, promotion.copies), position.order if position else ()
        self._changed.set()

    async def on_primary_stopped(self) -> None:
        """Record that the local primary has stopped, and report its final replication position.

        Call this before the resource is reported offline, because its data may be replaced from then on.
        """
        self.ended()
        try:
            position = await call_type_method(self._type.position)
        except Exception as problem:  # noqa: BLE001 - a type may raise anything
            self._host.log_replica_failure("position", problem)
            return
        if position is not None and self._last_report is not None:
            last = replace(self._last_report, data=position.data, position=position.order, since=None, followers={})
            self._last_report = last
            self._host.report_replica(last)

    def ended(self) -> None:
        """Record that all processes of the local replica have stopped."""
        self.is_running, self._since = False, None
        self._changed.set()

    async def close(self) -> None:
        """Cancel the replica's background task. Call this only after its processes have exited."""
        self._task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await self._task

    async def _run(self) -> None:
        while True:
            self._changed.clear()
            step, self._step = self._step, None
            if step is not None and not await self._execute(step):
                self._step = self._step or step
            await self._report()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(
                    COMMAND_RETRY_INTERVAL_S if self._step is not None else REPLICA_REPORT_INTERVAL_S
                ):
                    await self._changed.wait()

    async def _execute(self, step: ReplicaStep) -> bool:
        """Execute a replication command. Return False if it must be retried."""
        try:
            await self._calls.call(step.action, lambda: self._call(step))
        except Exception as problem:  # noqa: BLE001 - a type may raise anything
            self._log_failure(step.action, problem)
            self._failures += 1
            self._problem = sanitize_report_text(problem) if self._failures >= FAILURES_BEFORE_REPORTING else ""
            return False
        finally:
            self._host.update_active()
        self._failures, self._problem = 0, ""
        self._logged.pop(step.action, None)
        return True

    def _log_failure(self, name: str, problem: Exception) -> None:
        if self._logged.get(name) != (text := sanitize_report_text(problem)):
            self._logged[name] = text
            self._host.log_replica_failure(name, problem)

    async def _call(self, step: ReplicaStep) -> None:
        if step.number < self._saved.number:
            return  # the replica has seen a newer assignment, perhaps while this step waited
        primary, self._is_not_followed = Replica(step.primary, step.address), False
        match step.action:
            case "adopt":
                given = step.adoption
                await self._adopt(Adoption(given.number, given.directory, given.given_up, given.generation))
            case "create":
                await self._type.create()
                position = await self._type.position()
                await self._save(complete=True, data=position.data if position else "")
            case "seal":
                self.is_running, self._follows, self._stopped_for = True, False, None
                await self._type.seal()
                await self._save(number=step.number)
            case "follow":
                await self._save(number=step.number)
                await self._follow(primary, step.request)
            case "rebuild":
                self._type.given_up = step.adoption.given_up if step.adoption.number > self._saved.adoption else ()
                asked, self._stopped_for = self._stopped_for or step.request, None
                request = asked.id if asked else self._saved.request
                await self._save(number=step.number, complete=False, data="", request=request)
                self.is_running = self._follows = True
                await self._rebuild(primary)
                position = await self._type.position()
                data = position.data if position else ""
                await self._save(number=step.number, complete=True, data=data, adoption=step.adoption.number)
                self._was_rebuilt = True
            case "acknowledge":
                in_force = await self._type.acknowledge_by(step.members, step.copies)
                self._sync_config, self._since = (step.members, step.copies), in_force.order
                self._order = step.order

    async def _follow(self, primary: Replica, request: ReplicaRequest | None) -> None:
        """Run the replica as a standby of `primary`. A new restart or rebuild `request` first stops it."""
        self.is_running = self._follows = True
        if request is not None and request.id != self._saved.request and request != self._stopped_for:
            await self._type.stop_standby()
            self._stopped_for = request
        if not self._awaits_rebuild:
            await self._type.stand_by(primary)
            if self._stopped_for is not None:
                await self._save(request=self._stopped_for.id)
                self._stopped_for = None

    @property
    def _awaits_rebuild(self) -> bool:
        return self._stopped_for is not None and self._stopped_for.rebuilds

    async def _rebuild(self, primary: Replica) -> None:
        """Rebuild the replica from `primary`, and report progress.

        Abort if another node becomes the primary, because the old one may never respond again.
        """
        task = start_task(
            call_type_method(lambda: self._type.rebuild(primary)), f"copy {self._resource_id}", raises=Exception
        )
        try:
            while not (await asyncio.wait({task}, timeout=REPLICA_REPORT_INTERVAL_S))[0]:
                if self._step is not None and self._step.primary != primary.node:
                    break
                if self._last_report is not None:
                    key = self._type.public_key()
                    self._host.report_replica(replace(self._last_report, details=self._details(), public_key=key))
        finally:
            task.cancel()
            await asyncio.wait({task})
        if task.cancelled():
            await self._type.terminate()
            raise ResourceFailed(f"the resync from {primary.node} was given up, because the primary has changed")
        task.result()

    def _details(self) -> ReplicaDetails:
        details = self._type.details()
        texts: dict[str, Any] = {name: sanitize_report_text(getattr(details, name)) for name in PROGRAM_OUTPUT_FIELDS}
        return replace(details, **texts)

    async def _save(self, **changes: Unpack[_Changes]) -> None:
        """Save changes to the replica's state, first on disk and then in memory, even if the caller is canceled."""

        async def change() -> None:
            async with self._write_lock:
                if (saved := replace(self._saved, **changes)) != self._saved:
                    await in_thread(self._write, saved)
                    self._saved = saved

        await asyncio.shield(start_task(change(), f"note of replica {self._resource_id}", raises=OSError))

    async def _adopt(self, adoption: Adoption) -> None:
        if adoption.number > self._saved.adoption:
            self.is_running, self._follows = True, False
            data, used = await self._type.adopt_data(adoption)
            await self._save(complete=True, data=data, adoption=adoption.number, used_generation=used)

    def _write(self, saved: SavedReplicaState) -> None:
        create_directory(self._file.parent)
        directory = os.open(self._file.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            write_file(directory, self._file.name, encode(saved))
        finally:
            os.close(directory)

    async def _report(self) -> None:
        primary = self._host.is_primary and self._since is not None
        fits, followers, starts_alone = True, dict[str, tuple[int, ...]](), False
        is_new = has_data = self._saved == SavedReplicaState()  # data that cannot be read may exist
        try:
            if is_new:  # the type must not start a program on data that another program may still use
                has_data = await self._calls.call("has_data", self._type.has_data)
            position = None if is_new else await self._calls.call("position", self._type.position)
            if (self._follows or position is None) and not (primary or is_new or self._changed.is_set()):
                fits = await self._calls.call("fits", self._type.fits)
            if primary and not self._changed.is_set():
                followers = dict(await self._calls.call("followers", self._type.followers))
            fits = fits or self._was_rebuilt
            if self._changed.is_set():
                return  # the next report follows immediately
            trouble, details = sanitize_report_text(self._type.problem()), self._details()
            starts_alone = position is not None and self._type.must_start_alone()
            self._logged.pop("position", None)
        except Exception as problem:  # noqa: BLE001 - a type may raise anything
            self._log_failure("position", problem)
            position, fits, trouble, details = None, True, sanitize_report_text(problem), EMPTY_REPLICA_DETAILS
            # The primary may be failing. If it reported no followers, none of them could take over afterwards.
            followers = dict.fromkeys(self._sync_config[0] if primary else (), ())
        self._problem_report_count = self._problem_report_count + 1 if trouble else 0
        if position is not None and self._saved.complete and position.data != self._saved.data:
            await self._save(data=position.data)
            if self._changed.is_set():
                return
        request = self._saved.request
        if self._stopped_for is not None and self._problem and not self._awaits_rebuild:  # a restart that fails
            request, details = self._stopped_for.id, replace(details, stall=self._problem)
        self._last_report = ReplicaReport(
            resource_id=self._resource_id,
            number=self._saved.number,
            data=position.data if position else self._saved.data,
            adoption=self._saved.adoption,
            used_generation=self._saved.used_generation,
            position=position.order if position else None,
            has_crashed=position is not None and position.has_crashed,
            public_key=self._type.public_key(),
            complete=self._saved.complete and (position is not None or fits),
            has_data=has_data,
            fits=fits and not self._awaits_rebuild,
            members=self._sync_config[0],
            copies=self._sync_config[1],
            order=self._order,
            since=self._since if primary else None,
            followers=followers,
            problem=self._problem or (trouble if self._problem_report_count >= FAILURES_BEFORE_REPORTING else ""),
            is_not_followed=self._is_not_followed or starts_alone,
            details=details,
            request=request,
        )
        self._was_rebuilt = False
        self._host.report_replica(self._last_report)
