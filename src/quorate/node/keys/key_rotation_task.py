"""Perform this node's steps in rotating the keys that all nodes share.

`core.housekeeping.key_rotation` decides which node takes the next step. A node that was off during a rotation cannot
reach etcd with its old certificate, so it fetches the current keys from other nodes.

Each node also asks its peers for newer keys at startup, and keeps asking those that are marked down. Otherwise the node
could join a rogue cluster that an evicted machine runs with the old keys.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Final

from quorate.core.authority.authority_view import Versioned
from quorate.core.authority.single_node_lease import SINGLE_NODE_LEASE_S, renewal_needs_store
from quorate.core.housekeeping.key_rotation import (
    ConflictingKeys,
    has_missed_rotation,
    key_generation,
    newer_keys_from_peers,
    next_rotation_state,
    nodes_with_new_keys,
    rotation_participants,
)
from quorate.model import keys
from quorate.model.base import CorruptData, encode
from quorate.model.cluster.nodes import EvictedNode, NodeSpec
from quorate.model.records import Guard, KeyUnchanged, Put, unchanged_guard
from quorate.model.security.shared_keys import (
    KeyRotation,
    KeyRotationProgress,
    NodeKeys,
    SharedKeys,
    next_rotation,
    split_pem_bundle,
)
from quorate.node.context import NodeContext
from quorate.node.keys import key_files
from quorate.node.log import log
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread
from quorate.schema.cluster import KeysResponse

CHECK_INTERVAL_S: Final = 0.3
STORE_UNRESPONSIVE_AFTER_S: Final = 3.0
MAX_QUERIED_NODES: Final = 5
KEY_FETCH_INTERVAL_S: Final = 2.0
KEY_FETCH_EVERY_N_CHECKS: Final = 10
"""A node that receives heartbeats from most peers requests keys only once in this many checks, to save handshakes.

Its keys are most likely the newest. But a majority of the voters can be a minority of the nodes."""
DOWN_NODE_POLL_INTERVAL_S: Final = 5.0
KEY_RESPONSE_TTL_S: Final = 6.0
"""How long a node's response stays valid. Its keys change during a replacement."""
STARTUP_FETCH_TIMEOUT_S: Final = 1.5


class KeyRotationTask:
    """A background task that performs this node's part of rotating the cluster's shared keys."""

    def __init__(
        self,
        context: NodeContext,
        fetch_keys: Callable[[NodeSpec], Awaitable[KeysResponse | None]],
        on_changed: Callable[[bool], Awaitable[None]],
        on_evicted: Callable[[EvictedNode], None],
        on_ready: Callable[[], None] = lambda: None,
    ) -> None:
        """`fetch_keys` fetches the shared keys from another node.

        `on_changed` makes the node's processes reload the key files. Its argument is True if the trusted CAs have
        changed, which requires a restart of etcd. `on_evicted` is called when most other nodes report that this node
        was evicted. `on_ready` is called after the startup request for newer keys, when the node may join the cluster.
        """
        self._context = context
        self._view = context.view
        self._store = context.store
        self._node = context.node
        self._directory = context.file_paths.pki
        self._fetch_keys = fetch_keys
        self._on_changed = on_changed
        self._on_evicted = on_evicted
        self._on_ready = on_ready
        self._responses: dict[int, tuple[float, NodeKeys]] = {}
        """Each other node's last response with its keys, and when it arrived."""
        self._verified_revision = 0
        """The revision of the replacement up to which this node has checked that it missed no step."""
        self._silent_checks = 0
        self._next = 0
        self._eviction_reports: dict[int, EvictedNode] = {}

    async def run(self) -> None:
        """Periodically perform this node's next key rotation step, or fetch newer keys. Runs until cancelled."""
        with (
            self._context.supervisor.catch_errors("shared keys"),
            contextlib.suppress(OSError, ValueError, CorruptData),
        ):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(STARTUP_FETCH_TIMEOUT_S):
                    await self._query_others()
            await self._take_newer(store_works=False)  # no timeout: all processes must get the same keys
        self._on_ready()
        while True:
            silent = self._context.cache_age_s() >= STORE_UNRESPONSIVE_AFTER_S
            try:
                await self.check(store_unresponsive=silent)
            except StoreError:
                pass  # the next check tries again
            except (OSError, ValueError, CorruptData) as problem:
                log.retry("shared keys", detail=f"the shared keys cannot be replaced: {problem}")
            await self._context.wait_for_next_check(KEY_FETCH_INTERVAL_S if silent else CHECK_INTERVAL_S)

    async def poll_absent_nodes(self) -> None:
        """Periodically request newer keys from the nodes that are marked down. Never returns.

        This is a separate loop, so that a slow response from such a node does not delay a key rotation.
        """
        while True:
            await asyncio.sleep(DOWN_NODE_POLL_INTERVAL_S)
            with contextlib.suppress(OSError, ValueError, CorruptData):
                await self.check_absent_nodes()

    async def check_absent_nodes(self) -> None:
        """Fetch the shared keys from the nodes marked down. Switch to newer keys if a majority of nodes has them.

        May raise OSError and CorruptData.
        """
        absent = [spec.node for spec in self._context.nodes() if spec.node not in self._view.authority.up()]
        # The keys of a minority would only cause a warning, and that of one node is enough.
        if absent and self._view.nodes and (2 * len(absent) >= len(self._view.nodes) or self._context.leads()):
            await self._fetch_newer_keys(absent, store_works=True)

    async def check(self, *, store_unresponsive: bool) -> None:
        """Perform this node's next key rotation step, or fetch newer keys from peers if etcd is unresponsive.

        May raise StoreError, OSError and CorruptData.
        """
        if store_unresponsive:
            self._silent_checks += 1
            heard = {one.peer.node for one in self._context.heard() if not one.silent}
            if 2 * len(heard) < len(self._context.nodes()) or self._silent_checks % KEY_FETCH_EVERY_N_CHECKS == 0:
                await self._fetch_newer_keys()
            return
        if self._context.leads():
            await self._record_next_step()
        await self._run_local_rotation_step()

    async def _record_next_step(self) -> None:
        known = self._view.key_change
        next_change = (
            next_rotation_state(known.record, self._statuses(), rotation_participants(self._view))
            if known is not None
            else None
        )
        if known is not None and next_change is not None:
            guard = KeyUnchanged(keys.KEY_ROTATION, known.revision)
            await self._store.commit([guard], [Put(keys.KEY_ROTATION, encode(next_change))])
            if next_change.step == "done":
                log.info("shared keys", detail=f"the shared keys were replaced (number {next_change.number})")

    async def _run_local_rotation_step(self) -> None:
        known, member = self._view.key_change, self._view.authority.up().get(self._node)
        if known is None or member is None or not self._context.is_up():
            return  # a cloned machine must not take the node's step
        if known.record.step == "done" and self._verified_revision != known.revision:
            await self._take_missed_step(known)
            return
        reported, change = self._view.key_statuses.get(self._node), known.record
        if change.node_in_turn != self._node and reported is not None:
            return
        held = await in_thread(key_files.read_keys, self._directory)
        if change.node_in_turn == self._node and not held.key_progress.has_completed(change):
            after = await self._keys_after_step(held, change)
            if after is None or not self._lease_outlasts_restart():
                return
            await self._use(held, after)
            held = after
        if reported is None or reported.record != held.key_progress:
            key = keys.node_status_key(self._node, "keys")
            guards: list[Guard] = [
                KeyUnchanged(keys.member_key(self._node), member.revision),
                unchanged_guard(key, reported),
            ]
            await self._store.commit(guards, [Put(key, encode(held.key_progress))])

    def _lease_outlasts_restart(self) -> bool:
        """Return True if this node would keep its lease while its etcd member restarts."""
        report = self._context.report
        if report is None or not renewal_needs_store(self._view.authority):
            return True
        return report.lease_until - report.now > SINGLE_NODE_LEASE_S / 2

    async def _take_missed_step(self, known: Versioned[KeyRotation]) -> None:
        """Catch up if etcd marks the key rotation as done, but this node still has older keys.

        Fetch the new keys from another node. If no responding node has the new keys, start another rotation.
        """
        held = await in_thread(key_files.read_keys, self._directory)
        if has_missed_rotation(known.record, held.key_progress) and known.record.number > 1:
            others = _newest(await self._query_others(), held)
            if others is not None:
                await self._use(held, others)
            else:
                log.warning("shared keys", detail="the old keys are still in use, so they are replaced again")
                begun = encode(next_rotation(known.record))
                await self._store.commit(
                    [KeyUnchanged(keys.KEY_ROTATION, known.revision)], [Put(keys.KEY_ROTATION, begun)]
                )
                return
        self._verified_revision = known.revision

    async def _keys_after_step(self, held: NodeKeys, change: KeyRotation) -> NodeKeys | None:
        if change.step == "accept":
            new = await self._fetch_or_generate_keys(held, change)
            return key_files.accept_new_keys(held, new) if new is not None else None
        if held.key_progress.number != change.number:  # this node was off when the others accepted the new keys
            return _newest(
                await self._query_others(nodes_with_new_keys(change, self._statuses(), self._view.authority.up())), held
            )
        return key_files.use_new_keys(held) if change.step == "send" else key_files.reject_old_keys(held)

    async def _fetch_or_generate_keys(self, held: NodeKeys, change: KeyRotation) -> SharedKeys | None:
        if held.coming is not None and held.coming.number == change.number:
            return held.coming  # this node got the new keys before its restart
        nodes_with_keys = [
            node
            for node in nodes_with_new_keys(change, self._statuses(), self._view.authority.up())
            if node != self._node
        ]
        if not nodes_with_keys:
            return await in_thread(key_files.generate_keys, self._context.identity.cluster_id, change.number)
        responses = await self._query_others(nodes_with_keys)
        return next((one.coming for one in responses if one.coming and one.coming.number == change.number), None)

    def _statuses(self) -> dict[int, KeyRotationProgress]:
        return {node: status.record for node, status in self._view.key_statuses.items()}

    async def _query_others(self, wanted: Iterable[int] | None = None) -> list[NodeKeys]:
        """Request the shared keys from the nodes in `wanted`, and return the key sets received.

        If `wanted` is None, query up to `MAX_QUERIED_NODES` other nodes, chosen round-robin.
        """
        others = [spec for spec in self._context.nodes() if spec.node != self._node]
        if wanted is None:
            queried, rest = others[self._next :], others[: self._next]
            queried = (queried + rest)[:MAX_QUERIED_NODES]
            self._next = (self._next + MAX_QUERIED_NODES) % max(len(others), 1)
        else:
            queried = [spec for spec in others if spec.node in set(wanted)]
        now = boot_time_s()
        self._responses = {node: one for node, one in self._responses.items() if one[0] > now - KEY_RESPONSE_TTL_S}
        responses = await asyncio.gather(*(self._query_one(spec) for spec in queried))
        held = [response.held for response in responses if response is not None and response.held is not None]
        evictions = {
            spec.node: one.evicted for spec, one in zip(queried, responses, strict=True) if one and one.evicted
        }
        self._eviction_reports = {**self._eviction_reports, **evictions} if not held else {}
        if 2 * len(self._eviction_reports) > len(others):
            self._on_evicted(next(iter(self._eviction_reports.values())))
        elif evictions:
            # One node's report is not enough: an evicted node could claim that every other node was evicted.
            log.retry(
                "shared keys",
                detail="another node reports that this node was evicted; this node leaves only if more than half of "
                "the others report it",
            )
        return held

    async def _query_one(self, spec: NodeSpec) -> KeysResponse | None:
        """Request one node's keys. Record its response immediately, even if other nodes are slow."""
        response = await self._fetch_keys(spec)
        if response is not None and response.held is not None:
            self._responses[spec.node] = boot_time_s(), response.held
        return response

    async def _fetch_newer_keys(self, wanted: Iterable[int] | None = None, *, store_works: bool = False) -> None:
        if await self._query_others(wanted):
            await self._take_newer(store_works=store_works)

    async def _take_newer(self, *, store_works: bool) -> None:
        """Adopt newer keys that other nodes have sent. May raise OSError, ValueError and CorruptData."""
        if not self._responses:
            return
        held = await in_thread(key_files.read_keys, self._directory)
        newer = {node: one for node, (_, one) in self._responses.items() if key_generation(one) > key_generation(held)}
        if not newer:
            return  # the usual case; validating the responses would import a large library
        usable = await in_thread(_complete, newer)
        try:
            found = newer_keys_from_peers(held, usable, len(self._context.nodes()) - 1, store_works=store_works)
        except ConflictingKeys:
            log.retry(
                "shared keys",
                detail="other nodes have shared keys that do not match, because one of them was evicted. Switch "
                "that node off; this node tries again",
            )
            return
        if found is not None:
            await self._use(held, found)
            log.info(
                "shared keys",
                detail="this node was off when the shared keys were replaced; it has the new keys now (number "
                f"{found.key_progress.number})",
            )

    async def _use(self, before: NodeKeys, after: NodeKeys) -> None:
        own = next(spec for spec in self._context.nodes() if spec.node == self._node)
        await in_thread(key_files.write_keys, self._directory, after, own)
        await self._on_changed(_accepted(before) != _accepted(after))


def _complete(responses: Mapping[int, NodeKeys]) -> dict[int, NodeKeys]:
    return {node: one for node, one in responses.items() if key_files.has_matching_ca_keys(one)}


def _newest(responses: Iterable[NodeKeys], held: NodeKeys) -> NodeKeys | None:
    found = max(responses, key=key_generation, default=None)
    return found if found is not None and key_generation(found) > key_generation(held) else None


def _accepted(held: NodeKeys) -> set[str]:
    return set(split_pem_bundle(held.node_cas))
