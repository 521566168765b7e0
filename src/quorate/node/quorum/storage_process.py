"""A separate process that claims the quorum storage (a shared disk or directory) and runs an etcd member on it.

The daemon sends the desired state, and `core.quorum.storage_claims` decides each step (design §3). The etcd member
keeps voting while the daemon restarts, and hung storage cannot block the daemon.

The etcd member inherits the storage's lock or mount, and the kernel kills the member when this process exits. A clean
shutdown stops the member, releases the storage, and closes the socket, in that order.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Final, Unpack

from quorate.adapters.etcd.data_file import has_mismatched_wal
from quorate.adapters.quorum_storage.factory import open_storage
from quorate.core.authority.timings import PROFILES
from quorate.core.quorum.storage_claims import (
    ClaimStatus,
    ClaimStorage,
    QuorumStorageController,
    ReadClaim,
    ReleaseStorage,
    RenewClaim,
    StartMember,
    StopMember,
)
from quorate.model.base import CorruptData, Value, decode, encode, replace
from quorate.model.problems import error
from quorate.node.config.identity import write_file_atomically
from quorate.node.config.paths import FilePaths
from quorate.node.hardening import log
from quorate.node.quorum.storage_server import QuorumStorageServer
from quorate.ports.quorum_storage import (
    ClaimRefused,
    ClaimState,
    QuorumStorage,
    QuorumStorageHandle,
    RaftPosition,
    StorageClaim,
    StorageLost,
)
from quorate.runtime.child_programs import start_child_program, stop_child_program
from quorate.runtime.clock import boot_time_s
from quorate.runtime.process_setup import etcd_environment
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.wire.lease_page import BadLeasePage, LeaseReader
from quorate.wire.quorum_channel import DATA_DIRECTORY_PLACEHOLDER, StorageDesiredState, StorageStatusUpdate

POSITION_SAVE_INTERVAL_S: Final = 5.0
"""Seconds between saves of the newest log position to this node's disk.

Rolled-back storage is detected even if the saved position is a few seconds old."""
MEMBER_STOP_TIMEOUT_S: Final = 3.0
ERROR_CODES_CLEARED_BY_CLAIM: Final = frozenset({"quorum_storage_empty", "quorum_disk_not_mounted"})


class QuorumEtcdProcess:
    """Starts and stops the etcd member whose data is on the quorum storage.

    At most one such process runs at a time. `on_exit` is called when it has exited, for any reason.
    """

    def __init__(self, on_exit: Callable[[], None]) -> None:
        self._on_exit = on_exit
        self._process: asyncio.subprocess.Process | None = None
        self._watch: asyncio.Task[None] | None = None
        self._started_at = 0.0
        self.name = ""
        """The member that was started last."""
        self.ran_s = 0.0
        """How long the last process of the member ran, in seconds."""

    @property
    def running(self) -> bool:
        """True if the etcd process has been started and has not exited."""
        return self._process is not None

    async def start(self, argv: tuple[str, ...], directory: Path, descriptors: tuple[int, ...]) -> None:
        """Start the etcd process. It inherits `descriptors`, and is killed when its parent exits."""
        command = [argument.replace(DATA_DIRECTORY_PLACEHOLDER, str(directory)) for argument in argv]
        self._started_at, self.name = boot_time_s(), directory.name
        self._process = await start_child_program(command, etcd_environment(), descriptors=descriptors)
        self._watch = start_task(self._wait(self._process), "quorum member")

    async def stop(self, *, timeout_s: float) -> None:
        """Stop the etcd process if it runs, with SIGKILL after `timeout_s`, and wait for its exit."""
        process, watch = self._process, self._watch
        if process is None or watch is None:
            return
        await stop_child_program(process, timeout_s)
        await watch  # no timeout: the storage must not be released while the member can still write

    async def _wait(self, process: asyncio.subprocess.Process) -> None:
        await process.wait()
        self.ran_s = boot_time_s() - self._started_at
        self._process = None
        self._on_exit()


class StorageState(Value, frozen=True, kw_only=True):
    """The latest Raft log position observed on the quorum storage at `path`, saved to detect a rollback."""

    path: str = ""
    term: int = 0
    index: int = 0
    created: str = ""
    """The member whose data directory this node has created.

    It is created only once, because a member that comes back empty has forgotten its votes."""


class QuorumStorageProcess:
    """Claims or releases the quorum storage as the daemon requests, and runs an etcd member on it."""

    def __init__(self, file_paths: FilePaths) -> None:
        self._file_paths = file_paths
        self._server = QuorumStorageServer(file_paths.quorum_socket, self._wake)
        self._member = QuorumEtcdProcess(self._wake)
        self._lease: LeaseReader | None = None
        self._order: StorageDesiredState | None = None
        self._storage: QuorumStorage | None = None
        self._storage_control: QuorumStorageController | None = None
        self._control: QuorumStorageHandle | None = None
        self._claims: dict[tuple[str, int, str, int], StorageClaim] = {}
        self._stopping = False
        self._woken = asyncio.Event()
        self._state = self._load_state()
        self._next_note_at = 0.0
        self._write_lock = asyncio.Lock()
        self._has_data: bool | None = None
        self._checked_member = ""
        self._check_data_at = 0.0
        self._comparison: asyncio.Task[bool] | None = None
        """Compares the member's data file with its log. That can take longer than a renewal of the claim may wait."""
        self._can_run = False

    async def run(self) -> None:
        """Serve the daemon's requests until SIGTERM. Then stop etcd and release the quorum storage."""
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._request_stop)
        await self._server.start()
        try:
            while not (self._stopping and (self._storage_control is None or not self._storage_control.has_control)):
                self._take_order()
                await self._step()
        finally:
            self._forget_check()
            await self._member.stop(timeout_s=MEMBER_STOP_TIMEOUT_S)
            await self._server.stop()

    def _request_stop(self) -> None:
        self._stopping = True
        self._wake()

    def _wake(self) -> None:
        self._woken.set()

    # ---------------------------------------------------------------- orders

    def _take_order(self) -> None:
        order = self._server.order
        if order is None:
            return
        previous = self._order
        if previous is not None and previous.may_create != order.may_create:
            self._check_data_at = 0.0
        same = previous is not None and (previous.kind, previous.path, previous.profile) == (
            order.kind,
            order.path,
            order.profile,
        )
        if same:
            self._order = order
        elif self._storage_control is None or not self._storage_control.has_control:
            self._order = order
            self._open(order)
        if self._storage_control is not None:
            self._storage_control.mode = (
                "release" if self._stopping or not (same or self._order is order) else order.mode
            )
        if self._order is order and (self._state.path != order.path or not order.known):
            # If the cluster has no member on this storage, it may be a new directory with the name of a previous
            # storage.
            self._state = StorageState(path=order.path)

    def _open(self, order: StorageDesiredState) -> None:
        timings = PROFILES[order.profile]
        # A hung renewal must time out early enough to stop the member within one lease duration.
        timeout_s = timings.lease_s - 2 * timings.heartbeat_s
        self._storage = open_storage(order.kind, Path(order.path), timeout_s=timeout_s)
        try:
            ends_with_holder = self._storage.lock_ends_with_holder
        except OSError:
            ends_with_holder = False
        self._storage_control = QuorumStorageController(timings, lock_ends_with_holder=ends_with_holder)

    # ---------------------------------------------------------------- the loop

    async def _step(self) -> None:
        storage_control, order = self._storage_control, self._order
        if storage_control is None or order is None:
            await self._pause(3600.0)
            return
        if self._member.running and self._server.storage_status.authorities != order.authorities:
            _log("the etcd member of the quorum resource is restarted, so that it accepts the new keys")
            await self._stop_member(storage_control, 0.0)  # etcd can hang in a graceful stop; a kill loses no data
        if self._member.running and order.member not in {"", self._member.name}:
            _log("the etcd member of the quorum resource is stopped: the cluster has replaced it")
            await self._stop_member(storage_control, 0.0)  # if it was removed while it started, it never learns of that
        self._check_member_process(storage_control)
        if self._data_in_doubt(storage_control, order):
            await self._check_data(storage_control, order)
        storage_control.can_run = self._can_run
        now = boot_time_s()
        match storage_control.step(now, self._lease_until()):
            case ReadClaim():
                await self._read_claim(storage_control)
            case ClaimStorage(still=still):
                await self._claim(storage_control, order, self._claims.get(still) if isinstance(still, tuple) else None)
            case RenewClaim():
                await self._renew(storage_control, order)
            case StartMember():
                await self._start(storage_control, order)
            case StopMember(at_once=at_once, reason=reason):
                _log(f"the etcd member of the quorum resource is stopped: {reason}")
                await self._stop_member(storage_control, 0.0 if at_once else MEMBER_STOP_TIMEOUT_S)
            case ReleaseStorage(reason=reason):
                await self._release_storage(storage_control, order, reason)
            case None:
                await self._pause(storage_control.deadline(now) - now)

    async def _pause(self, for_s: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(max(0.001, for_s)):
                await self._woken.wait()
        self._woken.clear()

    def _lease_until(self) -> float:
        try:
            self._lease = self._lease or LeaseReader(self._file_paths.lease_page)
        except OSError, BadLeasePage:
            return 0.0
        return self._lease.granted_until_s()

    # ---------------------------------------------------------------- the storage

    async def _read_claim(self, storage_control: QuorumStorageController) -> None:
        assert self._storage is not None
        try:
            seen = await self._storage.evidence()
        except StorageLost as problem:
            storage_control.on_claim_read(None, boot_time_s())
            self._report_loss(
                problem,
                "check that this node can reach the storage; the cluster works as long as a majority votes without it",
            )
            return
        storage_control.on_claim_read(self._claim_status(seen), boot_time_s())
        claim = seen.claim
        if claim is not None:
            self._record_progress(claim.progress)
        storage_status = self._server.storage_status
        self._update_status(reached=True, holder=claim.node if claim is not None and not seen.yielded else 0)
        over = storage_status.code in ERROR_CODES_CLEARED_BY_CLAIM and claim is not None
        if over or storage_status.code == "quorum_storage_lost":
            self._update_status(code="", problem="", remedy="")

    def _claim_status(self, seen: ClaimState) -> ClaimStatus:
        claim = seen.claim
        key = (claim.cluster, claim.node, claim.start, claim.renewal) if claim is not None else None
        self._claims = {key: claim} if key is not None and claim is not None else {}
        return ClaimStatus(key, free=claim is None or seen.yielded, locked=seen.locked)

    async def _claim(
        self, storage_control: QuorumStorageController, order: StorageDesiredState, still: StorageClaim | None
    ) -> None:
        assert self._storage is not None
        sent_at = boot_time_s()
        newest = RaftPosition(self._state.term, self._state.index)
        try:
            self._control = await self._storage.claim(
                order.cluster, order.node, unchanged_claim=still, newest=newest, known=order.known
            )
        except ClaimRefused as refused:
            storage_control.on_claim_refused(boot_time_s())
            problem = refused.problem
            if problem.code not in {"quorum_storage_held", "quorum_storage_claim_moves"}:
                self._update_status(code=problem.code, problem=problem.what, remedy=problem.remedy)
            return
        except StorageLost as lost:
            storage_control.on_claim_refused(boot_time_s())
            self._report_loss(lost)
            return
        storage_control.on_claimed(sent_at, boot_time_s())
        _log(f"this node controls the quorum storage {order.path}")
        self._update_status(controls_storage=True, reached=True, holder=order.node, code="", problem="", remedy="")
        if boot_time_s() >= sent_at + storage_control.timings.heartbeat_s:
            await self._renew(storage_control, order)  # a slow mount can outlast the claim

    async def _renew(self, storage_control: QuorumStorageController, order: StorageDesiredState) -> None:
        assert self._control is not None
        sent_at = boot_time_s()
        try:
            await self._control.renew(RaftPosition(order.term, order.index))
        except StorageLost as lost:
            _log(f"this node has lost control of the quorum storage: {lost}")
            storage_control.on_claim_lost()
            self._report_loss(lost)
            return
        storage_control.on_renewed(sent_at)
        self._record_progress(self._control.claim.progress)

    def _data_in_doubt(self, storage_control: QuorumStorageController, order: StorageDesiredState) -> bool:
        """Return True if it is time to check that the quorum storage has the etcd member's data.

        No check is due while the member runs, because a check on hung storage could delay the member's stop.
        """
        if self._control is None or storage_control.member_running or not order.member:
            return False
        return self._has_data is None or boot_time_s() >= self._check_data_at

    async def _check_data(self, storage_control: QuorumStorageController, order: StorageDesiredState) -> None:
        """Check whether the quorum storage still has the etcd member's data.

        A member that has lost its data can never start again, so its vote must be removed. Unreachable storage does not
        count as data loss.
        """
        assert self._control is not None
        self._check_data_at = boot_time_s() + storage_control.timings.lease_s
        try:
            self._has_data, self._checked_member = await self._control.has_member(order.member), order.member
        except StorageLost as lost:
            storage_control.on_claim_lost()
            self._forget_check()
            self._report_loss(lost)
            return
        if not self._has_data:
            self._can_run = self._may_create(order)
        elif (comparison := self._compare_once(Path(self._control.data_dir) / order.member)).done():
            self._can_run = not comparison.result()
            if not self._can_run:
                self._comparison = None  # an administrator can put a good copy back
        else:
            return
        if self._can_run:
            self._forget_missing_data()
        else:
            missing = error("quorum_member_missing", path=order.path)
            self._update_status(lacks_data=True, code=missing.code, problem=missing.what, remedy=missing.remedy)

    def _compare_once(self, directory: Path) -> asyncio.Task[bool]:
        def check_again(_: object) -> None:
            self._check_data_at = 0.0
            self._wake()

        if self._comparison is None:
            self._comparison = start_task(
                in_thread(has_mismatched_wal, directory, directory.name), "comparison of data and log"
            )
            self._comparison.add_done_callback(check_again)
        return self._comparison

    def _forget_check(self) -> None:
        if self._comparison is not None:
            self._comparison.cancel()
        self._has_data, self._comparison, self._can_run = None, None, False

    def _forget_missing_data(self) -> None:
        if self._server.storage_status.code == "quorum_member_missing":
            self._update_status(lacks_data=False, code="", problem="", remedy="")
        self._update_status(lacks_data=False)

    async def _release_storage(
        self, storage_control: QuorumStorageController, order: StorageDesiredState, reason: str
    ) -> None:
        assert self._control is not None
        _log(f"this node releases the quorum storage: {reason}")
        await self._control.give_up(permanently=order.retired)
        self._control = None
        self._forget_check()
        storage_control.on_control_released(boot_time_s())
        self._forget_missing_data()
        self._report_no_control()

    def _report_no_control(self) -> None:
        self._update_status(controls_storage=False, runs=False, holder=0)

    # ---------------------------------------------------------------- the member

    def _may_create(self, order: StorageDesiredState) -> bool:
        return order.may_create and self._state.created != order.member

    async def _start(self, storage_control: QuorumStorageController, order: StorageDesiredState) -> None:
        assert self._control is not None
        directory = Path(self._control.data_dir) / order.member
        if not self._has_data:
            self._state = replace(self._state, created=order.member)
            try:
                await self._save_state()
            except OSError as problem:
                self._forget_check()
                storage_control.ended(boot_time_s(), after_s=0.0)
                self._update_status(
                    code="quorum_note_not_written", problem=str(problem), remedy="free disk space on this node"
                )
                return
        await self._member.start(order.argv, directory, self._control.descriptors)
        storage_control.on_member_started()
        self._forget_check()  # the member may be creating its data now
        self._update_status(runs=True, authorities=order.authorities)

    async def _stop_member(self, storage_control: QuorumStorageController, timeout_s: float) -> None:
        """Stop the etcd member on the quorum storage.

        If the stop outlasts this node's claim on the storage, as with hung NFS writes, report the claim as lost.
        """
        expiry = asyncio.get_running_loop().call_later(
            storage_control.expires_at - boot_time_s(), self._report_no_control
        )
        try:
            await self._member.stop(timeout_s=timeout_s)
        finally:
            expiry.cancel()

    def _check_member_process(self, storage_control: QuorumStorageController) -> None:
        order = self._order
        if storage_control.member_running and not self._member.running:
            storage_control.ended(boot_time_s(), after_s=self._member.ran_s)
            self._update_status(runs=False)
        if order is not None and order.member != self._checked_member:
            self._forget_check()
            self._forget_missing_data()

    def _report_loss(
        self,
        lost: StorageLost,
        remedy: str = "the node tries again by itself; if the error stays for a minute, check the storage",
    ) -> None:
        self._update_status(reached=False, code="quorum_storage_lost", problem=str(lost), remedy=remedy)

    def _update_status(self, **changes: Unpack[StorageStatusUpdate]) -> None:
        code = changes.get("code", self._server.storage_status.code)
        if (
            code and code != self._server.storage_status.code
        ):  # a node that is not up yet can report the problem only in its log
            _log(f"{changes.get('problem', code)}; {changes.get('remedy', '')}")
        self._server.update_status(**changes)

    # ---------------------------------------------------------------- saved log position

    def _record_progress(self, progress: RaftPosition) -> None:
        if (progress.term, progress.index) <= (self._state.term, self._state.index):
            return
        self._state = replace(self._state, term=progress.term, index=progress.index)
        if boot_time_s() >= self._next_note_at:
            self._next_note_at = boot_time_s() + POSITION_SAVE_INTERVAL_S
            if not self._write_lock.locked():  # a slow disk must not delay the renewal of the claim
                _ = start_task(self._save_state(), "note of the progress", raises=OSError)

    async def _save_state(self) -> None:
        async with self._write_lock:
            await in_thread(write_file_atomically, self._file_paths.quorum_seen, encode(self._state))

    def _load_state(self) -> StorageState:
        with contextlib.suppress(OSError, CorruptData):
            return decode(self._file_paths.quorum_seen.read_bytes(), StorageState, str(self._file_paths.quorum_seen))
        return StorageState()


def _log(text: str) -> None:
    log(text, "storage")


def main() -> int:
    """Run the storage process until the sentinel stops it."""
    os.umask(0o077)
    asyncio.run(QuorumStorageProcess(FilePaths.from_environment()).run())
    return 0


if __name__ == "__main__":
    sys.exit(main())
