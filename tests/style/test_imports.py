"""Import rules that import-linter cannot check: for modules that may not exist, and for new processes.

pyproject.toml has the contracts between our own packages; docs/internals/dependencies.md has their exceptions.
"""

from __future__ import annotations

import ast
import subprocess
import sys
from fnmatch import fnmatchcase
from itertools import chain
from pathlib import Path

import grimp
import pytest
from hatchling.builders.wheel import WheelBuilder

import quorate

HOMES = {
    "cryptography": [
        "adapters.passwords",
        "adapters.pki",
        "adapters.encryption",
        "certificates",
        "resources.replicated_disk.encryption",
    ],
    "google": ["adapters.etcd.protobuf"],
    "h11": ["adapters.http_connection", "resource_host.facilities.program_http"],
    "h2": ["adapters.etcd.http2"],
    "httpx2": ["runtime.http_clients"],
    "jinja2": ["web.templating"],
    "markupsafe": ["web.drawing"],
    "msgspec": [
        "model.base",
        "model.formats",
        "wire.*",
        "adapters.etcd.*",
        "sdk.*",
        "resources.*",
        "api.*",
        "client.async_transport",
        "client.bootstrap_request",
        "client.transports",
        "node.config.settings",
    ],
    "obstore": ["adapters.quorum_storage.object_bucket", "adapters.quorum_storage.object_client"],
    "psycopg": ["resources.postgresql.server.session"],
    "prometheus_client": ["api.metrics", "control.queries.cluster_metrics", "control.queries.node_metrics"],
    "rich": ["output.render"],
    "textual": ["cli.top.*"],
    "starlette": [
        "api.*",
        "runtime.routes",
        "web.app",
        "web.change_pages",
        "web.database_pages",
        "web.upkeep_pages",
        "web.dialogs",
        "web.health_pages",
        "web.security",
        "web.renderer",
        "web.setup_pages",
        "web.sign_in_pages",
        "web.wizards",
    ],
    "tomlkit": ["node.config.settings", "cli.*"],
    "uvicorn": ["adapters.http_connection", "api.*", "node.daemon.main", "web.server"],
    "yaml": ["wire.configuration_file"],
}
"""Each large library and the modules that may import it. `x.*` means all modules below x."""

SENTINEL = [
    "node.sentinel.sentinel",
    "node.sentinel.loop",
    "core.authority.lease",
    "core.authority.messages",
    "core.authority.timings",
    "core.network.liveness",
    "wire.heartbeat",
    "wire.sentinel_channel",
    "wire.handles",
    "wire.lease_page",
    "runtime.clock",
    "adapters.kernel.packet_filter",
]
"""The modules of the sentinel (design section 2). Their own imports also belong to it."""

HEAVY = ["asyncio", *sorted(HOMES.keys() - {"msgspec"})]


@pytest.fixture(scope="module")
def graph() -> grimp.ImportGraph:
    return grimp.build_graph(
        "quorate", include_external_packages=True, exclude_type_checking_imports=True, cache_dir=None
    )


def own_modules(graph: grimp.ImportGraph) -> list[str]:
    return sorted(module for module in graph.modules if module.partition(".")[0] == "quorate")


def test_every_module_that_an_import_rule_names_exists(graph: grimp.ImportGraph) -> None:
    """A rule with the old name of a moved module would check nothing."""
    listed = {*SENTINEL, *chain.from_iterable(HOMES.values())}
    assert not {one for one in listed if not any(fnmatchcase(m, f"quorate.{one}") for m in own_modules(graph))}


def sentinel_modules(graph: grimp.ImportGraph) -> list[str]:
    return [m for m in own_modules(graph) if any(fnmatchcase(m, f"quorate.{pattern}") for pattern in SENTINEL)]


@pytest.mark.parametrize("library", HOMES)
def test_large_library_is_imported_only_by_the_modules_that_may_use_it(graph: grimp.ImportGraph, library: str) -> None:
    importers = graph.find_modules_that_directly_import(library) if library in graph.modules else set()
    strays = {m for m in importers if not any(fnmatchcase(m, f"quorate.{home}") for home in HOMES[library])}
    assert not strays, f"{library} is imported by {sorted(strays)}; its home is {HOMES[library]}, go through that"


@pytest.mark.parametrize("library", HEAVY)
def test_sentinel_imports_no_large_library_directly_or_indirectly(graph: grimp.ImportGraph, library: str) -> None:
    """This includes imports inside functions, which are not executed when the modules are loaded."""
    chains = [
        " -> ".join(way)
        for module in sentinel_modules(graph)
        if library in graph.modules
        for way in [graph.find_shortest_chain(module, library)]
        if way is not None
    ]
    assert not chains, "the sentinel stays small: " + "; ".join(chains)


def test_loading_the_sentinel_loads_no_large_library(graph: grimp.ImportGraph) -> None:
    """This includes imports of the standard library, which the import graph does not show."""
    program = f"import {', '.join(sentinel_modules(graph))}; import sys; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True).stdout.split()
    assert not set(loaded) & set(HEAVY)


def test_sentinel_loads_no_module_for_its_first_messages() -> None:
    """It must not wait for a disk, and an upgrade may have removed the files."""
    program = """
import sys, quorate.node.sentinel.sentinel
from quorate.wire import handles, sentinel_channel as channel
before = set(sys.modules)
for message in (channel.SentinelDesiredState(1), channel.SetPeerAddresses({1: {}}, {}), channel.RunProcess("a", ())):
    channel.decode(channel.encode(message))
handles.decode(handles.encode(handles.Release(1, "h", "r", handles.ProcessHandle(1, 2))))
print(*set(sys.modules) - before)
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True).split() == []


def test_loading_the_daemon_loads_no_library_that_it_needs_later_or_never() -> None:
    """A new daemon must renew its lease first. It loads these libraries afterwards, in a thread."""
    program = "import quorate.node.daemon.main, sys; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True).stdout.split()
    assert not {"cryptography", "httpx2"}.intersection(loaded)


def test_python_modules_are_started_only_by_the_module_programs() -> None:
    """`python_module_argv` leaves the working directory out of the search path.

    With Python's `-m` alone, root would run the files of others in that directory.
    """
    source = Path(quorate.__file__).parent
    starts = [str(path.relative_to(source)) for path in source.rglob("*.py") if '"-m"' in path.read_text()]
    assert starts == ["runtime/command_lines.py"]


def test_wheel_has_the_scripts_and_nothing_from_outside_the_package() -> None:
    """The environment of developers also has tests/helpers on its path, so no other test would notice such a file."""
    root = Path(__file__).parents[2]
    files = [Path(file.path) for file in WheelBuilder(str(root)).recurse_included_files()]
    assert {root / "src/quorate/start.py", root / "src/quorate/py.typed", *root.glob("src/**/*.sh")} <= set(files)
    assert [file for file in files if not file.is_relative_to(root / "src/quorate")] == []


SLOW_TO_IMPORT = {*HOMES, "asyncio", "hashlib", "hmac", "importlib", "logging", "ssl", "subprocess"} - {"msgspec"}


def test_command_line_imports_inside_a_function_only_what_is_slow_to_import(graph: grimp.ImportGraph) -> None:
    source, needless = Path(quorate.__file__).parent, list[str]()
    for path in sorted((source / "cli").rglob("*.py")):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.ImportFrom) and node.col_offset and node.module in graph.modules:
                named = {node.module, *(f"{node.module}.{one.name}" for one in node.names)} & graph.modules
                if SLOW_TO_IMPORT.isdisjoint(named.union(*map(graph.find_upstream_modules, named))):
                    needless.append(f"{path.relative_to(source)}: {node.module}")
    assert needless == [], "import it at the top"
