"""Settings of all tests: their order and timeouts. Each worker has its own loopback addresses for labs."""

from __future__ import annotations

import gc
import os
import random
import subprocess
import zlib
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import override

import pytest
from hypothesis import settings
from in_soak import SEED
from runner.outcomes import WITH_REAL_NODES
from xdist.scheduler import LoadFileScheduling

from quorate.adapters.process import syscalls
from quorate.lab.privileges import can_use_namespaces

settings.register_profile(
    "quorate",
    deadline=None,
    derandomize=not SEED,
    max_examples=int(os.environ.get("QUORATE_TEST_EXAMPLES", "15")),
)
settings.load_profile("quorate")
"""A property has no deadline, because the machine may be busy; `bench/` measures time. `./test` always uses the same
examples. The soak uses new ones, and many more."""

os.environ.pop("SUDO_USER", None)  # it would become the author of changes

gc.set_threshold(50_000)  # `leaks` collects after each test anyway

pytest_plugins = [
    "common_fixtures",
    "generous_limits",
    "hidden_faults",
    "interrupts",
    "leaks",
    "loop_clock",
    "needs",
    "real_nodes.logs_of_failed_tests",
    "real_nodes.shared_clusters",
    "user_directories",
]

_WORKER = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
_RUN = int(os.environ.get("QUORATE_TEST_RUN", "0"))
"""`./test` runs tests with and without real nodes at the same time."""
_CHECKOUT = 100 + zlib.crc32(str(Path(__file__).parent).encode()) % 100
"""Tests of two checkouts can run at the same time."""
# Always set it: a worker inherits the value of the process that started it.
os.environ["QUORATE_LAB_BLOCK"] = f"127.{_CHECKOUT}.{100 * _RUN + _WORKER}"

_ORDER_SEED = os.environ.setdefault("QUORATE_TEST_ORDER", str(random.randrange(10**6)))
"""Decides the order of the tests without real nodes. Workers inherit it, because all must have the same order."""

_HOME = TemporaryDirectory(prefix="quorate-home-")
"""A home directory for tests: `cluster create` writes a context there, and must not replace the developer's."""
os.environ["HOME"] = _HOME.name
# If this is set, every new client reads all CAs in this file. No test needs them.
os.environ["QUORATE_VIRTUAL"] = "0"  # no result may depend on whether this machine is virtual
os.environ.pop("SSL_CERT_FILE", None)


TOGETHER = (
    (
        "test_quarantine",
        "test_restoring_a_cluster",
        "test_failed_stop",
        "test_node_weight",
        "test_client_example",
        "test_watchdog",
        "test_eviction",
    ),
    (
        "test_real_cluster",
        "test_silent_networks",
        "test_agents_without_lease",
        "test_replicated_database",
        "test_drills_on_nodes",
        "test_checks_on_nodes",
        "test_clones_on_nodes",
        "test_upgrades_in_place",
        "test_programs_in_the_cluster",
        "test_overload",
        "test_found_networks",
        "test_cluster_address",
        "test_data_disks",
        "test_store_under_fire",
        "test_faulty_networks",
        "test_forced_quorum",
        "test_status_of_real_nodes",
    ),
    ("test_real_services",),
    ("test_two_nodes",),
    ("test_two_and_light_witness",),
    ("test_fenced_pair",),
    (
        "test_loopback_cluster",
        "test_health_checks",
        "test_slow_deletion",
        "test_pausing_and_returning",
        "test_witness",
        "test_light_witness_in_a_bucket",
        "test_end_of_a_cluster",
    ),
    ("test_third_beside_light_witness",),
    ("test_bad_disks",),
)
"""Test files with real nodes. The files of one line share a cluster (`tests/helpers/real_nodes/shared_clusters.py`),
and run on one worker in this order. Lines with minutes of waiting come first, so that other tests run at the same
time."""
ORDER = [file for files in TOGETHER for file in files]


class KeepTogether(LoadFileScheduling):
    """Gives all files that share a cluster to one worker."""

    @override
    def _split_scope(self, nodeid: str) -> str:
        file = super()._split_scope(nodeid)
        return next((" ".join(files) for files in TOGETHER if Path(file).stem in files), file)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> KeepTogether | None:
    """Give whole files to workers if `--dist loadfile` is set."""
    return KeepTogether(config, log) if config.getoption("dist") == "loadfile" else None


def pytest_configure(config: pytest.Config) -> None:
    """Give each worker its own mounts. A new lab machine of another worker would copy them, and keep a disk in use."""
    if hasattr(config, "workerinput") and can_use_namespaces():
        syscalls.unshare(syscalls.CLONE_NEWNS)
        subprocess.run(("mount", "--make-rslave", "/"), check=True)


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option that rewrites transcripts instead of comparing them (`tests/decisions`)."""
    parser.addoption("--rewrite-decisions", action="store_true", help="write what is decided now into the transcripts")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, exitstatus: int) -> None:
    """Say how to get the same order again."""
    if exitstatus == pytest.ExitCode.TESTS_FAILED:
        terminalreporter.write_line(f"For the same order of tests, set QUORATE_TEST_ORDER={_ORDER_SEED}")


def pytest_collection_finish() -> None:
    """Tell the garbage collector to leave out what the collection has made, because it stays until the end."""
    gc.freeze()


def _rank(item: pytest.Item) -> tuple[int, float, float]:
    """Tests on real nodes come first, in their order. The other files, and the tests of each, come in random order."""
    if item.path.stem in ORDER:
        return ORDER.index(item.path.stem), 0, 0
    if item.nodeid.startswith(WITH_REAL_NODES):
        return len(ORDER), 0, 0
    of_file, of_test = (random.Random(f"{_ORDER_SEED} {name}").random() for name in (item.path.name, item.nodeid))
    return len(ORDER) + 1, of_file, of_test


SOAK_TIMEOUT_S = 3600
"""The minimum timeout of a soak test. On a slow, busy machine, a test can take three times as long as usual."""


def _extend_timeout(item: pytest.Item) -> None:
    own = item.get_closest_marker("timeout")
    if own is None or 0 < own.args[0] < SOAK_TIMEOUT_S:  # 0 means no timeout
        item.add_marker(pytest.mark.timeout(SOAK_TIMEOUT_S), append=False)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Order the tests, and set the soak's timeout."""
    items.sort(key=_rank)
    for item in items:
        if item.get_closest_marker("soak"):
            _extend_timeout(item)
