"""The real command line parses the command that each dialog offers. `Browser` checks that for every response."""

from __future__ import annotations

import html
import inspect
import re
from collections.abc import Iterator

import pytest
from in_memory.commands_run import run
from in_memory.console_browser import Browser, add_past, browser
from in_memory.database_group import DatabaseGroup
from named_commands import fault_of, in_console

from quorate.control.cluster.checks import create_check
from quorate.control.cluster.fence_devices import create_device
from quorate.output.actions import ACTIONS, OVERRIDE_FIELD, command_line
from quorate.output.service_templates import SERVICE_TEMPLATES
from quorate.schema.checks import NewCheck
from quorate.schema.fencing import NewFenceDevice
from quorate.web.app import Console
from quorate.web.pages.drills import DRILL_DESCRIPTIONS
from quorate.web.pages.quorum_choices import QUORUM_CHOICES, quorum_dialog

__all__ = ["browser"]
NAMES = {"groups": "web", "nodes": "node2", "resources": "web%2Fsite"}
DIALOGS = (
    *("/users/add", "/users/ann/change", "/users/ann/revoke", "/sessions/1/end", "/tokens/1/revoke"),
    *("/checks/add", "/checks/gateway/change", "/checks/gateway/delete", "/configuration/edit"),
    *("/cluster/confirm-old-cluster-off", "/fencing/add", "/fencing/pdu/change", "/fencing/pdu/delete"),
    *("/alerts/add", "/alerts/ops/change", "/alerts/ops/delete"),
    *("/fencing/pdu/power-off/node2", "/cluster/maintenance?keep_running=yes"),
    *("/cluster/resume-failover", "/cluster/end-maintenance", "/several/stop?group=web", "/drills/01B/stop"),
    *("/operations/01A/cancel", "/groups/db/set-up-backups"),
    *("/settings/group/web/priority", "/settings/cluster/all/several", "/settings/node/node1/several"),
    *("/groups/web/add", "/groups/web/add?type=ip_address", "/resources/web%2Fsite/change", "/make/quorum/witness"),
    *(f"/make/service?step=2&name=shop&template={one.key}" for one in SERVICE_TEMPLATES),
    *(f"/drills/begin/{kind}" for kind in DRILL_DESCRIPTIONS),
    *(f"/{kind}/{NAMES[kind]}/{verb}" for kind, verb in ACTIONS),
)
WITHOUT_COMMAND = {
    "/incidents/{id}/notes",
    "/make/quorum",
    "/groups/{name}/use-restored-data",
}  # test_daily_work.py has the last


def choices_in(page: str) -> Iterator[dict[str, str]]:
    """Yield each value that the lists of a dialog offer, with the name of its field."""
    for name, options in re.findall(r'<select[^>]* name="([^"]+)"(.*?)</select>', page, re.DOTALL):
        yield from ({name: html.unescape(value)} for value in re.findall(r'<option value="([^"]*)"', options))


@pytest.mark.slow
async def test_every_dialog_offers_a_command_that_the_command_line_accepts(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    await add_past(browser.world)
    await DatabaseGroup(browser.world).start()
    device = NewFenceDevice(name="pdu", plugs={"node2": "2"}, properties={"agent": "fence_ipdu"})
    await run(browser.world, lambda view, context: create_device(view, device, True, context))
    check = NewCheck(name="gateway", properties={"targets": ["ping://192.0.2.1"]})
    await run(browser.world, lambda view, context: create_check(view, check, context))
    paths = (*DIALOGS, f"/changes/{(await browser.page('/changes')).names[0]}/revert")
    for path in paths:
        page = (await browser.http.get(path)).raise_for_status().text
        assert list(in_console(page)), path
        for choice in choices_in(page) if path.startswith(("/alerts", "/fencing", "/users")) else ():
            (await browser.http.get(path, params=choice)).raise_for_status()
    routes = set(re.findall(r'_dialog\("(.*?)"', inspect.getsource(Console)))
    unseen = {
        route
        for route in routes
        if not any(re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", route), path.partition("?")[0]) for path in paths)
    }
    assert unseen == WITHOUT_COMMAND, "add a new dialog to DIALOGS"


def test_command_line_accepts_each_choice_of_an_act_and_of_the_quorum() -> None:
    lines = [quorum_dialog("", choice, {}).command for choice in QUORUM_CHOICES]
    for (kind, verb), action in ACTIONS.items():
        choices = action.choices(("node1", "node3"))
        form = {"reason": "a test", OVERRIDE_FIELD: action.override} | {one.name: one.values[0][0] for one in choices}
        forms = [form, *(form | {one.name: value} for one in choices for value, _ in one.values)]
        lines += [command_line(kind, "web", verb, action, one) for one in forms]
    assert {line: fault for line in lines if (fault := fault_of(line.removeprefix("quorate ")))} == {}
