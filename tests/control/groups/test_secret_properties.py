"""Every command that writes a resource keeps its secret properties apart from the others."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.backup.backup import take_backup
from quorate.control.backup.restore import restore
from quorate.control.execution.change import ChangeResult
from quorate.control.execution.executor import new_change_context
from quorate.control.execution.secret_values import secret_associated_data
from quorate.control.groups.copy_resource import copy_resource
from quorate.control.groups.resource import delete_resource
from quorate.control.groups.resource_definition import change_resource
from quorate.control.history.past_changes import read_history
from quorate.control.history.revert import revert_change
from quorate.control.history.set_properties import set_properties
from quorate.control.queries.objects import show_resource
from quorate.control.rules.requirements import resource_start_problems
from quorate.model import keys
from quorate.model.backup.restore import RestoreRequest
from quorate.model.base import encode, replace
from quorate.model.problems import Refused
from quorate.model.resources.probation import settings_digest
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import ResourceSpec
from quorate.runtime.threads import in_thread
from quorate.schema.properties import ObjectPropertiesRequest, SetPropertiesRequest
from quorate.schema.resources import CopyRequest, ResourceChange

PIN = "secret_environment"


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await make_group(made)
        properties: dict[str, PropertyValue] = {"command_line": "/bin/sleep 9", "user": "root", PIN: ["PIN=hush"]}
        await make_resource(made, "site", type="generic_application", properties=properties)
        yield made


async def set_pin(world: NodeInMemory, value: PropertyValue) -> ChangeResult:
    request = ResourceChange(properties={PIN: value})
    return await run(world, lambda v, o: change_resource(v, "site", request, o))


def spec(world: NodeInMemory, name: str = "site") -> ResourceSpec:
    return next(known.record for known in world.view.resources.values() if known.record.name == name)


def value(world: NodeInMemory, name: str = "site") -> PropertyValue:
    found = spec(world, name)
    return world.secret_keys.open(found.secrets[PIN], secret_associated_data(found, PIN))


def why_not_online(world: NodeInMemory) -> set[str]:
    return {problem.code for problem in resource_start_problems(world.view, spec(world), world.types)}


async def test_secret_property_is_stored_sealed_and_only_its_name_is_shown(world: NodeInMemory) -> None:
    assert value(world) == ["PIN=hush"]
    shown = show_resource(world, "site")
    assert (shown.secrets, PIN in shown.properties) == ((PIN,), False)
    request = SetPropertiesRequest(
        objects=(ObjectPropertiesRequest(kind="resource", name="site", properties={PIN: ["PIN=whisper"]}),)
    )
    await run(world, lambda v, o: set_properties(v, request, o))
    assert value(world) == ["PIN=whisper"]
    database_content = b"".join(item.value for item in (await world.store.read(prefixes=("",))).items) + encode(shown)
    assert b"hush" not in database_content
    assert b"whisper" not in database_content


async def test_refusal_of_a_wrong_secret_value_does_not_contain_the_value(world: NodeInMemory) -> None:
    wrongs: tuple[PropertyValue, ...] = (["hush"], "hush", 7)
    for wrong in wrongs:
        with pytest.raises(Refused) as caught:
            await set_pin(world, wrong)
        (problem,) = caught.value.problems
        assert (problem.code, problem.where) == ("secret_property_form", f"properties.{PIN}")
        assert "hush" not in repr(problem)


async def test_secret_property_changes_only_if_its_value_differs_and_null_deletes_it(world: NodeInMemory) -> None:
    before = settings_digest(spec(world))
    assert not (await set_pin(world, ["PIN=hush"])).changed
    assert (await set_pin(world, ["PIN=other"])).changed
    assert settings_digest(spec(world)) != before, "a resource with another password is on probation"
    await set_pin(world, None)
    assert spec(world).secrets == {}


async def test_secret_can_be_removed_when_its_type_does_not_have_the_property_any_more(world: NodeInMemory) -> None:
    previous = replace(spec(world), secrets={**spec(world).secrets, "former": spec(world).secrets[PIN]})
    await world.put((keys.SPEC_RESOURCE + previous.id, previous))
    request = ResourceChange(properties={"former": None})
    await run(world, lambda v, o: change_resource(v, "site", request, o))
    assert list(spec(world).secrets) == [PIN]


async def test_copy_of_a_resource_has_the_same_secrets_but_encrypted_separately(world: NodeInMemory) -> None:
    await run(world, lambda v, o: copy_resource(v, "site", CopyRequest(name="site2"), o))
    assert value(world, "site2") == ["PIN=hush"]
    assert spec(world, "site2").secrets[PIN].sealed != spec(world).secrets[PIN].sealed


async def test_revert_restores_a_deleted_resource_without_secrets_and_with_a_warning(world: NodeInMemory) -> None:
    await run(world, lambda v, o: delete_resource(v, "site", o, drop_dependencies=False))
    deletion = (await read_history(world)).changes[0]
    done = await revert_change(world, deletion.id, new_change_context(world, "ann", ""), force=False)
    assert [problem.code for problem in done.warnings] == ["secret_missing"]
    assert why_not_online(world) == {"secret_missing"}
    await set_pin(world, ["PIN=hush"])
    assert why_not_online(world) == set()


async def test_restore_without_passphrase_keeps_the_current_secrets(world: NodeInMemory) -> None:
    archive = (await take_backup(world, "ann", "")).archive
    await set_pin(world, ["PIN=newer"])
    answer = await restore(world, RestoreRequest(archive=archive, force=True), "ann", "")
    assert [problem.code for problem in answer.problems if "secret" in problem.code] == ["secret_kept"]
    assert (answer.items, value(world)) == ((), ["PIN=newer"])


async def test_property_that_became_secret_later_must_be_set_again_before_online(world: NodeInMemory) -> None:
    clear = replace(spec(world), stored_properties={**spec(world).properties, PIN: ["PIN=hush"]}, secrets={})
    await world.put((keys.SPEC_RESOURCE + clear.id, clear))
    assert why_not_online(world) == {"secret_in_clear"}
    await set_pin(world, ["PIN=other"])
    assert (PIN in spec(world).properties, why_not_online(world)) == (False, set())


AGENT = "ocf:heartbeat:Dummy"


async def prepare_for_agent(world: NodeInMemory) -> None:
    await in_thread(world.types.find, AGENT)  # an agent is never read in the event loop


async def database_content(world: NodeInMemory) -> bytes:
    shown = encode(await read_history(world))
    return b"".join(item.value for item in (await world.store.read(prefixes=("",))).items) + shown


@pytest.mark.needs("ocf")
async def test_any_parameter_of_an_agent_can_be_made_secret_and_stays_secret(world: NodeInMemory) -> None:
    await prepare_for_agent(world)
    await make_resource(world, "agent", type=AGENT, properties={"fake": "hush-1"}, secrets=("FAKE",))
    await run(world, lambda v, o: change_resource(v, "agent", ResourceChange(properties={"fake": "hush-2"}), o))
    several = ObjectPropertiesRequest(kind="resource", name="agent", properties={"fake": "hush-3"})
    await run(world, lambda v, o: set_properties(v, SetPropertiesRequest(objects=(several,)), o))
    await run(world, lambda v, o: copy_resource(v, "agent", CopyRequest(name="copy"), o))
    copy = spec(world, "copy")
    assert world.secret_keys.open(copy.secrets["fake"], secret_associated_data(copy, "fake")) == "hush-3"
    assert b"hush" not in await database_content(world)


async def test_value_that_is_given_as_secret_is_never_stored_in_clear_text(world: NodeInMemory) -> None:
    request = ResourceChange(properties={"environment": ["hush"]}, secrets=("environment",))
    with pytest.raises(Refused) as caught:
        await run(world, lambda v, o: change_resource(v, "site", request, o))
    (problem,) = caught.value.problems
    assert (problem.code, problem.remedy.endswith(PIN)) == ("property_not_secret", True)


async def test_password_in_an_ordinary_value_gets_one_warning_that_does_not_repeat_it(world: NodeInMemory) -> None:
    request = ResourceChange(
        properties={"environment": ["HOME=/srv", "DB_TOKEN=hush"]}, common={"health_check": "http://db/?token=hush"}
    )
    done = await run(world, lambda v, o: change_resource(v, "site", request, o))
    found = {one.where for one in done.warnings if one.code == "secret_in_value"}
    assert found == {"properties.environment", "health_check"}
    assert "hush" not in repr(done)
    assert (await set_pin(world, ["PASSWORD=hush"])).warnings == ()
    group = await make_group(world, "other", properties={"description": "sign in with password=hush"})
    assert [one.code for one in group.warnings] == ["secret_in_value"]
