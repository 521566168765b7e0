"""The console's pages for daily work: load, databases, backups, the configuration file, checks and updates."""

from __future__ import annotations

import html
import re
from typing import Any

import httpx2
import msgspec
import pytest
from in_memory.commands_run import make_resource, run
from in_memory.console_browser import OWN, Browser, browser
from in_memory.database_group import DatabaseGroup

from quorate.control.groups.group import stop_group
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.rolling_update import RollingUpdate, UpdateProgress
from quorate.model.monitoring.availability import GroupAvailability
from quorate.model.resources.database_jobs import DatabaseBackup, DatabaseJobStatus, ReusableDataDirectory
from quorate.model.resources.replication import BackupTimes
from quorate.model.resources.workload import ResourceStatus
from quorate.node.tasks.monitoring.machine_load import read_cpu_ticks, read_disk_bytes, read_memory_bytes
from quorate.schema.nodes import LoadSample, NodeLoad
from quorate.web.pages.load import load_graphs
from quorate.wire.backup_archive import read_archive
from quorate.wire.host_channel import ControlResponse

__all__ = ["browser"]
pytestmark = pytest.mark.slow
BACKUP = DatabaseBackup(name="20261224-F", kind="full", ended_s=1.7e9, version="15", timeline=1, size_bytes=5 << 20)


@pytest.fixture
async def ann(browser: Browser) -> Browser:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    return browser


def text_of(response: httpx2.Response) -> str:
    return " ".join(html.unescape(re.sub("<[^>]*>", " ", response.raise_for_status().text)).split())


async def submit(browser: Browser, path: str, **fields: str) -> httpx2.Response:
    """Send a form that is no dialog, and return the page that follows."""
    token = (await browser.form("/users/add"))["csrf_token"]
    return await browser.http.post(path, data={"csrf_token": token, **fields}, headers=OWN, follow_redirects=True)


async def confirm(browser: Browser, path: str, **fields: str) -> str:
    """Look at the consequences in a dialog, confirm it, and return the text of the page that follows."""
    shown = await submit(browser, path, do="look", **fields)
    seen = re.findall(r'name="seen" value="([^"]*)"', shown.text)[0]
    return text_of(await submit(browser, path, do="it", seen=seen, **fields))


def answer(browser: Browser, **status: Any) -> None:
    body = msgspec.to_builtins(DatabaseJobStatus(is_done=True, **status))
    browser.world.control_answers.append(ControlResponse(0, body))


async def test_page_of_a_node_shows_its_load(ann: Browser) -> None:
    samples = tuple(
        LoadSample(at_s=at_s, cpu_percent=cpu, memory_used_bytes=1 << 30, disks_used_bytes=disks)
        for at_s, cpu, disks in ((9e4, 99, {}), (1e5 - 1800, 80, {}), (1e5, 12, {"/srv": 9 << 30}))
    )
    load = NodeLoad(cpus=4, memory_bytes=4 << 30, disks_bytes={"/srv": 10 << 30}, samples=samples)
    ann.world.measurements.load = load
    page = text_of(await ann.http.get("/nodes/node1"))
    assert "CPU 12 % of 4 CPUs peak 80 % Memory 25 % of 4.0 GiB peak 25 % Disk /srv 90 % of 10.0 GiB" in page
    assert load_graphs(load)[0].points == ((0.5, 0.8), (1, 0.12))


def test_load_of_this_machine_is_plausible() -> None:
    assert all(0 < used < whole for used, whole in (read_cpu_ticks(), read_memory_bytes()))
    assert all(0 <= used <= whole for used, whole in read_disk_bytes().values())


async def test_replicas_offer_what_their_state_allows(ann: Browser) -> None:
    database = await DatabaseGroup(ann.world).start()
    await database.relies_on(1, 2)
    await database.reports(3, complete=False)
    offered = re.findall(r'aria-label="(\w[\w ]*: node\d)"', (await ann.http.get("/groups/db")).text)
    assert offered == ["Switch over: node2", "Restart: node2", "Rebuild: node2", "Rebuild: node3"]
    assert "Restart a replica of db" in await confirm(ann, "/groups/db/restart-replica", node="node2")
    assert "ann restarted a replica of db" in text_of(await ann.http.get("/changes"))


async def test_database_is_backed_up_verified_and_restored(ann: Browser) -> None:
    await DatabaseGroup(ann.world).start()
    path, world = "/groups/db/backups", ann.world
    answer(ann)
    assert "There is no backup yet" in text_of(await ann.http.get(path))
    answer(ann, backups=(BACKUP,))
    assert "The backup has succeeded" in (page := text_of(await submit(ann, path, job="full")))
    assert "20261224-F 5.0 MiB" in page
    world.control_answers.append(ControlResponse(0, problem="a table is damaged"))
    assert "a table is damaged" in text_of(await submit(ann, path, job="verify"))
    assert "2026-12-24 18:30:00" in text_of(await submit(ann, path, job="restore", to_time="noon"))

    answer(ann, found=ReusableDataDirectory(directory="/srv/data.restored-1", version="15", backup=BACKUP.name))
    page = text_of(await submit(ann, path, job="restore", to_time="2026-12-24T18:30:00Z"))
    assert ("Stop db…" in page, "Replace the data…" in page) == (True, False)
    sent: list[Any] = [body for *_, body in world.controlled]
    assert [(one["action"], one.get("is_full", False)) for one in sent] == [
        *(("list", False), ("backup", True), ("verify", False), ("restore", False))
    ]
    assert sent[-1]["target"]["time_s"] == 1_798_137_000

    await run(world, lambda view, context: stop_group(view, "db", context))
    await world.report_desired_states("db")
    assert "Replace the data…" in text_of(await ann.http.get(path))
    assert "Start db…" in await confirm(ann, "/groups/db/use-restored-data", typed_name="db")
    assert "ann replaced the data of" in text_of(await ann.http.get("/changes"))


async def test_operator_sees_and_starts_no_job_of_a_database(ann: Browser) -> None:
    await DatabaseGroup(ann.world).start()
    answer(ann, backups=(BACKUP,))
    assert BACKUP.name in text_of(await ann.http.get("/groups/db/backups"))
    await ann.person("otto", "operator")
    await ann.sign_in("otto")
    assert BACKUP.name not in text_of(await ann.http.get("/groups/db/backups"))
    assert (await submit(ann, "/groups/db/backups", job="restore")).status_code == 403
    assert len(ann.world.controlled) == 1


async def test_unit_is_reloaded(ann: Browser) -> None:
    await make_resource(ann.world, "unit", type="systemd:nginx")
    await ann.world.report_desired_states("web")
    path = "/resources/web%2Funit/reload"
    assert path in (await ann.http.get("/groups/web")).text
    ann.world.control_answers += [ControlResponse(0), ControlResponse(0, problem="line 3 is wrong")]
    assert "Reload web/unit : done" in await confirm(ann, path)
    assert "has not reloaded: line 3 is wrong" in await confirm(ann, path)
    assert [verb for _, verb, _ in ann.world.controlled] == ["reload", "reload"]


async def test_configuration_file_is_compared_and_applied(ann: Browser) -> None:
    text = (await ann.http.get("/configuration?download")).text
    assert text.count("\n  web:\n") == 1
    edited = text.replace("\n  web:\n", "\n  web:\n    description: the shop\n").replace("\n", "\r\n")
    assert "Description none the shop" in text_of(await submit(ann, "/configuration/edit", text=edited))
    assert "YAML" in text_of(await submit(ann, "/configuration/edit", text="groups: ["))
    assert "description: the shop" in await confirm(ann, "/configuration/edit", text=edited)


async def test_cluster_backup_is_downloaded(ann: Browser) -> None:
    assert "passphrases differ" in text_of(await submit(ann, "/backups", passphrase="one", again="two"))
    for passphrase in ("", "a long passphrase"):
        made = await submit(ann, "/backups", passphrase=passphrase, again=passphrase)
        assert made.headers["content-disposition"].startswith('attachment; filename="quorate-alpha-')
        assert (read_archive(made.content, "download").manifest.passphrase is not None) == bool(passphrase)


async def test_check_is_added_changed_and_deleted(ann: Browser) -> None:
    assert "gateway unknown" in await confirm(ann, "/checks/add", name="gateway", targets="ping://192.0.2.1\r\n")
    await confirm(ann, "/checks/gateway/change", targets="ping://192.0.2.2\r\nlink:eth0")
    assert "ping://192.0.2.2\nlink:eth0</textarea>" in (await ann.http.get("/checks/gateway/change")).text
    assert "There are none" in await confirm(ann, "/checks/gateway/delete")


async def test_readiness_and_validation_are_shown(ann: Browser) -> None:
    assert "web unknown: node1, node2, node3" in text_of(await ann.http.get("/readiness"))
    assert "Check web on all nodes" in text_of(await submit(ann, "/groups/web/check"))
    assert "Machines node1" in text_of(await submit(ann, "/validation"))


async def test_rolling_update_shows_its_progress_and_is_cancelled(ann: Browser) -> None:
    progress = UpdateProgress(done=(3,), remaining=(2, 1), step="install")
    update = RollingUpdate(id="01A", author="bob", digest="d", token="t", at_s=ann.world.now_s, progress=progress)
    await ann.world.put((keys.ROLLING_UPDATE, update))
    page = text_of(await ann.http.get("/nodes"))
    assert "by bob is running: 1 of 3 nodes are done. node3 is updated node2 drains and installs" in page
    assert "by bob" not in await confirm(ann, "/cluster/cancel-update")


async def test_backups_are_set_up_and_the_page_follows(ann: Browser) -> None:
    database, path = await DatabaseGroup(ann.world).start(), "/groups/db/backups"
    ann.world.control_answers += [ControlResponse(0, problem="backups are off")] * 2
    assert "backups are off" in text_of(await submit(ann, path, job="backup"))
    answer(ann)
    # Each node that is up must try the new values, and only node1 responds here.
    others = [(keys.member_key(node), ann.world.view.authority.members[node].record) for node in (2, 3)]
    await ann.world.put(*((key, replace(member, state="down")) for key, member in others))
    page = await confirm(ann, "/groups/db/set-up-backups", backup_options="repo1-path=/a,repo1-retention-full=4")
    await ann.world.put(*others)
    assert database.spec.properties.get("backup_options") == ["repo1-path=/a", "repo1-retention-full=4"], page
    assert ("backups are off" in page, "No backups are configured" in page) == (False, False)
    await database.details(2, pending=("archive_mode",))
    answer(ann, backups=(BACKUP,))
    await database.details(1, backups=BackupTimes(backup_s=BACKUP.ended_s))
    page = text_of(await ann.http.get(path))
    assert BACKUP.name in page
    assert "Restart all replicas…" in page
    assert "step 1 of 3: restarting the replica on node2. Cancel…" in await confirm(ann, "/groups/db/restart-replicas")
    (cancel,) = re.findall(r'href="(/operations/\w+/cancel)"', (await ann.http.get("/")).text)
    assert "because ann has cancelled it" in await confirm(ann, cancel)


async def test_wizard_of_a_database_asks_for_its_backups(ann: Browser) -> None:
    answers = {"template": "postgresql", "name": "db", "backup_options": "repo1-path=/a"}
    assert 'name="backup_options"' in (await submit(ann, "/make/service", step="2", **answers)).text
    await confirm(ann, "/make/service", step="4", **answers)
    assert DatabaseGroup(ann.world).spec.properties["backup_options"] == ["repo1-path=/a"]


@pytest.mark.parametrize(
    ("done", "undo"),
    [
        (("/groups/web/stop",), "/groups/web/start"),
        (("/resources/web%2Fsite/stop",), "/resources/web%2Fsite/start"),
        (("/nodes/node2/pause", "/nodes/node2/resume"), "/nodes/node2/pause"),
        (("/several/stop",), "/groups/web/start"),
        (("/groups/web/maintenance",), "/groups/web/end-maintenance"),
    ],
)
async def test_action_is_undone_under_changes(ann: Browser, done: tuple[str, ...], undo: str) -> None:
    for path in done:
        await confirm(ann, path, group="web", reason="a test")
    page = (await ann.http.get(f"/changes/{(await ann.page('/changes')).names[0]}")).text
    assert f'href="{undo}" data-dialog>Take it back' in page.partition("<main")[2]


async def test_search_proposes_only_what_was_asked_for(ann: Browser) -> None:
    await make_resource(ann.world, "ip", type="ip_address", properties={"address": "192.0.2.96", "prefix_length": 24})

    async def search(text: str) -> str:
        return text_of(await ann.http.get("/find", params={"q": text}, follow_redirects=True))

    assert "--to node9" in (page := await search("move web to node9"))
    assert ("There is no node" in page, "moves to node2" in page) == (True, False), page
    assert "Found: drain web node2" in await search("drain web node2")
    assert "web group" in await search("192.0.2.96")


async def test_service_that_has_never_served_has_no_uptime_and_its_correction_starts_it(ann: Browser) -> None:
    world, group = ann.world, ann.world.group_id("web")
    status, now_s = world.view.facts[1, group].record, world.now_s
    failed = ResourceStatus(
        state="failed", exhausted=True, failed_at_s=now_s - 5, retry_at_s=now_s + 900, is_crash_looping=True
    )
    await world.put(
        (keys.group_status_key(1, group), replace(status, resources=dict.fromkeys(status.resources, failed))),
        (keys.AVAILABILITY + group, GroupAvailability(first_s=now_s - 20)),
    )
    assert "Uptime 0.00 %" in text_of(await ann.http.get("/groups/web"))
    corrected = await submit(ann, "/resources/site/change", do="look", **{"set:command_line": "/bin/sleep 1"})
    assert "web comes online" in text_of(corrected)
