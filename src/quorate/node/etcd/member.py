"""Start this node's etcd member and promote it to a voter (design §3).

The member joins etcd as a learner, and is promoted once it has caught up. Each step is idempotent and retried until it
succeeds. While a promotion is pending, the cluster's quorum decisions must be valid both with and without the member's
vote (design §4, rule 4).
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import shutil
from collections.abc import Awaitable, Callable
from pathlib import Path

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.member_config import MemberSettings, MemberTls, etcd_launch_command, find_binary
from quorate.adapters.etcd.messages import Member
from quorate.adapters.etcd.wal import UnreadableWal, has_wrong_member_id, read_wal_end
from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.timings import PROFILES, Timings
from quorate.core.membership.etcd_versions import etcd_upgrade_problems, etcd_versions
from quorate.core.quorum.votes import MAX_VOTERS
from quorate.files.paths import fsync_directory
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.records import KeyUnchanged, Put
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime import file_status
from quorate.runtime.threads import in_thread
from quorate.wire.sentinel_channel import RestartProcess, RunProcess, StopProcess

PROMOTION_POLL_INTERVAL_S = 0.2
"""Seconds between the steps that add and promote a member.

A learner needs about that long to catch up. etcd changes its membership only after all voters have been connected
for 5 s."""

FAST_POLL_COUNT = 10
SLOW_POLL_PERIOD_STEPS = 30
"""After a relevant change, a non-voting node queries the member list in `FAST_POLL_COUNT` iterations, then only once in
this many. Each query adds an entry to every member's Raft log."""

MAX_ARCHIVED_DATA_DIRS = 3
"""How many data directories of removed members are kept. Each may be as large as the whole store."""

RESYNC_TIMEOUT_S = 60.0
"""Seconds in which one of two voters must get all data from the other. After that, the resync begins again."""
UNLISTED_CLIENT_ADDRESS = "127.0.0.1:0"
"""etcd needs a client address. With this one, the kernel chooses a port that no daemon knows."""

MEMBER_ABSENCE_THRESHOLD = 4
"""How many times in a row the member must be absent from etcd's list to count as removed. Before that, etcd may
still be adding it."""


def member_name(node: int) -> str:
    """Return the name of a node's etcd member."""
    return f"node-{node}"


def member_settings(
    spec: NodeSpec,
    data_dir: Path,
    initial: tuple[tuple[str, str], ...],
    *,
    cluster: str,
    timings: Timings,
    tls: MemberTls,
    new: bool,
) -> MemberSettings:
    """Return the settings of a node's etcd member."""
    return MemberSettings(
        name=member_name(spec.node),
        data_dir=data_dir,
        client=f"{spec.fabric_address}:{spec.client_port}",
        peer=f"{spec.fabric_address}:{spec.peer_port}",
        initial_cluster=initial,
        token=cluster,
        state="new" if new else "existing",
        heartbeat_ms=round(timings.store_heartbeat_s * 1000),
        election_ms=round(timings.store_election_s * 1000),
        tls=tls,
    )


def etcd_binary(setting: str) -> Path:
    """Return the etcd path set in node.toml, or else search for the binary. May raise EtcdBinaryNotFound."""
    return Path(setting) if setting else find_binary(os.environ)


def _archive_number(directory: Path) -> int:
    found = re.search(r"(\d+)$", directory.name)
    return int(found[1]) if found else 0


def archived_etcd_data_dirs(data_dir: Path) -> list[Path]:
    """Return the data directories of this node's previous members, the oldest first."""
    return sorted(file_status.glob(data_dir.parent, f"{data_dir.name}.retired-*"), key=_archive_number)


def learner_marker_path(data_dir: Path) -> Path:
    """Return the path of the marker file that exists until the etcd member is first promoted to voter."""
    return data_dir.with_name(f"{data_dir.name}.never-voted")


def archive_directory(data_dir: Path, never_voted: Path) -> str:
    """Archive a removed etcd member's data directory, and return a message for the log.

    Only the newest `MAX_ARCHIVED_DATA_DIRS` archives are kept. If the marker file `never_voted` exists, the member was
    only a learner, and its directory is deleted instead.
    """
    if file_status.exists(never_voted):
        shutil.rmtree(data_dir)
        never_voted.unlink()
        return "the directory of the removed etcd member was deleted, because the member never had a vote"
    previous_directories = archived_etcd_data_dirs(data_dir)
    archived = data_dir.with_name(
        f"{data_dir.name}.retired-{_archive_number(previous_directories[-1]) + 1 if previous_directories else 1}"
    )
    data_dir.rename(archived)
    for old in [*previous_directories, archived][:-MAX_ARCHIVED_DATA_DIRS]:
        shutil.rmtree(old)
    return f"the directory of the removed etcd member was renamed to {archived}"


class LocalMember:
    """Starts this node's etcd member and promotes it from learner to voter."""

    def __init__(
        self,
        context: NodeContext,
        may_vote: Callable[[tuple[Member, ...]], bool],
        may_start: Callable[[], Awaitable[bool]],
        on_archived: Callable[[], None],
    ) -> None:
        """Set up the manager of this node's etcd member, without starting etcd.

        `may_start` checks that the data on disk is safe to use. `on_archived` is called after old data is archived.
        """
        self._context = context
        self._view = context.view
        self._store = context.store
        self._file_paths = context.file_paths
        self._identity = context.identity
        self._etcd_client = context.etcd_client
        self._binary = etcd_binary(context.settings.etcd)
        self._may_vote = may_vote
        self._may_start = may_start
        self._on_archived = on_archived
        self.before_data_loss: Callable[[], Awaitable[None]] = lambda: asyncio.sleep(0)
        """Is awaited after the member has stopped, and before its data is set aside."""
        self._is_abandoned = context.saved_cluster.abandoned
        self._missed = 0
        self._stop_sent = False
        self._marked_member = 0
        """The ID of the learner whose vote this daemon has recorded as pending, or 0."""

    @property
    def data_dir(self) -> Path:
        """The member's data directory."""
        return self._file_paths.store / member_name(self._identity.node)

    async def start(self) -> None:
        """Wait until the node's supervisor has reported its processes, then start etcd if its data is safe to use."""
        while not self._context.processes:
            await self._context.stepped()
        if self._is_abandoned:
            self._context.send_to_sentinel(StopProcess("etcd"))
        elif "etcd" in self._context.processes or await self._may_start():
            self.start_existing(self._context.local_spec(), self._context.nodes())

    def start_existing(self, own: NodeSpec, nodes: tuple[NodeSpec, ...], *, election_ms: int = 0) -> bool:
        """Start the etcd member if it has a data directory or bootstraps a new cluster. Return True if started.

        `election_ms` replaces the election timeout of the profile, unless it is 0.
        """
        first = bool(own.votes) and not any(spec.votes for spec in nodes if spec.node != own.node)
        if not file_status.exists(self.data_dir):
            if not first:
                return False
            if file_status.exists(self._file_paths.cluster_formed):
                log.info(
                    "database member",
                    detail=f"{self.data_dir} is missing, although the cluster has data; restore it. The etcd "
                    "member is not started",
                )
                return False
        settings = self._settings(
            own, ((member_name(own.node), self._peer(own)),), new=not file_status.exists(self.data_dir)
        )
        self._run(replace(settings, election_ms=election_ms or settings.election_ms))
        return True

    def restart(self, election_ms: int = 0) -> bool:
        """Restart the member with the current binary and timings, or with this election timeout.

        Return False if there is no member to restart. One that was told to stop may have data that must not vote.
        """
        context = self._context
        if "etcd" in context.stopped_processes:
            return False
        if is_started := self.start_existing(context.local_spec(), context.nodes(), election_ms=election_ms):
            context.send_to_sentinel(RestartProcess("etcd"))
        return is_started

    async def start_empty(self, members: tuple[Member, ...]) -> None:
        """Archive the etcd member's data directory, and restart the member with the same ID but no data.

        This is safe only if the member is a learner.
        """
        await self._set_data_aside()
        own = self._context.local_spec()
        self._start(own, self._initial_cluster(own, members), new=False)

    async def resync(self, members: tuple[Member, ...]) -> bool:
        """Replace the member's data with that of the only other voter. Return False if that voter does not deliver.

        While the empty member replays the log, it can reach an entry at which it was the only voter. If it loses its
        peer then, it leads with old data. So it has no client port and another directory until it has the whole log.
        """
        await self._set_data_aside()
        own, directory = self._context.local_spec(), self.data_dir.with_name(f"{self.data_dir.name}.resync")
        initial = self._initial_cluster(own, members)
        await in_thread(shutil.rmtree, directory, ignore_errors=True)
        self._run(replace(self._settings(own, initial, new=False), data_dir=directory, client=UNLISTED_CLIENT_ADDRESS))
        has_all = await self._peer_commits()
        await self.stop()
        if has_all:
            await in_thread(directory.rename, self.data_dir)
            await in_thread(fsync_directory, directory.parent)
            self._on_archived()  # the health check may have missed the directory meanwhile
            self._start(own, initial, new=False)
        return has_all

    async def _peer_commits(self) -> bool:
        """Return True once the other voter has committed a new entry, for which this member needs all earlier ones."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(RESYNC_TIMEOUT_S):
                while True:
                    with contextlib.suppress(EtcdError):
                        return bool(await self._etcd_client.members(timeout_s=self._etcd_client.short_timeout_s))
                    await asyncio.sleep(PROMOTION_POLL_INTERVAL_S)
        return False

    async def stop(self) -> None:
        """Stop the member's process, and wait until it has exited."""
        self._context.send_to_sentinel(StopProcess("etcd"))
        await asyncio.sleep(PROMOTION_POLL_INTERVAL_S)  # the sentinel may just have started it again
        while "etcd" in self._context.processes:
            await self._context.stepped()

    async def _set_data_aside(self) -> None:
        await self.stop()
        if file_status.exists(self.data_dir):
            log.info("database member", detail=await in_thread(archive_directory, self.data_dir, self._never_voted))
        self._on_archived()

    def _peer(self, spec: NodeSpec) -> str:
        return f"{spec.fabric_address}:{spec.peer_port}"

    def _start(self, own: NodeSpec, initial: tuple[tuple[str, str], ...], *, new: bool) -> None:
        self._run(self._settings(own, initial, new=new))

    def _settings(self, own: NodeSpec, initial: tuple[tuple[str, str], ...], *, new: bool) -> MemberSettings:
        pki = self._file_paths.pki
        return member_settings(
            own,
            self.data_dir,
            initial,
            cluster=self._identity.cluster_id,
            timings=PROFILES[self._context.saved_cluster.cluster.profile],
            tls=MemberTls(pki / "node.pem", pki / "node.key", pki / "node-ca.pem"),
            new=new,
        )

    def _run(self, settings: MemberSettings) -> None:
        self._file_paths.store.mkdir(parents=True, exist_ok=True)
        self._context.send_to_sentinel(
            RunProcess("etcd", etcd_launch_command(settings, self._binary, self._context.installed_etcd))
        )

    async def run(self) -> None:
        """Add and promote this node's etcd member whenever the node should be a voter but is not. Never returns."""
        message, inputs, idle_steps, is_under_way = "", self._inputs(), 0, False
        while True:
            idle_steps = 0 if is_under_way or inputs != self._inputs() else idle_steps + 1
            known, inputs, is_under_way = self._view.nodes.get(self._identity.node), self._inputs(), False
            is_due = (idle_steps < FAST_POLL_COUNT or idle_steps % SLOW_POLL_PERIOD_STEPS == 0) and self._has_work()
            if is_due and known is not None and (known.record.vote_pending or not known.record.votes):
                if not self._has_voter_slot():
                    await self._context.defer_to_leases()
                try:
                    waiting = await self._advance(known)
                    is_under_way = not waiting
                except (EtcdError, StoreError) as problem:
                    waiting, is_under_way = f"this node has no vote yet: {problem}", self._has_voter_slot()
                if waiting and waiting != message:
                    log.info("database member", detail=waiting)
                message = waiting
            # No store change signals that etcd will accept the next step, so poll instead of waiting for a daemon step.
            await (asyncio.sleep if is_under_way else self._context.wait_for_next_check)(PROMOTION_POLL_INTERVAL_S)

    def _has_voter_slot(self) -> bool:
        known = self._view.nodes.get(self._identity.node)
        has_room = len(self._view.authority.voters) < MAX_VOTERS
        return known is None or known.record.vote_pending or (bool(known.record.weight) and has_room)

    def _has_work(self) -> bool:
        return (
            self._has_voter_slot()
            or bool(self._view.node_intent(self._identity.node).rebuild)
            or file_status.exists(self.data_dir)
        )

    def _inputs(self) -> object:
        view = self._view
        return (
            view.position if self._has_voter_slot() else (view.authority.voters, view.node_intent(self._identity.node))
        )

    async def _advance(self, known: Versioned[NodeSpec]) -> str:
        spec = known.record
        members = await self._etcd_client.members(timeout_s=self._etcd_client.short_timeout_s)
        url = f"https://{self._peer(spec)}"
        mine = next((m for m in members if url in m.peerURLs), None)
        self._missed = self._missed + 1 if mine is None else 0
        if mine is None and self._view.node_intent(spec.node).stopping:
            return "this node keeps its data while it is stopped, because the voters may never return"
        if mine is None and file_status.exists(self.data_dir):
            return await self._archive_directory() if self._missed >= MEMBER_ABSENCE_THRESHOLD else ""
        if mine is None and not spec.vote_pending:
            self._is_abandoned = False
            self._on_archived()  # also if the directory was lost
            await self._withdraw_rebuild_request()
        if not self._may_vote(members):
            return "this node should have no vote"
        if mine is None:
            if unsafe := etcd_upgrade_problems(etcd_versions(self._view), spec.name, self._context.installed_etcd):
                return unsafe[0].what
            voters = sum(1 for m in members if not m.isLearner)
            if voters >= MAX_VOTERS:
                return f"the cluster has {voters} voters, which is enough; this node needs no etcd member"
            if any(m.isLearner for m in members):
                return "another etcd member must get its vote first"  # etcd allows only one learner
            await in_thread(write_file_atomically, self._never_voted, b"")
            added = await self._etcd_client.add_member([url], learner=True)
            log.info("database member", detail="the etcd member was added as a learner")
            self._start(spec, self._initial_cluster(spec, added.members), new=False)
            return ""
        if mine.isLearner:
            if not file_status.exists(self.data_dir / "member" / "wal"):
                # A new member refuses to start with an outdated member list, and a member may have been removed since
                # the last start.
                self._start(spec, self._initial_cluster(spec, members), new=False)
            elif await self._has_other_id(mine):
                await in_thread(write_file_atomically, self._never_voted, b"")
                await self.start_empty(members)
                return "the new etcd member had taken the id of a removed one, and starts again"
            if not spec.vote_pending or self._marked_member != mine.id:
                # The coordinator may be clearing a previous member's pending vote. A new revision makes that write
                # fail.
                if await self._record(known, replace(spec, vote_pending=True)):
                    self._marked_member = mine.id
                return ""
            await in_thread(self._never_voted.unlink, missing_ok=True)
            await in_thread(
                fsync_directory, self._never_voted.parent
            )  # a stale marker would get a voter's data deleted
            await self._etcd_client.promote_member(mine.id)
            log.info("database member", detail="the etcd member has all data now, and votes")
            return ""
        await self._record(known, replace(spec, votes=1, vote_pending=False))
        return ""

    async def _has_other_id(self, mine: Member) -> bool:
        with contextlib.suppress(UnreadableWal):
            return not mine.name and has_wrong_member_id(await in_thread(read_wal_end, self.data_dir), f"{mine.id:x}")
        return False

    async def _withdraw_rebuild_request(self) -> None:
        known = self._view.node_intents.get(self._identity.node)
        if known is not None and known.record.rebuild:
            key = f"{keys.INTENT_NODE}{self._identity.node}"
            renewed = replace(known.record, rebuild="")
            await self._store.commit([KeyUnchanged(key, known.revision)], [Put(key, encode(renewed))])

    async def _archive_directory(self) -> str:
        """Archive the data directory of a removed etcd member. Such a directory is never reused (design §3)."""
        if "etcd" in self._context.processes or not self._stop_sent:
            # Otherwise the sentinel would restart the member after it exits, with a new directory.
            self._context.send_to_sentinel(StopProcess("etcd"))
            self._stop_sent = True
            return "this node's etcd member was removed from the cluster, so its process is stopped"
        self._stop_sent = False
        await self.before_data_loss()
        message = await in_thread(archive_directory, self.data_dir, self._never_voted)
        self._on_archived()
        return message

    @property
    def _never_voted(self) -> Path:
        return learner_marker_path(self.data_dir)

    def _initial_cluster(self, own: NodeSpec, members: tuple[Member, ...]) -> tuple[tuple[str, str], ...]:
        """Return (name, peer address) pairs for `--initial-cluster`. An unnamed member is assumed to be this node."""
        return tuple(
            (m.name or member_name(own.node), m.peerURLs[0].removeprefix("https://"))
            for m in sorted(members, key=lambda member: member.id)
        )

    async def _record(self, known: Versioned[NodeSpec], spec: NodeSpec) -> bool:
        key = f"{keys.SPEC_NODE}{spec.node}"
        return (await self._store.commit([KeyUnchanged(key, known.revision)], [Put(key, encode(spec))])).succeeded
