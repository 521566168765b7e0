"""A stock generator makes a client from the published OpenAPI document, and the manual's program works with it.

The nodes are in memory, behind a real listener with mutual TLS.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
from in_memory.two_nodes import two_nodes
from pages.openapi_file import FILE, ROOT

from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.node.config.paths import FilePaths

PAGE: Final = (ROOT / "docs/howto/generate-a-client.md").read_text()
NODE_ADDRESS: Final = "127.0.1.1"
"""An address in the certificate of node 1, because the program verifies the host name."""
READ_MORE: Final = """
import datetime, importlib, pkgutil
import quorate_client
from quorate_client.api.cluster import cluster_status
from quorate_client.api.history import list_history

for module in pkgutil.walk_packages(quorate_client.__path__, "quorate_client."):
    importlib.import_module(module.name)
with Client(url, verify_ssl=tls) as client:
    assert cluster_status.sync(client=client).nodes[0].quarantined_until == ""
    assert isinstance(list_history.sync(client=client).changes[0].record.at, datetime.datetime)
"""


def run(directory: Path, *argv: str) -> str:
    programs = Path(sys.executable).parent
    environment = os.environ | {"PATH": f"{programs}:{os.environ['PATH']}"}
    done = subprocess.run(argv, cwd=directory, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.soak
def test_generated_client_adds_a_service_and_moves_it(tmp_path: Path) -> None:
    project = tmp_path / "project"
    project.mkdir()
    (project / FILE.name).write_text(FILE.read_text())
    (command,) = re.findall(r"^    (openapi-python-client .*)$", PAGE, re.MULTILINE)
    run(project, *shlex.split(command), "--fail-on-warning")  # it warns of each route or schema that it leaves out
    (program,) = re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL)
    (project / "shop.py").write_text(program + READ_MORE)

    with two_nodes(tmp_path) as cluster:
        world, server = cluster.worlds[0], ApiServer()
        tls = TlsPaths.in_directory(FilePaths(tmp_path).pki)
        assert not cluster.do(server.start(world, None, [(NODE_ADDRESS, 0)], tls))
        try:
            url, certificates = f"https://{NODE_ADDRESS}:{server.ports[0]}", tmp_path / "etc/quorate/profiles/alpha"
            printed = run(project, sys.executable, "shop.py", url, str(certificates))
        finally:
            cluster.do(server.stop())
        assert printed == "shop is online on node2\n"
        assert printed in PAGE
        assignment = world.view.assignments[world.group_id("shop")].record
        assert (assignment.owner, assignment.cause) == (2, "moved")
