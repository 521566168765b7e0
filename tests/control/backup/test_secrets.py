"""Secrets of fence devices are encrypted in the store, never shown, and in a backup only with a passphrase."""

from __future__ import annotations

import pytest
from in_memory.commands_run import run
from in_memory.node_in_memory import NodeInMemory

from quorate.adapters.encryption import Keyring, generate_key, keyring_from_text
from quorate.control.backup.backup import take_backup
from quorate.control.backup.restore import restore
from quorate.control.cluster.alert_receivers import change_receiver, create_receiver
from quorate.control.cluster.fence_devices import change_device, create_device, delete_device, show_device
from quorate.control.execution.change import ChangeResult
from quorate.control.execution.secret_values import decrypt_secrets, reencrypt
from quorate.control.history.past_changes import read_history, show_change
from quorate.control.queries.status import cluster_status
from quorate.model.backup.restore import RestoreRequest
from quorate.model.base import encode, replace
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.problems import Problem, Refused
from quorate.ports.secret_keys import PASSPHRASE_KEY_NAME, DecryptionError
from quorate.schema.alerts import AlertReceiverChange, NewAlertReceiver
from quorate.schema.fencing import FenceDeviceChange, NewFenceDevice

SAVED = keyring_from_text(f"{PASSPHRASE_KEY_NAME} {'a1' * 32}\n")
PDU = NewFenceDevice(name="PDU", plugs={"node3": "7"}, secrets={"pin": "hush"}, properties={"agent": "fence_ipdu"})


async def create(world: NodeInMemory) -> None:
    await run(world, lambda view, change_context: create_device(view, PDU, True, change_context))


async def set_pin(world: NodeInMemory, pin: str | None) -> ChangeResult:
    return await run(world, lambda v, o: change_device(v, "pdu", FenceDeviceChange(secrets={"pin": pin}), o))


def pdu(world: NodeInMemory) -> FenceDevice:
    return world.view.fence_devices["pdu"].record


def pin(world: NodeInMemory) -> str:
    return decrypt_secrets(pdu(world), world.secret_keys)["pin"]


async def everything(world: NodeInMemory) -> bytes:
    return b"".join(item.value for item in (await world.store.read(prefixes=("",))).items)


async def saved(world: NodeInMemory, keys: Keyring | None = None) -> bytes:
    return (await take_backup(world, "ann", "", keys=keys)).archive


async def put_back(world: NodeInMemory, archive: bytes, keys: Keyring | None = None) -> dict[str, Problem]:
    answer = await restore(world, RestoreRequest(archive=archive, force=True), "ann", "", keys)
    return {problem.code: problem for problem in answer.problems if "secret" in problem.code}


async def test_store_holds_secrets_of_fence_devices_only_in_encrypted_form(world: NodeInMemory) -> None:
    await create(world)
    await set_pin(world, "whisper")
    assert pin(world) == "whisper"
    database_content = await everything(world) + encode(show_device(world, "pdu"))
    assert b"hush" not in database_content
    assert b"whisper" not in database_content


async def test_sealed_secret_cannot_be_opened_for_another_object_or_with_another_key(world: NodeInMemory) -> None:
    await create(world)
    with pytest.raises(DecryptionError, match="pin of fence device other"):
        decrypt_secrets(replace(pdu(world), name="other"), world.secret_keys)
    with pytest.raises(DecryptionError, match="which this node does not have"):
        decrypt_secrets(pdu(world), keyring_from_text(generate_key().decode()))


async def test_secret_that_is_set_to_the_same_value_changes_nothing(world: NodeInMemory) -> None:
    await create(world)
    before = world.engine.engine.revision
    assert not (await set_pin(world, "hush")).changed
    assert world.engine.engine.revision == before
    assert (await set_pin(world, "other")).changed


async def test_history_shows_that_a_secret_has_changed_but_not_its_value(world: NodeInMemory) -> None:
    await create(world)
    await set_pin(world, "other")
    await set_pin(world, None)
    changes = (await read_history(world)).changes
    reported = [(await show_change(world, change.id)).objects[0].fields for change in changes[:2]]
    assert [(f.field, f.before, f.after) for (f,) in reported] == [
        ("secrets.pin", "(set)", None),
        ("secrets.pin", "(set)", "(another value)"),
    ]


async def test_previous_key_still_opens_secrets_after_a_new_key_was_added(world: NodeInMemory) -> None:
    await create(world)
    file = world.signer._file_paths.secret_keys
    previous = file.read_bytes()
    file.write_bytes(previous + generate_key())
    assert pin(world) == "hush"
    renewed = reencrypt(pdu(world), world.secret_keys, world.secret_keys)
    assert renewed.secrets["pin"].set_by == pdu(world).secrets["pin"].set_by
    file.write_bytes(file.read_bytes().removeprefix(previous))
    assert decrypt_secrets(renewed, world.secret_keys) == {"pin": "hush"}


async def test_secret_cannot_be_set_on_a_node_without_its_key_file(world: NodeInMemory) -> None:
    world.signer._file_paths.secret_keys.unlink()
    with pytest.raises(Refused) as caught:
        await create(world)
    assert [problem.code for problem in caught.value.problems] == ["secret_keys_unusable"]


async def test_backup_without_passphrase_names_the_secrets_that_it_lacks(world: NodeInMemory) -> None:
    await create(world)
    taken = await take_backup(world, "ann", "")
    assert taken.manifest.missing_secrets == ("pin of fence device PDU",)
    assert pdu(world).secrets["pin"].sealed not in taken.archive
    await set_pin(world, "newer")
    assert (await put_back(world, taken.archive)).keys() == {"secret_kept"}
    assert pin(world) == "newer"
    await run(world, lambda v, o: delete_device(v, "pdu", o))
    found = await put_back(world, taken.archive)
    assert found["secret_not_restored"].remedy == "set the value again: quorate fence set PDU --secret-file pin=FILE"
    assert show_device(world, "pdu").secrets_missing == ("pin",)
    assert "fence_secret_missing" in {problem.code for problem in cluster_status(world).problems}
    await set_pin(world, "hush")
    assert show_device(world, "pdu").secrets_missing == ()
    assert "fence_secret_missing" not in {problem.code for problem in cluster_status(world).problems}


async def test_restore_deletes_the_secret_of_a_fence_device_if_it_changes_the_address(world: NodeInMemory) -> None:
    """Otherwise the present password would be sent to an address from the backup."""
    await create(world)
    archive, sealed = await saved(world), await saved(world, SAVED)
    await run(world, lambda v, o: change_device(v, "pdu", FenceDeviceChange(parameters={"ip": "192.0.2.7"}), o))
    preview = await restore(world, RestoreRequest(archive=archive, force=True, preview=True), "ann", "")
    (reported,) = [problem for problem in preview.problems if "secret" in problem.code]
    assert reported.remedy == "set the value again: quorate fence set PDU --secret-file pin=FILE"
    assert pin(world) == "hush"
    assert await put_back(world, archive) == {"secret_not_restored": reported}
    assert show_device(world, "pdu").secrets_missing == ("pin",)
    assert await put_back(world, sealed, SAVED) == {}
    assert pin(world) == "hush", "the pass phrase proves who made the backup"


async def test_secrets_in_a_backup_are_restored_only_with_its_passphrase(world: NodeInMemory) -> None:
    await create(world)
    archive = await saved(world, SAVED)
    before = pdu(world)
    assert await put_back(world, archive, SAVED) == {}
    assert pdu(world) == before, "the same value is no change"
    await set_pin(world, "newer")
    with pytest.raises(Refused) as caught:
        await put_back(world, archive, keyring_from_text(f"{PASSPHRASE_KEY_NAME} {'b2' * 32}\n"))
    assert "passphrase_wrong" in {problem.code for problem in caught.value.problems}
    assert (await put_back(world, archive)).keys() == {"secret_kept"}
    assert await put_back(world, archive, SAVED) == {}
    assert pin(world) == "hush"


async def test_preview_of_a_restore_does_not_tell_if_a_secret_is_the_stored_one(world: NodeInMemory) -> None:
    async def would_change(archive: bytes) -> bool:
        return bool((await restore(world, RestoreRequest(archive=archive, preview=True), "ann", "", SAVED)).items)

    await create(world)
    right = await saved(world, SAVED)
    await set_pin(world, "a guess")
    wrong = await saved(world, SAVED)
    await set_pin(world, "hush")
    assert (await would_change(right), await would_change(wrong)) == (True, True)
    assert not await would_change(await saved(world, SAVED)), "the same change has set the secret"


async def test_restore_deletes_the_password_of_a_receiver_if_it_changes_the_server(world: NodeInMemory) -> None:
    mail = NewAlertReceiver(
        name="ops",
        secrets={"password": "hush"},
        properties={"mode": "mail", "target": "ops@example.org", "server": "a.test:587", "user": "ann"},
    )
    await run(world, lambda v, o: create_receiver(v, mail, o))
    archive = await saved(world)
    await run(world, lambda v, o: change_receiver(v, "ops", AlertReceiverChange(properties={"severity": "error"}), o))
    assert await put_back(world, archive) == {}
    assert not world.view.alert_receivers["ops"].record.secrets["password"].missing
    change = AlertReceiverChange(secrets={"password": "newer"}, properties={"server": "b.test:587"})
    await run(world, lambda v, o: change_receiver(v, "ops", change, o))
    assert (await put_back(world, archive)).keys() == {"secret_not_restored"}
    assert world.view.alert_receivers["ops"].record.secrets["password"].missing
