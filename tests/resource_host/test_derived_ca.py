"""The CA of a resource: which replicas accept each other in a real TLS handshake."""

from __future__ import annotations

import contextlib
import itertools
import ssl
from pathlib import Path

import pytest

from quorate.files import key_names
from quorate.model.security.shared_keys import NodeKeys
from quorate.node.keys import key_files
from quorate.resource_host.facilities.derived_ca import DerivedCa
from quorate.sdk.authority import Credentials, NoCredentials

FIRST = key_files.initial_keys(key_files.generate_keys("c", 1))


def key_file(held: NodeKeys) -> bytes:
    return key_files.key_file_contents(held)[key_names.HEARTBEAT_KEY_FILE]


async def credentials(node: str, held: NodeKeys = FIRST, resource_id: str = "db") -> Credentials:
    return await DerivedCa(resource_id, node, lambda: key_file(held)).credentials("replica")


def connects(directory: Path, server: Credentials, client: Credentials) -> bool:
    """Return True if both accept the certificate of the other one."""
    ends, there, back = list[ssl.SSLObject](), ssl.MemoryBIO(), ssl.MemoryBIO()
    for own, is_server, pipes in ((client, False, (back, there)), (server, True, (there, back))):
        (directory / "own").write_text(own.certificate + own.key)
        (directory / "accepted").write_text(own.authorities + own.revocation_lists)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if is_server else ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_REQUIRED
        context.verify_flags = ssl.VERIFY_X509_STRICT | ssl.VERIFY_CRL_CHECK_CHAIN
        context.load_cert_chain(directory / "own")
        context.load_verify_locations(directory / "accepted")
        ends.append(context.wrap_bio(*pipes, server_side=is_server))
    try:
        for end in ends * 2:
            with contextlib.suppress(ssl.SSLWantReadError):
                end.do_handshake()
    except ssl.SSLCertVerificationError:
        return False
    return all(end.getpeercert() for end in ends)


async def test_replicas_accept_only_replicas_of_the_same_resource_and_cluster(tmp_path: Path) -> None:
    own, other = await credentials("n1"), await credentials("n2")
    assert connects(tmp_path, own, other)
    assert own.key != other.key
    assert own.passwords == other.passwords
    another_cluster = key_files.initial_keys(key_files.generate_keys("c", 1))
    for stranger in (await credentials("n2", resource_id="cache"), await credentials("n2", another_cluster)):
        assert not connects(tmp_path, own, stranger)
        assert own.passwords != stranger.passwords


async def test_replicas_connect_at_each_step_of_a_key_replacement_and_then_refuse_old_keys(tmp_path: Path) -> None:
    accepted = key_files.accept_new_keys(FIRST, key_files.generate_keys("c", 2))
    sent = key_files.use_new_keys(accepted)
    steps = [await credentials("n1", held) for held in (FIRST, accepted, sent, key_files.reject_old_keys(sent))]
    for earlier, later in itertools.pairwise(steps):
        for server, client in ((earlier, later), (later, earlier)):
            assert connects(tmp_path, server, client)
            assert server.passwords[0] in client.passwords
    assert not connects(tmp_path, steps[-1], steps[1])
    assert not set(steps[-1].passwords) & set(steps[0].passwords)
    assert not set(steps[-1].issuers) & set(steps[0].issuers)


async def test_credentials_change_only_with_the_keys_and_damaged_keys_give_none(tmp_path: Path) -> None:
    file = tmp_path / "keys"
    authority = DerivedCa("db", "n1", file.read_bytes)
    with pytest.raises(NoCredentials, match="cannot be read"):
        await authority.credentials("replica")
    file.write_bytes(key_file(FIRST))
    first = await authority.credentials("replica")
    assert await authority.credentials("replica") == first
    assert "PRIVATE KEY" not in repr(first)
    file.write_bytes(key_file(key_files.accept_new_keys(FIRST, key_files.generate_keys("c", 2))))
    assert await authority.credentials("replica") != first
    file.write_bytes(b"")
    with pytest.raises(NoCredentials, match="damaged"):
        await authority.credentials("replica")
