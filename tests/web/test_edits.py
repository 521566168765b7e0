"""A dialog that was opened before another person's change, in a browser that has not refreshed it since."""

import html
import re

import pytest
from in_memory.commands_run import make_group, run
from in_memory.console_browser import OWN, Browser, browser

from quorate.control.groups.group import change_group
from quorate.control.groups.maintenance import set_group_maintenance
from quorate.control.groups.resource_definition import change_resource
from quorate.schema.changes import PropertyChange
from quorate.schema.groups import MaintenanceRequest
from quorate.schema.resources import ResourceChange

__all__ = ["browser"]
pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
async def _signed_in(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")


def fields_of(page: str) -> dict[str, str]:
    """Return all that a browser sends for the dialog in a page."""
    dialog = re.sub(r"<input[^>]*(checkbox| disabled)[^>]*>", "", page.partition("<dialog")[2])
    found = re.findall(r'<input[^>]* name="([^"]+)"[^>]* value="([^"]*)"', dialog)
    found += re.findall(r'<textarea[^>]* name="([^"]+)"[^>]*>\n?([^<]*)', dialog)
    found += re.findall(r'<select name="([^"]+)">(?:(?!</select>).)*?value="([^"]*)" selected', dialog)
    return {name: html.unescape(value) for name, value in found}


async def confirm(browser: Browser, path: str, form: dict[str, str]) -> str:
    """Confirm a dialog with its present consequences. Return the dialog if it stays open."""
    seen = fields_of((await browser.http.post(path, data=form | {"do": "look"}, headers=OWN)).text)["seen"]
    return (await browser.http.post(path, data=form | {"do": "it", "seen": seen}, headers=OWN)).text


async def set_group(browser: Browser, **properties: object) -> None:
    await run(browser.world, lambda view, at: change_group(view, "web", PropertyChange(properties=properties), at))


def web(browser: Browser):
    return browser.world.view.groups[browser.world.group_id("web")].record


async def test_untouched_field_of_a_resource_keeps_its_new_value(browser: Browser) -> None:
    form = fields_of((await browser.http.get(path := "/resources/site/change")).text)
    change = ResourceChange(properties={"command_line": "/bin/sleep 8"})
    await run(browser.world, lambda view, context: change_resource(view, "site", change, context))
    assert not await confirm(browser, path, form | {"set:stop_grace_ms": "40 s"})
    (site,) = (known.record for known in browser.world.view.resources.values())
    assert (site.properties["command_line"], site.properties["stop_grace_ms"]) == ("/bin/sleep 8", 40_000)
    change = (await browser.page("/changes")).names[0]
    assert ">40 s<" in (await browser.http.get(f"/changes/{change}")).text


@pytest.mark.parametrize("path", ["/settings/group/web/several", "/configuration/edit"])
async def test_edits_are_merged_and_a_conflict_needs_a_decision(browser: Browser, path: str) -> None:
    def with_priority(form: dict[str, str], priority: int) -> dict[str, str]:
        if "text" not in form:
            return form | {"set:priority": str(priority)}
        text = re.sub(r"    priority: .*\n", "", form["text"])
        return form | {"text": text.replace("\n  web:\n", f"\n  web:\n    priority: {priority}\n")}

    form = with_priority(fields_of((await browser.http.get(path)).text), 3000)
    await set_group(browser, description="1.10")
    assert not await confirm(browser, path, form)
    assert (web(browser).description, web(browser).priority) == ("1.10", 3000)

    form = with_priority(fields_of((await browser.http.get(path)).text), 1000)
    await set_group(browser, priority=2500)
    refused = await confirm(browser, path, form)
    assert '<td class="long">2500</td><td class="long">1000</td>' in refused
    consent = dict(re.findall(r'type="checkbox" name="([^"]+)" value="([^"]*)"', refused))
    await set_group(browser, priority=2600)
    assert ">2600<" in await confirm(browser, path, form | consent), "the consent was for another value"
    assert web(browser).priority == 2600
    assert not await confirm(browser, path, form | dict.fromkeys(consent, "2600"))
    assert web(browser).priority == 1000


async def test_mistake_in_a_merged_file_has_its_line_in_the_editor(browser: Browser) -> None:
    form = fields_of((await browser.http.get(path := "/configuration/edit")).text)
    form["text"] = form["text"].replace("\n  web:\n", "\n  web:\n    priority: soon\n")
    await make_group(browser.world, "another")
    line = form["text"].splitlines().index("    priority: soon") + 1
    assert f"Line {line}: groups.web.priority" in await confirm(browser, path, form)


async def test_maintenance_of_another_person_is_not_replaced(browser: Browser) -> None:
    form = fields_of((await browser.http.get(path := "/groups/web/maintenance")).text) | {"reason": "mine"}
    theirs = MaintenanceRequest()
    await run(browser.world, lambda view, at: set_group_maintenance(view, "web", theirs, at), reason="theirs")
    assert "web: until somebody ends it" in await confirm(browser, path, form)
    assert browser.world.view.intent(web(browser).id).maintenance.reason == "theirs"


async def test_new_user_does_not_replace_another_and_a_revoked_one_does_not_return(browser: Browser) -> None:
    form = await browser.form("/users/add") | {"name": "Ann", "role": "viewer", "password": "a very long password"}
    assert "There is already a user Ann" in await confirm(browser, "/users/add", form)
    assert browser.world.view.passwords["ann"].record.role == "administrator"
    assert (await browser.http.post("/users/bob/change", data=form | {"do": "it"}, headers=OWN)).status_code == 404
