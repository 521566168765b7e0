"""A member with damaged or badly copied files gets its data from the others, or the status names the way out."""

from __future__ import annotations

import asyncio
import datetime as dt
import os
import shutil
from pathlib import Path

import pytest
import time_machine
from promises import check_nothing_lost
from real_nodes.forcing import TIMEOUT_S, force_as_told, start, until_status_says, until_voting
from real_nodes.made_labs import group_names, on_loopback, quorate_output, shown
from real_nodes.own_member import file_paths, member_of
from real_nodes.under_watch import Cluster, until

from quorate.adapters.etcd.data_file import data_file_path, read_applied_index
from quorate.adapters.etcd.member_config import SNAPSHOT_COUNT
from quorate.adapters.etcd.wal import read_wal_end
from quorate.adapters.pki import NODE_CERT_VALIDITY_DAYS
from quorate.lab.cluster import Lab
from quorate.lab.scenario import Scenario
from quorate.model.base import encode
from quorate.model.records import Put
from quorate.node.etcd.member import archived_etcd_data_dirs
from quorate.node.etcd.rollback_guard import MemberBlockReason, load_log_positions, member_block_marker_path
from quorate.node.keys.local_certificate import renew_certificate

pytestmark = [pytest.mark.etcd, pytest.mark.soak]


def data_of(lab: Lab, node: int) -> Path:
    return file_paths(lab, node).store / f"node-{node}"


def check_all_have(lab: Lab, group: str, *nodes: int) -> None:
    until_voting(lab, *nodes)
    for node in nodes:
        check_nothing_lost({group} - group_names(shown(lab, "group", "list", on=node)))


def last_entry(data: Path) -> int:
    end = read_wal_end(data)
    assert end is not None
    return end.last_entry


def test_damaged_member_of_two_voters_is_rebuilt_and_no_lease_ends() -> None:
    with on_loopback("d-damaged", 2) as lab:
        cluster = Cluster(Scenario(lab, lambda _: None))
        cluster.scenario.bring_up()
        quorate_output(lab, 2, "group", "create", "kept")
        before = {node: cluster.lease(node) for node in ("node1", "node2")}
        lab.freeze(2, "etcd")
        os.truncate(data_file_path(data_of(lab, 2)), 8192)
        lab.kill(2, ["etcd"])
        until("the damaged data are set aside", lambda: bool(archived_etcd_data_dirs(data_of(lab, 2))), TIMEOUT_S)
        until("changes work", lambda: bool(shown(lab, "group", "set", "kept", "description=x")), TIMEOUT_S)
        check_all_have(lab, "kept", 1, 2)
        quorate_output(lab, 1, "node", "rebuild-member", "node1", "--force", "--wait")
        check_all_have(lab, "kept", 1, 2)
        for node, lease in before.items():
            now = cluster.lease(node)
            assert (now.incarnation_hash, now.suspended_s) == (lease.incarnation_hash, lease.suspended_s)
        lab.power_off(1)
        with next(data_of(lab, 1).glob("member/wal/*.wal")).open("r+b") as log:
            log.seek(2000)
            log.write(b"damage" * 100)
        start(lab, 1)
        check_all_have(lab, "kept", 1, 2)


def test_resync_that_is_interrupted_by_a_power_loss_of_both_nodes_begins_again() -> None:
    """A resync takes only a second, so the test creates its remains. The log begins with node 1 as the only voter."""
    with on_loopback("d-resync", 2) as lab:
        Scenario(lab, lambda _: None).bring_up()
        quorate_output(lab, 2, "group", "create", "kept")
        data = data_of(lab, 1)
        lab.power_off(2)
        lab.power_off(1)
        os.truncate(data_file_path(data), 8192)
        data.rename(data.with_suffix(".resync"))
        start(lab, 1, 2)
        check_all_have(lab, "kept", 1, 2)


async def outrun_the_log(lab: Lab) -> None:
    """Write more entries than etcd keeps for a member that is behind: 5,000 before its newest snapshot."""
    async with member_of(lab, 1) as store:
        for _ in range(5_000 + 2 * SNAPSHOT_COUNT):
            await store.commit([], [Put("app/filler", b"x")], timeout_s=TIMEOUT_S)


def test_node_returns_after_a_year_with_an_expired_certificate_old_keys_and_an_old_log() -> None:
    with on_loopback("d-expired", 3) as lab:
        Scenario(lab, lambda _: None).bring_up()
        lab.power_off(3)
        quorate_output(lab, 1, "group", "create", "kept")
        for _ in range(2):
            quorate_output(lab, 1, "cluster", "replace-keys", "--wait")
        asyncio.run(outrun_the_log(lab))
        with time_machine.travel(dt.datetime.now(dt.UTC) - dt.timedelta(days=NODE_CERT_VALIDITY_DAYS + 100)):
            assert renew_certificate(file_paths(lab, 3), always=True)
        start(lab, 3)
        check_all_have(lab, "kept", 1, 2, 3)
        lab.power_off(1)
        change = ("group", "set", "kept", "description=x")
        until("node2 and node3 are a majority", lambda: bool(shown(lab, *change, on=3)), TIMEOUT_S)


@pytest.mark.parametrize("nodes", [(1,), (1, 2)], ids=["only-voter", "pair"])
def test_member_whose_files_were_copied_while_it_ran_skips_no_change(nodes: tuple[int, ...], tmp_path: Path) -> None:
    with on_loopback("d-copied", len(nodes)) as lab:
        Scenario(lab, lambda _: None).bring_up()
        data = data_of(lab, 1)
        shutil.copytree(data / "member/wal", tmp_path / "wal")
        quorate_output(lab, 1, "group", "create", "kept")
        written = last_entry(data)
        quorate_output(lab, 1, "group", "create", "later")
        until("the data file has the change", lambda: read_applied_index(data) >= written, TIMEOUT_S)
        for node in nodes:
            lab.power_off(node)
            file_paths(lab, node).seen_logs.unlink(missing_ok=True)  # no node has noted the newest entries
        shutil.copytree(tmp_path / "wal", data / "member/wal", dirs_exist_ok=True)
        start(lab, 1)
        until_status_says(lab, 1, "its data file is newer than its WAL")
        if len(nodes) == 1:
            force_as_told(lab, asked=1, on=1)
        start(lab, *nodes[1:])
        check_all_have(lab, "kept", *nodes)


def test_quorum_is_forced_if_both_the_older_and_the_newer_member_are_kept_down(tmp_path: Path) -> None:
    """The older member elected a leader just before it stopped. The test sets the result of that race."""
    with on_loopback("d-blocked", 3) as lab:
        Scenario(lab, lambda _: None).bring_up()
        lab.power_off(3)
        lab.power_off(1)
        copy = shutil.copytree(data_of(lab, 1), tmp_path / "copy")
        start(lab, 1)
        until_voting(lab, 1, 2)
        quorate_output(lab, 2, "group", "create", "kept")
        seen = file_paths(lab, 2).seen_logs
        until(
            "node2 has seen more",
            lambda: 1 in load_log_positions(seen) and load_log_positions(seen)[1].last_entry > last_entry(copy),
            TIMEOUT_S,
        )
        lab.power_off(1)
        lab.power_off(2)
        shutil.rmtree(data_of(lab, 1))
        shutil.move(copy, data_of(lab, 1))
        member_block_marker_path(data_of(lab, 2)).write_bytes(encode(MemberBlockReason(ahead_of=(1,))))
        start(lab, 2, 1, 3)
        until_status_says(lab, 1, "its disk is older")
        force_as_told(lab, asked=1, on=2)
        check_all_have(lab, "kept", 1, 2, 3)
