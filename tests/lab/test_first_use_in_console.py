"""From an empty cluster to highly available services in the console, with a mistake in each."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from playwright.sync_api import Page, expect
from real_nodes.client_browser import console_of
from real_nodes.made_labs import quorate, with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import Scenario

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "nginx", "postgresql", "chromium"),
]

WRONG_FILE = "/etc/nginx/conf.d/wrong.conf"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """A cluster of three machines with systemd."""
    with with_systemd("first-console", 3) as made:
        Scenario(made, lambda _: None).bring_up()
        yield made


@pytest.fixture
def page(lab: Lab) -> Iterator[Page]:
    with console_of(lab) as opened:
        yield opened


def on_every_node(lab: Lab, command: str) -> None:
    for machine in lab.plan.node_machines:
        backends.run(lab.backend, machine, ("sh", "-c", command)).check_returncode()


def make_service(page: Page, template: str, **answers: str) -> None:
    page.get_by_role("link", name="Groups", exact=True).click()
    page.get_by_role("link", name="Make a service highly available").first.click()
    page.get_by_role("radio", name=template).check()
    page.get_by_role("button", name="Next: settings").click()
    if "type" in answers:
        expect(page.locator(f"#installed option[value={answers['type']}]")).to_have_count(1)
    for name, text in answers.items():
        page.locator(f"#q-{name}").fill(text)
    for words in ("Next: nodes", "Next: look", f"Create {answers['name']}"):
        page.get_by_role("button", name=words).click()
    expect(page.get_by_role("heading", name=answers["name"], exact=True)).to_be_visible()


def confirm(page: Page) -> None:
    page.get_by_role("dialog").locator("button[value=it]").click()
    expect(page.get_by_role("dialog")).to_have_count(0)


def give_settings(page: Page, text: str) -> None:
    page.get_by_role("dialog").locator("[name='set:settings']").fill(text)
    expect(page.get_by_role("dialog").locator("code")).to_contain_text(text)
    confirm(page)


def test_mistake_in_a_file_of_nginx_is_found_from_the_red_box(lab: Lab, page: Page) -> None:
    on_every_node(lab, f"mkdir -p /var/log/nginx; echo 'lisen 80;' >{WRONG_FILE}")
    make_service(page, "systemd unit", name="web", type="nginx", address="10.77.9.100/24")
    box = page.locator(".notice.bad")
    expect(box.locator("h2")).to_contain_text(f'unknown directive "lisen" in {WRONG_FILE}')
    expect(box).to_contain_text("Fix the error on the node")
    on_every_node(lab, f"rm {WRONG_FILE}")
    box.get_by_role("link", name="Start web").click()
    confirm(page)
    expect(page.locator(".state")).to_contain_text("online on")
    expect(box).to_have_count(0)


def test_mistyped_setting_of_postgresql_is_refused_and_the_right_one_waits_for_a_restart(lab: Lab, page: Page) -> None:
    make_service(page, "PostgreSQL", name="db", address="10.77.9.101/24")
    box = page.locator(".notice.bad")
    expect(box).to_have_count(0, timeout=1)  # a database that is being created is no problem
    expect(page.locator(".result")).to_contain_text("Create db: done")
    until("the replicas are complete", lambda: "replicas_not_ready" not in quorate(lab, 1, "status").stdout)
    page.get_by_role("link", name="server", exact=True).click()
    page.get_by_role("link", name="Change…", exact=True).first.click()
    dialog = page.get_by_role("dialog")
    dialog.locator("[name='set:settings']").fill("shared_bufers=64MB")
    expect(dialog.get_by_text('unrecognized configuration parameter "shared_bufers"')).to_be_in_viewport()
    give_settings(page, "shared_buffers=64MB")
    page.goto("/groups/db")
    box = page.locator(".notice.warn")
    expect(box).to_contain_text("to use shared_buffers")
    box.get_by_role("link", name="Restart all replicas of db").click()
    confirm(page)
    expect(page.locator(".result")).to_contain_text("Restart all replicas of db: done")
    expect(page.locator(".notice")).to_have_count(0)
