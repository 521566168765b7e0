"""Debian's Prometheus, and the job that docs/howto/metrics.md gives it."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
import textwrap
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path

import httpx2


def job_of_the_page() -> str:
    """Return the YAML of the manual for prometheus.yml."""
    page = (Path(__file__).parents[3] / "docs/howto/metrics.md").read_text()
    return textwrap.dedent(page.partition("prometheus.yml`:\n\n")[2].partition("\n\n")[0]) + "\n"


@asynccontextmanager
async def prometheus(directory: Path, settings: Mapping[str, object]) -> AsyncIterator[httpx2.AsyncClient]:
    """Run Prometheus with these settings and short intervals. Return a client for its API."""
    intervals = {"scrape_interval": "1s", "evaluation_interval": "1s"}
    settings = {"global": intervals, **settings}
    (directory / "prometheus.json").write_text(json.dumps(settings))  # JSON is valid YAML
    process = await asyncio.create_subprocess_exec(
        "prometheus",
        f"--config.file={directory}/prometheus.json",
        f"--storage.tsdb.path={directory}/data",
        "--web.listen-address=127.0.0.1:0",
        stderr=subprocess.PIPE,
    )
    assert process.stderr is not None
    try:
        address = None
        while address is None:
            line = (await process.stderr.readline()).decode()
            assert line, "Prometheus has ended"
            address = re.search(r'"Listening on" address=(\S+)', line)
        reading = asyncio.create_task(process.stderr.read())  # a full pipe would stop Prometheus
        async with httpx2.AsyncClient(base_url=f"http://{address[1]}/api/v1", trust_env=False) as http:
            while (await http.get("/rules")).status_code != 200:  # noqa: ASYNC110 - it listens before it is ready
                await asyncio.sleep(0.1)
            yield http
    finally:
        process.terminate()
        await process.wait()
    await reading
