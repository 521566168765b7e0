"""Run an empty, temporary etcd member in place of the lost peer's, so that a two-node cluster can elect a leader.

The temporary member runs on this machine with the peer's etcd IP address. Its data is only a disposable copy of the
local member's data. `core.quorum.light_witness` decides when the temporary member may run.

The process outlives a daemon restart, so a new daemon first stops any leftover temporary member.
"""

from __future__ import annotations

import contextlib
import ipaddress
import os
import shutil
from typing import Final

from quorate.adapters.etcd.member_config import etcd_launch_command
from quorate.adapters.kernel.routes import RouteManager
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.node.context import NodeContext
from quorate.node.etcd.member import etcd_binary, member_name, member_settings
from quorate.node.etcd.temporary_member import fetch_members, initial_cluster_peers, issue_temporary_member_cert
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread
from quorate.wire import sentinel_channel as channel

PROCESS_NAME: Final = "temporary-member"
MEMBER_LIST_TIMEOUT_S: Final = 5.0


class TemporaryMemberRunner:
    """Runs an empty etcd member in place of the lost peer's, so that a two-node cluster regains quorum."""

    def __init__(self, context: NodeContext) -> None:
        self.replaced_node: NodeSpec | None = None
        self.since = 0.0
        self._context = context
        self._directory = context.file_paths.run / PROCESS_NAME
        self._stopped = False

    @property
    def is_stopped(self) -> bool:
        """True if no temporary etcd member runs, and its IP address has been removed from this machine."""
        processes = self._context.processes
        return self._stopped and self.replaced_node is None and bool(processes) and PROCESS_NAME not in processes

    async def start(self, other: NodeSpec) -> str:
        """Start a temporary etcd member in place of the peer's. Return an error message, or "" on success.

        If this method raises, call `stop` until `is_stopped` is True, and start again.
        """
        context = self._context
        own = context.local_spec()
        members = await fetch_members(context.file_paths, own, (own.peer_url, other.peer_url), MEMBER_LIST_TIMEOUT_S)
        if not members:
            return "this node's etcd member does not list both voters"
        self._stopped = False
        await in_thread(self._reset_directory)
        tls = await in_thread(issue_temporary_member_cert, context.file_paths, own, (other,), self._directory / "pki")
        settings = member_settings(
            other,
            self._directory / member_name(other.node),
            initial_cluster_peers(members),
            cluster=context.identity.cluster_id,
            timings=context.timings,
            tls=tls,
            new=False,
        )
        settings = replace(settings, peers_from_anywhere=True)
        self._set_address(other, owned=True)
        argv = etcd_launch_command(settings, etcd_binary(context.settings.etcd), context.installed_etcd)
        context.send_to_sentinel(channel.RunProcess(PROCESS_NAME, argv))
        self.replaced_node, self.since = other, boot_time_s()
        return ""

    async def stop(self) -> None:
        """Stop the temporary etcd member. Call this repeatedly until `is_stopped` is True.

        Its directory and IP address are removed once the sentinel has reported that the process has exited.
        """
        context = self._context
        context.send_to_sentinel(channel.StopProcess(PROCESS_NAME))
        if not context.processes or PROCESS_NAME in context.processes:
            return  # the next call checks again
        if file_status.exists(self._directory):
            for spec in context.nodes():
                if spec.node != context.node:
                    self._set_address(spec, owned=False)
        await in_thread(shutil.rmtree, self._directory, ignore_errors=True)
        self.replaced_node, self._stopped = None, True

    def _reset_directory(self) -> None:
        shutil.rmtree(self._directory, ignore_errors=True)
        self._directory.mkdir(parents=True, mode=0o700)

    def _set_address(self, spec: NodeSpec, *, owned: bool) -> None:
        managed = self._context.settings.manage_fabric and os.geteuid() == 0
        if not managed or ipaddress.ip_address(spec.fabric_address).is_loopback:
            return
        with contextlib.closing(RouteManager()) as routes:
            if owned:
                routes.add_address(spec.fabric_address)
            else:
                with contextlib.suppress(OSError):
                    routes.remove_address(spec.fabric_address)
