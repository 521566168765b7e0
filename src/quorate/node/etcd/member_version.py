"""Report this node's etcd version, and restart its etcd member after a package upgrade.

This module also saves the versions of all etcd members in a file. At startup, the node reads that file to reject an
unsafe etcd upgrade or downgrade before etcd touches the data.
"""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.member_config import EtcdBinaryNotFound
from quorate.adapters.etcd.peers import PeerClient, PeerUnreachable, parse_versions
from quorate.core.membership.etcd_versions import etcd_versions, installed_etcd_problems
from quorate.core.membership.versions import reported_software
from quorate.core.timings.member_timings import has_majority_without, is_profile_changing
from quorate.model.base import encode, replace
from quorate.model.quorum.configuration import QUORUM_MEMBER_NAME
from quorate.model.quorum.etcd_versions import NodeEtcdVersions, parse_etcd_version
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.node.etcd.member import LocalMember, etcd_binary
from quorate.node.etcd.release_check import etcd_version_problem, load_versions, read_binary_version
from quorate.node.log import log
from quorate.node.store_client import tls_context
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 1.0
BINARY_CHECK_INTERVAL_S: Final = 5.0
IDLE_POLL_INTERVAL_S: Final = 60.0
"""Seconds between version requests to the members while all nodes run the version they have installed."""


class MemberVersionTask:
    """Reports this node's installed and running etcd versions, and restarts its member during an upgrade."""

    def __init__(self, context: NodeContext, member: LocalMember) -> None:
        self._context, self._view, self._member = context, context.view, member
        self._file: tuple[Path, int, int] | None = None
        """The path, inode and ctime of the binary whose version is known."""
        self._check_binary_at_s = self._query_at_s = 0.0
        self._queried_pid = 0
        self._restarted_pid = 0
        self._saved = load_versions(context.file_paths.etcd_versions)

    @property
    def _report(self) -> NodeEtcdVersions:
        return self._context.membership.software.etcd

    def _set_report(self, report: NodeEtcdVersions) -> None:
        membership = self._context.membership
        membership.software = replace(membership.software, etcd=report)

    async def run(self) -> None:
        """Check the etcd versions once a second, and restart the local member if an upgrade needs it. Never returns."""
        while True:
            await self.step(boot_time_s())
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)

    async def step(self, now_s: float) -> None:
        """Refresh and save the etcd versions, and restart the local member if a rolling upgrade requires it."""
        context, pid = self._context, self._context.processes.get("etcd", 0)
        if now_s >= self._check_binary_at_s:
            self._check_binary_at_s = now_s + BINARY_CHECK_INTERVAL_S
            with contextlib.suppress(EtcdBinaryNotFound, OSError):  # a package is being replaced
                await self._check_binary()
            if self._is_unsettled():
                self._query_at_s = now_s
        if context.cache_updated_at and (pid not in {0, self._queried_pid} or now_s >= self._query_at_s):
            self._query_at_s = now_s + IDLE_POLL_INTERVAL_S
            await self._query_own_member(pid)
            await self._query_quorum_resource()
        if (
            self._report.restarts
            and context.is_up()
            and reported_software(self._view, context.node).etcd == self._report
        ):
            await self._restart(pid)
        await self._save()

    def _is_unsettled(self) -> bool:
        known, installed = etcd_versions(self._view), self._report.installed
        return {*known.members.values()} != {installed} or parse_etcd_version(known.data) != parse_etcd_version(
            installed
        )[:2]

    async def _check_binary(self) -> None:
        def identify() -> tuple[Path, int, int]:
            binary = etcd_binary(self._context.settings.etcd)
            return binary, (found := binary.stat()).st_ino, found.st_ctime_ns

        if (file := await in_thread(identify)) != self._file and (
            version := await in_thread(read_binary_version, file[0])
        ):
            self._file = file
            self._set_report(replace(self._report, installed=version))

    async def _query_own_member(self, pid: int) -> None:
        client, endpoint = self._context.etcd_client, self._context.local_member_url()
        with contextlib.suppress(EtcdError):
            if endpoint and (await client.status(endpoint)).leader:
                running, data = parse_versions((await client.http_get(endpoint, "/version")).encode())
                self._queried_pid = pid
                self._set_report(replace(self._report, running=running, data=data))

    async def _query_quorum_resource(self) -> None:
        context = self._context
        urls = [url for one in context.store_members if one.name == QUORUM_MEMBER_NAME for url in one.peerURLs]
        if urls and context.leads():
            async with contextlib.aclosing(PeerClient(await in_thread(tls_context, context.file_paths.pki))) as peers:
                with contextlib.suppress(PeerUnreachable):
                    if version := (await peers.probe(urls[0].removeprefix("https://"))).etcd:
                        self._set_report(replace(self._report, of_quorum_resource=version))

    async def _restart(self, pid: int) -> None:
        """Restart the local etcd member so that it runs the newly installed version. Skip the restart if unsafe."""
        context, view, report = self._context, self._view, self._report
        has_member = bool(context.local_member_url())
        if self._file is None or (has_member and (pid != self._queried_pid or pid == self._restarted_pid)):
            return  # the versions are not known yet, or the member is restarting
        may_restart = (
            has_member
            and not self._restarted_pid
            and report.installed != report.running
            and not etcd_version_problem(report.installed, untested=context.settings.allow_untested_etcd)
            and not installed_etcd_problems(view, context.node)
            and has_majority_without(view, context.node)
            and not is_profile_changing(view)
            and not (context.report is None or context.report.silent)
            and await self._do_others_respond()
        )
        if may_restart and self._member.restart():
            log.info("upgrade", detail=f"the etcd member restarts with etcd {report.installed}")
            self._restarted_pid = pid
        else:
            self._restarted_pid = 0
            self._set_report(replace(report, restarts=False))

    async def _do_others_respond(self) -> bool:
        """Query all other etcd members, and return True if each responds and reports a Raft leader."""
        try:
            urls = self._context.other_member_urls().values()
            return all([(await self._context.etcd_client.status(url)).leader for url in urls])
        except EtcdError:
            return False

    async def _save(self) -> None:
        if self._context.is_up() and (known := etcd_versions(self._view)) != self._saved and known.data:
            with contextlib.suppress(OSError):  # a full disk is reported elsewhere
                await in_thread(write_file_atomically, self._context.file_paths.etcd_versions, encode(known))
                self._saved = known
