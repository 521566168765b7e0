"""An administrator who is revoked keeps no access, whatever she does at that moment."""

from __future__ import annotations

import os
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import httpx2
import pytest
from fakes.store_memory import Call, Fault
from servers.rest_server import Rest, codes, rest_server

from quorate.adapters import pki
from quorate.api.listeners.server import ApiServer, ConsoleSocket
from quorate.api.sign_in import MAX_SIGN_IN_LINKS_PER_MINUTE
from quorate.control.cluster.users import revoke_user
from quorate.control.execution.caller_context import restrict_context
from quorate.control.execution.executor import execute, new_change_context
from quorate.files import key_names
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.versions import MIN_COMPATIBLE_RELEASE, PROTOCOL_RELEASE, VERSION
from quorate.model.records import Delete, Put
from quorate.model.security.sessions import PasswordRecord
from quorate.model.security.users import UserCertificate
from quorate.schema import internal_api
from quorate.wire.join_token import decode_token

PASSWORD = {"password": "correct horse battery", "role": "administrator"}


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    async with rest_server(tmp_path) as running:
        yield running


def revoke_before_next_commit(rest: Rest) -> list[int]:
    """Let another node revoke Ann just before this node commits. The list gets the revision of the revocation."""
    world, revisions = rest.world, list[int]()

    def script(call: Call) -> None:
        if call.is_commit and not revisions:
            gone = (*(keys.USER + key for key in world.view.users), keys.PASSWORD + "ann")
            revocation = Call("other", is_commit=True, writes=tuple(map(Delete, gone)))
            revisions.append(world.engine.execute(revocation).position.revision)

    world.engine.script = script
    return revisions


async def in_session(rest: Rest, method: str, path: str, body: object) -> tuple[httpx2.Response, list[int]]:
    """Send a request in a session of Ann, and revoke her just before its commit."""
    server, socket = ApiServer(), rest.root / "console.sock"
    assert not await server.start(rest.world, None, (), None, ConsoleSocket(socket, os.geteuid()))
    try:
        async with rest.local() as root:
            await root.put("/v1/users/ann/password", json=PASSWORD)
        transport = httpx2.AsyncHTTPTransport(uds=str(socket))
        async with httpx2.AsyncClient(transport=transport, base_url="http://local") as http:
            given = {"source": "192.0.2.1", "name": "ann", "password": PASSWORD["password"]}
            http.headers["authorization"] = (
                f"Bearer {(await http.post(internal_api.SIGN_IN.path, json=given)).json()['session']}"
            )
            revisions = revoke_before_next_commit(rest)
            return await http.request(method, path, json=body), revisions
    finally:
        await server.stop()


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("PUT", "/v1/users/ann/password", PASSWORD),
        ("POST", "/v1/changes", {"changes": [{"path": "/v1/groups", "body": {"name": "web"}}]}),
        ("POST", "/v1/sign-in-link", {}),
        ("POST", "/v1/tokens", {}),
        ("POST", "/v1/cluster/backup", {}),
    ],
)
async def test_request_that_is_under_way_during_the_revocation_writes_nothing(
    rest: Rest, method: str, path: str, body: object
) -> None:
    answer, revisions = await in_session(rest, method, path, body)
    assert (answer.status_code, [rest.world.engine.engine.revision]) == (403, revisions)
    assert codes(answer) == {"access_ended"}


async def test_password_that_is_set_with_a_revoked_certificate_is_not_written(rest: Rest) -> None:
    revisions = revoke_before_next_commit(rest)
    async with rest.remote("administrator") as ann:
        with pytest.raises(httpx2.TransportError):
            await ann.put("/v1/users/ann/password", json=PASSWORD)
    await rest.server.stop()  # it waits for the request
    assert [rest.world.engine.engine.revision] == revisions


async def test_forwarded_request_of_a_revoked_caller_stops_no_node(rest: Rest) -> None:
    caller = rest.world.caller_with_key(next(iter(rest.world.view.users)))
    headers = {"x-quorate-on-behalf-of": "ann", "x-quorate-role": "operator", "x-quorate-credential": caller.credential}
    tls = ssl.create_default_context(cafile=rest.pki / key_names.NODE_CA_CERT_FILE)
    tls.load_cert_chain(rest.pki / key_names.NODE_CERT_FILE, rest.pki / key_names.NODE_KEY_FILE)
    revoke_before_next_commit(rest)
    async with httpx2.AsyncClient(verify=tls, trust_env=False, headers=headers) as node:
        answer = await node.post(f"https://127.0.0.1:{rest.port}/v1/nodes/1/stop")
    assert not rest.world.stopped
    assert codes(answer) == {"access_ended"}


async def test_revocation_never_collides_and_also_ends_access_that_comes_at_the_same_moment(rest: Rest) -> None:
    world = rest.world
    password = Put(keys.PASSWORD + "ann", encode(PasswordRecord(name="ann", role="administrator", hash="", set_at="")))
    late = UserCertificate(name="Ann", role="administrator", issued_at="", expires_s=int(world.now_s) + 60)
    await world.store.commit((), (password,))
    await world.caught_up()
    commits = list[Call]()

    def script(call: Call) -> None:
        if call.is_commit:
            writes = (password,) if commits else (password, Put(keys.USER + "late", encode(late)))
            world.engine.execute(Call("ann", is_commit=True, writes=writes))
            commits.append(call)

    world.engine.script = script
    async with rest.local() as root:
        answer = await root.post("/v1/users/ann/revoke")
        history = (await root.get("/v1/history")).text
    assert (answer.status_code, len(commits), world.view.users, world.view.passwords) == (202, 2, {}, {})
    assert [one["code"] for one in answer.json()["warnings"]] == ["given_access_remains"]
    assert "3 certificates and the password" in history


async def test_change_that_ends_its_own_access_is_not_denied_if_its_response_was_lost(rest: Rest) -> None:
    world = rest.world
    context = restrict_context(world.caller_with_key(next(iter(world.view.users))), world)
    world.store.inject(Fault.LOST_ANSWER, Fault.UNAVAILABLE)  # meanwhile, the cache gets the change
    done = await execute(context, lambda view, at: revoke_user(view, "ann", at), new_change_context(world, "ann", ""))
    assert (done.changed, world.view.users) == (True, {})


@pytest.mark.parametrize("witness", [False, True])
@pytest.mark.parametrize("at_the_commit", [False, True])
async def test_unused_token_ends_with_the_access_of_its_author(rest: Rest, witness: bool, at_the_commit: bool) -> None:
    async with rest.remote("administrator") as ann:
        token = decode_token((await ann.post("/v1/tokens", json={"witness": witness})).json()["token"])
    request = pki.create_csr(pki.generate_key(), "new").decode()
    body: dict[str, object] = {"secret": token.secret.hex(), "name": "new", "certificate_request": request}
    if witness:
        body |= {"release": PROTOCOL_RELEASE, "address": "127.0.1.9", "peer_port": 7422}
    else:
        networks = {"a": "127.0.1.9/24", "b": "127.0.2.9/24"}
        body |= {
            "version": VERSION,
            "release": PROTOCOL_RELEASE,
            "lowest_release": MIN_COMPATIBLE_RELEASE,
            "networks": networks,
        }
    async with rest.local() as root, rest.remote(None) as machine:
        if at_the_commit:
            revoke_before_next_commit(rest)
        else:
            await root.post("/v1/users/ann/revoke")
        answer = await machine.post("/v1/witness-join" if witness else "/v1/join", json=body)
        assert not answer.is_success
        assert codes(answer) == {"token_author_without_access"}
        assert [one["state"] for one in (await root.get("/v1/tokens")).json()["tokens"]] == ["revoked"]


async def test_password_with_a_lower_role_than_a_certificate_gets_a_warning(rest: Rest) -> None:
    async with rest.local() as root:
        lower = (await root.put("/v1/users/ann/password", json={**PASSWORD, "role": "viewer"})).json()
        same = (await root.put("/v1/users/ann/password", json=PASSWORD)).json()
    assert [one["what"] for one in lower["warnings"]] == ["ann still has a certificate with the role administrator"]
    assert not same["warnings"]


async def test_viewer_makes_only_so_many_links_in_a_minute(rest: Rest) -> None:
    async with rest.remote("viewer") as ann, rest.local() as root:
        found = [(await ann.post("/v1/sign-in-link")).status_code for _ in range(MAX_SIGN_IN_LINKS_PER_MINUTE + 1)]
        assert found == [200] * MAX_SIGN_IN_LINKS_PER_MINUTE + [429]
        assert (await root.post("/v1/sign-in-link")).is_success


async def test_request_of_a_user_can_watch_the_store(rest: Rest) -> None:
    world = rest.world
    context = restrict_context(world.caller_with_key(next(iter(world.view.users))), world)
    await world.store.commit((), [Put("watched/old", b"1")])
    before = world.engine.engine.revision
    await world.store.commit((), [Put("other", b"2"), Put("watched/new", b"3")])
    batch = await anext(context.store.watch("watched/", after_revision=before))
    assert [change.key for change in batch.changes] == ["watched/new"]
