"""The console shows a slow change until it has ended, also to another user."""

import asyncio

import pytest
from in_memory.console_browser import OWN, Browser, browser
from loop_clock import pass_time

from quorate.model import keys
from quorate.model.base import replace
from quorate.web.dialogs import LONG_POLL_TIMEOUT_S

__all__ = ["browser"]
pytestmark = pytest.mark.slow


async def begin(browser: Browser, path: str, **fields: str) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    form = await browser.form(f"{path}?to=node2") | {"do": "it", **fields}
    assert (await browser.http.post(path, data=form, headers=OWN)).status_code == 303
    await pass_time(3 * LONG_POLL_TIMEOUT_S)


async def until_shown(browser: Browser, text: str) -> None:
    async with asyncio.timeout(60):
        while text not in (await browser.http.get("/groups")).text:
            await pass_time(0.5)


async def test_group_is_deleted_when_it_has_stopped(browser: Browser) -> None:
    await begin(browser, "/groups/web/destroy", typed_name="web")
    await until_shown(browser, "<b>Destroy web</b>: under way, step 1 of 2: stopping web.")
    await browser.person("bob", "viewer")
    await browser.sign_in("bob")
    await until_shown(browser, "<b>Destroy web, by ann</b>: under way, step 1 of 2: stopping web.")
    await browser.world.report_desired_states("web")
    await until_shown(browser, "<b>Destroy web, by ann</b>: done.")
    assert not browser.world.view.groups


async def test_move_gets_its_result(browser: Browser) -> None:
    await begin(browser, "/groups/web/move", to="node2")
    await until_shown(browser, "<b>Move web</b>: under way")
    world, group = browser.world, browser.world.group_id("web")
    await world.assign("web", 2, 2)
    await world.put((keys.INTENT_GROUP + group, replace(world.view.intent(group), move=None)))
    await world.report_desired_states("web")
    await until_shown(browser, "<b>Move web</b>: done")
