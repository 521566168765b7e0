"""Make a node's processes use new shared keys after the key files have changed."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.node.context import NodeContext
from quorate.node.store_client import tls_context
from quorate.wire import sentinel_channel as channel

MEMBER_RESTART_TIMEOUT_S: Final = 10.0
"""How long to wait for the node's etcd member to respond after its restart. It cannot respond while other voters are
missing."""
RESTART_POLL_INTERVAL_S: Final = 0.05


class KeyActivator:
    """Makes the processes of one node use new shared keys."""

    def __init__(
        self,
        context: NodeContext,
        certificate_renewed: Callable[[], None],
        restart_quorum_member: Callable[[float], Awaitable[None]],
    ) -> None:
        """`restart_quorum_member` is a callback that restarts the tiebreaker etcd member and waits for it."""
        self._restart_quorum_member = restart_quorum_member
        self._context = context
        self._certificate_renewed = certificate_renewed

    async def activate(self, cas_changed: bool) -> None:
        """Make this node's processes reload the key files. If the trusted CAs have changed, restart etcd."""
        self._context.send_to_sentinel(channel.ReloadHeartbeatKeys())
        self._certificate_renewed()
        if not cas_changed:
            return
        await self._context.etcd_client.set_tls(tls_context(self._context.file_paths.pki))
        previous = self._context.processes.get("etcd", 0)
        # etcd reads its trusted CAs only at startup. It is killed, because it can hang in a graceful shutdown. A killed
        # etcd loses no data.
        self._context.send_to_sentinel(channel.RestartProcess("etcd"))
        if previous:
            await self._wait_for_member(previous)
        await self._restart_quorum_member(
            MEMBER_RESTART_TIMEOUT_S
        )  # only now, so that two votes are never missing together

    async def _wait_for_member(self, previous: int) -> None:
        """Wait until the restarted etcd member has a leader. `previous` is its PID before the restart."""
        own_url = self._context.local_spec().client_url
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(MEMBER_RESTART_TIMEOUT_S):
                while True:
                    with contextlib.suppress(EtcdError):
                        status = await self._context.etcd_client.status(own_url)
                        if status.leader and self._context.processes.get("etcd", previous) != previous:
                            return
                    await asyncio.sleep(RESTART_POLL_INTERVAL_S)
