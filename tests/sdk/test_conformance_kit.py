"""The conformance kit accepts correct resource types and names the errors of others. The built-in types pass."""

from __future__ import annotations

import asyncio
import re
import time
from pathlib import Path
from typing import override

import msgspec
import pytest
from kit_cases import BY_TYPE, CASES
from misbehaving_types import RaisesOnline, WellBehaved

from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest, check_manifest
from quorate.resources import (
    BUILT_IN_TYPES,
    TYPE_FACTORY_BY_PREFIX,
    UnknownType,
    find_type,
    generic_application,
    generic_script,
    ip_address,
    network_name,
)
from quorate.resources.generic_application import GenericApplication
from quorate.resources.ip_address import IpAddress
from quorate.resources.loading.custom_types import TypeLoadError, load_type_class
from quorate.resources.postgresql.config import manifest as postgresql
from quorate.resources.redis import manifest as redis
from quorate.resources.storage import nfs_share, samba_share
from quorate.sdk import testing
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed, ResourceType
from quorate.sdk.testing import ConformanceFailure, check_conformance, run_calls

APPLICATION: dict[str, PropertyValue] = {"CommandLine": "server --port 80", "environment": ["MODE=test"], "user": "web"}
ADDRESS: dict[str, PropertyValue] = {"address": "192.0.2.7", "prefix_length": 24}
NOT_GIVEN: dict[str, PropertyValue] = {"mode": "arp", "subnet_mask": "", "network": "", "interface_wait_ms": 0}


def test_every_built_in_type_and_family_has_a_case_for_the_kit() -> None:
    needs_own_kernel = {"replicated_disk"}  # tests/lab/virtual has its tests
    assert CASES.keys() == {*BUILT_IN_TYPES, *TYPE_FACTORY_BY_PREFIX} - needs_own_kernel


@pytest.mark.parametrize("name", [name for name, case in BY_TYPE.items() if case.in_memory])
async def test_built_in_type_passes_the_kit_in_memory(name: str) -> None:
    """tests/lab/test_built_in_types.py runs all built-in types, also those that the fakes cannot judge."""
    await check_conformance(find_type(name), BY_TYPE[name].properties)


async def test_conformance_kit_names_every_failed_check_of_a_type() -> None:
    with pytest.raises(ConformanceFailure) as failure:
        await check_conformance(RaisesOnline, {})
    assert "the resource is alive after online" in str(failure.value)
    assert "a loss is reported at once" in str(failure.value)


async def test_conformance_kit_finds_only_the_missing_loss_report_in_the_example_type() -> None:
    with pytest.raises(ConformanceFailure) as failure:
        await check_conformance(WellBehaved, {})
    assert str(failure.value).count("\n") == 0, failure.value
    assert "a loss is reported at once" in str(failure.value)


class NeverOnline(WellBehaved):
    @override
    async def online(self) -> None:
        await asyncio.Event().wait()


class Blocks(WellBehaved):
    @override
    async def online(self) -> None:
        time.sleep(60)  # noqa: ASYNC251 - the mistake to be found


class NoCoroutine(WellBehaved):
    @override
    def is_alive(self) -> bool:
        return True


class FailsAtOnce(WellBehaved):
    @override
    async def online(self) -> None:
        raise CannotComeOnlineHere("the folder does not exist")


@pytest.mark.parametrize(
    ("kind", "fault"),
    [
        (NeverOnline, "did not return"),
        (Blocks, "a method blocks"),
        (NoCoroutine, "the method is_alive must begin with `async def`"),
        (FailsAtOnce, "the folder does not exist"),
    ],
)
async def test_conformance_kit_judges_every_faulty_type_in_time(
    kind: type[ResourceType], fault: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(testing, "CHECK_TIMEOUT_S", 0.2 if kind is NeverOnline else 60.0)
    monkeypatch.setattr(testing, "BLOCKING_TIMEOUT_S", 0.5 if kind is Blocks else 60.0)
    with pytest.raises(ConformanceFailure, match=fault):
        await check_conformance(kind, {})


EXAMPLE = Path(__file__).parents[2] / "docs/examples/redis_cache.py"


def example_with(directory: Path, *changes: tuple[str, str]) -> type[ResourceType]:
    """Load the manual's type that queries its server. It writes into `directory`, and finds no server."""
    code = EXAMPLE.read_text()
    for old, new in (("/run/redis-cache", str(directory / "run")), ("default=6379", "default=1"), *changes):
        assert old in code
        code = code.replace(old, new)
    (file := directory / EXAMPLE.name).write_text(code)
    return load_type_class(file)


NO_CHOWN = ("shutil.chown(", "(")
NO_WAIT = ("while not await self.is_alive():", "while False:")


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ((NO_CHOWN,), "the type waits for its program"),
        ((NO_CHOWN, NO_WAIT), "the type uses the network"),
        ((('default="redis"', 'default="no-such-user"'),), "the type writes files"),
    ],
)
async def test_correct_type_that_needs_its_real_program_or_machine_has_no_fault(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, changes: tuple[tuple[str, str], ...], reason: str
) -> None:
    monkeypatch.setattr(testing, "CHECK_TIMEOUT_S", 1.0 if changes == (NO_CHOWN,) else 60.0)
    with pytest.warns(UserWarning, match=reason):
        await check_conformance(example_with(tmp_path, *changes), {})


async def test_type_that_queries_its_program_still_fails_the_rules_that_need_no_program(tmp_path: Path) -> None:
    kind = example_with(tmp_path, NO_CHOWN, NO_WAIT, ("await program.stop(grace_ms=10_000)", "pass"))
    with pytest.raises(ConformanceFailure, match="nothing is left after offline"):
        await check_conformance(kind, {})


async def test_error_in_a_type_is_shown_once_with_its_file_and_line(tmp_path: Path) -> None:
    right = 'user=str(self.context.properties["user"])'
    line = EXAMPLE.read_text().partition(right)[0].count("\n") + 1
    with pytest.raises(ConformanceFailure) as failure:
        await check_conformance(example_with(tmp_path, NO_CHOWN, (right, right.replace('"user"', '"usr"'))), {})
    assert re.findall("KeyError.*", str(failure.value)) == [f"KeyError: 'usr' (redis_cache.py, line {line})"]


def test_error_while_a_type_loads_is_shown_with_its_line(tmp_path: Path) -> None:
    line = EXAMPLE.read_text().splitlines().index("START_LIMIT_S = 30.0") + 1
    with pytest.raises(TypeLoadError, match=rf"NameError.* \(redis_cache.py, line {line}\)"):
        example_with(tmp_path, ("START_LIMIT_S = 30.0", "START_LIMIT_S = thirty"))


def test_manifest_with_unknown_kinds_of_handles_is_not_valid() -> None:
    for wrong in ("process", ("processes",)):
        manifest = Manifest(name="a", display_name="A", description="", handle_kinds=wrong)
        assert [problem.code for problem in check_manifest(manifest)] == ["handle_kinds_wrong"]


@pytest.mark.parametrize("name", BUILT_IN_TYPES)
def test_every_built_in_type_is_found_by_its_name_and_has_a_valid_manifest(name: str) -> None:
    assert find_type(name).manifest.name == name
    assert check_manifest(find_type(name).manifest) == ()


def test_resource_type_is_found_by_its_wsfc_name_or_by_module_and_class() -> None:
    assert find_type("IP Address") is IpAddress
    assert find_type("misbehaving_types:WellBehaved") is WellBehaved
    for wrong in ("nonsense", "quorate.nonsense:Type", "os:getpid"):
        with pytest.raises(UnknownType):
            find_type(wrong)


@pytest.mark.parametrize(
    ("manifest", "settings"),
    [
        (generic_application.MANIFEST, generic_application.Settings),
        (generic_script.MANIFEST, generic_script.Settings),
        (ip_address.MANIFEST, ip_address.Settings),
        (network_name.MANIFEST, network_name.Settings),
        (nfs_share.MANIFEST, nfs_share.Settings),
        (samba_share.MANIFEST, samba_share.Settings),
        (postgresql.MANIFEST, postgresql.Settings),
        (redis.MANIFEST, redis.Settings),
    ],
)
def test_settings_of_a_built_in_type_have_a_field_for_every_property(
    manifest: Manifest, settings: type[msgspec.Struct]
) -> None:
    assert [entry.name for entry in manifest.properties if not entry.secret] == list(settings.__struct_fields__)


async def test_program_that_exits_by_itself_is_reported_as_failed_immediately() -> None:
    outcome = await run_calls(GenericApplication, APPLICATION, World(), "open", "online", "lose")
    assert outcome.failures == (("general", "the program was killed by signal 9"),)


async def test_error_of_a_failed_start_names_the_missing_program() -> None:
    outcome = await run_calls(GenericApplication, APPLICATION, World(missing_programs=frozenset({"server"})), "online")
    assert isinstance(outcome.problem, ResourceFailed)
    assert "server" in str(outcome.problem)


async def test_address_in_use_fails_with_the_hardware_address_that_responded() -> None:
    world = World(answering={"192.0.2.7": "02:00:00:00:00:07"})
    outcome = await run_calls(IpAddress, ADDRESS, world, "online")
    assert isinstance(outcome.problem, ResourceFailed)
    assert "02:00:00:00:00:07" in str(outcome.problem)
    assert outcome.world.addresses == ()


async def test_address_cannot_come_online_on_a_node_without_a_matching_interface() -> None:
    outcome = await run_calls(IpAddress, ADDRESS, World(has_interface=False), "online")
    assert isinstance(outcome.problem, CannotComeOnlineHere)


async def test_address_is_protected_probed_added_and_announced_with_only_one_probe() -> None:
    properties = {**ADDRESS, **NOT_GIVEN, "probe_timeout_ms": 10, "probe_fresh_ms": 5000}
    context = MemoryContext(properties, World())
    address = IpAddress(context)
    await address.online()
    assert context.addresses.calls == ["protect", "probe", "add", "announce"]
    await address.offline()
    context.addresses.calls.clear()
    await address.prepare()
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    await address.online()
    assert context.addresses.calls.count("probe") == 1
    assert sorted(context.addresses.calls) == ["add", "announce", "probe", "protect"]


async def test_address_is_added_without_waiting_for_a_probe_that_already_runs() -> None:
    properties = {**ADDRESS, **NOT_GIVEN, "probe_timeout_ms": 10, "probe_fresh_ms": 5000}
    context = MemoryContext(properties, World())
    address = IpAddress(context)
    await address.prepare()
    await address.online()
    assert context.addresses.calls == ["protect", "add", "announce"]
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    assert context.addresses.calls == ["protect", "add", "announce", "probe"]


async def test_address_comes_online_with_a_subnet_mask_instead_of_a_prefix_length() -> None:
    given: dict[str, PropertyValue] = {"Address": "192.0.2.7", "SubnetMask": "255.255.255.0"}
    outcome = await run_calls(IpAddress, given, World(), "online")
    assert outcome.problem is None
    assert outcome.world.addresses == ("192.0.2.7",)
