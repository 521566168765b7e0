"""Serve the key-value data that supervised programs, resource types and OCF agents keep in etcd.

etcd accepts a write only while this node is a cluster member and owns the resource's group. As an exception, the OCF
agent of a standby instance can write its own node's attributes without owning the group.

Programs, resource types and agents have separate size and rate limits.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, Literal

from quorate.control.execution.lookup import find_node
from quorate.core.programs.group_data import apply_attribute_write, apply_key_write
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import MutableState, encode
from quorate.model.problems import Problem, error, quote_name
from quorate.model.records import Guard, KeyAbsent, KeyUnchanged, Put
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.group_data import GroupData, StoredValue, read_group_data
from quorate.node.context import NodeContext
from quorate.node.tasks.resources.checkpoint_store import group_ownership_guards
from quorate.ports.store import CommitOutcomeUnknown
from quorate.runtime.clock import boot_time_s
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest, error_response, json_response

KEYS_URL_PATH: Final = "/v1/keys"
KEY_URL_PREFIX: Final = f"{KEYS_URL_PATH}/"
NODE_ATTRIBUTES_URL_PREFIX: Final = "/v1/node-attributes/"
STORE_TIMEOUT_S: Final = 5.0
RETRY_INTERVAL_S: Final = 0.05
WRITE_RATE_LIMIT_BYTES_PER_S: Final = 100_000
"""The average write rate limit of a group. Each write is charged the total size of the group's keys."""
MIN_WRITE_COST_BYTES: Final = 5_000
RATE_LIMIT_BURST_S: Final = 10.0
"""The burst allowance: after a pause, a group can write this many seconds' worth of bytes at once."""

_Writer = Literal["program", "type", "agent"]
_HTTP_STATUSES: Final = {"group_key_changed": 412, "group_key_too_large": 413, "group_keys_full": 507}


def membership_guards(view: ClusterView, node: int, resource: str) -> tuple[Guard, ...] | None:
    """Return etcd transaction guards that fail if the node's membership or the resource's configuration changes.

    They protect writes by a node that does not own the group. Return None if the node is down or the resource is gone.
    """
    spec, member = view.resources.get(resource), view.authority.up().get(node)
    if spec is None or member is None:
        return None
    return KeyUnchanged(keys.member_key(node), member.revision), KeyUnchanged(
        keys.SPEC_RESOURCE + strip_instance_suffix(resource), spec.revision
    )


class _RateLimiter(MutableState):
    due_s: float = 0.0

    def allows(self, size_bytes: int, now_s: float) -> bool:
        """If the rate limit allows a write of `size_bytes` now, count the write and return True."""
        if self.due_s > now_s:
            return False
        self.due_s = (
            max(self.due_s, now_s - RATE_LIMIT_BURST_S)
            + max(size_bytes, MIN_WRITE_COST_BYTES) / WRITE_RATE_LIMIT_BYTES_PER_S
        )
        return True


class GroupKeyValueHandler:
    """Handles the requests of programs, resource types and OCF agents for their key-value data in the store."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._rates: dict[tuple[_Writer, str], _RateLimiter] = {}

    def _rate_limiter(self, writer: _Writer, key: str) -> _RateLimiter:
        if (writer, key) not in self._rates:
            rested_s = boot_time_s() - RATE_LIMIT_BURST_S  # an older limiter allows as much as a new one
            self._rates = {own: one for own, one in self._rates.items() if one.due_s > rested_s}
        return self._rates.setdefault((writer, key), _RateLimiter())

    async def handle(self, resource: str, request: ProgramRequest, request_id: str) -> ProgramAnswer:
        """Handle a key-value request of a program or a resource type. May raise StoreError and CorruptData."""
        known = self._context.view.resources.get(resource)
        if known is None:
            return error_response(409, error("assignment_over"))
        group, name = known.record.group, request.path.removeprefix(KEY_URL_PREFIX)
        if request.sender == "type":
            return await self._handle_type_request(resource, request, request_id)
        key = keys.GROUP_DATA + group
        match request.method:
            case "GET" if request.path == KEYS_URL_PATH:
                stored, prefix = (await self._read(key))[0].keys, request.query.get("prefix", "")
                return json_response(
                    {
                        other: {"version": str(entry.version), "size": len(entry.value)}
                        for other, entry in sorted(stored.items())
                        if other.startswith(prefix)
                    }
                )
            case "GET":
                return _value_response(name, (await self._read(key))[0].keys.get(name))
            case "PUT" | "DELETE":
                value = request.body if request.method == "PUT" else None

                def change(data: GroupData) -> GroupData | Problem:
                    return apply_key_write(data, name, value, condition=request.condition, request=request_id)

                return await self._write(resource, key, change, request_id, "program")
            case method:
                return error_response(405, error("program_path_unknown", method=method, path=request.path))

    async def _handle_type_request(self, resource: str, request: ProgramRequest, request_id: str) -> ProgramAnswer:
        store_key, name = keys.RESOURCE_DATA + resource, request.path.removeprefix(KEY_URL_PREFIX)
        if request.method == "GET":
            return _value_response(name, (await self._read(store_key))[0].keys.get(name))
        value = request.body if request.method == "PUT" else None

        def change(data: GroupData) -> GroupData | Problem:
            return apply_key_write(data, name, value, request=request_id)

        return await self._write(resource, store_key, change, request_id, "type")

    async def handle_attribute(
        self, resource: str, request: ProgramRequest, request_id: str, *, is_standby: bool = False
    ) -> ProgramAnswer:
        """Handle an OCF agent's request for a node attribute. May raise StoreError and CorruptData.

        If `is_standby` is True, the agent manages a standby instance and can change only this node's attributes.
        """
        view = self._context.view
        if not request.from_root:
            return error_response(403, error("program_not_root"))
        node_name, lifetime = request.query.get("node", ""), request.query.get("lifetime", "forever")
        node = find_node(view, node_name, []) if node_name else None
        number = node.node if node is not None else 0
        up = {node: known.record.incarnation for node, known in view.authority.up().items()}
        attribute = request.path.removeprefix(NODE_ATTRIBUTES_URL_PREFIX)
        if (node_name and node is None) or (lifetime == "reboot" and number not in up):
            return error_response(404, error("node_attribute_unknown", attribute=quote_name(attribute)))
        incarnation = up[number] if lifetime == "reboot" else ""
        store_key, key = keys.GROUP_DATA + view.resources[resource].record.group, f"{number}/{lifetime}/{attribute}"
        if request.method == "GET":
            known = (await self._read(store_key))[0].attributes.get(key)
            if known is None or known.incarnation != incarnation:
                return error_response(404, error("node_attribute_unknown", attribute=quote_name(attribute)))
            return ProgramAnswer(body=known.value.encode())
        if is_standby and number != self._context.node:
            return error_response(403, error("node_attribute_of_primary", attribute=quote_name(attribute)))
        value = request.body.decode(errors="replace") if request.method == "PUT" else None

        def change(data: GroupData) -> GroupData | Problem:
            return apply_attribute_write(
                data, key, value, incarnation=incarnation, incarnations=up.values(), request=request_id
            )

        return await self._write(
            resource,
            store_key,
            change,
            request_id,
            "agent",
            membership_guards if is_standby else group_ownership_guards,
        )

    async def _read(self, key: str) -> tuple[GroupData, int | None]:
        snapshot = await self._context.store.read(keys=(key,), timeout_s=STORE_TIMEOUT_S)
        item = snapshot.get(key)
        return read_group_data(snapshot, key), item.mod_revision if item is not None else None

    async def _write(
        self,
        resource: str,
        key: str,
        change: Callable[[GroupData], GroupData | Problem],
        request_id: str,
        writer: _Writer,
        guards_of: Callable[[ClusterView, int, str], tuple[Guard, ...] | None] = group_ownership_guards,
    ) -> ProgramAnswer:
        while True:
            guards = guards_of(self._context.view, self._context.node, resource)
            if guards is None:
                return error_response(409, error("assignment_over"))
            data, revision = await self._read(key)
            written = change(data)
            if isinstance(written, Problem):
                return error_response(_HTTP_STATUSES.get(written.code, 400), written)
            if written is data:  # the same request was already applied
                return ProgramAnswer(status=204, version=str(data.writes[request_id]))
            record = encode(written)
            size_bytes = len(encode(written.attributes) if writer == "agent" else record)
            if not self._rate_limiter(writer, key).allows(size_bytes, boot_time_s()):
                return error_response(429, error("group_keys_too_often"))
            unchanged = KeyUnchanged(key, revision) if revision is not None else KeyAbsent(key)
            try:
                done = await self._context.store.commit(
                    (*guards, unchanged), [Put(key, record)], timeout_s=STORE_TIMEOUT_S
                )
            except CommitOutcomeUnknown:
                continue  # the next read shows whether the write was applied
            if done.succeeded:
                return ProgramAnswer(status=204, version=str(written.version))
            await asyncio.sleep(RETRY_INTERVAL_S)  # another program has written, or this node's cache lags


def _value_response(name: str, entry: StoredValue | None) -> ProgramAnswer:
    if entry is None:
        return error_response(404, error("group_key_unknown", key=name))
    return ProgramAnswer(body=entry.value, version=str(entry.version))
