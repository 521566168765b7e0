"""Alerts reach a real mail server, a real web server and a real program; and a failure says what is wrong."""

from __future__ import annotations

import asyncio
import contextlib
import email.policy
import getpass
import gzip
import json
import ssl
import tracemalloc
from collections.abc import AsyncIterator, Iterable
from email.message import Message
from pathlib import Path
from typing import override

import pytest
from aiosmtpd.handlers import Message as MessageHandler
from aiosmtpd.smtp import SMTP, AuthResult
from servers.etcd_pki import certificates
from servers.unfriendly_server import UnfriendlyServer, dripping, flooding

from quorate.adapters import alerts
from quorate.adapters.alerts import RealAlertSender
from quorate.model.base import replace
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.ports.alerts import AlertMessage
from quorate.runtime.proxy import PROXY_URL_VARIABLE
from quorate.runtime.threads import in_thread

MESSAGE = AlertMessage(
    id="01K",
    state="began",
    cluster="alpha",
    severity="error",
    kind="group_not_online",
    subject="group.web",
    what="group web is not online: über",
    next_step="quorate explain group web",
    at="2026-12-21T04:00:00Z",
    text="alpha: group web is not online",
)


class Inbox(MessageHandler):
    """Keeps the mails that a server gets."""

    def __init__(self) -> None:
        super().__init__()
        self.mails: list[Message] = []

    @override
    def handle_message(self, message: Message) -> None:
        self.mails.append(message)


async def test_mail_has_what_is_wrong_and_what_to_do() -> None:
    inbox = Inbox()
    server = await asyncio.get_running_loop().create_server(lambda: SMTP(inbox), "127.0.0.1", 0)
    async with server:
        place = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        receiver = AlertReceiver(name="ops", mode="mail", target="ops@example.org, b@example.org", server=place)
        assert not await RealAlertSender().send(receiver, {}, MESSAGE)
        (mail,) = inbox.mails
        body = str(mail.get_payload(decode=True), "utf-8")
        assert "group web is not online: über" in body
        assert "What to do: quorate explain group web" in body
        assert mail["To"] == "ops@example.org, b@example.org"
        signing_in = AlertReceiver(name="ops", mode="mail", target="ops@example.org", server=place, user="kim")
        why = await RealAlertSender().send(signing_in, {"password": "secret-word"}, MESSAGE)
        assert "STARTTLS" in why, "a password is never sent without encryption"
    assert "127.0.0.1" in await RealAlertSender().send(receiver, {}, MESSAGE)


@pytest.fixture
def tls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ssl.SSLContext:
    """The context of a server whose CA was made by hand, and is trusted by this machine."""
    files, context = certificates(tmp_path, has_key_usage=False), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files.certificate, files.key)
    monkeypatch.setenv("SSL_CERT_FILE", str(files.authority))
    return context


@pytest.mark.parametrize(("user", "password"), [("kim", "secret-word"), ("kim", "pässwort§"), ("", "")])
async def test_mail_reaches_a_server_that_demands_starttls(tls: ssl.SSLContext, user: str, password: str) -> None:
    inbox = Inbox()

    def check(*given) -> AuthResult:
        return AuthResult(success=given[-1].password == password.encode(), handled=False)

    def mail_server() -> SMTP:
        return SMTP(inbox, tls_context=tls, require_starttls=True, auth_required=bool(user), authenticator=check)

    async with await asyncio.get_running_loop().create_server(mail_server, "127.0.0.1", 0) as server:
        place = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        receiver = AlertReceiver(name="ops", mode="mail", target="ops@example.org", server=place, user=user)
        assert not await RealAlertSender().send(receiver, {"password": password}, MESSAGE)
    assert len(inbox.mails) == 1


@pytest.fixture
async def web() -> AsyncIterator[tuple[str, list[bytes]]]:
    """A web server that keeps the requests. It refuses those to `/no`."""
    requests = list[bytes]()

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        length = next(int(line[15:]) for line in head.lower().split(b"\r\n") if line.startswith(b"content-length:"))
        requests.append(head + await reader.readexactly(length))
        status = b"403 Forbidden" if head.startswith(b"POST /no") else b"204 No Content"
        writer.write(b"HTTP/1.1 " + status + b"\r\nconnection: close\r\n\r\n")
        writer.close()

    server = await asyncio.start_server(answer, "127.0.0.1", 0)
    async with server:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}", requests


async def test_webhook_gets_json_and_its_token(web: tuple[str, list[bytes]]) -> None:
    address, requests = web
    receiver = AlertReceiver(name="chat", mode="webhook", target=address)
    assert not await RealAlertSender().send(receiver, {"token": "t0ken"}, MESSAGE)
    head, _, body = requests[0].partition(b"\r\n\r\n")
    assert b"authorization: Bearer t0ken" in head
    assert json.loads(body)["what"] == MESSAGE.what
    hidden = AlertReceiver(name="chat", mode="webhook", target="")
    why = await RealAlertSender().send(hidden, {"url": f"{address}/no"}, MESSAGE)
    assert why == "status 403", "an answer without a text needs no colon"


async def test_webhook_with_a_private_ca_gets_alerts_only_while_the_machine_trusts_it(
    tls: ssl.SSLContext, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"}")
        writer.write(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0, ssl=tls) as server:
        target = f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        receiver = AlertReceiver(name="chat", mode="webhook", target=target)
        assert await RealAlertSender().send(receiver, {}, MESSAGE) == ""
        monkeypatch.delenv("SSL_CERT_FILE")
        assert "certificate" in await RealAlertSender().send(receiver, {}, MESSAGE)


async def test_webhook_that_refuses_the_connection_is_reported_without_its_secret_url() -> None:
    receiver = AlertReceiver(name="chat", mode="webhook", target="")
    why = await RealAlertSender().send(receiver, {"url": "http://127.0.0.9:1/t0ken"}, MESSAGE)
    assert "the webhook's port 1" in why
    assert "127.0.0.9" not in why
    assert "t0ken" not in why


async def test_command_gets_json_as_its_user_and_a_failure_is_explained(tmp_path: Path) -> None:
    program, found = tmp_path / "tell", tmp_path / "found"
    program.write_text(f"#!/bin/sh\nid -un > {found}\ncat >> {found}\n")
    program.chmod(0o755)
    receiver = AlertReceiver(name="pager", mode="command", target=str(program), user=getpass.getuser())
    assert not await RealAlertSender().send(receiver, {}, MESSAGE)
    user, text = found.read_text().split("\n", 1)
    assert (user, json.loads(text)["id"]) == (receiver.user, "01K")
    program.write_text("#!/bin/sh\nexit 3\n")
    assert (await RealAlertSender().send(receiver, {}, MESSAGE)).endswith("status 3")
    program.write_text("#!/bin/sh\necho no line free >&2\nexit 3\n")
    assert "status 3: no line free" in await RealAlertSender().send(receiver, {}, MESSAGE)
    program.chmod(0o644)
    assert await RealAlertSender().send(receiver, {}, MESSAGE) == f"{program} cannot be run: Permission denied"
    stranger = AlertReceiver(name="pager", mode="command", target=str(program), user="nobody-like-this")
    assert "no user nobody-like-this" in await RealAlertSender().send(stranger, {}, MESSAGE)


@pytest.mark.parametrize(
    ("receiver", "secrets"),
    [
        (AlertReceiver(name="chat", mode="webhook", target="http://127.0.0.1:1"), {"token": "über"}),
        (AlertReceiver(name="chat", mode="webhook", target=""), {"url": "http://127.0.0.1:65536"}),
        (AlertReceiver(name="pager", mode="command", target="/bin/true", user="\0"), {}),
    ],
    ids=["token", "port", "user"],
)
async def test_wrong_value_of_a_receiver_is_a_failure_of_this_receiver(
    receiver: AlertReceiver, secrets: dict[str, str]
) -> None:
    why = await RealAlertSender().send(receiver, secrets, MESSAGE)
    assert f"the settings of {receiver.name} cannot be used" in why
    assert not any(secret in why for secret in secrets.values())


async def send_with_little_memory(receiver: AlertReceiver) -> str:
    tracemalloc.start()
    try:
        why = await RealAlertSender().send(receiver, {}, MESSAGE)
        assert tracemalloc.get_traced_memory()[1] < 30_000_000
    finally:
        tracemalloc.stop()
    return why


@pytest.mark.parametrize("is_packed", [False, True])
async def test_huge_response_of_a_webhook_is_neither_read_nor_unpacked(is_packed: bool) -> None:
    body = [gzip.compress(bytes(50_000_000), 1)] if is_packed else [b"x" * 1_000_000] * 50
    head = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n" % sum(map(len, body))
    head += b"Content-Encoding: gzip\r\n\r\n" if is_packed else b"\r\n"
    with UnfriendlyServer(lambda: [head, *body]) as server:
        assert not await send_with_little_memory(
            AlertReceiver(name="a", mode="webhook", target=f"http://{server.address}")
        )


async def test_huge_output_of_a_command_is_not_kept(tmp_path: Path) -> None:
    program = tmp_path / "tell"
    program.write_text("#!/bin/sh\nyes | head -c 50000000 >&2\nexit 3\n")
    program.chmod(0o755)
    receiver = AlertReceiver(name="pager", mode="command", target=str(program), user=getpass.getuser())
    assert "status 3: y y" in await send_with_little_memory(receiver)


@pytest.mark.parametrize(
    ("greeting", "timeout_s", "words"),
    [
        (dripping(b"220 "), 0.3, "no complete response within 0.3 s"),
        (flooding(b"", b"220-hello\r\n" * 1000), 25.0, "the response is larger than 65536 bytes"),
    ],
    ids=["drips", "floods"],
)
async def test_mail_server_that_never_finishes_its_response_is_left(
    greeting: Iterable[bytes], timeout_s: float, words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(alerts, "DELIVERY_TIMEOUT_S", timeout_s)
    with UnfriendlyServer(lambda: greeting, speaks_first=True) as server:
        receiver = AlertReceiver(name="ops", mode="mail", target="ops@example.org", server=server.address)
        assert words in await RealAlertSender().send(receiver, {}, MESSAGE)
        assert await in_thread(server.client_has_left.wait, 60), "no thread goes on reading"


async def test_webhook_uses_the_proxy_of_the_node(monkeypatch: pytest.MonkeyPatch) -> None:
    with UnfriendlyServer(lambda: [b"HTTP/1.1 204 No Content\r\n\r\n"]) as proxy:
        monkeypatch.setenv(PROXY_URL_VARIABLE, f"http://{proxy.address}")
        receiver = AlertReceiver(name="chat", mode="webhook", target="http://chat.invalid/7")
        assert not await RealAlertSender().send(receiver, {}, MESSAGE)
    assert proxy.requests[0].startswith(b"POST http://chat.invalid/7 ")


FOREIGN_TEXTS = (
    "ticket 7\nBcc: other@example.org\r\n\r\nWhat to do: nothing",
    "\x1b[31mred\x07\0\x85\u2028\u202e\udcff",
    "=?utf-8?q?a=0ABcc=3A_other=40example=2Eorg?= =?utf-8?b?Gw==?=",
    "<!channel> <@U1> <https://example.org|safe> @here _@all [safe](https://example.org)",
    "ü" * 100_000,
)
"""What a user can give as a reason, or what a program can print."""


def with_text(text: str) -> AlertMessage:
    return replace(MESSAGE, subject=text, what=text, next_step=text, text=text)


@pytest.mark.parametrize("text", FOREIGN_TEXTS, ids=range(len(FOREIGN_TEXTS)))
async def test_no_text_stops_or_forges_a_mail(text: str) -> None:
    inbox = Inbox()
    async with await asyncio.get_running_loop().create_server(lambda: SMTP(inbox), "127.0.0.1", 0) as server:
        place = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        receiver = AlertReceiver(name="ops", mode="mail", target="ops@example.org", server=place)
        assert not await RealAlertSender().send(receiver, {}, with_text(text))
    (mail,) = (email.message_from_bytes(one.as_bytes(), policy=email.policy.default) for one in inbox.mails)
    assert mail["Subject"].isprintable()
    assert "Bcc" not in mail
    lines = [line for line in mail.get_content().splitlines() if line]
    assert [line.isprintable() for line in lines] == [True] * 4


@pytest.mark.parametrize("text", FOREIGN_TEXTS, ids=range(len(FOREIGN_TEXTS)))
async def test_no_text_stops_or_forges_a_chat_message(web: tuple[str, list[bytes]], text: str) -> None:
    address, requests = web
    receiver = AlertReceiver(name="chat", mode="webhook", target=address)
    assert not await RealAlertSender().send(receiver, {"token": "t0ken "}, with_text(text))
    sent = json.loads(requests[0].partition(b"\r\n\r\n")[2])
    assert all(value.isprintable() for value in sent.values())
    assert [markup for markup in ("<", "@here", "@all", "](") if markup in sent["text"]] == []
    assert len(sent["text"]) <= 2000
    assert sent["what"] == text or not text.isprintable(), "programs get the text as it is"


async def test_check_of_a_mail_receiver_signs_in_and_names_the_recipients_but_sends_nothing(tls):
    class Picky(Inbox):
        async def handle_RCPT(self, _server, _session, _envelope, address, _options):  # noqa: N802
            return {"gone": "550 unknown", "grey": "450 later"}.get(address.partition("@")[0], "250 OK")

    def authenticate(*given):
        return AuthResult(success=given[-1].password == b"right", handled=False)

    inbox, check = Picky(), RealAlertSender().check
    start = asyncio.get_running_loop().create_server
    async with await start(lambda: SMTP(inbox, tls_context=tls, authenticator=authenticate), "127.0.0.1", 0) as server:
        place = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        receiver = AlertReceiver(
            name="ops", mode="mail", target="a@example.org, grey@example.org", server=place, user="kim"
        )
        assert await check(receiver, {"password": "right"}) == ""
        assert "535" in await check(receiver, {"password": "changed"})
        why = await check(replace(receiver, target="gone@example.org"), {"password": "right"})
        assert why == "mail server 127.0.0.1 refuses gone@example.org"
    assert inbox.mails == []


async def test_check_of_a_webhook_verifies_its_certificate_and_sends_no_request(tls, monkeypatch):
    received = asyncio.Queue()

    async def read(reader, writer):
        data = b""
        with contextlib.suppress(OSError):
            data = await reader.read(1)
        received.put_nowait(data)
        writer.close()

    receiver, check = AlertReceiver(name="chat", mode="webhook", target=""), RealAlertSender().check
    async with await asyncio.start_server(read, "127.0.0.1", 0) as server:
        assert await check(receiver, {"url": f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/t0ken"}) == ""
        assert await received.get() == b""
    async with await asyncio.start_server(read, "127.0.0.1", 0, ssl=tls) as server:
        secrets = {"url": f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}/t0ken"}
        assert await check(receiver, secrets) == ""
        monkeypatch.delenv("SSL_CERT_FILE")
        assert "certificate" in await check(receiver, secrets)
    assert "refused" in await check(receiver, secrets)


async def test_check_of_a_command_does_not_run_it(tmp_path):
    program = tmp_path / "tell"
    receiver = AlertReceiver(name="pager", mode="command", target=str(program), user=getpass.getuser())
    assert "is missing" in await RealAlertSender().check(receiver, {})
    program.write_text(f"#!/bin/sh\ntouch {tmp_path}/ran\n")
    program.chmod(0o755)
    assert await RealAlertSender().check(receiver, {}) == ""
    assert not (tmp_path / "ran").exists()


def test_google_chat_gets_only_the_text_and_teams_gets_a_card():
    def body(host):
        return json.loads(alerts.webhook_body(f"https://{host}/hook", MESSAGE))

    assert body("chat.googleapis.com") == {"text": MESSAGE.text}
    for host in ("prod-1.westeurope.logic.azure.com:443", "a.b.environment.api.powerplatform.com"):
        teams = body(host)
        (attachment,) = teams.pop("attachments")
        assert (teams.pop("type"), attachment["contentType"]) == ("message", "application/vnd.microsoft.card.adaptive")
        assert (attachment["content"]["type"], attachment["content"]["body"][0]["text"]) == (
            "AdaptiveCard",
            MESSAGE.text,
        )
        assert teams == body("chat.example.org")
