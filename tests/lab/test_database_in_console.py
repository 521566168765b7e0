"""The daily work on a real PostgreSQL, in a real browser: replicas, backups, a restore, and a suspension."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect
from real_nodes.built_packages import execute
from real_nodes.client_browser import console_of
from real_nodes.day_two import DATABASE, TIMEOUT_S, replicas_in_sync, sql
from real_nodes.made_labs import quorate_output, seen_from_here, shown, with_systemd
from real_nodes.under_watch import until
from top_screen import person_at

from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_MOUNT_POINT as SHARED
from quorate.lab.scenario import Scenario
from quorate.node.config.paths import FilePaths

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "postgresql", "pgbackrest", "chromium"),
]


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Three nodes with the database db on node2."""
    with with_systemd("database-console", 3) as made:
        Scenario(made, lambda _: None).bring_up()
        execute(made, 1, f"install -d -o postgres {SHARED}/backups")
        settings = ("access=host all postgres 10.77.8.0/23 trust", f"backup_options=repo1-path={SHARED}/backups")
        words = ("add", "db", "--postgresql", "--address", f"{DATABASE}/24", "--preferred", "node2")
        quorate_output(made, 1, *words, *settings)
        yield made


@pytest.fixture
def page(lab: Lab) -> Iterator[Page]:
    wait_for_replicas(lab)
    with console_of(lab) as opened:
        yield opened


def wait_for_replicas(lab: Lab) -> None:
    until("all replicas are in sync", lambda: len(replicas_in_sync(lab)) == 3, TIMEOUT_S)


def act(page: Page, link: str, typed_name: str = "") -> None:
    """Open the dialog behind a link, and confirm it."""
    page.get_by_role("link", name=link).first.click()
    if typed_name:
        page.get_by_role("dialog").locator("[name=typed_name]").fill(typed_name)
    page.get_by_role("dialog").locator("button[value=it]").click()
    expect(page.get_by_role("dialog")).to_have_count(0)


@contextlib.contextmanager
def network_outage(lab: Lab) -> Iterator[None]:
    """Cut the networks of the cluster, but not those of the clients. The primary must keep its process.

    The primary runs on node1, because an isolated node knows only which of its own groups are suspended.
    """
    quorate_output(lab, 1, "group", "move", "db", "--to", "node1", "--wait")
    wait_for_replicas(lab)
    question = "SELECT pg_postmaster_start_time()"
    started = sql(lab, question)
    lab.partition_all(["a", "b"])
    try:
        yield
    finally:
        lab.heal()
    until("the same primary responds", lambda: sql(lab, question) == started, TIMEOUT_S)


async def test_top_shows_a_suspension_and_its_end(lab: Lab) -> None:
    wait_for_replicas(lab)
    async with person_at(seen_from_here(lab, 1, str(FilePaths(Path("/")).daemon_socket)), 140, 40) as ann:
        await ann.sees("Live from node1", "All served")
        with network_outage(lab):
            await ann.sees("suspended", "node1 has no lease", "node1 has no majority")
        await ann.sees("Live from node1", "All served")


def test_console_shows_a_suspension_and_its_end(lab: Lab, page: Page) -> None:
    page.goto("/groups/db")
    with network_outage(lab):
        expect(page.locator("body")).to_contain_text("This node, node1, has no majority")
        expect(page.locator(".state")).to_contain_text("suspended")
    expect(page.locator("body")).not_to_contain_text("has no majority")
    expect(page.locator(".state")).to_contain_text("online on node1")


def test_replica_is_restarted_rebuilt_and_made_primary(lab: Lab, page: Page) -> None:
    def postmaster() -> str:
        return execute(lab, 3, "head -n 1 /run/quorate/postgresql/*/socket/.s.PGSQL.*.lock 2>/dev/null || true")

    owner = shown(lab, "group", "show", "db")["owner"]
    for verb, typed_name in (("Restart", ""), ("Rebuild", "db")):
        before = postmaster()
        page.goto("/groups/db")
        act(page, f"{verb}: node3", typed_name)
        until("another server runs", lambda before=before: postmaster() not in {before, ""}, TIMEOUT_S)
        wait_for_replicas(lab)
    assert shown(lab, "group", "show", "db")["owner"] == owner
    page.goto("/groups/db")
    act(page, "Switch over: node3")
    expect(page.locator(".state")).to_contain_text("online on node3")
    assert sql(lab, "SELECT pg_is_in_recovery()") == "f"


def test_dropped_table_comes_back_from_a_verified_backup(lab: Lab, page: Page) -> None:
    assert sql(lab, "CREATE TABLE orders AS SELECT 42 AS number") == ""
    page.goto("/groups/db")
    page.get_by_role("link", name="Backups and restore").click()
    for button, job in (("Back up now", "backup"), ("Verify", "verification")):
        page.get_by_role("button", name=button).click()
        expect(page.get_by_role("heading", name=f"The {job} has succeeded")).to_be_visible()
    before_the_mistake = sql(lab, "SELECT to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US') || '+00:00'")
    assert sql(lab, "DROP TABLE orders") == ""
    page.locator("[name=to_time]").fill(before_the_mistake)
    page.get_by_role("button", name="Restore into a new directory").click()
    expect(page.get_by_role("heading", name="The restore has succeeded")).to_be_visible()
    assert "does not exist" in sql(lab, "SELECT number FROM orders"), "the restore itself changes nothing"
    act(page, "Stop db")
    act(page, "Replace the data", typed_name="db")
    act(page, "Start db")
    until("the table is back", lambda: sql(lab, "SELECT number FROM orders") == "42", TIMEOUT_S)
