"""Real PostgreSQL replicas trust only each other: attacks, own certificates, and new keys."""

from __future__ import annotations

import asyncio
import contextlib
import shutil
import ssl
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path

import pytest
from in_soak import variant
from promises import check_nothing_lost
from real_nodes.postgresql_attacks import ASK_FOR_PASSWORD, WELCOME, false_primary, false_standby, wire
from real_nodes.postgresql_replicas import (
    KEY,
    PORT,
    TIMEOUT_S,
    Replicas,
    Writers,
    allow_alter_system,
    ask,
    at,
    change,
    lines_of,
    postgresql,
    three_replicas,
    use_keys,
    watch_until,
)

from quorate.adapters import pki
from quorate.resources.postgresql.config.configuration import ReplicationConfig, replication_parameter_values
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.config.tls import HBA_METHODS, AuthMethod, ReplicationLogin
from quorate.resources.postgresql.server.directories import RUN_DIRECTORY
from quorate.resources.postgresql.server.session import QueryFailed, Session
from quorate.sdk.replicated_type import Replica

pytestmark = [pytest.mark.root, pytest.mark.needs("postgresql")]

NEW_KEY = bytes(range(32, 64))
ROLE = "user=quorate_replication"
CHECK = "SELECT rolpassword FROM pg_authid WHERE rolname = 'quorate_replication'"
STREAMS = "SELECT application_name, issuer_dn FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) ORDER BY 1"


@pytest.fixture
async def replicas() -> AsyncIterator[Replicas]:
    async with three_replicas() as opened:
        yield opened


async def refusal(words: str) -> str:
    """Return why a login to the first node fails, or an empty text."""
    try:
        (await Session.open(f"host=127.0.0.1 port={PORT} dbname=postgres {words}")).close()
    except QueryFailed as problem:
        return str(problem)
    return ""


async def watch(replicas: Replicas, primary: int, standby: int, is_done: Callable[[], Awaitable[bool]]) -> None:
    """Ask both replicas what their resource hosts ask every second, at least once, until something has happened."""
    async with asyncio.timeout(TIMEOUT_S):
        while True:
            await replicas[primary].followers()
            await replicas[standby].position()
            assert await replicas[standby].fits()
            if await is_done():
                return


def give(file: Path, content: bytes, user: str = "postgres") -> Path:
    file.write_bytes(content)
    file.chmod(0o600)
    shutil.chown(file, user)
    return file


def signed(file: Path, authority: pki.CertificateAndKey, name: str, user: str = "root") -> Path:
    """Write a key, with a certificate for a client or for the server on 127.0.0.1."""
    key = pki.generate_key()
    if name == "server":
        return give(file, pki.issue_cluster_certificate(authority, key, ["127.0.0.1"]) + key, user)
    return give(file, pki.issue_user_certificate(authority, pki.create_csr(key, name), name, 2**32) + key, user)


async def check_false_primaries(replicas: Replicas, certificate: Path) -> None:
    """Let the second replica follow unauthenticated servers. It must send them neither a password nor a query."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate)
    for context, answer in ((None, ASK_FOR_PASSWORD), (tls, ASK_FOR_PASSWORD), (tls, WELCOME)):
        visits = asyncio.Queue[None]()
        async with false_primary(1, context, answer, visits) as got, asyncio.timeout(TIMEOUT_S):
            await replicas[2].position()
            await replicas[2].fits()
            while "cannot log in to the primary on n1" not in replicas[2].problem() and not got:
                await replicas[2].position()
                await replicas[2].fits()
            for _ in range(visits.qsize() + 2):  # the receiver of PostgreSQL has ended a try, and begun the next
                await visits.get()
        assert not got.removeprefix(b"X\0\0\0\4"), "that is only the end of a connection"


async def check_key_replacement(replicas: Replicas) -> None:
    """Replace the keys while clients write. A node that was evicted has a session, and keeps its old credentials."""
    old = replicas[2]._logins.credentials
    file = give(replicas.directory / "evicted", (old.certificate + old.key).encode(), "root")
    evicted = f"{ROLE} sslcert={file} sslkey={file} password={old.passwords[0]}"
    session = await Session.open(f"host=127.0.0.1 port={PORT} dbname=postgres {evicted}")
    await ask(1, "CREATE TABLE written (number bigint)")
    writers = Writers(1)
    writers.start(1)

    async def has_present_certificate() -> bool:
        return f"n2|/CN={replicas[2]._logins.credentials.issuers[0]}" in await ask(1, STREAMS)

    for keys in ((KEY, NEW_KEY), (NEW_KEY, KEY), (NEW_KEY,)):
        for node in (2, 1) if keys[0] == NEW_KEY else (1, 2):
            use_keys(replicas[node], *keys)
            await watch(replicas, 1, 2, has_present_certificate)
            await writers.more(2)
    assert lines_of(replicas[1]).count("no valid certificate") == 1, "the replica has connected again by itself"
    with pytest.raises(QueryFailed):
        await session.execute("SELECT pg_sleep(10)")
    assert await refusal(evicted)
    await writers.stop()
    await replicas.sealed_positions(2)
    await replicas[2].stand_by(at(1))
    await watch(replicas, 1, 2, has_present_certificate)
    check_nothing_lost(await writers.lost(1))


@pytest.mark.parametrize("proof", HBA_METHODS)
def test_longest_description_of_a_primary_fits_into_the_buffer_of_postgresql(proof: AuthMethod, tmp_path: Path) -> None:
    settings = postgresql(1, tmp_path).read_settings(Settings)
    primary, login = Replica("n1", ":".join(["ffff"] * 8)), ReplicationLogin(proof, "Quorate resource 0123456789abcdef")
    setting = ReplicationConfig(primary=primary, login=login)
    assert (
        0 < len(replication_parameter_values(setting, settings, f"{RUN_DIRECTORY}/{uuid.uuid4()}", "n" * 63)[-1]) < 1024
    )


async def test_unauthenticated_peers_get_no_data_and_no_password_from_replicas(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    change(first, access=["host all,replication all all trust"])
    await first.create()
    await replicas.promote(1, 1)
    await ask(1, "CREATE TABLE copied AS SELECT 'a secret row'")
    async with wire(3, to=1) as seen:
        await second.rebuild(Replica("n1", "127.0.0.3"))
        await ask(1, "CREATE TABLE streamed AS SELECT 'another secret row'")
        await watch_until(second, 2, "TABLE streamed", "another")
    assert len(seen) > 1 << 20
    assert b"secret row" not in seen
    await second.stand_by(at(1))

    assert await ask(1, CHECK) == "\n"
    assert await ask(1, "SHOW quorate.name_prefix") == "quorate:\n", "standbys of versions 1.0 and 1.1 ask for it"
    await ask(1, "ALTER ROLE quorate_replication PASSWORD 'known'")
    foreign = signed(replicas.directory / "foreign", pki.create_ca("other"), "quorate_replication")
    for way in ("", "sslmode=disable", "sslmode=disable replication=true", f"sslcert={foreign} sslkey={foreign}"):
        assert await refusal(f"{ROLE} password=known {way}")

    await first.acknowledge_by(("n2",), 1)
    await check_key_replacement(replicas)
    await first.offline()
    await check_false_primaries(replicas, signed(replicas.directory / "false", pki.create_ca("other"), "server"))


async def test_user_with_the_right_to_replicate_does_not_replace_a_replica(replicas: Replicas) -> None:
    first, second = replicas[1], replicas[2]
    await replicas.start(2)
    await ask(1, "CREATE USER backup REPLICATION")
    sessions = "SELECT application_name, sync_priority FROM pg_stat_replication WHERE usename = 'backup'"

    async def follows() -> bool:
        return "n2" in await first.followers()

    async with asyncio.timeout(TIMEOUT_S), false_standby(1, "backup", "n2"):
        assert await ask(1, sessions) == "n2|0\n", "a tool that is named after a node does not count"
        await watch(replicas, 1, 2, follows)
        assert (await ask(1, sessions), first.problem()) == ("n2|0\n", ""), "and it is not disturbed"
    async with asyncio.timeout(TIMEOUT_S), false_standby(1, "backup", "quorate:n2"):
        assert not await follows()
        assert "quorate:n2" not in await ask(1, sessions)
    assert not await follows(), "PostgreSQL remembers the false place, so its commits do not wait"
    assert "the user backup at 127.0.0.1 has posed as a replica" in first.problem()

    await first.acknowledge_by((), 0)  # the cluster records that the primary is alone
    await first.offline()
    await replicas.promote(1, 1)
    await watch(replicas, 1, 2, follows)
    await first.acknowledge_by(("n2",), 1)  # this sees a commit wait
    assert first.problem() == ""

    await second.offline()
    await second.close()
    assert not (RUN_DIRECTORY / second.context.resource_id).exists(), "only the owner hears of a deletion"


@variant
async def test_clients_that_never_log_in_do_not_delay_a_stop(replicas: Replicas) -> None:
    limits = ("max_connections=5", "max_wal_senders=2", "max_worker_processes=0", "autovacuum_max_workers=1")
    change(replicas[1], settings=["shared_buffers=16MB", *limits], stop_timeout_ms=15_000)
    await replicas[1].create()
    await replicas.promote(1, 1)
    with contextlib.ExitStack() as clients:
        for _ in range(30):  # PostgreSQL has room for 18
            clients.callback((await asyncio.open_connection("127.0.0.1", PORT))[1].close)
        assert "too many clients" in await refusal("user=postgres sslmode=disable")
        await replicas[1].offline()
    assert "did not stop in time" not in lines_of(replicas[1])
    assert await replicas[1].position() is not None, "it has ended cleanly"


async def test_clients_keep_the_certificates_of_the_administrator_and_replicas_stay_safe(replicas: Replicas) -> None:
    first, second, directory, site = replicas[1], replicas[2], replicas.directory, pki.create_ca("site")
    server, authority = (
        signed(directory / "server", site, "server", "postgres"),
        give(directory / "site", site.certificate),
    )
    files = {
        "cert": server,
        "key": server,
        "ca": authority,
        "crl": give(directory / "crl", pki.empty_revocation_list(site)),
    }
    settings = ["shared_buffers=16MB", "ssl=on", *(f"ssl_{name}_file={file}" for name, file in files.items())]
    for replica in (first, second):
        change(replica, settings=[*settings], access=["hostssl template1 all all cert", "host all all all trust"])
    allow_alter_system(replicas)
    await replicas.start(2)
    assert (await ask(1, CHECK)).startswith("SCRAM-SHA-256$1:"), "a replica logs in several times during a takeover"

    def client(signer: pki.CertificateAndKey, name: str) -> str:
        file = signed(directory / "client", signer, name)
        return f"user={name} sslmode=verify-full sslrootcert={authority} sslcert={file} sslkey={file}"

    assert await refusal(f"{client(site, 'postgres')} dbname=template1") == ""
    assert "password authentication failed" in await refusal(f"{client(site, 'quorate_replication')} password=guess")
    assert "certificate" in await refusal(f"{ROLE} sslmode=require password={second._logins.credentials.passwords[0]}")

    # A changed list of CAs counts without a restart. ALTER SYSTEM does not count, and the status says so.
    other = pki.create_ca("other")
    give(authority, site.certificate + other.certificate + pki.empty_revocation_list(other))

    async def is_accepted() -> bool:
        return not await refusal(f"{client(other, 'postgres')} dbname=template1")

    await ask(1, f"ALTER SYSTEM SET ssl_ca_file = '{server}'")
    await watch(replicas, 1, 2, is_accepted)
    assert "ALTER SYSTEM cannot set ssl_ca_file" in first.problem()

    await check_key_replacement(replicas)
    await first.offline()
    await check_false_primaries(replicas, server)  # even the key of the real server is not enough


async def test_functions_and_operators_of_users_never_run_with_the_rights_of_the_resource(replicas: Replicas) -> None:
    """Data that began with PostgreSQL 14 let every user create objects in the schema `public`."""
    first, second = replicas[1], replicas[2]
    await first.create()
    await replicas.promote(1, 1)
    traps = """CREATE ROLE eve; GRANT ALL ON SCHEMA public TO PUBLIC; SET ROLE eve;
CREATE FUNCTION trap() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RAISE 'eve runs as %', current_user; END $$;
CREATE FUNCTION unnest(text[]) RETURNS SETOF text LANGUAGE sql AS 'SELECT public.trap()::text';
CREATE FUNCTION pg_is_in_recovery() RETURNS bool LANGUAGE sql AS 'SELECT public.trap()';
CREATE FUNCTION differs(name, name) RETURNS bool LANGUAGE sql AS 'SELECT public.trap()';
CREATE OPERATOR = (LEFTARG = name, RIGHTARG = name, FUNCTION = differs);
RESET ROLE; ALTER DATABASE postgres SET search_path = public, pg_catalog"""
    assert "ERROR" not in await ask(1, traps)
    assert "eve runs as postgres" in await ask(1, "SELECT unnest(ARRAY['a'])")
    await first.offline()
    await replicas.promote(1, 1)
    await second.rebuild(at(1))
    await first.acknowledge_by(("n2",), 1)
    await first.followers()
    assert await first.is_alive()
    assert await second._rebuilder.query_state(at(1)) is not None
    assert first.problem() == ""
