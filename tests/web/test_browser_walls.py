"""What holds for every page and every dialog of the console, in a real browser.

The tests find pages and dialogs by following links, so a new one is covered by itself. `./test` tries some of them.
"""

import re
from urllib.parse import unquote

import pytest
import pytest_asyncio
from in_memory.commands_run import make_group, make_resource, run
from in_memory.database_group import DatabaseGroup
from in_memory.real_browser import PASSWORD, Window, address, answer_database_jobs, chromium, window
from in_soak import first
from playwright.async_api import expect

from quorate.adapters.passwords import hash_password
from quorate.control.cluster.checks import create_check
from quorate.control.cluster.fence_devices import create_device
from quorate.control.cluster.sessions import set_password
from quorate.control.groups.group import start_group
from quorate.control.groups.procedures import begin_deletion
from quorate.control.nodes.join_tokens import create_token
from quorate.model import keys
from quorate.schema.checks import NewCheck
from quorate.schema.fencing import NewFenceDevice
from quorate.schema.tokens import TokenRequest
from quorate.web.app import Console

__all__ = ["address", "chromium", "window"]
pytestmark = [pytest.mark.asyncio(loop_scope="module"), pytest.mark.slow, pytest.mark.needs("chromium")]

UNLINKED = {"/find?q=we", "/make/service?step=2&template=postgresql", "/several/stop?group=web"}
"""The pages to which only a form leads."""
NOT_FOUND_BY_LINKS = {
    "/incidents/{id}/report",
    "/incidents/{id}/notes",
    "/groups/{name}/use-restored-data",
    "/live",
    "/sign-in",
}
TEXT_FIELDS = ":is(textarea, input:not([type=hidden], [type=radio], [type=checkbox])):visible"
EDITS = {
    "/resources/web%2Fsite/change": ("set:command_line", "/bin/sleep 1", "/bin/sleep 2", "set:stop_grace_ms", "40 s"),
    "/settings/cluster/all/several": ("set:backup_keep", "33", "34", "set:drill_hour", "5"),
    "/settings/group/web/several": ("set:priority", "3000", "1000", "set:description", "the shop"),
    "/alerts/ops/change": ("target", "bob@example.org", "ann@example.org", "server", "mail.example.org:25"),
    "/checks/gateway/change": ("targets", "ping://192.0.2.2", "ping://192.0.2.3", "user", "nobody"),
    "/fencing/pdu/change": ("plug:node2", "7", "8", "retries", "4"),
    "/groups/db/set-up-backups": ("backup_options", "repo1-path=/a", "repo1-path=/b", "reason", "why not"),
    "/users/bob/change": ("role", "viewer", "operator", "password", "another long password"),
}
"""For each dialog that edits stored values: a field with two values, and another field with one."""


@pytest_asyncio.fixture(loop_scope="module", autouse=True)
async def _one_of_everything(window: Window) -> None:
    world, hashed = window.world, hash_password(PASSWORD)
    await DatabaseGroup(world).start()
    answer_database_jobs(world)
    await make_group(world, "old")
    await make_resource(world, "slow", "old")
    await world.assign("old", 2)
    await run(world, lambda view, context: start_group(view, "old", context))
    await world.report_desired_states("old")
    device = NewFenceDevice(name="pdu", plugs={"node2": "2"}, properties={"agent": "fence_ipdu"})
    check = NewCheck(name="gateway", properties={"targets": ["ping://192.0.2.1"]})
    for command in (
        lambda view, context: begin_deletion(view, "old", context),
        lambda view, context: create_device(view, device, True, context),
        lambda view, context: set_password(view, "bob", "administrator", hashed, context),
        lambda view, context: create_token(view, context, TokenRequest(), fingerprint=bytes(32), secret=bytes(16)),
        lambda view, context: create_check(view, check, context),
    ):
        await run(world, command)


def kind_of(path: str) -> str:
    """Return the route of a path, with the parts that choose a dialog filled in."""
    routes = (route for route in Console(None).app().routes if "GET" in (getattr(route, "methods", None) or ()))
    route = next(route for route in routes if route.path_regex.match(path.partition("?")[0]))
    parts = route.path_regex.match(path.partition("?")[0]).groupdict()
    parts["property"] = "several" if parts.get("property") == "several" else "one"
    return " ".join((route.path, *(parts.get(name, "") for name in ("kind", "verb", "choice", "property"))))


async def explore(window: Window, unlinked: set[str] = UNLINKED) -> tuple[dict[str, dict], dict[str, str]]:
    """Follow the links. Return what each page has, and each dialog with a page that links to it."""
    pages, dialogs, kinds = {}, {}, set()
    waiting = ["/", "/groups/web", "/groups/db", "/resources/web%2Fsite", "/settings/group/web", *sorted(unlinked)]
    while waiting:
        path = waiting.pop(0)
        pages[path] = await window.page.evaluate(
            """async path => {
                const response = await fetch(path);
                const html = new DOMParser().parseFromString(await response.text(), "text/html");
                const shown = "a[href^='/']:not([download], [href$='?download'], [hidden] a)";
                const links = [...html.querySelectorAll(shown)];
                const buttons = "main [method=post] button:not([type=button]), [formaction]";
                return {
                    status: response.status,
                    links: links.map(one => [one.getAttribute("href").split("#")[0], one.hasAttribute("data-dialog")]),
                    buttons: [...html.querySelectorAll(buttons)].map(one => [
                        one.getAttribute("formaction") ?? one.form.getAttribute("action"), one.form.method,
                        Object.fromEntries(new FormData(one.form, one))]),
                };
            }""",
            path,
        )
        kinds |= {kind_of(one) for one in (path, *waiting)}
        for link, is_dialog in pages[path]["links"]:
            if kind_of(link) not in kinds or (link in EDITS and link not in dialogs):
                kinds.add(kind_of(link))
                dialogs.update({link: path}) if is_dialog else waiting.append(link)
    return pages, dialogs


async def open_dialog(window: Window, path: str, page: str) -> None:
    await window.open(page)
    await window.page.locator(f"a[href='{path}']").first.evaluate("link => link.click()")  # it may be in a menu
    await expect(window.page.get_by_role("dialog")).to_be_visible()


async def history(window: Window) -> int:
    return len((await window.world.store.read(prefixes=[keys.AUDIT])).items)


async def test_links_lead_to_every_route(window: Window) -> None:
    pages, dialogs = await explore(window)
    routes = {route.path for route in Console(None).app().routes if "GET" in (getattr(route, "methods", None) or ())}
    assert routes - {kind_of(path).split()[0] for path in (*pages, *dialogs)} == NOT_FOUND_BY_LINKS


async def keeps_input_and_follows(window: Window, root: str) -> None:
    """Open each menu, and use each field. Then a change of the cluster must appear, and leave all that as it is."""
    page, recorded = window.page, await history(window)
    state = """root => [document.activeElement.outerHTML.match(/^<\\w+/)[0], document.activeElement.selectionStart,
        ...[...document.querySelectorAll(`${root} details`)].filter(one => one.isOpened).map(one => one.open),
        ...[...document.querySelectorAll(`${root} :is(input, textarea)`)].filter(one => one.isUsed)
            .map(one => [one.name, one.value, one.checked])]"""
    await page.locator(f"{root} details").evaluate_all("all => all.forEach(one => one.open = one.isOpened = true)")
    await page.locator(f"{root} [type=checkbox]").evaluate_all(
        "all => all.forEach(one => one.checked = one.isUsed = true)"
    )
    fields = await page.locator(f"{root} {TEXT_FIELDS}").element_handles()
    for field in fields:
        await field.evaluate("one => one.isUsed = true")
        await field.fill("typed")
    if fields:
        await fields[-1].evaluate("one => one.setSelectionRange(2, 2)")
    before = await page.evaluate(state, root)
    assignment = window.world.view.assignments[window.world.group_id("web")].record
    await window.world.assign("web", 3 - assignment.owner, assignment.number + 1)
    await window.world.report_desired_states("web")
    await window.rename_cluster()
    if await page.locator("dialog form").count():
        await expect(page.locator("dialog footer code")).to_contain_text("--reason typed")
    elif not await page.locator("main form[data-preview]").count():
        await page.wait_for_function(
            """async () => {
                const fresh = new DOMParser().parseFromString(await (await fetch(location.href)).text(), "text/html");
                const facts = "main :is(h1, h2, td, dd, li, .state)";
                const text = html => [...html.querySelectorAll(facts)].map(one => one.textContent);
                return text(fresh).join() === text(document).join();
            }""",
            polling=300,
        )
    assert await page.evaluate(state, root) == before, page.url
    assert await history(window) == recorded, f"typing has changed something in {page.url}"
    assert not window.messages, page.url


@pytest.mark.parametrize("only", first(1, ["/groups$|/backups$|/incidents/", "."]), ids=["some", "all"])
async def test_every_page_follows_the_cluster_and_keeps_input(window: Window, only: str) -> None:
    for path in filter(re.compile(only).search, (await explore(window))[0]):
        await window.open(path)
        await keeps_input_and_follows(window, "body")


@pytest.mark.parametrize("only", first(1, ["/destroy|/fencing/add", "."]), ids=["some", "all"])
async def test_every_dialog_follows_the_cluster_and_keeps_input(window: Window, only: str) -> None:
    for path, page in (await explore(window))[1].items():
        if re.search(only, path):
            await open_dialog(window, path, page)
            await keeps_input_and_follows(window, "dialog")


async def enter(page, name: str, value: str) -> None:
    field = page.locator(f"dialog [name='{name}']")
    await (field.select_option if name == "role" else field.fill)(value)


async def confirm(page) -> None:
    """Wait until the dialog shows the consequences of all input, and confirm it."""
    await page.locator("[name=reason]").fill(reason := f"why{id(page)}{await page.evaluate('Date.now()')}")
    await expect(page.locator("dialog footer code")).to_contain_text(reason)
    await page.locator("button[value=it]").click()
    await expect(page.locator("dialog")).to_have_count(0)


@pytest.mark.parametrize("path", first(1, list(EDITS)), ids=unquote)
async def test_change_of_another_person_survives_each_dialog(window: Window, path: str) -> None:
    field, theirs, mine, other_field, other_value = EDITS[path]
    page, other = window.page, await window.page.context.new_page()

    async def set_elsewhere(value: str) -> None:
        await other.goto(path)
        await enter(other, field, value)
        if other_field == "password":
            await enter(other, other_field, PASSWORD)
        await confirm(other)

    async def stored(name: str) -> str:
        await other.goto(path)
        return await other.locator(f"dialog [name='{name}']").input_value()

    await window.open(path)
    await enter(page, other_field, other_value)
    await set_elsewhere(theirs)
    await expect(page.locator(f"dialog [name='{field}']")).to_have_value(theirs)
    if other_field != "reason":
        await confirm(page)
    assert await stored(field) == theirs
    assert await stored(other_field) == ("" if other_field in {"password", "reason"} else other_value)

    await window.open(path)
    await enter(page, field, mine)
    await enter(page, other_field, other_value)
    await set_elsewhere(third := {"role": "administrator"}.get(field, theirs.replace(theirs[-1], theirs[-1] * 2)))
    await expect(page.locator(".conflicts td")).to_contain_text([third, mine])
    await expect(page.locator("button[value=it]")).to_be_disabled()
    await page.get_by_label("Write mine").check()
    await confirm(page)
    assert await stored(field) == mine


async def test_no_other_dialog_writes_back_what_it_has_shown(window: Window) -> None:
    """A field that shows a stored value must send that value, too. The test above shows what follows from that."""
    unguarded = set()
    for path in (await explore(window))[1]:
        html = await (await window.page.request.get(path)).text()
        filled = re.findall(
            r'<(?:input class="name" name="([^"]+)"[^>]* value="[^"]|textarea class="name" name="([^"]+)"[^>]*>[^<])',
            html,
        )
        unguarded |= {path for names in filled if f'name="was:{"".join(names)}"' not in html}
    assert unguarded == {"/drills/begin/crash"}  # it proposes a resource


@pytest.mark.parametrize("role", first(1, ["viewer", "operator"]))
async def test_each_role_is_offered_only_what_it_may_do(window: Window, role: str) -> None:
    page, hashed, base = window.page, hash_password(PASSWORD), window.page.url.removesuffix("/")
    await run(window.world, lambda view, context: set_password(view, "eve", role, hashed, context))
    await page.request.post("/sign-in", form={"name": "eve", "password": PASSWORD}, headers={"origin": base})
    pages, dialogs = await explore(window, set())
    responses = {path: await page.request.get(path) for path in (*pages, *dialogs)}
    for path, method, form in (button for found in pages.values() for button in found["buttons"]):
        given = {"params": {"group": "web"}} if method == "get" else {"form": form, "headers": {"origin": base}}
        responses[f"{method} {path}"] = await page.request.fetch(path, method=method, **given)
    refused = [path for path, one in responses.items() if not one.ok or "needs the role" in await one.text()]
    assert refused == ["/configuration/edit"]  # it is offered as "Compare"
    assert ("/groups/web/stop" in dialogs, "get /several/stop" in responses) == (role == "operator",) * 2


@pytest.mark.parametrize("only", first(1, ["/users/.*/revoke", "."]), ids=["some", "all"])
async def test_request_that_is_cut_off_leaves_a_true_message(window: Window, only: str) -> None:
    page, dialogs, recorded = window.page, (await explore(window))[1], await history(window)
    await page.route(
        "**/*", lambda route: route.abort() if "do=it" in (route.request.post_data or "") else route.continue_()
    )
    for path in (path for path in dialogs if re.search(only, path) and path != "/keys"):
        await open_dialog(window, path, dialogs[path])
        await page.locator("button[value=it]").evaluate("button => { button.disabled = false; button.click(); }")
        await expect(page.locator("#unsure"), path).to_be_visible()
        await window.rename_cluster()
        assert "not known if the change was made" in await page.get_by_role("dialog").inner_text(), path
    assert await history(window) == recorded
    assert [message for message in window.messages if "ERR_FAILED" not in message] == []


@pytest.mark.parametrize("path", first(1, ["/groups/web/restart", "/alerts/ops/delete", "/groups/web/maintenance"]))
async def test_change_whose_response_was_lost_is_made_once(window: Window, path: str) -> None:
    page, recorded, lost = window.page, await history(window), []

    async def lose_first_response(route) -> None:
        if "do=it" in (route.request.post_data or "") and not lost:
            lost.append(
                await route.fetch(headers={**await route.request.all_headers(), "sec-fetch-site": "same-origin"})
            )
            await route.abort()
        else:
            await route.continue_()

    await open_dialog(window, path, "/alerts" if "alerts" in path else "/groups/web")
    await page.route("**/*", lose_first_response)
    await page.locator("[name=reason]").fill("once")
    await expect(page.locator("dialog footer code")).to_contain_text("once")
    await page.locator("button[value=it]").click()
    await expect(page.locator("#unsure")).to_contain_text("Confirm it again")
    await expect(page.locator("#unsure")).to_be_visible()
    await window.rename_cluster()
    await page.locator("button[value=it]").click()
    await expect(page.get_by_role("dialog")).to_have_count(0)
    assert await history(window) == recorded + 1
