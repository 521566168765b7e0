"""Access over the network depends on the public keys in the store, and not on the names in a certificate."""

from __future__ import annotations

import asyncio
import contextlib
import datetime as dt
import ssl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

import httpx2
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID
from free_ports import free_port
from in_memory.node_in_memory import NodeInMemory, faces_world, issue_client_certificate
from starlette.routing import Route

from quorate.adapters import pki
from quorate.adapters.contexts import ClientContext, load_contexts, write_context
from quorate.api.app import build_app
from quorate.api.forwarding import Forwarder
from quorate.api.listeners.identity import MAX_CONNECTIONS_PER_USER, TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.certificates import parse_certificate
from quorate.client import NoConnection, open_cluster
from quorate.control.cluster.users import MAX_CERTIFICATES_PER_USER
from quorate.files import key_names
from quorate.model import keys
from quorate.model.base import decode, replace
from quorate.model.cluster.nodes import EvictedNode
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID, QuorumSpec
from quorate.model.quorum.witness_host import EnrolledWitness, WitnessCertificates, WitnessLogPosition
from quorate.model.security.shared_keys import KeyRotationProgress
from quorate.model.security.users import UserCertificate
from quorate.node.config.paths import FilePaths
from quorate.schema import api
from quorate.schema.cluster import KeysResponse
from quorate.schema.objects import WhoAmI
from quorate.schema.users import IssuedCertificate

TIMEOUT_S = 60.0
LATER = "127.0.0.9"
"""An address that the node got after its certificate was issued."""


class Network:
    """A running API server, and clients that show different certificates."""

    def __init__(self, world: NodeInMemory, server: ApiServer, root: Path) -> None:
        self.world, self.server, self.root = world, server, root
        self.port, self.later_port = server.ports
        self.pki = FilePaths(root).pki

    def client(
        self, directory: Path | None, certificate: str = "client.pem", key: str = "client.key"
    ) -> httpx2.AsyncClient:
        """Return a client with the certificate in that directory, or without one if the directory is None."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.pki / key_names.NODE_CA_CERT_FILE)
        if directory is not None:
            context.load_cert_chain(directory / certificate, directory / key)
        url = f"https://127.0.0.1:{self.port}"
        return httpx2.AsyncClient(verify=context, base_url=url, trust_env=False, timeout=TIMEOUT_S)

    def authority(self, certificate: str, key: str) -> pki.CertificateAndKey:
        return pki.CertificateAndKey((self.pki / certificate).read_bytes(), (self.pki / key).read_bytes())


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[Network]:
    async with faces_world(tmp_path) as world:
        server = ApiServer()
        assert not await server.start(
            world, None, [("127.0.0.1", 0), (LATER, 0)], TlsPaths.in_directory(FilePaths(tmp_path).pki)
        )
        try:
            yield Network(world, server, tmp_path)
        finally:
            await server.stop()


WITHOUT_ROLE: Final = {"/v1/join": 422, "/v1/witness-join": 422, "/v1/witness-keys": 422, "/v1/witness-log": 422}
"""Responses of routes that require a token or the key of a request instead of a role. Here, both are missing."""


async def refused_everywhere(network: Network, http: httpx2.AsyncClient) -> None:
    """Ask every route of the application without any right to it."""
    async with http:
        for route in build_app(network.world, Forwarder(None, network.world.paths)).routes:
            assert isinstance(route, Route)
            for method in route.methods or ():
                answer = await http.request(method, route.path.replace("{name}", "1"), content=b"{}")
                assert answer.status_code == WITHOUT_ROLE.get(route.path, 403), (method, route.path)


async def test_machine_without_a_certificate_is_refused_by_every_route(network: Network) -> None:
    await refused_everywhere(network, network.client(None))


def write(directory: Path, certificate: bytes, key: bytes) -> Path:
    pki.write_pem_files(directory, {"client.pem": certificate, "client.key": key})
    return directory


async def test_certificate_of_a_witness_host_is_refused_by_every_route(network: Network) -> None:
    key = pki.generate_key()
    request = pki.create_csr(key, "third").decode()
    certificate, _, _ = network.world.signer.witness_keys(request, "third", "10.77.9.9")
    await refused_everywhere(network, network.client(write(network.root / "third", certificate.encode(), key)))


@pytest.mark.slow
@pytest.mark.parametrize(
    "authority",
    [
        (key_names.NODE_CA_CERT_FILE, key_names.NODE_CA_KEY_FILE),
        (key_names.USER_CA_CERT_FILE, key_names.USER_CA_KEY_FILE),
    ],
)
async def test_certificate_signed_with_a_stolen_ca_key_is_refused_by_every_route(
    network: Network, authority: tuple[str, str]
) -> None:
    """An evicted machine keeps the keys of both CAs. The names in its certificates give no access."""
    stolen, key = network.authority(*authority), pki.generate_key()
    request = pki.create_csr(key, "node1")
    as_node = pki.issue_node_certificate(stolen, request, "node1", ["127.0.0.1"])
    await refused_everywhere(network, network.client(write(network.root / "node", as_node, key)))
    as_user = pki.issue_user_certificate(stolen, request, "administrator", 4_000_000_000)
    await refused_everywhere(network, network.client(write(network.root / "user", as_user, key)))


async def test_certificate_of_a_foreign_ca_closes_the_connection(network: Network) -> None:
    key = pki.generate_key()
    certificate = pki.issue_user_certificate(
        pki.create_ca("test user authority"), pki.create_csr(key, "eve"), "eve", 4_000_000_000
    )
    async with network.client(write(network.root / "eve", certificate, key)) as http:
        with pytest.raises(httpx2.TransportError):
            await http.get("/v1/me")


async def test_node_is_refused_by_every_route_as_soon_as_its_record_is_replaced(network: Network) -> None:
    world, directory = network.world, network.pki
    listed = world.view.nodes[1].record
    async with network.client(directory, key_names.NODE_CERT_FILE, key_names.NODE_KEY_FILE) as http:
        assert (await http.get("/v1/me")).json()["role"] == "administrator"
        await world.put((f"{keys.SPEC_NODE}1", replace(listed, public_key="another")))
    await refused_everywhere(network, network.client(directory, key_names.NODE_CERT_FILE, key_names.NODE_KEY_FILE))


async def test_revoked_user_is_refused_and_an_open_connection_ends(network: Network) -> None:
    await issue_client_certificate(network.world, network.root / "ann", "ann", "viewer")
    await issue_client_certificate(network.world, network.root / "bob", "bob", "administrator")
    async with network.client(network.root / "ann") as ann, network.client(network.root / "bob") as bob:
        me = (await ann.get("/v1/me")).json()
        assert (me["name"], me["role"], me["certificate_renews"]) == ("ann", "viewer", True)
        async with asyncio.timeout(TIMEOUT_S), ann.stream("GET", "/v1/events") as events:
            revoked = await bob.post("/v1/users/ANN/revoke", params={"reason": "has left"})
            assert revoked.status_code == 202
            with pytest.raises(httpx2.TransportError):
                async for _ in events.aiter_bytes():
                    pass
        assert (await bob.get("/v1/me")).status_code == 200
        assert [user["name"] for user in (await bob.get("/v1/users")).json()["users"]] == ["bob"]
    await refused_everywhere(network, network.client(network.root / "ann"))


async def test_person_has_only_so_many_certificates_that_one_change_can_revoke_them(network: Network) -> None:
    world = network.world
    await issue_client_certificate(world, network.root / "ann", "ann", "administrator")
    record = UserCertificate(name="Bob", role="viewer", issued_at="", expires_s=int(world.now_s) + 10)
    await world.put(*((f"{keys.USER}{number}", record) for number in range(MAX_CERTIFICATES_PER_USER)))
    body = {"name": "bob", "role": "viewer", "certificate_request": pki.create_csr(pki.generate_key(), "bob").decode()}
    async with network.client(network.root / "ann") as http:
        assert "too_many_certificates" in (await http.post("/v1/users", json=body)).text
        world.now_s += 10
        assert (await http.post("/v1/users", json=body)).is_success, "it replaces one that has expired"
        assert len(world.view.users) == MAX_CERTIFICATES_PER_USER + 1
        assert (await http.post("/v1/users/bob/revoke")).is_success
    assert len(world.view.users) == 1


async def test_certificate_is_renewed_only_for_its_own_key(network: Network) -> None:
    await issue_client_certificate(network.world, network.root / "ann", "ann", "viewer")
    key = (network.root / "ann" / "client.key").read_bytes()
    async with network.client(network.root / "ann") as ann:
        other = pki.create_csr(pki.generate_key(), "ann").decode()
        answer = await ann.post("/v1/me/certificate", json={"certificate_request": other})
        assert answer.json()["problems"][0]["code"] == "not_own_certificate"
        own = pki.create_csr(key, "somebody else").decode()
        answer = await ann.post("/v1/me/certificate", json={"certificate_request": own})
        issued = decode(answer.content, IssuedCertificate)
    async with network.client(write(network.root / "new", issued.certificate.encode(), key)) as ann:
        me = (await ann.get("/v1/me")).json()
    assert (me["name"], me["role"]) == ("ann", "viewer")
    assert me["certificate_expires_s"] > network.world.wall_time_s() + 300 * 86_400


async def test_repeated_renewal_of_a_certificate_writes_nothing_into_the_history(network: Network) -> None:
    """The history has a limit, and the oldest changes are deleted first."""
    await issue_client_certificate(network.world, network.root / "ann", "ann", "viewer")
    request = pki.create_csr((network.root / "ann" / "client.key").read_bytes(), "ann").decode()
    async with network.client(network.root / "ann") as ann:
        first = await ann.post("/v1/me/certificate", json={"certificate_request": request})
        revision = network.world.engine.engine.revision
        second = await ann.post("/v1/me/certificate", json={"certificate_request": request})
    assert first.json()["expires_at"] == second.json()["expires_at"]
    assert network.world.engine.engine.revision == revision


async def test_certificate_that_was_issued_for_some_days_is_not_renewed(network: Network) -> None:
    await issue_client_certificate(network.world, network.root / "ann", "ann", "viewer")
    ((at, known),) = network.world.view.users.items()
    await network.world.put((keys.USER + at, replace(known.record, days=7)))
    request = pki.create_csr((network.root / "ann" / "client.key").read_bytes(), "ann").decode()
    async with network.client(network.root / "ann") as ann:
        assert (await ann.get("/v1/me")).json()["certificate_renews"] is False
        answer = await ann.post("/v1/me/certificate", json={"certificate_request": request})
    assert answer.json()["problems"][0]["code"] == "certificate_not_renewable"


async def test_command_over_the_network_renews_a_certificate_that_expires_soon(
    network: Network, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory = network.root / "etc/quorate/profiles/alpha"
    await issue_client_certificate(network.world, directory, "ann", "viewer")
    files = {name: (directory / name).read_text() for name in ("client.pem", "client.key", "node-ca.pem")}
    url = f"https://{LATER}:{network.later_port}"
    certificate, key, authority = files.values()
    own = network.world.view.nodes[1].record.public_key
    files = {"certificate": certificate, "key": key, "authority": "that from before an eviction"}
    write_context(directory, ClientContext(cluster="a", endpoints=(url,), servers=(own,), **files))
    monkeypatch.setenv("QUORATE_ROOT", str(network.root))

    def fetch() -> WhoAmI:
        with open_cluster() as cluster:
            return cluster.call(api.WHO_AM_I())

    assert (await asyncio.to_thread(fetch)).name == "ann"
    renewed = load_contexts()["alpha"]
    before, after = (
        parse_certificate(ssl.PEM_cert_to_DER_cert(one)).expires_at for one in (certificate, renewed.certificate)
    )
    assert (after - before).days > 300
    assert renewed.certificate == (directory / "client.pem").read_text()
    assert (renewed.key, renewed.authority) == (key, authority)
    assert renewed.servers == tuple(sorted(known.record.public_key for known in network.world.view.nodes.values()))
    write_context(directory, replace(renewed, endpoints=(url,), servers=("0" * 64,)))
    with pytest.raises(NoConnection, match="does not know the key"):
        await asyncio.to_thread(fetch)


async def test_new_site_certificate_is_shown_immediately_also_with_another_kind_of_key(network: Network) -> None:
    shown = list[str]()
    endpoint = LATER, free_port()
    for key in (ec.generate_private_key(ec.SECP256R1()), rsa.generate_private_key(65537, 2048)):
        name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, f"site {len(shown)}")])
        began = dt.datetime.now(dt.UTC)
        builder = x509.CertificateBuilder(name, name, key.public_key(), 1, began, began + dt.timedelta(days=1))
        certificate = builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM)
        private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        pki.write_pem_files(network.root, {"cluster.pem": certificate, "cluster.key": private})
        files = network.root / "cluster.pem", network.root / "cluster.key"
        await network.server.listen_for_cluster([endpoint], *files)
        shown.append(await asyncio.to_thread(ssl.get_server_certificate, endpoint))
        assert shown[-1].split() == certificate.decode().split()


async def test_only_nodes_get_the_shared_keys_and_an_evicted_node_learns_of_its_eviction(network: Network) -> None:
    world, directory = network.world, network.pki
    listed = world.view.nodes[1].record
    async with network.client(directory, key_names.NODE_CERT_FILE, key_names.NODE_KEY_FILE) as http:
        held = decode((await http.get("/v1/keys")).content, KeysResponse).held
    assert held == world.signer.shared_keys()
    await issue_client_certificate(world, network.root / "bob", "bob", "administrator")
    async with network.client(network.root / "bob") as bob:
        assert (await bob.get("/v1/keys")).status_code == 403
    gone = EvictedNode(node=9, name="old", at="", at_s=0.0, reason="sold", public_key=listed.public_key)
    await world.put((f"{keys.SPEC_NODE}1", replace(listed, public_key="another")), (f"{keys.EVICTED_NODE}9", gone))
    async with network.client(directory, key_names.NODE_CERT_FILE, key_names.NODE_KEY_FILE) as http:
        answer = decode((await http.get("/v1/keys")).content, KeysResponse)
    assert answer == KeysResponse(evicted=gone)


async def test_viewer_with_too_many_connections_loses_the_oldest_one(network: Network) -> None:
    """Otherwise one viewer could use all connections, and administrators and other nodes would get none."""
    await issue_client_certificate(network.world, network.root / "ann", "ann", "viewer")
    context = ssl.create_default_context(cafile=network.pki / key_names.NODE_CA_CERT_FILE)
    context.load_cert_chain(network.root / "ann" / "client.pem", network.root / "ann" / "client.key")
    readers, writers = [], []
    for _ in range(MAX_CONNECTIONS_PER_USER + 1):
        reader, writer = await asyncio.open_connection("127.0.0.1", network.port, ssl=context)
        writer.write(b"GET /v1/me HTTP/1.1\r\nHost: node\r\n\r\n")
        assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
        readers.append(reader)
        writers.append(writer)
    async with asyncio.timeout(TIMEOUT_S):
        with contextlib.suppress(ConnectionError):
            await readers[0].read()
    assert not any(reader.at_eof() for reader in readers[1:])
    for writer in writers:
        writer.transport.abort()


async def test_witness_host_renews_its_certificate_with_its_registered_key(network: Network) -> None:
    world, own = network.world, pki.generate_key()
    request = pki.create_csr(own, "third").decode()
    body = {"certificate_request": request, "key_progress": {"number": 1, "step": "accept"}}
    await issue_client_certificate(world, network.root / "bob", "bob", "viewer")
    async with network.client(network.root / "bob") as http:
        assert (await http.post("/v1/witness-keys", json=body)).status_code == 403, "nobody has joined with this key"
        witness = EnrolledWitness(name="third", address="10.77.9.9", peer_port=7422, keys_number=1)
        spec = QuorumSpec(model="node_and_disk_majority", kind="witness", path=witness.endpoint, votes=1)
        await world.put((keys.WITNESS + pki.csr_key_hash(request.encode()), witness), (keys.SPEC_QUORUM, spec))
        answer = decode((await http.post("/v1/witness-keys", json=body)).content, WitnessCertificates)
    assert pki.certificate_matches_key(answer.certificate.encode(), own)
    assert answer.key_progress == KeyRotationProgress(number=1, step="done")
    assert world.view.key_statuses[QUORUM_RESOURCE_VOTER_ID].record == KeyRotationProgress(number=1, step="accept"), (
        "the coordinator waits for it"
    )


async def test_node_remembers_only_log_positions_that_its_witness_host_reports(network: Network) -> None:
    """Any machine could otherwise take the vote of the witness host away."""
    key = pki.generate_key()
    request = pki.create_csr(key, "third").decode()
    certificate, _, _ = network.world.signer.witness_keys(request, "third", "10.77.9.9")
    witness = EnrolledWitness(name="third", address="10.77.9.9", peer_port=7422, keys_number=1)
    spec = QuorumSpec(model="node_and_disk_majority", kind="witness", path=witness.endpoint, votes=1)
    enrolled = (keys.WITNESS + pki.csr_key_hash(request.encode()), witness)

    async def newest(directory: Path | None, last_entry: int, *, in_use: bool = True) -> int:
        report = {"member": "a1", "last_entry": last_entry, "in_use": in_use}
        async with network.client(directory) as http:
            return decode((await http.post("/v1/witness-log", json=report)).content, WitnessLogPosition).last_entry

    third = write(network.root / "third", certificate.encode(), key)
    await newest(third, 90)  # it has not joined yet
    await network.world.put(enrolled, (keys.SPEC_QUORUM, spec))
    await newest(None, 80)
    await newest(third, 70)
    await newest(third, 75, in_use=False)
    assert [await newest(None, 60), await newest(None, 71)] == [70, 71]


async def test_refused_requests_and_refused_joins_are_logged(
    network: Network, caplog: pytest.LogCaptureFixture
) -> None:
    await issue_client_certificate(network.world, network.root / "ann", "ann", "viewer")
    async with network.client(network.root / "ann") as ann:
        await ann.post("/v1/cluster/stop")
        await ann.post("/v1/join", json={"secret": "00"})
    beyond, join = [record.getMessage() for record in caplog.records if record.name == "quorate.api"]
    assert beyond.startswith("refused POST /v1/cluster/stop by ann from 127.0.0.1")
    assert join.startswith("refused POST /v1/join by ann")
