"""The shared keys are replaced in the files of each node. The nodes can communicate at every step."""

from __future__ import annotations

import itertools
import ssl
from collections.abc import Iterable
from pathlib import Path

import pytest
from in_memory.node_in_memory import make_pki, node_spec

from quorate.adapters import pki
from quorate.api.listeners.identity import TlsPaths, server_tls_context
from quorate.files import key_names
from quorate.model.security.shared_keys import NodeKeys
from quorate.node.config.paths import FilePaths
from quorate.node.keys import key_files


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    """Create the keys of a node in a new cluster, and return their directory."""
    file_paths = FilePaths(tmp_path)
    make_pki(file_paths)
    return file_paths.pki


def states(directory: Path) -> list[NodeKeys]:
    """Return the keys before a replacement, and after each of its steps."""
    held = key_files.read_keys(directory)
    accepted = key_files.accept_new_keys(held, key_files.generate_keys("c", 2))
    sent = key_files.use_new_keys(accepted)
    return [held, accepted, sent, key_files.reject_old_keys(sent)]


def understands(directory: Path, server: NodeKeys, client: NodeKeys) -> bool:
    """Return True if two etcd members with these keys accept each other's certificates."""
    for number, held in ((1, server), (2, client)):
        place = directory / str(number)
        place.mkdir(exist_ok=True)
        (place / key_names.NODE_KEY_FILE).write_bytes((directory / key_names.NODE_KEY_FILE).read_bytes())
        key_files.write_keys(place, held, node_spec(number))
    contexts = [ssl.create_default_context(ssl.Purpose.CLIENT_AUTH), ssl.create_default_context()]
    for context, place in zip(contexts, (directory / "1", directory / "2"), strict=True):
        context.load_verify_locations(place / key_names.NODE_CA_CERT_FILE)
        context.load_cert_chain(place / key_names.NODE_CERT_FILE, place / key_names.NODE_KEY_FILE)
        context.verify_mode = ssl.CERT_REQUIRED
    return shakes_hands(*contexts)


def shakes_hands(server: ssl.SSLContext, client: ssl.SSLContext) -> bool:
    """Return True if a TLS handshake in memory succeeds on both sides."""
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = [
        server.wrap_bio(to_server, to_client, server_side=True),
        client.wrap_bio(to_client, to_server, server_hostname="localhost"),
    ]
    finished = [False, False]
    for _ in range(6):
        for number, end in enumerate(ends):
            try:
                end.do_handshake()
                finished[number] = True
            except ssl.SSLWantReadError:
                continue
            except ssl.SSLError:
                return False
    return all(finished)


def test_nodes_accept_each_other_if_their_keys_are_one_replacement_step_apart(directory: Path) -> None:
    for before, after in itertools.pairwise(states(directory)):
        assert understands(directory, before, after)
        assert understands(directory, after, before)
        used = bytes.fromhex(after.heartbeat_keys)[: key_names.HEARTBEAT_KEY_BYTES]
        assert used in bytes.fromhex(before.heartbeat_keys)
        assert before.secret_keys.splitlines()[-1] in after.secret_keys


def test_node_with_only_the_old_keys_is_refused_after_the_last_step(directory: Path) -> None:
    """An evicted node can still sign certificates with the old CA, but no node accepts them."""
    old, *_, new = states(directory)
    assert not understands(directory, new, old)
    assert bytes.fromhex(old.heartbeat_keys) not in bytes.fromhex(new.heartbeat_keys)


def write_files(directory: Path, *parts: Iterable[tuple[str, bytes]]) -> None:
    """Write these files one after the other, as a node does. A later file replaces an earlier one."""
    for name, content in itertools.chain(*parts):
        (directory / name).write_bytes(content)


def user_connects(certificate: bytes, key: bytes, directory: Path) -> bool:
    """Return True if the API of a node with these files accepts a user's certificate."""
    (directory / "user.pem").write_bytes(certificate)
    (directory / "user.key").write_bytes(key)
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE  # clients compare the node's public key instead
    client.load_cert_chain(directory / "user.pem", directory / "user.key")
    return shakes_hands(server_tls_context(TlsPaths.in_directory(directory)), client)


def test_users_can_connect_at_every_step_of_a_key_replacement_even_after_a_crash(directory: Path) -> None:
    """A crash can interrupt a step between any two files. Other nodes can be one step ahead or behind."""
    key = pki.generate_key()
    request = pki.create_csr(key, "ann")
    issued: dict[pki.CertificateAndKey, bytes] = {}
    for earlier, later in itertools.pairwise(states(directory)):
        before, after = (
            list(key_files.key_file_contents(earlier).items()),
            list(key_files.key_file_contents(later).items()),
        )
        for count in range(len(after) + 1):
            write_files(directory, before, after[:count])
            signs = pki.load_ca(directory, key_names.USER_CA_CERT_FILE, key_names.USER_CA_KEY_FILE)
            issued[signs] = issued.get(signs) or pki.issue_user_certificate(signs, request, "ann", 4_000_000_000)
        for held in (before, after):
            write_files(directory, held)
            assert all(user_connects(certificate, key, directory) for certificate in issued.values()), (
                later.key_progress
            )
    assert len(issued) == 2, "the old authority, and after the second step the new one"


def test_interrupted_step_of_a_key_replacement_can_be_repeated(directory: Path) -> None:
    """This is true for every part of the files that was written before the crash."""
    before, accepted, sent, refused = states(directory)
    new = accepted.coming
    assert new is not None
    steps = (
        (before, accepted, lambda found: key_files.accept_new_keys(found, new)),
        (accepted, sent, key_files.use_new_keys),
        (sent, refused, key_files.reject_old_keys),
    )
    for earlier, later, step in steps:
        contents = list(key_files.key_file_contents(later).items())
        for count in range(len(contents)):
            write_files(directory, key_files.key_file_contents(earlier).items(), contents[:count])
            found = key_files.read_keys(directory)
            assert found.key_progress == earlier.key_progress, "the last file tells that the step is taken"
            assert step(found) == later


def test_api_accepts_the_old_certificate_of_a_node_that_was_off(directory: Path) -> None:
    """The node uses its old certificate to request the new keys. The store shows which node has the key."""
    old, *_, new = states(directory)
    key_files.write_keys(directory, old, node_spec(1))
    certificate = (directory / key_names.NODE_CERT_FILE).read_bytes()
    (directory / "client.pem").write_bytes(certificate)
    key_files.write_keys(directory, new, node_spec(1))
    server = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=str(directory / key_names.USER_CA_CERT_FILE))
    server.load_cert_chain(directory / key_names.API_CERT_FILE, directory / key_names.API_KEY_FILE)
    server.verify_mode = ssl.CERT_REQUIRED
    client = ssl.create_default_context(cafile=str(directory / key_names.NODE_CA_CERT_FILE))
    client.load_cert_chain(directory / "client.pem", directory / key_names.NODE_KEY_FILE)
    assert shakes_hands(server, client)
