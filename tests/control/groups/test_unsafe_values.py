"""New values that would leak a secret, open a database or let nodes run different code are refused. Old ones stay."""

from __future__ import annotations

import pytest
from in_memory.commands_run import make_group, make_resource, problems_of, refused, run
from in_memory.node_in_memory import faces_world

from quorate.control.backup.backup import take_backup
from quorate.control.backup.restore import restore
from quorate.control.cluster.alert_receivers import change_receiver, create_receiver
from quorate.control.groups.resource import delete_resource
from quorate.control.groups.resource_definition import change_resource
from quorate.model import keys
from quorate.model.backup.restore import RestoreRequest
from quorate.model.base import replace
from quorate.schema.alerts import AlertReceiverChange, NewAlertReceiver
from quorate.schema.resources import ResourceChange

PROGRAM = {"command_line": "/bin/sleep 9", "user": "root"}
SHARE = {"device": "//files/a", "mount_point": "/srv/a", "file_system": "cifs"}
IMAGE = {"image": "example.com/shop:1.4"}
JOB = {**PROGRAM, "schedule": "@daily"}
SCRIPT = {"script": "/srv/run", "user": "root"}
UNSAFE = [
    ("postgresql", {}, {"take_over": True}, "take_over_without_access"),
    ("container", IMAGE, {"image": "example.com/shop:latest"}, "image_without_version"),
    ("container", IMAGE, {"image": "example.com:5000/shop"}, "image_without_version"),
    ("container", IMAGE, {"options": "--env POSTGRES_PASSWORD=hush"}, "password_in_value"),
    ("generic_application", PROGRAM, {"environment": ["A=1", "DB=postgres://app:hush@db/x"]}, "password_in_value"),
    ("generic_application", PROGRAM, {"command_line": "/bin/serve --password=hush"}, "password_in_value"),
    ("scheduled_job", JOB, {"environment": ["PGPASSWORD=hush"]}, "password_in_value"),
    ("generic_script", SCRIPT, {"environment": ["PASSWD=hush"]}, "password_in_value"),
    ("file_system", SHARE, {"options": "username=ann,password=hush"}, "password_in_value"),
    ("file_system", SHARE, {"options": "username=ann%hush"}, "password_in_value"),
]


@pytest.fixture
async def world(tmp_path):
    async with faces_world(tmp_path) as made:
        await make_group(made)
        yield made


def change(**properties):
    return lambda view, context: change_resource(view, "site", ResourceChange(properties=properties), context)


def stored(world):
    return next(known.record for known in world.view.resources.values() if known.record.name == "site")


@pytest.mark.parametrize(("kind", "safe", "unsafe", "code"), UNSAFE)
async def test_unsafe_value_is_refused_for_a_new_resource_and_in_a_change(world, kind, safe, unsafe, code):
    (problem,) = await problems_of(world, make_resource(world, "site", type=kind, properties=safe | unsafe))
    assert (problem.code, "hush" in repr(problem)) == (code, False)
    await make_resource(world, "site", type=kind, properties=safe)
    assert await refused(world, change(**unsafe)) == {code}


@pytest.mark.parametrize(("kind", "safe", "unsafe", "code"), UNSAFE)
async def test_resource_that_has_such_a_value_can_be_changed_and_restored(world, kind, safe, unsafe, code):
    await make_resource(world, "site", type=kind, properties=safe)
    old = replace(stored(world), stored_properties=safe | unsafe)
    await world.put((keys.SPEC_RESOURCE + old.id, old))
    archive = (await take_backup(world, "ann", "")).archive
    await run(world, change(**({"grace_ms": 1} if kind == "file_system" else {"user": "nobody"})))
    await run(world, lambda view, context: delete_resource(view, "site", context))
    await restore(world, RestoreRequest(archive=archive, force=True), "ann", "")
    assert stored(world).properties == old.properties


@pytest.mark.parametrize(
    ("kind", "properties"),
    [
        ("postgresql", {"take_over": True, "access": ["host all all all scram-sha-256"]}),
        ("postgresql", {"access": ['host all all all ldap ldapbindpasswd="has no other place"']}),
        ("container", {"image": "example.com/shop@sha256:" + "a" * 64}),
        ("container", {"image": "example.com/shop:latest@sha256:" + "a" * 64}),
        ("container", {"image": "a" * 64}),
        ("container", {**IMAGE, "environment": ["PASSWORD_MIN_LENGTH=8", "ALLOW_EMPTY_PASSWORD=yes"]}),
        ("container", {**IMAGE, "command": "sh -c 'serve postgres://app:$PASSWORD@db'"}),
    ],
)
async def test_similar_values_are_accepted(world, kind, properties):
    await make_resource(world, "site", type=kind, properties=properties)
    assert stored(world).properties == properties


def webhook(url, **secrets):
    request = NewAlertReceiver(name="chat", properties={"mode": "webhook", "target": url}, secrets=secrets)
    return lambda view, context: create_receiver(view, request, context)


async def test_token_of_a_webhook_needs_tls(world):
    assert await refused(world, webhook("HTTP://chat.example.org/7", token="t")) == {"webhook_token_in_clear"}
    await run(world, webhook("http://chat.example.org/7"))
    request = AlertReceiverChange(secrets={"token": "t"})
    assert await refused(world, lambda v, c: change_receiver(v, "chat", request, c)) == {"webhook_token_in_clear"}


@pytest.mark.parametrize(
    "url", ["https://chat.example.org", "http://localhost:8/a", "http://127.0.0.2", "http://[::1]"]
)
async def test_token_of_a_webhook_is_accepted_if_no_network_carries_it_in_clear(world, url):
    assert (await run(world, webhook(url, token="t"))).changed
