"""The web console in a real browser: every page, acts by mouse and by keyboard, and pages that change by themselves."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Sequence
from urllib.parse import quote

import pytest
from axe_playwright_python.async_playwright import Axe
from in_memory.commands_run import make_group, make_resource, run
from in_memory.database_group import DatabaseGroup
from in_memory.fenced_nodes import strand
from in_memory.real_browser import PASSWORD, PHONE, SCREEN, Window, address, answer_database_jobs, chromium, window
from in_soak import first
from playwright.async_api import Locator, Page, Route, ViewportSize, expect
from servers.tcp_proxy import TcpProxy

from quorate.control.cluster.fence_devices import create_device
from quorate.control.cluster.sessions import end_session
from quorate.control.groups.group import delete_group
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord, NodeFailureHistory, SuspicionRecord
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.resources.node_check import NodeCheck
from quorate.output.actions import ACTIONS
from quorate.schema.fencing import NewFenceDevice

pytestmark = [pytest.mark.asyncio(loop_scope="module"), pytest.mark.slow, pytest.mark.needs("chromium")]

__all__ = ["address", "chromium", "window"]
PAGES = (
    "/", "/groups", "/groups/web", "/resources/web%2Fsite", "/nodes", "/nodes/node1", "/networks", "/quorum",
    "/incidents",
    "/incidents/7", "/changes", "/settings", "/find?q=we", "/more", "/make/service",
    "/make/service?step=2&template=program",
    "/make/node", "/make/quorum", "/groups/web/move", "/groups/web/add?type=ip_address", "/several/stop?group=web",
    "/settings/group/web/priority", "/settings/group/web/several", "/availability", "/alerts", "/alerts/add",
    "/alerts/ops/change", "/drills", "/drills/begin/drain", "/drills/begin/crash", "/users", "/users/add", "/fencing",
    "/fencing/add", "/resources/web%2Fsite/change", "/resources/web%2Fsite/log", "/readiness", "/validation",
    "/backups", "/configuration", "/configuration/edit", "/checks/add", "/groups/web/backups", "/cluster/maintenance",
)  # fmt: skip
COLOURFUL = ("/", "/groups/web", "/groups/web/move", "/make/service?step=2&template=program")
"""Pages that have every colour of the style sheet."""


async def faults(window: Window, pages: Iterable[str], *, asks_axe: bool) -> dict[str, object]:
    """Return what is wrong with the pages: messages in the browser's log, content that is too wide, and barriers."""
    found = dict[str, object]()
    for path in pages:
        await window.open(path)
        barriers = (await Axe().run(window.page)).response["violations"] if asks_axe else ()
        serious = [
            f"{one['id']}: {one['nodes'][0]['html'][:200]}"
            for one in barriers
            if one["impact"] in {"serious", "critical"}
        ]
        wide = await window.page.evaluate("document.documentElement.scrollWidth - document.documentElement.clientWidth")
        if serious or wide > 0 or window.messages:
            found[path] = (serious, wide, tuple(window.messages))
            window.messages.clear()
    return found


async def test_pages_open_without_a_message_in_the_log_and_everybody_can_use_them(window: Window) -> None:
    assert not await faults(window, COLOURFUL, asks_axe=True)
    await window.page.emulate_media(color_scheme="dark")
    assert not await faults(window, COLOURFUL[:2], asks_axe=True)
    await window.page.set_viewport_size(PHONE)
    assert not await faults(window, PAGES, asks_axe=False)


@pytest.mark.soak
@pytest.mark.parametrize("size", [SCREEN, PHONE], ids=["screen", "phone"])
async def test_everybody_can_use_every_page_in_every_look(window: Window, size: ViewportSize) -> None:
    await window.page.set_viewport_size(size)
    for scheme in ("light", "dark"):
        await window.page.emulate_media(color_scheme=scheme)
        assert not await faults(window, PAGES, asks_axe=True)


ACTS = (
    ("groups", "web", "restart"), ("groups", "web", "stop"), ("groups", "web", "start"), ("groups", "web", "move"),
    ("groups", "web", "cancel-move"),
    ("groups", "web", "maintenance"), ("groups", "web", "end-maintenance"),
    ("resources", "web/site", "fail"), ("resources", "web/site", "restart"), ("resources", "web/site", "stop"),
    ("resources", "web/site", "start"),
    ("resources", "web/site", "maintenance"), ("resources", "web/site", "end-maintenance"),
    ("nodes", "node2", "pause"), ("nodes", "node2", "resume"), ("nodes", "node2", "drain"),
    ("nodes", "node2", "maintenance"), ("nodes", "node2", "end-maintenance"), ("nodes", "node2", "clear-quarantine"),
    ("nodes", "node2", "fence"), ("nodes", "node2", "confirm-off"), ("nodes", "node2", "evict"),
    ("nodes", "node1", "restart"), ("nodes", "node1", "stop"), ("resources", "second/spare", "delete"),
    ("groups", "second", "destroy"),
)  # fmt: skip
"""Every act, in an order in which the cluster accepts each of them."""


async def use(page: Page, link: Locator, *, by_keyboard: bool) -> None:
    """Press a link or a button."""
    if by_keyboard:
        await link.focus()
        await page.keyboard.press("Enter")
    else:
        await link.click()


async def test_every_act_is_in_the_list() -> None:  # the mark of this file is only for async functions
    elsewhere = {("resources", "reload"), ("groups", "restart-replicas")}  # test_daily_work.py has a unit and replicas
    offered = {act for act, known in ACTIONS.items() if known.is_in_menus}
    assert {(kind, verb) for kind, _, verb in ACTS} == offered - elsewhere


@pytest.mark.parametrize("acts", first(1, [ACTS[:4], ACTS]), ids=len)
@pytest.mark.parametrize("by_keyboard", [False, True], ids=["mouse", "keyboard"])
async def test_acts_work(window: Window, acts: Sequence[tuple[str, str, str]], *, by_keyboard: bool) -> None:
    await carry_out(window, acts, by_keyboard=by_keyboard)


async def carry_out(window: Window, acts: Sequence[tuple[str, str, str]], *, by_keyboard: bool) -> None:
    """Do each act in the order in which the cluster accepts them."""
    page, dialog = window.page, window.page.get_by_role("dialog")
    await make_group(window.world, "second")
    await make_resource(window.world, "spare", "second")
    device = NewFenceDevice(name="pdu", plugs={"node2": "2"}, properties={"agent": "fence_ipdu"})
    await run(window.world, lambda view, context: create_device(view, device, True, context))
    suspicion = SuspicionRecord(id="m", author=1, epoch=1)
    now_s = window.world.wall_time_s()
    await window.world.put(
        (keys.member_key(2), MemberRecord(node=2, state="up", incarnation="2.a", suspicion=suspicion)),
        (f"{keys.NODE_FAILURES}2", NodeFailureHistory(failures=(now_s - 3, now_s - 2, now_s - 1))),
        (keys.node_status_key(1, "software"), SoftwareInfo(can_restart=True)),
    )
    for kind, name, verb in acts:
        path = f"/{kind}/{quote(name, safe='')}"
        await window.open(path)
        link = page.locator(f"a[href='{path}/{verb}']").first
        assert await link.count(), f"{path} does not offer {verb}: {await page.inner_text('body')}"
        if not await link.is_visible():
            await use(page, page.locator("details.menu", has=link).locator("summary").first, by_keyboard=by_keyboard)
        await use(page, link, by_keyboard=by_keyboard)
        await expect(dialog).to_be_visible()
        for label, text in (("Reason", "new disk"), ("To confirm", name)):
            if await (field := dialog.get_by_label(label)).count():
                await field.fill(text)
        button = dialog.locator("button[value=it]")
        await expect(button).to_be_enabled()
        title = await dialog.locator("#change-title").inner_text()
        next_path = await dialog.get_attribute("data-ends") or path  # after a deletion, the page redirects itself
        await use(page, button, by_keyboard=by_keyboard)
        await expect(dialog, f"{verb} {name}").to_have_count(0)
        await expect(page).to_have_url(next_path)
        await expect(page.locator(".result")).to_contain_text(title)
    assert window.world.stopped == (acts[-1] == ACTS[-1])
    assert not window.messages


async def test_dialog_shows_new_consequences_when_something_else_is_chosen(window: Window) -> None:
    page, dialog = window.page, window.page.get_by_role("dialog")
    await window.open("/groups/web")
    await page.keyboard.press("m")
    await dialog.get_by_label("Move the group to").select_option("node2")
    await expect(dialog.get_by_role("cell", name="moves to node2")).to_be_visible()
    await expect(dialog.locator("code")).to_contain_text("--to node2")
    await dialog.get_by_role("button", name="Move web").click()
    await expect(dialog).to_have_count(0)
    await expect(page.locator(".result")).to_contain_text("Move web")
    move = window.world.view.intent(window.world.group_id("web")).move
    assert move is not None
    assert move.to == 2
    await window.world.assign("web", 2, 2)  # the button "Move…" has the focus again, and the page goes on
    await expect(page.locator(".state")).to_contain_text("on node2")


async def test_refresh_does_not_hide_that_a_change_is_under_way(window: Window) -> None:
    page, held = window.page, asyncio.Queue[Route]()
    await window.open("/groups/web")
    await page.keyboard.press("m")
    await page.get_by_role("dialog").get_by_label("Move the group to").select_option("node2")
    await expect(page.get_by_role("cell", name="moves to node2")).to_be_visible()
    await page.route(
        "**/groups/web/move",
        lambda route: held.put(route) if "do=it" in (route.request.post_data or "") else route.continue_(),
    )
    await page.get_by_role("button", name="Move web").click()
    change = await held.get()
    await window.world.assign("web", 2, 2)
    await expect(page.locator(".state")).to_contain_text("on node2")
    assert await page.get_by_text("Waiting for the cluster").is_visible()
    await page.keyboard.press("Escape")
    await change.continue_()
    await expect(page.get_by_text("The cluster has changed meanwhile. Nothing was done.")).to_be_visible()


async def test_fence_device_is_added_from_the_menu(window: Window) -> None:
    page, dialog = window.page, window.page.get_by_role("dialog")
    for words in ("Settings", "Fence devices", "Add a fence device…"):
        await page.get_by_role("link", name=words).click()
    for name, text in (("name", "pdu"), ("agent", "fence_ipdu"), ("plug:node2", "7")):
        await dialog.locator(f"[name='{name}']").fill(text)
    await dialog.get_by_role("button", name="Add a fence device").click()
    await expect(page.get_by_role("row", name="pdu")).to_contain_text("node2")
    assert not window.messages


async def test_search_field_runs_a_command_and_the_answers_of_the_assistant_stay(window: Window) -> None:
    page, group = window.page, window.world.group_id("web")
    await page.keyboard.press("/")
    await page.keyboard.type("move web to node2")
    await page.keyboard.press("Enter")
    await expect(page.get_by_label("Move the group to")).to_have_value("node2")
    await page.get_by_label("Reason").fill("disk")
    await expect(page.locator("code")).to_contain_text("--reason disk")
    await page.get_by_role("button", name="Move web").click()
    await expect(page.get_by_role("dialog")).to_have_count(0)
    move = window.world.view.intent(group).move
    assert move is not None
    assert (move.to, move.reason) == (2, "disk")
    await window.open("/make/service?template=hand&name=shop&step=2")
    await page.get_by_role("button", name="Next: nodes").click()
    await page.get_by_role("button", name="Next: look").click()
    await expect(page.get_by_role("button", name="Create shop")).to_be_visible()
    await page.go_back()
    await page.get_by_role("button", name="Next: look").click()
    await make_group(window.world, "second")  # the page hears of a change
    await page.get_by_role("button", name="Create shop").click()
    await expect(page.get_by_role("heading", name="shop")).to_be_visible()


async def test_typed_text_survives_the_end_of_the_session(window: Window) -> None:
    page, dialog = window.page, window.page.get_by_role("dialog")
    await window.open("/settings/group/web")
    await page.locator("a[href$='/priority']").click()
    await dialog.get_by_label("Priority").fill("3000")
    await dialog.get_by_label("Reason").fill("it matters")
    await expect(dialog.locator("code")).to_contain_text("priority=3000")  # nobody has left the field
    await expect(dialog.locator("code")).to_contain_text("it matters")  # a late preview would open the sign-in page
    for session in list(window.world.view.sessions):
        await run(window.world, lambda view, context, session=session: end_session(view, session, context))
    await dialog.locator("button[value=it]").click()
    await page.get_by_label("Name").fill("ann")
    await page.get_by_label("Password").fill(PASSWORD)
    await page.keyboard.press("Enter")
    await page.get_by_role("button", name="Continue").click()
    await make_group(window.world, "second")  # the page asks for its content again
    await expect(page.get_by_label("Reason")).to_have_value("it matters")
    await expect(dialog.get_by_label("Priority")).to_have_value("3000")


async def test_open_page_follows_the_cluster_but_keeps_what_somebody_types(window: Window) -> None:
    page = window.page
    await window.open("/changes")
    await expect(page.get_by_text(re.compile("onerror"))).to_be_visible()  # texts of others are only text
    await window.open("/groups")
    await make_group(window.world, "second")
    await expect(page.get_by_role("link", name="second")).to_be_visible()
    await window.open("/make/service?step=2&template=program")
    await page.get_by_label("Name").fill("shop")
    await page.get_by_label("Command").fill("/bin/sleep 9")
    await make_group(window.world, "third")
    await expect(page.locator("aside")).to_contain_text("quorate add shop")
    await page.get_by_label("User").focus()
    await expect(page.get_by_label("Name")).to_have_value("shop")
    assert not window.messages


async def test_node_that_lacks_the_program_is_named_while_somebody_types(window: Window) -> None:
    page, program = window.page, "/opt/shop is installed"
    found = NodeCheck(code="program_installed", words=program, passed=False, property="command_line")
    window.world.checks["generic_application"] = (found,)
    await window.open("/make/service?step=2&template=program")
    await page.get_by_label("Command").fill("/opt/shop")
    await page.get_by_label("User").press_sequentially("root")
    await expect(page.locator("#says-command_line")).to_contain_text("is not installed on any node")
    await expect(page.get_by_label("User")).to_be_focused()
    await page.get_by_label("Name").fill("shop")
    await page.keyboard.press("Enter")
    await expect(page.locator(".steps [aria-current]")).to_contain_text("Nodes")
    assert not window.messages


async def test_page_of_a_silent_node_leads_to_the_other_nodes(window: Window) -> None:
    async with TcpProxy(int(window.page.url.rpartition(":")[2].strip("/"))) as proxy:
        await window.page.clock.install()
        await window.page.goto(proxy.url)
        notice = window.page.get_by_text("does not respond")
        await expect(notice).to_be_hidden()
        proxy.cut()
        await window.page.clock.run_for(10_000)
        await expect(notice).to_be_visible()
        await expect(window.page.locator(".answer").first).to_have_text("It was.")


async def test_page_reaches_another_node_if_its_node_loses_power(window: Window) -> None:
    page = window.page
    async with TcpProxy(int(page.url.rpartition(":")[2].strip("/"))) as proxy:
        await page.clock.install()
        await page.goto(f"{proxy.url}/groups")
        await expect(page.locator(".fresh")).to_contain_text("Live")
        proxy.silence()  # from now on, only new connections get responses
        await make_group(window.world, "second")
        row = page.get_by_role("link", name="second")
        for _ in range(10):  # each time, the browser can try a connection that it had kept
            await page.clock.run_for(10_000)
            if await row.is_visible():
                break
        await expect(row).to_be_visible()


async def test_consequences_follow_the_cluster_while_a_dialog_is_open(window: Window) -> None:
    page, dialog = window.page, window.page.get_by_role("dialog")
    await make_group(window.world, "second")
    await window.world.assign("second", 2)
    await window.open("/nodes/node2")
    await page.locator("a[href$='/drain']").first.click()
    await expect(dialog.get_by_role("rowheader")).to_have_text(["second"])
    await window.world.assign("web", 2, 2)
    await window.world.report_desired_states("web")
    await expect(dialog.get_by_role("row", name="web")).to_contain_text("(new)")
    await window.world.assign("second", 1, 2)  # a later change leaves the mark, which perhaps nobody has seen yet
    await expect(dialog.get_by_role("rowheader")).to_have_text(["web"])
    await expect(dialog.get_by_role("row", name="web")).to_contain_text("(new)")
    await expect(dialog.locator("button.main")).to_be_enabled()


async def test_typed_text_is_sent_when_the_console_responds_again(window: Window) -> None:
    page = window.page
    async with TcpProxy(int(page.url.rpartition(":")[2].strip("/"))) as proxy:
        await page.goto(f"{proxy.url}/make/service?template=hand&step=2")
        await page.get_by_label("Name").fill("shop")
        proxy.cut()
        await page.get_by_role("button", name="Next: nodes").click()
        await expect(page.locator(".fresh")).to_contain_text("Your text is sent as soon as it does")
        await proxy.restore()
        await expect(page.locator(".steps [aria-current]")).to_contain_text("Nodes")
        await expect(page.locator("aside")).to_contain_text("quorate group create shop")


async def test_stranded_node_of_a_pair_takes_a_confirmation_although_the_page_is_stale(window: Window) -> None:
    pair = await strand(window.world)
    await window.open("/")
    await window.page.locator("a[data-stranded]").click()
    await window.page.locator("[name=typed_name]").fill("node2")
    await window.page.get_by_role("button", name="Confirm that node2 is off").click()
    await expect(window.page.locator("[name=typed_name]")).to_have_count(0)
    assert pair.calls == ["confirmed"]


async def test_refresh_leaves_the_focus_on_a_menu_and_in_it(window: Window) -> None:
    """A refresh between two keys once sent the second key nowhere."""
    page, menu = window.page, window.page.locator("header.object details.menu")
    await window.open("/groups/web")
    for owner, control in ((2, menu.locator("summary")), (1, menu.get_by_role("link", name="Destroy"))):
        await control.focus()
        await window.world.assign("web", owner, 4 - owner)
        await expect(page.locator(".state")).to_contain_text(f"on node{owner}")
        assert await control.evaluate("one => one === document.activeElement")
        await page.keyboard.press("Enter")
    await expect(page.get_by_role("dialog")).to_contain_text("Destroy web")
    await expect(menu).not_to_have_attribute("open", "")
    await page.keyboard.press("Escape")
    for close in (lambda: page.keyboard.press("Escape"), page.locator("h1").click):
        await menu.locator("summary").click()
        await expect(menu).to_have_attribute("open", "")
        await close()
        await expect(menu).not_to_have_attribute("open", "")


async def test_page_that_is_not_current_turns_gray_and_says_why(window: Window) -> None:
    page, world = window.page, window.world
    await make_group(world, "second")
    await window.open("/groups/second")
    await run(world, lambda view, context: delete_group(view, "second", context))
    await expect(page.get_by_role("alert")).to_contain_text("no longer exists")
    await expect(page.locator("main")).to_have_css("filter", "grayscale(1)")
    await expect(page.locator(".fresh")).to_have_text("Not current")
    await make_group(world, "second")
    await expect(page.locator(".fresh")).to_contain_text("Live")
    await expect(page.locator("main")).to_have_css("filter", "none")
    for session in list(world.view.sessions):
        await run(world, lambda view, context, session=session: end_session(view, session, context))
    await expect(page.get_by_role("alert")).to_contain_text("You are signed out")
    await expect(page.locator(".vital")).to_have_css("filter", "grayscale(1)")
    await page.get_by_role("link", name="Sign in").click()
    await expect(page).to_have_url("/sign-in?back=%2Fgroups%2Fsecond")


async def test_refusal_and_its_text_survive_a_refresh(window: Window) -> None:
    page = window.page
    await DatabaseGroup(window.world).start()
    await window.open("/backups")
    await page.get_by_label("The passphrase again").fill("another")
    await page.get_by_role("button", name="Download a backup").click()
    await window.rename_cluster()
    await expect(page.locator("main")).to_contain_text("passphrases differ")
    answer_database_jobs(window.world)
    await window.open("/groups/db/backups")
    await page.get_by_label("Up to this time").fill("yesterday")
    await page.get_by_role("button", name="Restore into").click()
    await expect(page.locator("#refusal")).to_contain_text("is not a value")
    await window.rename_cluster()
    assert await page.get_by_label("Up to this time").input_value() == "yesterday"
    assert "is not a value" in await page.inner_text("main")


async def test_editor_marks_the_line_of_a_mistake(window: Window) -> None:
    page = window.page
    await window.open("/configuration")
    await page.get_by_role("link", name="Edit or compare").click()
    text = (await page.locator("[name=text]").input_value()).replace("\n  web:\n", "\n  web:\n    prioritty: 1\n")
    await page.locator("[name=text]").fill(text)
    line = text.splitlines().index("    prioritty: 1") + 1
    await expect(page.get_by_role("alert")).to_contain_text(
        f"Line {line}: groups.web.prioritty. Did you mean priority?"
    )
    assert "?." not in await page.get_by_role("alert").inner_text()
    mark, editor = await page.locator(".wrong").bounding_box(), await page.locator("[name=text]").bounding_box()
    assert mark
    assert editor
    assert mark["y"] - editor["y"] == pytest.approx((line - 1) * mark["height"])
    await page.get_by_role("link", name=f"Line {line}").click()
    mark, notice = await page.locator(".wrong").bounding_box(), await page.locator("#problems").bounding_box()
    assert mark
    assert notice
    assert mark["y"] >= notice["y"] + notice["height"], "the notice must not cover the line"


async def test_keys_go_through_the_changes(window: Window) -> None:
    await window.open("/changes")
    await window.page.keyboard.press("j")
    await expect(window.page.locator(".log a").first).to_be_focused()
