"""All parts of the daemon together, without a sentinel and without a store."""

from __future__ import annotations

import asyncio
import os
from pathlib import Path

import pytest

from quorate.adapters import pki
from quorate.control.queries.status import cluster_status
from quorate.files.log_rotation import MAX_LOG_BYTES
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.problems import warning
from quorate.model.records import StorePosition, WatchBatch, WatchEvent
from quorate.node.config.paths import FilePaths
from quorate.node.daemon.main import Daemon
from quorate.node.keys.certificate_renewal import CA_EXPIRY_WARNING_DAYS
from quorate.node.log import log
from quorate.node.setup.create import SetupOptions, create_cluster
from quorate.wire.sentinel_channel import STORAGE_PROCESS_NAME

TIMEOUT_S = 60.0


def create_service(root: Path) -> Daemon:
    """Return the daemon of the first node of a new cluster."""
    networks = {"a": "10.77.1.1/24"}
    ports = {"client": 1, "peer": 2}  # at the usual ports, the etcd of another test could respond
    options = SetupOptions(name="alpha", node_name="node1", networks=networks, ports=ports, check_addresses=False)
    create_cluster(FilePaths(root), options)
    return Daemon(FilePaths(root))


@pytest.mark.etcd
async def test_daemon_empties_every_log_of_the_node_that_is_too_long(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quorate.node.log_size.CHECK_INTERVAL_S", 0.01)
    service = create_service(tmp_path)
    logs = [
        service.context.file_paths.log / f"{name}.log"
        for name in ("service", "etcd", "host-shared", STORAGE_PROCESS_NAME)
    ]
    logs[0].parent.mkdir(parents=True)
    for path in logs:
        path.touch()
        os.truncate(path, MAX_LOG_BYTES + 1)
    async with asyncio.timeout(TIMEOUT_S), asyncio.TaskGroup() as tasks:
        service._run_loop.start(tasks, service._hosts, service._background.checkpoints)
        service._background.start()
        while any(path.stat().st_size > MAX_LOG_BYTES for path in logs):  # noqa: ASYNC110 - files report no changes
            await asyncio.sleep(0.01)
        service._run_loop.cancel()
    await service.context.etcd_client.aclose()


@pytest.mark.etcd
async def test_status_shows_problems_with_the_certificates_of_cas_and_witness_host(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pki, "CA_VALIDITY_DAYS", CA_EXPIRY_WARNING_DAYS)
    service = create_service(tmp_path)
    await service._background.certificate.check()
    service._quorum.witness.problem = warning("witness_certificate_expires", where="quorum", at="2047-01-01")
    formed = WatchEvent(keys.SPEC_CLUSTER, encode(service.context.saved_cluster.cluster), 2)
    service.context.view.apply(StorePosition(1, 2), [formed])
    shown = {problem.code for problem in cluster_status(service._api._api).problems}
    assert {"ca_certificates_expire", "witness_certificate_expires"} <= shown
    await service.context.etcd_client.aclose()


@pytest.mark.etcd
async def test_running_daemon_uses_a_changed_log_level_of_the_cluster(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    service, written = create_service(tmp_path), list[bool]()
    context, (react, _) = service.context, service._watcher._listeners
    nodes = [WatchEvent(f"{keys.SPEC_NODE}{node.node}", encode(node), 1) for node in context.saved_cluster.nodes]
    async with asyncio.timeout(TIMEOUT_S), asyncio.TaskGroup() as tasks:
        service._run_loop.start(tasks, service._hosts, service._background.checkpoints)
        for revision, level in enumerate((4, context.saved_cluster.cluster.log_level), 2):
            change = WatchEvent(
                keys.SPEC_CLUSTER, encode(replace(context.saved_cluster.cluster, log_level=level)), revision
            )
            batch = WatchBatch(StorePosition(1, revision), (*nodes, change))
            context.view.apply(batch.position, batch.changes)
            react(batch)
            log.debug("a detail")
            written.append("a detail" in capsys.readouterr().err)
        service._run_loop.cancel()
    await context.etcd_client.aclose()
    assert written == [True, False]
