"""A real S3 server on loopback, with TLS and signed requests: MinIO, as conda-forge builds it."""

from __future__ import annotations

import asyncio
import contextlib
import subprocess
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

import httpx2
from free_ports import free_port
from servers.etcd_pki import certificates, client_context
from servers.postgresql_programs import INSTALLER

SECRET: Final = "secret-of-the-test"


@contextlib.asynccontextmanager
async def minio(directory: Path) -> AsyncIterator[list[str]]:
    """Run a server with one bucket. Return the options of pgBackRest for it, without the path and the secret."""
    programs = await asyncio.to_thread(subprocess.check_output, [sys.executable, str(INSTALLER), "s3"], text=True)
    (directory / "data/backups").mkdir(parents=True)
    tls = certificates(directory)
    (directory / "public.crt").symlink_to(tls.certificate)
    (directory / "private.key").symlink_to(tls.key)
    port = free_port()
    variables = {"ROOT_USER": "quorate", "ROOT_PASSWORD": SECRET, "BROWSER": "off", "UPDATE": "off"}
    server = await asyncio.create_subprocess_exec(
        *(f"{programs.strip()}/minio", "server", "--quiet", f"--address=127.0.0.1:{port}", f"--certs-dir={directory}"),
        directory / "data",
        env={"HOME": str(directory), **{f"MINIO_{name}": value for name, value in variables.items()}},
    )
    try:
        async with asyncio.timeout(60), httpx2.AsyncClient(verify=client_context(tls), trust_env=False) as http:
            while True:
                with contextlib.suppress(httpx2.TransportError):
                    if (await http.get(f"https://127.0.0.1:{port}/minio/health/cluster")).is_success:
                        break
                await asyncio.sleep(0.2)
        own = ("bucket=backups", "endpoint=127.0.0.1", "region=us-east-1", "uri-style=path", "key=quorate")
        storage = (
            f"repo1-storage-port={port}",
            "repo1-storage-verify-tls=n",
        )  # 2.45 knows no certificate for an address
        yield ["repo1-type=s3", *storage, *(f"repo1-s3-{option}" for option in own)]
    finally:
        server.kill()
        await server.wait()
