"""Users sign in at the console with a password or a link, and the daemon checks their session with each request."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator
from pathlib import Path

import httpx2
import pytest
from fakes.store_engine import MAX_TXN_OPS
from fakes.store_memory import Fault
from in_memory.commands_run import run
from in_memory.node_in_memory import NodeInMemory, faces_world
from servers.rest_server import codes
from starlette.routing import Route

from quorate.api.app import build_app
from quorate.api.forwarding import Forwarder
from quorate.api.listeners.server import ApiServer, ConsoleSocket
from quorate.api.sign_in import ATTEMPTS_BEFORE_BACKOFF, FAILED_ATTEMPT_TTL_S, MAX_SIGN_IN_BACKOFF_S, SignInBackoff
from quorate.control.backup.backup import take_backup
from quorate.control.cluster import sessions
from quorate.control.cluster.sessions import MAX_SESSIONS_PER_USER
from quorate.control.execution import executor
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.security.sessions import SESSION_IDLE_TIMEOUT_S, SESSION_TTL_S, SIGN_IN_LINK_TTL_S
from quorate.model.security.users import UserCertificate
from quorate.model.text.log_rate_limit import MAX_LINES_PER_PERIOD
from quorate.schema import internal_api
from quorate.wire.backup_archive import read_archive

PASSWORD = "correct horse battery"


class Console:
    """A node whose console signs people in, and a client of root."""

    def __init__(self, world: NodeInMemory, directory: Path) -> None:
        self.world, self._directory = world, directory

    def client(self, session: str | None = None) -> httpx2.AsyncClient:
        """Return the console's connection to the daemon, in the name of a session or without one."""
        return self._connect("console.sock", {"authorization": f"Bearer {session}"} if session is not None else {})

    def root(self) -> httpx2.AsyncClient:
        return self._connect("service.sock", {})

    def _connect(self, name: str, headers: dict[str, str]) -> httpx2.AsyncClient:
        transport = httpx2.AsyncHTTPTransport(uds=str(self._directory / name))
        return httpx2.AsyncClient(transport=transport, base_url="http://local", headers=headers)

    async def set_password(self, name: str, role: str = "administrator", password: str = PASSWORD) -> None:
        async with self.root() as http:
            answer = await http.put(f"/v1/users/{name}/password", json={"password": password, "role": role})
            assert answer.is_success, answer.text

    async def sign_in(self, **given: str) -> httpx2.Response:
        async with self.client() as http:
            return await http.post(internal_api.SIGN_IN.path, json={"source": "192.0.2.1", **given})

    async def session(self, **given: str) -> str:
        answer = await self.sign_in(**given)
        assert answer.is_success, answer.text
        return str(answer.json()["session"])

    async def name_of(self, session: str) -> str:
        """Return the name that the daemon knows for a session, or "" if it refuses the session."""
        async with self.client(session) as http:
            answer = await http.get("/v1/me")
            return str(answer.json()["name"]) if answer.status_code == 200 else ""


@pytest.fixture
async def console(tmp_path: Path) -> AsyncIterator[Console]:
    async with faces_world(tmp_path) as world:
        server = ApiServer()
        own_socket = ConsoleSocket(tmp_path / "console.sock", os.geteuid())
        assert not await server.start(world, tmp_path / "service.sock", (), None, own_socket)
        try:
            yield Console(world, tmp_path)
        finally:
            await server.stop()


async def refused_everywhere(console: Console, session: str | None) -> None:
    """Send a request to every route that needs a role, as the console does."""
    async with console.client(session) as http:
        for route in build_app(console.world, Forwarder(None, console.world.paths)).routes:
            assert isinstance(route, Route)
            if "join" in route.path or "witness" in route.path or route.path == internal_api.SIGN_IN.path:
                continue  # these need no role
            for method in (route.methods or set()) - {"HEAD"}:
                answer = await http.request(method, route.path.replace("{name}", "1"), content=b"{}")
                assert answer.status_code == 403, (method, route.path)


@pytest.mark.slow
async def test_console_can_do_nothing_without_a_valid_session(console: Console) -> None:
    await console.set_password("ann")
    session = await console.session(name="ann", password=PASSWORD)
    assert await console.name_of(session) == "ann"
    async with console.root() as http:
        (listed,) = (await http.get("/v1/sessions")).json()["sessions"]
        assert (listed["name"], listed["source"]) == ("ann", "192.0.2.1")
        assert (await http.delete(f"/v1/sessions/{listed['id']}")).is_success
    for used in (None, "ann", "invented", session):
        await refused_everywhere(console, used)


async def test_change_in_a_session_is_recorded_with_the_name_of_the_person(console: Console) -> None:
    await console.set_password("Ann", "operator")
    async with console.client(await console.session(name="ann", password=PASSWORD)) as http:
        assert (await http.get("/v1/me")).json()["role"] == "operator"
        assert (await http.delete("/v1/groups/web")).status_code == 403
    await console.set_password("ann", "administrator")
    async with console.client(await console.session(name="ANN", password=PASSWORD)) as http:
        assert (await http.post("/v1/groups", json={"name": "web"})).is_success
        newest = (await http.get("/v1/history")).json()["changes"][0]
    assert newest["record"]["author"] == "ann"


async def test_new_password_ends_the_sessions_of_the_person(console: Console) -> None:
    await console.set_password("ann")
    session = await console.session(name="ann", password=PASSWORD)
    await console.set_password("ann", password="another long password")
    assert await console.name_of(session) == ""
    assert codes(await console.sign_in(name="ann", password=PASSWORD)) == {"sign_in_refused"}


async def test_wrong_passwords_delay_their_address_and_nobody_else(console: Console) -> None:
    await console.set_password("ann")
    found = [
        codes(await console.sign_in(name=name, password="wrong"))
        for name in ("ann", "nobody") * ATTEMPTS_BEFORE_BACKOFF
    ]
    assert found[: ATTEMPTS_BEFORE_BACKOFF + 1] == [{"sign_in_refused"}] * (ATTEMPTS_BEFORE_BACKOFF + 1)
    assert codes(await console.sign_in(name="ann", password=PASSWORD)) == {"sign_in_delayed"}
    assert await console.session(name="ann", password=PASSWORD, source="192.0.2.2")


async def test_link_signs_in_once_and_only_for_a_minute(console: Console, monkeypatch: pytest.MonkeyPatch) -> None:
    async def link() -> str:
        async with console.root() as http:
            return str((await http.post("/v1/sign-in-link")).json()["code"])

    code = await link()
    session = await console.session(code=code)
    assert await console.name_of(session)
    assert codes(await console.sign_in(code=code)) == {"link_used_up"}
    late, now_s = await link(), console.world.wall_time_s()
    monkeypatch.setattr(console.world, "wall_time_s", lambda: now_s + SIGN_IN_LINK_TTL_S + 1)
    assert codes(await console.sign_in(code=late)) == {"link_used_up"}


async def test_session_of_an_administrator_ends_without_use_and_those_of_others_after_twelve_hours(
    console: Console, monkeypatch: pytest.MonkeyPatch
) -> None:
    await console.set_password("ann")
    await console.set_password("bob", "viewer")
    ann, bob = [await console.session(name=name, password=PASSWORD) for name in ("ann", "bob")]
    began_s = console.world.wall_time_s()
    for later_s, expected in (
        (SESSION_IDLE_TIMEOUT_S - 60, ("ann", "bob")),
        (2 * SESSION_IDLE_TIMEOUT_S - 120, ("ann", "bob")),
        (4 * SESSION_IDLE_TIMEOUT_S, ("", "bob")),
        (SESSION_TTL_S + 1, ("", "")),
    ):
        monkeypatch.setattr(console.world, "wall_time_s", lambda at_s=began_s + later_s: at_s)
        assert (await console.name_of(ann), await console.name_of(bob)) == expected, later_s
        await console.world.caught_up()


async def test_without_a_majority_people_can_sign_in_to_read(console: Console, monkeypatch: pytest.MonkeyPatch) -> None:
    await console.set_password("ann")
    monkeypatch.setattr(executor, "STORE_RETRY_PERIOD_S", 0.2)
    console.world.store.inject(*[Fault.UNAVAILABLE] * 200)
    answer = (await console.sign_in(name="ann", password=PASSWORD)).json()
    assert (answer["role"], answer["only_here"]) == ("viewer", True)
    async with console.client(answer["session"]) as http:
        assert (await http.get("/v1/groups")).status_code == 200
        assert (await http.post("/v1/groups", json={"name": "web"})).status_code == 403


async def test_revoked_person_has_no_password_and_no_session_any_more(console: Console) -> None:
    await console.set_password("ann")
    await console.set_password("ben")
    ann, ben = [await console.session(name=name, password=PASSWORD) for name in ("ann", "ben")]
    async with console.root() as http:
        assert [(one["name"], one["access"]) for one in (await http.get("/v1/users")).json()["users"]] == [
            ("ann", "password"), ("ben", "password"),
        ]  # fmt: skip
        async with console.client(ann) as own:
            code = (await own.post("/v1/sign-in-link")).json()["code"]
        assert (await http.post("/v1/users/ann/revoke")).is_success
    assert (await console.sign_in(code=code)).status_code == 403, "a link does not outlive the access"
    assert (await console.name_of(ann), await console.name_of(ben)) == ("", "ben")
    assert (await console.sign_in(name="ann", password=PASSWORD)).status_code == 403


async def _copy_session(console: Console, count: int) -> list[str]:
    """Write copies of the only session past all limits, as many requests at one moment could. Return their texts."""
    (known,) = console.world.view.sessions.values()
    texts = [f"copy {number}" for number in range(count)]
    for first in range(0, count, 1000):
        await console.world.put(
            *((keys.SESSION + sessions.token_hash(one), known.record) for one in texts[first:][:1000])
        )
    return texts


@pytest.mark.parametrize("way", ["revoke", "new password"])
async def test_person_loses_access_whatever_the_number_of_sessions(console: Console, way: str) -> None:
    await console.set_password("vera", "viewer")
    await console.session(name="vera", password=PASSWORD)
    texts = await _copy_session(console, MAX_TXN_OPS + 1)
    assert await console.name_of(texts[-1]) == "vera"
    async with console.root() as http:
        if way == "revoke":
            assert (answer := await http.post("/v1/users/vera/revoke")).is_success, answer.text
        await console.set_password("vera", "viewer")  # the same password again does not bring a session back
        left = next(one for one in texts if sessions.token_hash(one) in console.world.view.sessions)
        assert await console.name_of(left) == ""
        assert (await http.get("/v1/sessions")).json()["sessions"] == []


async def test_people_sign_in_after_very_many_sessions_have_expired_and_each_deletes_some(console: Console) -> None:
    await console.set_password("ann")
    await console.session(name="ann", password=PASSWORD)
    await _copy_session(console, MAX_TXN_OPS + 1)
    console.world.now_s += SESSION_TTL_S + 1
    assert await console.name_of(await console.session(name="ann", password=PASSWORD)) == "ann"
    assert len(console.world.view.sessions) < MAX_TXN_OPS


async def _root_session(console: Console) -> str:
    async with console.root() as http:
        return await console.session(code=(await http.post("/v1/sign-in-link")).json()["code"])


async def test_further_session_ends_the_oldest_of_its_person_and_hides_no_other_sign_in(console: Console) -> None:
    await console.set_password("ann")
    ann, made = await console.session(name="ann", password=PASSWORD), list[str]()
    for _ in range(MAX_SESSIONS_PER_USER + 1):
        console.world.now_s += 1
        made.append(await _root_session(console))
    assert len(console.world.view.sessions) == MAX_SESSIONS_PER_USER + 1
    assert [bool(await console.name_of(one)) for one in (ann, made[0], made[1])] == [True, False, True]
    await console.session(name="ann", password=PASSWORD, source="192.0.2.7")
    logged = [fields for _, event, fields in console.world.noted if event == "signed in"]
    assert len(logged) == MAX_LINES_PER_PERIOD + 2
    assert logged[-1] == {"user": "ann", "source": "192.0.2.7", "role": "administrator", "method": "password"}


async def test_session_from_a_link_ends_with_its_certificate_or_its_node(console: Console) -> None:
    world, now_s = console.world, int(console.world.now_s)
    certificate = UserCertificate(name="bob", role="viewer", issued_at=world.wall_time(), expires_s=now_s + 100)
    await world.put((f"{keys.USER}ab", certificate))
    caller, code = world.caller_with_key("ab"), sessions.token_hash("code")
    await run(world, lambda view, context: sessions.create_sign_in_link(view, caller, 1, code, context))
    async with console.client(await console.session(code="code")) as http:
        bob = await console.session(code=(await http.post("/v1/sign-in-link")).json()["code"])
    root = await _root_session(console)
    await world.put((f"{keys.USER}ab", replace(certificate, expires_s=now_s + 200)))
    world.now_s += 150
    assert await console.name_of(bob) == "bob", "the certificate was renewed"
    world.now_s += 100
    assert await console.name_of(bob) == ""
    assert await console.name_of(root)
    await world.delete(f"{keys.SPEC_NODE}1")
    assert await console.name_of(root) == ""


async def test_right_password_of_one_person_does_not_allow_more_guesses_for_another(console: Console) -> None:
    await console.set_password("ann")
    await console.set_password("vera", "viewer")
    for _ in range(ATTEMPTS_BEFORE_BACKOFF):
        assert codes(await console.sign_in(name="ann", password="wrong")) == {"sign_in_refused"}
    await console.session(name="vera", password=PASSWORD)
    assert codes(await console.sign_in(name="ann", password="wrong")) == {"sign_in_refused"}
    assert codes(await console.sign_in(name="ann", password="wrong")) == {"sign_in_delayed"}


def test_delay_has_a_limit_and_ends_with_the_right_password_or_after_an_hour() -> None:
    wrong = SignInBackoff()
    for _ in range(2000):
        wrong.add("here", "ann", 0.0)
        wrong.add("there", "ann", 0.0)
    assert wrong.wait_s("here", 1.0) == MAX_SIGN_IN_BACKOFF_S - 1
    wrong.reset("here", "ann")
    wrong.add("there", "ann", FAILED_ATTEMPT_TTL_S)
    assert wrong.wait_s("here", 1.0) == wrong.wait_s("there", FAILED_ATTEMPT_TTL_S) == 0


async def test_wrong_password_is_logged_with_address_and_name(
    console: Console, caplog: pytest.LogCaptureFixture
) -> None:
    await console.set_password("Ann")
    await console.sign_in(name="ann", password="wrong")
    await console.sign_in(name=PASSWORD, password="", source="192.0.2.2")
    assert [(level, fields) for level, event, fields in console.world.noted if event == "wrong password"] == [
        ("warning", {"user": "Ann", "source": "192.0.2.1"}),
        ("warning", {"user": "(unknown name)", "source": "192.0.2.2"}),
    ]
    assert "refused" not in caplog.text, "wrong passwords do not use up the lines for other refusals"


async def test_backup_contains_neither_passwords_nor_sessions(console: Console) -> None:
    await console.set_password("ann")
    await console.session(name="ann", password=PASSWORD)
    taken = await take_backup(console.world, "ann", "")
    found = {entry.key.partition("/")[0] for entry in read_archive(taken.archive, "backup").entries}
    assert "spec" in found
    assert not found & {"password", "session", "sign-in-link"}


async def test_what_the_store_knows_of_a_session_opens_no_session(console: Console) -> None:
    """An evicted node still has a snapshot of the store, but no key with which it could create sessions."""
    await console.set_password("ann")
    await console.session(name="ann", password=PASSWORD)
    (known,) = console.world.view.sessions
    assert await console.name_of(known) == ""
