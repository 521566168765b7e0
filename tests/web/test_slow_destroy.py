"""The console destroys a group that is still stopping when the next page appears."""

from __future__ import annotations

import asyncio

import pytest
from in_memory.console_browser import OWN, Browser, browser

__all__ = ["browser"]


@pytest.mark.slow
async def test_group_is_deleted_when_it_has_stopped(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    form = await browser.form("/groups/web/destroy") | {"do": "it", "typed_name": "web"}
    assert (await browser.http.post("/groups/web/destroy", data=form, headers=OWN)).status_code == 303
    assert browser.world.view.groups
    await browser.world.report_desired_states("web")
    async with asyncio.timeout(30):
        while browser.world.view.groups:
            await browser.world.events.wait_for_change()
