"""Clients of real Redis servers use TLS with a certificate of their own CA, and replication continues."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from real_nodes.redis_replicas import PORT, ask, at, follows, order_of, promote, three_replicas

from quorate.cli.property_values import read_secret_properties
from quorate.model.problems import Refused
from quorate.model.resources.properties import check_property_value
from quorate.resources.redis.manifest import MANIFEST
from quorate.resources.redis.resource import Redis
from quorate.resources.redis.server_certificate import UnusableCertificate, check_certificate
from quorate.sdk.memory import MemoryContext


def issue(directory: Path, name: str, days: int = 90) -> tuple[str, str, str]:
    """Return a private key, its certificate, and the certificate of a new CA, which is also in the file NAME."""
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    for command in (
        f"req -x509 {key} -keyout ca.key -out {name} -subj /CN={name} -days 99",
        f"req {key} -keyout key -out request -subj /CN=cache",
        f"x509 -req -in request -CA {name} -CAkey ca.key -out leaf -days {days}",
    ):
        subprocess.run(["openssl", *command.split()], cwd=directory, check=True, capture_output=True)
    return (directory / "key").read_text(), (directory / "leaf").read_text(), (directory / name).read_text()


async def give(pem: str, *replicas: Redis) -> None:
    for replica in replicas:
        assert isinstance(replica.context, MemoryContext)
        replica.context.secrets = {**replica.context.secrets, "tls_certificate": [*pem.splitlines()]}
        await order_of(replica)


@pytest.mark.needs("redis")
@pytest.mark.root
@pytest.mark.slow
async def test_certificate_is_set_and_renewed_while_redis_runs(tmp_path: Path) -> None:
    async def read(node: int, ca: str) -> str:
        return await ask(node, "--tls", "--cacert", str(tmp_path / ca), "GET", "key", port=PORT + 10_000)

    first, second = issue(tmp_path, "first"), issue(tmp_path, "second", days=5)
    async with three_replicas() as (one, two, three):
        await one.create()
        await promote(one, 1)
        await two.rebuild(at(1))
        await ask(1, "SET", "key", "value")
        await follows(one, "n2")
        assert await read(1, "first") != "value"

        await give("".join(first), one, two)
        assert (await read(1, "first"), await read(2, "first"), one.problem()) == ("value", "value", "")
        assert "refused" in await ask(1, "GET", "key")
        assert await one.is_alive()
        one.context.properties = {**one.context.properties, "allow_plaintext": True}

        await give("".join((first[0], *second[1:])), one, two)
        assert "does not match the first certificate), so clients cannot use TLS" in one.problem()
        await ask(1, "SET", "other", "value")
        await follows(one, "n2")

        await give("".join(second), one, two)
        assert ("expires in less than 5 days" in one.problem(), await read(1, "second")) == (True, "value")
        assert isinstance(three.context, MemoryContext)
        three.context.secrets = {**three.context.secrets, "tls_certificate": [*"".join(second).splitlines()]}
        await three.rebuild(at(1))  # a new server, and a new link to the primary
        assert await read(3, "second") == "value"
        assert "refused" in await ask(3, "GET", "key")

        await give("", two)
        assert (await read(2, "second") == "value", await ask(2, "GET", "key")) == (False, "value")


@pytest.mark.needs("redis")
@pytest.mark.root
@pytest.mark.slow
def test_certificates_that_replicas_would_reject_are_named(tmp_path: Path) -> None:
    key, leaf, root = issue(tmp_path, "ca")
    for pem, why in ((key + leaf, "must end with the root"), ("".join(issue(tmp_path, "old", 0)), "has expired")):
        with pytest.raises(UnusableCertificate, match=why):
            check_certificate(pem)
    (tmp_path / "file").write_text(key + leaf)
    with pytest.raises(Refused, match="must end with the root"):
        read_secret_properties([f"tls_certificate={tmp_path}/file"], MANIFEST.find)
    definition = MANIFEST.find("tls_certificate")
    assert definition is not None
    refused = [
        bool(check_property_value(definition, [*pem.splitlines()], "")) for pem in (leaf + root, key, key + leaf)
    ]
    assert refused == [True, True, False]
