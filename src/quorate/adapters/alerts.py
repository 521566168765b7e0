"""Send alerts by email, to webhooks and to commands.

Receivers are not trusted, so each delivery has an overall timeout and a maximum response size.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import io
import json
import pwd
import re
import shutil
import socket
from collections.abc import Buffer, Mapping
from typing import TYPE_CHECKING, Final, override
from urllib.parse import urlsplit

from quorate.files.path_permissions import UNSAFE_PROGRAM_HINT, writable_code_problem
from quorate.model.base import encode, field_values, replace, with_fields
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.security.secret_mask import SecretMask, decode_complete_lines
from quorate.model.security.secret_rule import substrings_to_mask
from quorate.model.text.formatting import printable_text
from quorate.ports.alerts import AlertMessage
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.clock import boot_time_s
from quorate.runtime.connection_errors import connection_failure
from quorate.runtime.process_setup import minimal_environment
from quorate.runtime.proxy import Proxy
from quorate.runtime.threads import in_thread, raise_if_cancelled
from quorate.runtime.tls import system_ca_context

if TYPE_CHECKING:
    import smtplib
    from email.message import EmailMessage

SMTP_SIGNED_IN, SMTP_NEEDS_TLS_OR_LOGIN = 235, 530
DELIVERY_TIMEOUT_S: Final = 25.0
MAX_ERROR_CHARS: Final = 300
MAX_RESPONSE_BYTES: Final = 65_536
"""Maximum number of bytes read from a mail server or webhook, or kept of a program's output."""
MAX_CHAT_CHARS: Final = 2000
"""Maximum length of the field `text` for a webhook. Chat services can refuse a long message."""
GOOGLE_CHAT_HOST: Final = "chat.googleapis.com"
TEAMS_DOMAINS: Final = (".logic.azure.com", ".api.powerplatform.com")
"""Where the workflows of Microsoft Teams receive webhooks."""
_MENTION_OR_LINK: Final = re.compile(r"(?<![^\W_])@(?=\w)|\](?=\()")


class RealAlertSender:
    """Delivers alerts from this machine by email, webhook or command."""

    async def send(self, receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage) -> str:
        """Deliver an alert. Return the error message, or an empty string on success."""
        # Reasons and the output of programs can contain anything. A line break must not add a header or a paragraph.
        message = with_fields(message, {name: printable_text(text) for name, text in field_values(message).items()})
        return await _attempt(receiver, secrets, message)

    async def check(self, receiver: AlertReceiver, secrets: Mapping[str, str]) -> str:
        """Do all of a delivery that has no side effect. Return the error message, or an empty string on success."""
        return await _attempt(receiver, secrets, None)


async def _attempt(receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage | None) -> str:
    try:
        async with asyncio.timeout(DELIVERY_TIMEOUT_S + 5):
            match receiver.mode:
                case "mail":
                    return await in_thread(_send_mail, receiver, secrets, message)
                case "webhook":
                    url = (secrets.get("url") or receiver.target).strip()
                    return await (_call_webhook(url, secrets, message) if message else _connect(url, secrets))
                case "command":
                    return await _run_command(receiver, message)
    except TimeoutError:
        return f"no response within {DELIVERY_TIMEOUT_S:g} s"
    except Exception as problem:  # noqa: BLE001 - one receiver with a wrong value must not silence the others
        return _sanitize(f"the settings of {receiver.name} cannot be used: {problem}", secrets)


def _build_mail(receiver: AlertReceiver, message: AlertMessage) -> EmailMessage:
    from email.message import EmailMessage
    from email.utils import formatdate

    mail = EmailMessage()
    state = "" if message.state == "began" else f"{message.state}: "
    # `=?` begins an encoded word (RFC 2047), which could stand for any character.
    mail["Subject"] = f"[{message.cluster}] {state}{message.what}".replace("=?", "= ?")[:200]
    mail["From"] = _sender(receiver)
    mail["To"] = receiver.target
    mail["Date"] = formatdate()
    mail["Message-ID"] = f"<{message.id}.{message.state}@{message.cluster}.quorate>"
    mail["Auto-Submitted"] = "auto-generated"
    lines = (message.what, f"What to do: {message.next_step}" if message.next_step else "", f"Time: {message.at}")
    mail.set_content("\n\n".join((*filter(None, lines), f"Cluster {message.cluster}, alert {message.id}")))
    return mail


def _sender(receiver: AlertReceiver) -> str:
    return receiver.sender or f"quorate@{socket.getfqdn()}"


def _refused_recipients(server: smtplib.SMTP, receiver: AlertReceiver) -> list[str]:
    """Name the sender and the recipients, but send no mail. Temporary errors do not count: greylisting gives them."""
    server.ehlo_or_helo_if_needed()  # STARTTLS has reset the session
    if server.mail(sender := _sender(receiver))[0] >= 500:
        return [f"the sender {sender}"]
    return [one for one in map(str.strip, receiver.target.split(",")) if server.rcpt(one)[0] >= 550]


def _send_mail(receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage | None) -> str:
    import smtplib  # few clusters send mail

    host, port = _parse_server(receiver.server)
    tls = system_ca_context()
    has_tls, deadline_s = port == smtplib.SMTP_SSL_PORT, boot_time_s() + DELIVERY_TIMEOUT_S

    class LimitedServer(smtplib.SMTP_SSL if has_tls else smtplib.SMTP):  # type: ignore[misc]
        def getreply(self) -> object:
            """Read a reply with overall limits. smtplib limits only each line and each socket read."""
            if getattr(self, "file", None) is None:  # at the beginning, and after STARTTLS
                self.file = io.BufferedReader(_LimitedReader(self.sock, deadline_s))
            return super().getreply()

    try:
        with LimitedServer(host, port, timeout=DELIVERY_TIMEOUT_S, **({"context": tls} if has_tls else {})) as server:
            server.ehlo_or_helo_if_needed()
            if receiver.user and not has_tls:
                server.starttls(context=tls)
            if receiver.user:
                _sign_in(server, receiver.user, secrets.get("password", ""))
            elif server.has_extn("starttls") and _demands_tls(server, receiver):
                server.starttls(context=tls)
            refused = (
                list(server.send_message(_build_mail(receiver, message)))
                if message
                else _refused_recipients(server, receiver)
            )
    except smtplib.SMTPException as problem:
        return _sanitize(f"mail server {host} port {port}: {problem}", secrets)
    except OSError as problem:
        return _sanitize(f"mail server: {connection_failure(host, port, problem)}", secrets)
    return f"mail server {host} refuses {', '.join(refused)}" if refused else ""


def _demands_tls(server: smtplib.SMTP, receiver: AlertReceiver) -> bool:
    """Return True if a server takes no mail without STARTTLS. Many only offer it, with an untrusted certificate."""
    code, _ = server.mail(_sender(receiver))
    server.rset()
    return code == SMTP_NEEDS_TLS_OR_LOGIN


def _sign_in(server: smtplib.SMTP, user: str, password: str) -> None:
    """Sign in to a mail server. smtplib can send only ASCII, although AUTH PLAIN has UTF-8 (RFC 4616)."""
    if (user + password).isascii():
        server.login(user, password)
        return
    from smtplib import SMTPAuthenticationError

    server.ehlo_or_helo_if_needed()
    code, reply = server.docmd("AUTH", "PLAIN " + base64.b64encode(f"\0{user}\0{password}".encode()).decode())
    if code != SMTP_SIGNED_IN:
        raise SMTPAuthenticationError(code, reply)


class _LimitedReader(io.RawIOBase):
    def __init__(self, connection: socket.socket, deadline_s: float) -> None:
        self._connection, self._deadline_s, self._left_bytes = connection, deadline_s, MAX_RESPONSE_BYTES

    @override
    def readable(self) -> bool:
        return True

    @override
    def readinto(self, buffer: Buffer, /) -> int:
        if self._left_bytes <= 0:
            raise OSError(f"the response is larger than {MAX_RESPONSE_BYTES} bytes")
        while (left_s := self._deadline_s - boot_time_s()) > 0:
            raise_if_cancelled()
            self._connection.settimeout(min(left_s, 0.5))
            with contextlib.suppress(TimeoutError):
                count = self._connection.recv_into(buffer)
                self._connection.settimeout(left_s)  # for the next command
                self._left_bytes -= count
                return count
        raise TimeoutError(f"no complete response within {DELIVERY_TIMEOUT_S:g} s")


def _parse_server(text: str) -> tuple[str, int]:
    parts = urlsplit(f"//{text or 'localhost'}")
    return parts.hostname or "localhost", parts.port or 25


async def _connect(url: str, secrets: Mapping[str, str]) -> str:
    """Connect to a webhook or its proxy, and verify the certificate. Any request could count as an alert."""
    parts = urlsplit(Proxy.from_environment().url_for(url) or url)
    tls = system_ca_context() if parts.scheme == "https" else None
    host, port = parts.hostname or "", parts.port or (443 if tls else 80)
    try:
        async with asyncio.timeout(DELIVERY_TIMEOUT_S):
            _, writer = await asyncio.open_connection(host, port, ssl=tls)
    except OSError as problem:
        return _webhook_error(connection_failure(host, port, problem, timeout_s=DELIVERY_TIMEOUT_S), secrets)
    writer.transport.abort()
    return ""


def _webhook_error(text: str, secrets: Mapping[str, str]) -> str:
    secret_host = urlsplit(secrets.get("url", "")).hostname  # some services have the token in the host name
    return _sanitize(text.replace(f"to {secret_host}:", "to the webhook's port "), secrets)


def webhook_body(url: str, message: AlertMessage) -> bytes:
    """Return the JSON of a message, in the form that the service at this URL shows."""
    text, host = _without_chat_markup(message.text), urlsplit(url).hostname or ""
    if host == GOOGLE_CHAT_HOST:  # it refuses unknown fields
        return json.dumps({"text": text}).encode()
    message = replace(message, text=text)
    if not host.endswith(TEAMS_DOMAINS):
        return encode(message)
    # Without a card, a workflow replies 202 and posts nothing. Other workflows at these hosts may read our fields.
    card = {"type": "AdaptiveCard", "version": "1.2", "body": [{"type": "TextBlock", "text": text, "wrap": True}]}
    attachment = {"contentType": "application/vnd.microsoft.card.adaptive", "content": card}
    return json.dumps(json.loads(encode(message)) | {"type": "message", "attachments": [attachment]}).encode()


async def _call_webhook(url: str, secrets: Mapping[str, str], message: AlertMessage) -> str:
    from quorate.runtime.http_clients import HttpClient  # few clusters call webhooks
    from quorate.runtime.http_requests import HttpRequest, NoResponse

    headers = {"content-type": "application/json"}
    if token := secrets.get("token", "").strip():
        headers["authorization"] = f"Bearer {token}"
    request = HttpRequest(
        "POST",
        url,
        timeout_s=DELIVERY_TIMEOUT_S,
        max_bytes=MAX_RESPONSE_BYTES,
        truncate=True,
        headers=headers,
        body=webhook_body(url, message),
    )
    try:
        proxy = Proxy.from_environment().url_for(url)
        async with contextlib.aclosing(HttpClient(system_ca_context(), proxy=proxy)) as http:
            response = await http.send(request)
    except NoResponse as problem:
        return _webhook_error(str(problem), secrets)
    if 200 <= response.status < 300:
        return ""
    text = decode_complete_lines(response.content, MAX_RESPONSE_BYTES)
    return _sanitize(_with_detail(f"status {response.status}", text), secrets)


def _without_chat_markup(text: str) -> str:
    """Return a text with which chat services notify nobody, and hide no link behind other words."""
    text = _MENTION_OR_LINK.sub(r"\g<0> ", text).replace("<", "&lt;")  # `<` begins all markup of Slack
    return text if len(text) <= MAX_CHAT_CHARS else f"{text[: MAX_CHAT_CHARS - 1]}…"


async def _run_command(receiver: AlertReceiver, message: AlertMessage | None) -> str:
    try:
        account = pwd.getpwnam(receiver.user)
    except KeyError:
        return f"this node has no user {receiver.user}"
    if account.pw_uid == 0 and (reason := await in_thread(writable_code_problem, (receiver.target,))):
        return f"{receiver.target} must not run as root, because {reason}; {UNSAFE_PROGRAM_HINT}"
    if message is None:
        is_program = await in_thread(shutil.which, receiver.target)
        return "" if is_program else f"{receiver.target} is missing, or is not executable"
    try:
        ended = await ChildProgram(
            (receiver.target,),
            timeout_s=DELIVERY_TIMEOUT_S,
            max_bytes=MAX_RESPONSE_BYTES,
            keep_tail=True,
            input=encode(message),
            environment=minimal_environment(account) | Proxy.from_environment().standard_variables(),
            directory="/",
            user=account,
            linger_s=DELIVERY_TIMEOUT_S,  # a script can leave the sending to a program in the background
        ).run()
    except OSError as problem:
        return f"{receiver.target} cannot be run: {problem.strerror}"
    if ended.status == 0:
        return ""
    return _sanitize(_with_detail(f"{receiver.target} {ended.summary}", ended.errors.decode(errors="replace")), {})


def _with_detail(what: str, detail: str) -> str:
    return f"{what}: {detail}" if detail.strip() else what


def _sanitize(text: str, secrets: Mapping[str, str]) -> str:
    text = SecretMask(substrings_to_mask(list(secrets.values()))).mask(text)
    return " ".join(text.split())[:MAX_ERROR_CHARS]
