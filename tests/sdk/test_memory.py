"""The fakes with which authors test their resource types do what the facilities of a host do."""

from __future__ import annotations

import pytest

from quorate.sdk.facilities import CannotStart, HoldRefused, Program
from quorate.sdk.memory import MemoryAuthority, MemoryContext, MemoryProcesses, MemoryUnits, World

PROGRAM = Program(arguments=("/srv/run", "start"), user="web")


async def test_programs_in_memory_have_different_process_ids() -> None:
    processes = MemoryProcesses(World())
    first, second = [await processes.start(PROGRAM, lambda _: None) for _ in range(2)]
    assert 0 < first.pid != second.pid


async def test_stop_of_a_sandbox_ends_what_a_call_has_left_behind() -> None:
    told = list[str]()
    sandbox = await MemoryProcesses(World()).open_sandbox(lambda: told.append("empty"))
    await sandbox.call(PROGRAM, limit_ms=1000)
    assert (sandbox.running, told) == (True, [])
    await sandbox.stop(1000)
    assert (sandbox.running, told) == (False, ["empty"])


async def test_held_process_belongs_to_the_resource_and_its_end_is_reported() -> None:
    context, told = MemoryContext({}, World()), list[str]()
    await context.processes.hold(4711, lambda: told.append("ended"))
    assert context.current_world().programs == (("process 4711",),)
    context.lose_everything()
    assert (context.current_world().programs, told) == ((), ["ended"])
    with pytest.raises(HoldRefused):
        await MemoryProcesses(World(grants_holdings=False)).hold(4711, lambda: None)


async def test_world_decides_which_units_are_missing_and_all_others_are_usable() -> None:
    units = MemoryUnits(World(missing_units=frozenset({"db.service"})))
    assert await units.missing("db.service") == "this node has no systemd unit db.service"
    assert (await units.missing("web.service"), await units.unusable("web.service")) == ("", "")


async def test_credentials_stay_the_same_until_the_keys_are_replaced() -> None:
    authority = MemoryAuthority()
    previous = await authority.credentials("replica")
    assert await authority.credentials("replica") == previous
    authority.number += 1
    new = await authority.credentials("replica")
    assert new.certificate == f"replica, signed by {new.issuers[0]}\n"
    assert {new.key, *new.issuers, *new.passwords}.isdisjoint({previous.key, *previous.issuers, *previous.passwords})


@pytest.mark.parametrize(("reason", "shown"), [("a backup runs", "a backup runs"), ("", "locked")])
def test_context_shows_a_lock_until_the_type_unlocks(reason: str, shown: str) -> None:
    context = MemoryContext({}, World())
    context.lock(reason)
    assert context.locked == shown
    context.unlock()
    assert not context.locked


async def test_replicated_disk_is_held_only_with_a_lease() -> None:
    await MemoryContext({}, World()).mounts.hold_replicated_disk(0)
    with pytest.raises(HoldRefused):
        await MemoryContext({}, World(grants_holdings=False)).mounts.hold_replicated_disk(0)


async def test_call_of_a_program_that_the_world_lacks_cannot_start() -> None:
    sandbox = await MemoryProcesses(World(missing_programs=frozenset({"/srv/run"}))).open_sandbox(lambda: None)
    with pytest.raises(CannotStart, match="no such file"):
        await sandbox.call(PROGRAM, limit_ms=1000)
