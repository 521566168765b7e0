"""Machines find each other with the word that one of them shows, and no other machine takes part."""

from __future__ import annotations

import asyncio
import socket
import ssl

import pytest
from free_ports import free_port

from quorate.model.base import encode, replace
from quorate.model.problems import Refused
from quorate.node.validation import rendezvous
from quorate.node.validation.protocol import ListeningMessage
from quorate.node.validation.rendezvous import connect_to_initiator, wait_for_machines
from quorate.wire.join_token import decode_token


def test_only_a_machine_with_the_right_token_takes_part_and_sends_its_facts() -> None:
    async def meet() -> None:
        shown: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        host_name = socket.gethostname()
        waiting = asyncio.create_task(wait_for_machines(1, host_name, [("127.0.0.1", free_port())], shown.set_result))
        token = decode_token(await shown)
        for wrong in (replace(token, secret=bytes(16)), replace(token, fingerprint=bytes(32))):
            with pytest.raises(Refused):
                await connect_to_initiator(wrong)
        _, writer = await connect_to_initiator(token)
        found = await waiting
        assert list(found) == [f"{host_name}'"]
        writer.write(encode(ListeningMessage(names={"a": ("10.0.0.1",)})) + b"\n")
        (conversation,) = found.values()
        assert (await conversation.receive(ListeningMessage)).names == {"a": ("10.0.0.1",)}
        await conversation.close()
        writer.close()

    asyncio.run(meet())


async def test_unauthenticated_client_is_dropped_after_first_bytes_and_cannot_fill_memory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(rendezvous, "HELLO_TIMEOUT_S", 3600.0)
    shown: asyncio.Future[str] = asyncio.get_running_loop().create_future()
    endpoint = "127.0.0.1", free_port()
    waiting = asyncio.create_task(wait_for_machines(1, "own", [endpoint], shown.set_result))
    await shown
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    reader, writer = await asyncio.open_connection(*endpoint, ssl=context)
    writer.write(b"a line without an end " * 10)
    async with asyncio.timeout(60):
        assert await reader.read() == b""
    writer.close()
    await writer.wait_closed()
    waiting.cancel()
    await asyncio.wait([waiting])
