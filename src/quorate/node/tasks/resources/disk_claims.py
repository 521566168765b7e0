"""Record which resource uses which disk, so that no disk is mounted by two resources.

A resource claims the UUIDs of its disks before each start. The claim ends when the resource claims other disks or is
deleted. Stopping the resource does not end the claim, because an unreachable node may still be writing to the disk. All
claims share one etcd key, so two concurrent starts cannot both get a disk.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Mapping
from typing import Final

from quorate.adapters import disk_ids
from quorate.model import keys
from quorate.model.base import Value, decode, encode
from quorate.model.problems import Problem, error
from quorate.model.records import Guard, KeyAbsent, KeyUnchanged, Put
from quorate.model.resources.workload import ResourceSpec
from quorate.node.context import NodeContext
from quorate.node.tasks.resources.checkpoint_store import group_ownership_guards
from quorate.ports.store import CommitOutcomeUnknown, Store
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.runtime.threads import in_thread
from quorate.wire.program_requests import NO_CONTENT_RESPONSE, ProgramAnswer, error_response

STORE_TIMEOUT_S: Final = 5.0
RETRY_INTERVAL_S: Final = 0.05


class DiskClaims(Value, frozen=True, kw_only=True):
    """Maps the UUID of each claimed disk to the ID of the resource that uses the disk."""

    users: dict[str, str] = {}


async def claim_disks(context: NodeContext, resource: str, disks: Mapping[str, str]) -> ProgramAnswer:
    """Claim disks for a resource, replacing its previous claims. `disks` maps device paths to UUIDs.

    Return an error response if a disk is already in use, or if this node no longer owns the resource's group. Raises
    StoreError and CorruptData.
    """
    quorum = context.quorum_spec
    for device in disks if quorum.kind == "block_device" else ():
        if await in_thread(_is_same_device, device, quorum.path):
            return error_response(423, error("disk_of_quorum", disk=device))
    wanted = dict.fromkeys(filter(None, disks.values()), resource)
    while (guards := group_ownership_guards(context.view, context.node, resource)) is not None:
        users, unchanged = await _read_claims(context.store)
        if wanted == {uuid: user for uuid, user in users.items() if user == resource}:
            return NO_CONTENT_RESPONSE
        names = await _names(context.store, users, context.view.resource_name)
        others = {uuid: user for uuid, user in users.items() if user != resource and user in names}
        for device, uuid in disks.items():
            if uuid in others:
                return error_response(423, _disk_in_use_error(device, names[others[uuid]]))
        record = Put(keys.DISK_CLAIMS, encode(DiskClaims(users=others | wanted)))
        try:
            if (await context.store.commit((*guards, unchanged), [record], timeout_s=STORE_TIMEOUT_S)).succeeded:
                return NO_CONTENT_RESPONSE
        except CommitOutcomeUnknown:
            continue  # the next read shows whether the write was applied
        await asyncio.sleep(RETRY_INTERVAL_S)
    return error_response(409, error("assignment_over"))


async def quorum_disk_conflicts(store: Store, device: str) -> tuple[Problem, ...]:
    """Return a problem if `device` cannot be the quorum disk because a resource uses it. May raise StoreError."""
    try:
        uuid = await DiskExecutor(device, STORE_TIMEOUT_S).run(lambda: disk_ids.read_blkid_tag(device, "UUID"))
    except OSError, DiskNotResponding:
        return ()  # the check of the storage refuses a disk that cannot be read
    users, _ = await _read_claims(store)
    name = (await _names(store, users, lambda spec: spec.name)).get(users.get(uuid, ""))
    return (_disk_in_use_error(device, name),) if name else ()


def _disk_in_use_error(device: str, resource: str) -> Problem:
    return error("disk_of_resource", where="storage", disk=device, resource=resource)


async def _read_claims(store: Store) -> tuple[dict[str, str], Guard]:
    key = keys.DISK_CLAIMS
    item = (await store.read(keys=(key,), timeout_s=STORE_TIMEOUT_S)).get(key)
    if item is None:
        return {}, KeyAbsent(key)
    return decode(item.value, DiskClaims, key).users, KeyUnchanged(key, item.mod_revision)


async def _names(store: Store, users: Mapping[str, str], name_of: Callable[[ResourceSpec], str]) -> dict[str, str]:
    """Return {resource ID: name} for the resources that have claimed the disks in `users`, unless deleted."""
    names = {}
    for user in set(users.values()):
        key = keys.SPEC_RESOURCE + user
        if (item := (await store.read(keys=(key,), timeout_s=STORE_TIMEOUT_S)).get(key)) is not None:
            names[user] = name_of(decode(item.value, ResourceSpec, key))
    return names


def _is_same_device(one: str, other: str) -> bool:
    try:
        return os.stat(one).st_rdev == os.stat(other).st_rdev  # noqa: PTH116 - both are texts
    except OSError:
        return False
