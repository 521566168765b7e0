"""Send alerts by mail, to webhooks, and to commands."""

from __future__ import annotations

import asyncio
import contextlib
import os
import pwd
import signal
import socket
import ssl
from collections.abc import Mapping
from typing import Final
from urllib.parse import urlsplit

from quorate.files.path_rights import RUN_REMEDY, command_problem
from quorate.model.alerts import AlertReceiver
from quorate.model.base import encode
from quorate.ports.alerts import AlertMessage
from quorate.runtime.threads import in_thread

LIMIT_S: Final = 25.0
"""The longest time for one message, in seconds."""
MOST_CHARACTERS: Final = 300
"""The largest number of characters of an answer or of a program's output that a problem contains."""
PATH: Final = "/usr/sbin:/usr/bin:/sbin:/bin"


class RealAlertSender:
    """Sends messages from this machine."""

    async def send(self, receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage) -> str:
        """Send a message. Return why that failed, or an empty text."""
        try:
            async with asyncio.timeout(LIMIT_S + 5):
                match receiver.way:
                    case "mail":
                        return await in_thread(_send_mail, receiver, secrets, message)
                    case "webhook":
                        return await _call_webhook(receiver, secrets, message)
                    case "command":
                        return await _run_command(receiver, message)
        except TimeoutError:
            return f"no answer within {LIMIT_S:g} s"
        except Exception as problem:  # noqa: BLE001 - one receiver with a wrong value must not silence the others
            return _short(f"the settings of {receiver.name} cannot be used: {problem}", secrets)


def _send_mail(receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage) -> str:
    """Send a mail. If somebody signs in to the mail server, the connection must be encrypted."""
    import smtplib  # few clusters send mail
    from email.message import EmailMessage
    from email.utils import formatdate

    host, port = _server(receiver.server)
    mail = EmailMessage()
    state = "" if message.state == "began" else f"{message.state}: "
    mail["Subject"] = f"[{message.cluster}] {state}{message.what}"[:200]
    mail["From"] = receiver.sender or f"quorate@{socket.getfqdn()}"
    mail["To"] = receiver.target
    mail["Date"] = formatdate()
    mail["Message-ID"] = f"<{message.id}.{message.state}@{message.cluster}.quorate>"
    mail["Auto-Submitted"] = "auto-generated"
    lines = (message.what, f"What to do: {message.next_step}" if message.next_step else "", f"Time: {message.at}")
    mail.set_content("\n\n".join((*filter(None, lines), f"Cluster {message.cluster}, alert {message.id}")))
    tls = ssl.create_default_context()
    try:
        if port == smtplib.SMTP_SSL_PORT:
            server: smtplib.SMTP = smtplib.SMTP_SSL(host, port, timeout=LIMIT_S, context=tls)
        else:
            server = smtplib.SMTP(host, port, timeout=LIMIT_S)
        with server:
            server.ehlo_or_helo_if_needed()
            if receiver.user and port != smtplib.SMTP_SSL_PORT:
                server.starttls(context=tls)
            if receiver.user:
                server.login(receiver.user, secrets.get("password", ""))
            refused = server.send_message(mail)
    except (OSError, smtplib.SMTPException) as problem:
        return _short(f"mail server {host}: {problem}", secrets)
    return f"mail server {host} refuses {', '.join(refused)}" if refused else ""


def _server(text: str) -> tuple[str, int]:
    """Return host and port of a mail server. The port is 25 without another one."""
    parts = urlsplit(f"//{text or 'localhost'}")
    return parts.hostname or "localhost", parts.port or 25


async def _call_webhook(receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage) -> str:
    import httpx2  # few clusters call webhooks

    headers = {"content-type": "application/json"}
    if token := secrets.get("token"):
        headers["authorization"] = f"Bearer {token}"
    try:
        async with httpx2.AsyncClient(timeout=LIMIT_S, trust_env=False) as http:
            answer = await http.post(secrets.get("url") or receiver.target, content=encode(message), headers=headers)
    except httpx2.TimeoutException:
        return f"no answer within {LIMIT_S:g} s"
    except (httpx2.HTTPError, httpx2.InvalidURL) as problem:
        return _short(str(problem) or type(problem).__name__, secrets)
    return "" if answer.is_success else _short(_with_detail(f"status {answer.status_code}", answer.text), secrets)


async def _run_command(receiver: AlertReceiver, message: AlertMessage) -> str:
    """Run a program as its user. The program gets the message as JSON on its standard input."""
    try:
        account = pwd.getpwnam(receiver.user)
    except KeyError:
        return f"this node has no user {receiver.user}"
    if account.pw_uid == 0 and (reason := await in_thread(command_problem, (receiver.target,))):
        return f"{receiver.target} must not run as root, because {reason}; {RUN_REMEDY}"
    owner = {"user": account.pw_uid, "group": account.pw_gid, "extra_groups": ()} if os.geteuid() == 0 else {}
    try:
        process = await asyncio.create_subprocess_exec(
            receiver.target,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.PIPE,
            env={"PATH": PATH, "LC_ALL": "C.UTF-8", "HOME": account.pw_dir, "USER": account.pw_name},
            cwd="/",
            start_new_session=True,
            **owner,  # type: ignore[arg-type]
        )
    except OSError as problem:
        return f"{receiver.target} cannot be run: {problem.strerror}"
    try:
        async with asyncio.timeout(LIMIT_S):
            _, printed = await process.communicate(encode(message))
    except TimeoutError:
        return f"{receiver.target} did not end within {LIMIT_S:g} s"
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        if process.returncode is None:
            await asyncio.shield(process.wait())
    if process.returncode == 0:
        return ""
    ended = f"{receiver.target} ended with status {process.returncode}"
    return _short(_with_detail(ended, printed.decode(errors="replace")), {})


def _with_detail(what: str, detail: str) -> str:
    """Return what went wrong, and the receiver's own words if there are any."""
    return f"{what}: {detail}" if detail.strip() else what


def _short(text: str, secrets: Mapping[str, str]) -> str:
    """Return a text in one line, without secrets."""
    for secret in filter(None, secrets.values()):
        text = text.replace(secret, "***")
    return " ".join(text.split())[:MOST_CHARACTERS]
