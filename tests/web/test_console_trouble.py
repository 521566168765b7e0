"""The console when something is wrong, and its pages for settings, changes, users and fence devices."""

from __future__ import annotations

import asyncio
import re
from html import unescape
from operator import methodcaller
from pathlib import Path

import httpx2
import pytest
from fakes.worker_memory import MemoryWorker
from in_memory.bad_states import BAD_STATES, LOG
from in_memory.commands_run import make_resource
from in_memory.console_browser import OWN, PASSWORD, Browser, browser
from loop_clock import leap

from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord
from quorate.model.common_properties import PROPERTY_SCHEMAS
from quorate.output.service_templates import SERVICE_TEMPLATES
from quorate.ports.worker import pass_by_reference
from quorate.schema.support import ResourceLog, ResourceLogRequest
from quorate.web.pages.remedies import parse_remedy
from quorate.web.pages.settings import GENERAL_SECTION, format_value, parse_value, section_heading

__all__ = ["browser"]
PAGES = ("/", "/groups", "/groups/web", "/resources/web%2Fsite", "/nodes", "/nodes/node1", "/nodes/node2", "/quorum")
RED_BOX = re.compile(r'<section class="notice bad">.*?</section>|<div class="alarm" role="alert">.*?</div>', re.DOTALL)


@pytest.fixture
async def admin(browser: Browser) -> Browser:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    return browser


def words_of(html: str) -> str:
    return " ".join(unescape(re.sub(r"<[^>]+>", " ", html)).split())


async def read(browser: Browser, path: str) -> str:
    answer = await browser.http.get(path)
    assert answer.status_code == 200, (path, words_of(answer.text))
    return answer.text


async def look(browser: Browser, path: str, given: dict[str, str]) -> httpx2.Response:
    return await browser.http.post(path, data={**await browser.form(path), **given, "do": "look"}, headers=OWN)


async def confirm(browser: Browser, path: str, given: dict[str, str]) -> str:
    """Fill in a dialog, look at it, and confirm it. Return the words of the dialog."""
    looked = (await look(browser, path, given)).text.partition("<dialog")[2]
    hidden = dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', looked))
    done = await browser.http.post(path, data={**hidden, **given, "do": "it"}, headers=OWN)
    assert done.status_code == 303, words_of(done.text.partition("<dialog")[2])
    return words_of(looked)


@pytest.mark.slow
@pytest.mark.parametrize("state", BAD_STATES)
async def test_every_red_box_has_a_cause_and_buttons_that_work(admin: Browser, state: str) -> None:
    cause, words, button = BAD_STATES[state]
    await cause(admin.world)
    pages = {path: await read(admin, path) for path in PAGES}
    for path in ("/", "/groups/web"):
        (box,) = RED_BOX.findall(pages[path])
        assert words in words_of(box)
        assert f'class="button" href="{button}"' in box
    for path, page in pages.items():
        for box in RED_BOX.findall(page):
            assert re.search(r"because|: \w|has no majority", words_of(box)), path
            assert "quorate " not in words_of(box).replace("start quorate", ""), path
            links = re.findall(r'class="button" href="(/[^"]*)"', box)
            assert links, path
            for link in links:
                await read(admin, unescape(link))
    assert "runs here" not in pages["/groups/web"]
    assert "all groups run on other nodes" not in pages["/"]


def test_every_command_that_an_explanation_advises_becomes_a_button() -> None:
    texts = "".join(path.read_text() for path in (Path(__file__).parents[1] / "decisions" / "outputs").glob("*.txt"))
    lists = "".join(re.findall(r"What would help\n((?:  \|   - .*\n)+)", texts))
    advice = set(re.findall(r"- (.*\bquorate \w.*)", lists))
    assert len(advice) > 10
    advice = {text.partition("if not, look on")[0] for text in advice}  # no console reaches a node that is not up
    assert not [text for text in advice if re.search(r"quorate \w", parse_remedy(text).words)]


@pytest.mark.parametrize(
    ("text", "words", "links"),
    [
        (
            "fix it, then run: quorate group start 'a b', or try another node: quorate group move api --to n2",
            "Fix it, then start a b, or try another node.",
            ["/groups/a%20b/start", "/groups/api/move?to=n2"],
        ),
        ("quorate node maintenance n1 --off", "End the maintenance of n1.", ["/nodes/n1/end-maintenance"]),
        (
            "or kill it: quorate resource set web/site --stop-failure-action end",
            "Or kill it.",
            ["/settings/resource/web%2Fsite/stop_failure_action?set%3Astop_failure_action=end"],
        ),
        (
            "if n1 is off: quorate node confirm-off n1",
            "If n1 is off, confirm that n1 is off.",
            ["/nodes/n1/confirm-off"],
        ),
        ("go on: quorate cluster resume-failover", "Go on.", ["/cluster/resume-failover"]),
        ("on that node, see: quorate status", "On that node, see: quorate status.", []),
    ],
)
def test_remedy_has_buttons_in_the_place_of_commands(text: str, words: str, links: list[str]) -> None:
    remedy = parse_remedy(text)
    assert (remedy.words, [one.link for one in remedy.buttons]) == (words, links)


async def test_remedy_for_the_whole_cluster_has_a_dialog(admin: Browser) -> None:
    for verb, command in (("resume-failover", "resume-failover"), ("end-maintenance", "maintenance --off")):
        page = words_of(await read(admin, f"/cluster/{verb}"))
        assert "Nothing changes" in page
        assert f"quorate cluster {command}" in page
    assert (await admin.http.get("/cluster/destroy")).status_code == 404


async def test_red_box_has_the_log_of_the_failed_resource_but_not_for_a_viewer(admin: Browser) -> None:
    await BAD_STATES["failed"].cause(admin.world)
    for node in (2, 3):  # nobody would respond for them
        await admin.world.put((keys.member_key(node), MemberRecord(node=node, state="down", incarnation="a")))
    for path in ("/", "/groups/web", "/resources/web%2Fsite", "/resources/web%2Fsite/log"):
        assert f"node1 {LOG[1]}" in words_of(await read(admin, path)), path
    await admin.person("bob", "viewer")
    await admin.sign_in("bob")
    assert "Log of" not in await read(admin, "/groups/web")
    assert (await admin.http.get("/resources/web%2Fsite/log")).status_code == 403


@pytest.mark.slow
async def test_page_does_not_wait_for_a_node_that_is_slow_with_its_log(admin: Browser) -> None:
    await BAD_STATES["failed"].cause(admin.world)
    has_page = asyncio.Event()

    async def slow(request: ResourceLogRequest) -> ResourceLog:
        await has_page.wait()
        return await admin.world.support.read_resource_log(request)

    admin.world.read_resource_log = slow
    assert "have not sent the log in time" in await read(admin, "/groups/web")
    has_page.set()


@pytest.mark.slow
async def test_pages_do_not_wait_for_the_first_forecast(admin: Browser) -> None:
    may_go_on = asyncio.Event()
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(admin.world.workers["forecast"].run(methodcaller("wait"), pass_by_reference(may_go_on)))
        try:
            page = await read(admin, "/")
        finally:
            may_go_on.set()
    assert "Not known yet." in page
    assert "already down" not in page
    assert "Not known yet." not in await read(admin, "/")


async def test_forecast_that_cannot_be_renewed_is_not_shown(admin: Browser) -> None:
    worker = admin.world.workers["forecast"] = MemoryWorker()
    for number, fails in enumerate((False, True, False)):
        worker.fails = fails
        await make_resource(admin.world, f"new{number}")
        async with asyncio.timeout(10):
            while ("Not known yet." in await read(admin, "/")) != fails:
                pass


async def test_search_in_changes_waits_for_its_worker_and_shows_a_failure(admin: Browser) -> None:
    worker = admin.world.workers["administrator"] = MemoryWorker()
    async with worker.busy():
        page = asyncio.create_task(read(admin, "/changes?text=web"))
        await worker.asked.wait()
        leap(2.1)
    assert "No change fits" not in await page
    worker.fails = True
    assert "worker process of this node exited" in (await admin.http.get("/changes?text=web")).text


async def test_groups_are_at_risk_if_the_next_loss_costs_the_majority(admin: Browser) -> None:
    await admin.world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a")))
    assert "at risk, 1" in await read(admin, "/groups")
    assert "the cluster has no majority, and web stops" in await read(admin, "/groups/web")
    assert "#m-risk" in re.findall(r'<p class="state">.*', await read(admin, "/quorum"))[0]
    for path in ("/nodes", "/nodes/node3"):
        assert "/nodes/node3/drain" not in await read(admin, path)


async def test_list_of_groups_shows_and_finds_addresses(admin: Browser) -> None:
    await make_resource(admin.world, "ip", type="IP Address", properties={"address": "192.0.2.7", "prefix_length": 24})
    assert ">192.0.2.7</td>" in await read(admin, "/groups?q=0.2.7")


def test_only_few_settings_have_no_heading_of_their_own() -> None:
    names = {one.name for kind in ("cluster", "group", "resource") for one in PROPERTY_SCHEMAS[kind].settable}
    general = {"description", "managed_by", "address", "time_zone", "default_network_role"}
    assert {name for name in names if section_heading(name) == GENERAL_SECTION} == general


async def test_settings_have_units_and_words_and_the_changed_ones_come_first(admin: Browser) -> None:
    path = "/settings/resource/web%2Fsite"
    await confirm(admin, f"{path}/several", {"set:restart_period_ms": "1 h", "set:restart_action": "restart"})
    first, _, rest = words_of(await read(admin, path)).partition("Changed from the default")[2].partition("General")
    assert "Restart period 1 h default: 15 min" in first
    assert "Restart action restart default: restart, then fail over" in first
    assert not re.search(r"\d{5} ms|4294967295", rest.partition("What cannot be set")[0])


@pytest.mark.slow
async def test_new_health_check_is_named_in_the_changes_and_in_the_undo(admin: Browser) -> None:
    given = {"set:health_check": "tcp://192.0.2.7:80", "set:health_check_interval_ms": "3s"}
    shown = await confirm(admin, "/resources/web%2Fsite/change", given)
    assert "quorate resource set web/site health_check=tcp://192.0.2.7:80 health_check_interval_ms=3s Copy" in shown
    (change,) = (await admin.page("/changes?text=ann+HEALTH")).names
    changes = words_of(await read(admin, "/changes"))
    assert "ann changed resource site health_check=tcp://192.0.2.7:80, health_check_interval_ms=3 s" in changes
    assert "No change fits" in await read(admin, "/changes?text=nothing")
    undo = words_of(await read(admin, f"/changes/{change}/revert"))
    assert "Goes back to Health check tcp://192.0.2.7:80 none Health check interval 3 s 10 s" in undo


async def test_user_is_added_changed_and_revoked(admin: Browser) -> None:
    assert "This field is empty" in (await look(admin, "/users/add", {"password": PASSWORD})).text
    assert PASSWORD not in await confirm(admin, "/users/add", {"name": "bob", "role": "operator", "password": PASSWORD})
    await confirm(admin, "/users/bob/change", {"password": PASSWORD * 2})
    assert "bob operator password" in words_of(await read(admin, "/users"))
    await confirm(admin, "/users/bob/revoke", {})
    assert "/users/bob" not in await read(admin, "/users")


def test_entry_of_a_list_keeps_its_comma_when_another_entry_is_added() -> None:
    shown = format_value(["search_path=app,public"])
    assert parse_value("strings", f"{shown}, work_mem=8MB") == ["search_path=app,public", "work_mem=8MB"]


async def test_fence_device_is_added_tested_changed_used_and_deleted(admin: Browser) -> None:
    agents = admin.world.agents
    given = {"name": "pdu", "agent": "fence_ipdu", "plug:node2": "7", "parameters": "ip=a x=1", "password": "hush-hush"}
    wrong = await look(admin, "/fencing/add", {**given, "parameters": "passwd=1"})
    assert "looks like a secret" in wrong.text
    assert "such as 5 s" in (await look(admin, "/fencing/add", {**given, "delay_ms": "soon"})).text
    shown = await confirm(admin, "/fencing/add", {**given, "level": "2"})
    assert "pdu --node node2=7 --agent fence_ipdu --level 2 --set ip=a --set x=1 --secret-file password=FILE" in shown

    async def try_it() -> str:
        await admin.http.post("/fencing/test", data={**await admin.form("/fencing/add"), "device": "pdu"}, headers=OWN)
        return words_of(await read(admin, "/fencing"))

    assert re.search(r"this has failed: node1 cannot use pdu: node2: .*no plug 7", await try_it())
    agents.plugs = {"2": True}
    shown = await confirm(admin, "/fencing/pdu/change", {"plug:node2": "2", "parameters": "ip=b", "timeout_s": "1 min"})
    (device,) = (known.record for known in admin.world.view.fence_devices.values())
    assert ("--call-timeout 1min" in shown, device.level, device.timeout_s) == (True, 2, 60)
    assert "Test fence device pdu : done" in await try_it()
    assert (agents.calls[-1]["ip"], agents.calls[-1]["password"], "x" in agents.calls[-1]) == ("b", "hush-hush", False)
    await admin.world.assign("web", 2, 2)
    await admin.world.report_desired_states("web")
    assert "web moves to" in await confirm(admin, "/nodes/node2/fence", {"typed_name": "node2"})
    assert agents.plugs == {"2": False}
    await confirm(admin, "/fencing/pdu/delete", {})
    assert not admin.world.view.fence_devices


@pytest.mark.slow
@pytest.mark.parametrize("step", ["2", "3", "4"])
async def test_assistant_never_shows_a_password_and_no_browser_may_keep_it(admin: Browser, step: str) -> None:
    own = (await admin.form("/groups/web/move"))["csrf_token"]
    secrets = [
        (template.key, one.name) for template in SERVICE_TEMPLATES for one in template.questions if one.is_secret
    ]
    assert secrets
    for template, name in secrets:
        given = {"csrf_token": own, "template": template, "name": "cache", name: "hush-hush-hush", "step": step}
        answer = await admin.http.post("/make/service", data=given, headers=OWN)
        assert "quorate add cache" in answer.text
        assert "hush" not in re.sub(r'<input [^>]*type="(hidden|password)"[^>]*>', "", answer.text)
        assert "no-store" in answer.headers["cache-control"]
