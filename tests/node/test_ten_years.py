"""A cluster lives for more than ten years in virtual time, with the default settings. Nothing expires or piles up."""

from __future__ import annotations

import datetime as dt
from collections import Counter
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest
import time_machine
from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world, node_spec
from in_memory.task_context import GivenContext

from quorate.control.backup.backup import take_backup
from quorate.control.cluster.properties import change_cluster
from quorate.control.groups.group import delete_group
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.enrolment import TokenRecord
from quorate.model.resources.job_runs import MAX_STORED_RUNS, JobRun, JobRuns
from quorate.model.resources.workload import CORE_GROUP_ID, GroupSpec, ResourceSpec
from quorate.model.security.shared_keys import split_pem_bundle
from quorate.node.config.identity import save_cluster
from quorate.node.keys.certificate_renewal import CertificateRenewalTask
from quorate.node.keys.node_certificate import parse_pem
from quorate.node.tasks.cluster.cluster_certificate import ClusterCertificateTask
from quorate.node.tasks.database.backups import BackupTask
from quorate.node.tasks.database.retention import RetentionTask
from quorate.node.tasks.monitoring.availability import AvailabilityTask
from quorate.resources.job_schedule import next_run
from quorate.schema.changes import PropertyChange

pytestmark = pytest.mark.slow
DAY_S = 86_400.0
MONTHS = 11 * 13
"""Of four weeks each."""


async def live_one_month(world: NodeInMemory, month: int) -> None:
    """Add a service, remove it again, and leave an unused token."""
    name = f"service-{month:03}"
    await make_group(world, name)
    await make_resource(world, "program", name)
    await run(world, lambda view, at: delete_group(view, name, at, with_resources=True))
    await world.put((f"{keys.TOKEN}{month:03}", TokenRecord(created_at="", expires_s=int(world.now_s) + 3600)))


async def test_certificates_stay_valid_and_the_cluster_database_stops_growing(tmp_path: Path) -> None:
    with time_machine.travel(NodeInMemory.now_s, tick=False) as clock:
        async with faces_world(tmp_path) as world:
            context = GivenContext(world.view, world.store, nodes=(node_spec(1),), root=tmp_path)
            context.clock, paths, backups = world.wall_time_s, context.file_paths, tmp_path / "backups"
            backups.mkdir()
            paths.identity.write_bytes(encode(context.identity))
            save_cluster(paths, context.saved_cluster)
            schedule = PropertyChange(properties={"backup_interval_min": 1440, "backup_directory": str(backups)})
            await run(world, lambda view, at: change_cluster(view, schedule, at))
            values = {"address": "10.0.0.9"}
            address = ResourceSpec(id="a", name="a", group=CORE_GROUP_ID, type="ip_address", stored_properties=values)
            core = GroupSpec(id=CORE_GROUP_ID, name="core")
            await world.put((keys.SPEC_GROUP + CORE_GROUP_ID, core), (keys.SPEC_RESOURCE + "a", address))
            renewal, availability = CertificateRenewalTask(context, lambda: None), AvailabilityTask(context)
            checks = (
                renewal.check,
                ClusterCertificateTask(context, world.secret_keys, lambda _: None).check,
                RetentionTask(context).check,
                BackupTask(context, lambda: take_backup(world, "cluster", "scheduled")).check,
                availability.write,
            )
            sizes, ends = list[Counter[str]](), Counter[dt.datetime]()
            for month in range(MONTHS):
                await live_one_month(world, month)
                availability.on_change(None)
                for check in (*checks, *checks):  # the second one installs what the first one has written
                    await check()
                    await world.caught_up()
                world.now_s += 28 * DAY_S
                clock.move_to(world.now_s)
                for path in (paths.pki / "node.pem", paths.cluster_certificate):
                    ends[end := parse_pem(split_pem_bundle(path.read_text())[0]).expires_at] += 1
                    assert end > dt.datetime.now(dt.UTC), f"{path.name} expires in month {month}"
                stored = (await world.store.read(prefixes=("",))).items
                sizes.append(Counter(item.key.partition("/")[0] for item in stored))
    assert renewal.problem is None
    assert len(ends) == 2 + 6, "one renewal for the node, and five for the cluster's address"
    assert sizes[-1] == sizes[24]
    assert len(list(backups.iterdir())) == world.view.cluster_spec.backup_keep


@pytest.mark.parametrize("zone", ["Europe/Berlin", "Australia/Lord_Howe"])
def test_nightly_job_runs_once_on_every_day_of_ten_years(zone: str) -> None:
    """Twice a year, 02:15 is skipped or repeated. The clocks of Lord Howe Island move by half an hour."""
    local = ZoneInfo(zone)
    first, last = dt.datetime(2027, 1, 1, tzinfo=local), dt.datetime(2037, 1, 1, tzinfo=local)
    history, days, now_s = JobRuns(since_s=first.timestamp()), list[dt.date](), first.timestamp()
    while (due := next_run("15 2 * * *", local, history, now_s, repeats=True, max_late_s=3600.0)) and (
        due.due_s < last.timestamp()
    ):
        days.append(dt.datetime.fromtimestamp(due.due_s, local).date())
        done = JobRun(due_s=due.due_s, local_time=due.local_time, node="n1", began_s=due.due_s, result="exit 0")
        history, now_s = JobRuns(since_s=history.since_s, runs=(*history.runs, done)[-MAX_STORED_RUNS:]), due.due_s + 60
    assert days == [first.date() + dt.timedelta(days=day) for day in range((last - first).days)]
