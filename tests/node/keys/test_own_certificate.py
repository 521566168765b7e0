"""A node renews its own certificate without a running cluster. A running node then uses the new certificate."""

from __future__ import annotations

import asyncio
import datetime as dt
import json
import ssl
from pathlib import Path

import pytest
from click.testing import CliRunner
from in_memory.node_in_memory import faces_world
from in_memory.task_context import GivenContext, logged

from quorate.adapters import pki
from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.certificates import parse_certificate
from quorate.cli.main import main
from quorate.files import key_names
from quorate.model.base import replace
from quorate.model.problems import Refused
from quorate.node.config.identity import load_identity, load_saved_cluster, save_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.keys.certificate_renewal import (
    CertificateRenewalTask,
    check_certificate_not_before,
)
from quorate.node.keys.local_certificate import renew_certificate
from quorate.node.keys.node_certificate import RENEW_BEFORE_EXPIRY_DAYS, renewal_reason
from quorate.node.setup.create import SetupOptions, create_cluster


@pytest.fixture
def file_paths(tmp_path: Path) -> FilePaths:
    file_paths = FilePaths(tmp_path)
    networks = {"a": "10.77.1.1/24"}
    create_cluster(file_paths, SetupOptions(name="alpha", node_name="node1", networks=networks, check_addresses=False))
    return file_paths


def test_certificate_is_renewed_when_the_node_has_another_address(file_paths: FilePaths) -> None:
    assert not renew_certificate(file_paths, always=False), "a new certificate needs nothing"
    identity = load_identity(file_paths)
    assert identity is not None
    replica = load_saved_cluster(file_paths, identity)
    moved = replace(replica.nodes[0], addresses={"a": "10.77.1.44"})
    save_cluster(file_paths, replace(replica, nodes=(moved,)))
    assert renew_certificate(file_paths, always=False) == "it is not valid for 10.77.1.44"
    renewed, key = (
        (file_paths.pki / key_names.NODE_CERT_FILE).read_bytes(),
        (file_paths.pki / key_names.NODE_KEY_FILE).read_bytes(),
    )
    assert parse_certificate(ssl.PEM_cert_to_DER_cert(renewed.decode())).is_valid_for("10.77.1.44")
    assert pki.certificate_matches_key(renewed, key), "the key by which others recognise the node stays"
    assert (file_paths.pki / key_names.API_CERT_FILE).read_bytes().startswith(renewed)
    assert not renew_certificate(file_paths, always=False)
    assert renew_certificate(file_paths, always=True)


def test_certificate_is_renewed_before_it_expires(file_paths: FilePaths) -> None:
    certificate = file_paths.pki / key_names.NODE_CERT_FILE
    last = parse_certificate(ssl.PEM_cert_to_DER_cert(certificate.read_text())).expires_at
    assert not renewal_reason(certificate, ["10.77.1.1"], last - dt.timedelta(days=RENEW_BEFORE_EXPIRY_DAYS + 1))
    assert renewal_reason(certificate, ["10.77.1.1"], last - dt.timedelta(days=10)) == "it expires in 10 days"
    assert renewal_reason(certificate, ["10.77.1.1"], last + dt.timedelta(days=10)) == "it has expired"


def test_clock_that_shows_a_time_before_the_certificate_is_named(file_paths: FilePaths) -> None:
    certificate = file_paths.pki / key_names.NODE_CERT_FILE
    assert check_certificate_not_before(certificate, "node1", dt.datetime.now(dt.UTC)) is None
    problem = check_certificate_not_before(certificate, "node1", dt.datetime(2000, 1, 1, tzinfo=dt.UTC))
    assert problem is not None
    assert problem.what.startswith("the clock of node1 shows 2000-01-01T00:00:00Z, but its certificate is valid only")


async def test_node_renews_its_certificate_by_itself_or_says_why_it_cannot(
    file_paths: FilePaths, capsys: pytest.CaptureFixture[str]
) -> None:
    identity = load_identity(file_paths)
    assert identity is not None
    replica = load_saved_cluster(file_paths, identity)
    moved = replace(replica.nodes[0], addresses={"a": "10.77.1.45"})
    renewal_task = CertificateRenewalTask(GivenContext(nodes=(moved,), root=file_paths.root), lambda: None)
    (file_paths.pki / key_names.NODE_CA_KEY_FILE).rename(file_paths.pki / "away")
    save_cluster(file_paths, replace(replica, nodes=(moved,)))
    await renewal_task.check()
    assert "on node1: quorate node renew-certificate" in str(renewal_task.problem)
    (file_paths.pki / "away").rename(file_paths.pki / key_names.NODE_CA_KEY_FILE)
    await renewal_task.check()
    assert logged(capsys) == ["the certificate of node1 was renewed: it is not valid for 10.77.1.45"]
    assert str(renewal_task.problem) == "None"


def test_certificate_that_cannot_be_renewed_stays_as_it_is(file_paths: FilePaths) -> None:
    before = (file_paths.pki / key_names.NODE_CERT_FILE).read_bytes()
    (file_paths.pki / key_names.NODE_CA_KEY_FILE).unlink()
    with pytest.raises(Refused, match="cannot be renewed"):
        renew_certificate(file_paths, always=True)
    assert (file_paths.pki / key_names.NODE_CERT_FILE).read_bytes() == before
    with pytest.raises(Refused, match="not a node"):
        renew_certificate(FilePaths(file_paths.root / "elsewhere"), always=True)


async def test_running_node_shows_its_new_certificate(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        server, paths = ApiServer(), TlsPaths.in_directory(FilePaths(tmp_path).pki)
        assert not await server.start(world, None, [("127.0.0.1", 0)], paths)
        try:
            before = await _shown(server.ports[0])
            authority = pki.CertificateAndKey(
                paths.node_ca.read_bytes(), (FilePaths(tmp_path).pki / key_names.NODE_CA_KEY_FILE).read_bytes()
            )
            renewed = pki.issue_node_certificate(
                authority, pki.create_csr(paths.key.read_bytes(), "node1"), "node1", ["127.0.0.1"]
            )
            paths.certificate.write_bytes(renewed + authority.certificate)
            assert await _shown(server.ports[0]) == before
            server.reload_certificate()
            assert await _shown(server.ports[0]) == ssl.PEM_cert_to_DER_cert(renewed.decode())
        finally:
            await server.stop()


async def _shown(port: int) -> bytes:
    """Return the certificate that the server sends on a new connection."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    _, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context)
    shown = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
    writer.transport.abort()
    assert isinstance(shown, bytes)
    return shown


def test_command_renews_the_certificate_although_nothing_is_due(file_paths: FilePaths) -> None:
    certificate, environment = file_paths.pki / key_names.NODE_CERT_FILE, {"QUORATE_ROOT": str(file_paths.root)}
    first = certificate.read_bytes()
    told = CliRunner().invoke(main, ["node", "renew-certificate"], env=environment)
    assert told.stdout.startswith("the certificate of this node is renewed: "), told.output
    second = certificate.read_bytes()
    told = CliRunner().invoke(main, ["node", "renew-certificate", "--json"], env=environment)
    assert json.loads(told.stdout)["renewed"]
    assert len({first, second, certificate.read_bytes()}) == 3
