"""The console offers exactly the actions that can succeed, and each operation that it lacks has a reason."""

from __future__ import annotations

import ast
import html
import re
from collections.abc import Awaitable, Callable
from pathlib import Path
from urllib.parse import quote

import pytest
from api_operations import operations_of
from client_methods import named_operations
from in_memory.commands_run import make_group, make_resource, run
from in_memory.console_browser import OWN, Browser, add_past, browser
from in_memory.database_group import DatabaseGroup

import quorate
from quorate.control.groups.group import stop_group
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.versions import SoftwareInfo
from quorate.output.actions import ACTIONS
from quorate.schema import api

__all__ = ["browser"]
pytestmark = pytest.mark.slow

LACKING = {
    "The console shows these data, from the status or from another operation.": """
        LIST_NODES LIST_GROUPS LIST_RESOURCES LIST_NETWORKS SHOW_NETWORK SHOW_INTERFACE SHOW_DEPENDENCIES
        CAN_DEPEND DIFF_HISTORY PREVIEW_QUORUM_LOSS PREVIEW_SITE_LOSS PREVIEW_DOMAIN_LOSS""",
    "The console makes this change with another operation.": """
        CHANGE_NODE CHANGE_GROUP CHANGE_NETWORK CHANGE_INTERFACE DELETE_GROUP ADD_DEPENDENCY
        REMOVE_DEPENDENCY TEST_FENCE_DEVICE""",
    "It is a step of a command that also works on machines over SSH.": """
        RECORD_UPDATE_PROGRESS UPGRADE_NODE UPGRADE_LEVEL REPLACE_NODE REBUILD_MEMBER DESCRIBE_MACHINE READ_NODE_LOG""",
    "It ends the session or stops the console, which then could not show the result.": """
        STOP_CLUSTER DESTROY_CLUSTER RESTORE_BACKUP REPLACE_KEYS SET_CERTIFICATE RESET_CERTIFICATE""",
    "It needs a key or code on the caller's machine, or serves only the command line.": """
        ISSUE_USER_CERTIFICATE RENEW_OWN_CERTIFICATE CREATE_SIGN_IN_LINK SHOW_CERTIFICATE REGISTER_TYPE UNREGISTER_TYPE
        CONTROL_RESOURCE""",
    "It is rare. The editor of the configuration file shows and changes these objects.": """
        LIST_FAULT_DOMAINS CREATE_FAULT_DOMAIN IMPORT_FAULT_DOMAINS CHANGE_FAULT_DOMAIN DELETE_FAULT_DOMAIN
        LIST_GROUP_SETS CREATE_GROUP_SET SHOW_GROUP_SET CHANGE_GROUP_SET DELETE_GROUP_SET SET_GROUP_DEPENDENCY
        LIST_CHECKPOINTS ADD_CHECKPOINT REMOVE_CHECKPOINT COPY_RESOURCE""",
    "It is rare, and has no dialog yet.": """
        RENAME_CLUSTER RENAME_NODE RENAME_GROUP RENAME_RESOURCE RENAME_NETWORK MOVE_TO_GROUP LIST_JOB_RUNS""",
}


def test_each_operation_that_the_console_lacks_has_a_reason() -> None:
    source = Path(quorate.__file__).parent
    files = (*source.glob("web/**/*.py"), source / "output/actions.py", source / "output/service_templates.py")
    used = set[str]().union(*(named_operations(ast.parse(path.read_text())) for path in files))
    assert set(operations_of(api)) - used == {name for names in LACKING.values() for name in names.split()}


async def dialog_links(browser: Browser, path: str) -> set[str]:
    page = (await browser.http.get(path)).raise_for_status().text
    return {html.unescape(link) for link in re.findall(r'href="([^"]+)"[^>]* data-dialog', page)}


async def can_succeed(browser: Browser, path: str) -> bool:
    """Return True if the dry run of a dialog changes something, or if the user can override its refusal."""
    page = (await browser.http.get(path, params={"reason": "a test"})).raise_for_status().text
    return 'value="it">' in page or "Do it anyway" in page


async def do(browser: Browser, *paths: str) -> None:
    for path in paths:
        form = await browser.form(f"{path}?reason=why")
        assert (await browser.http.post(path, data=form | {"do": "it", "reason": "why"}, headers=OWN)).is_redirect


async def stopped(browser: Browser) -> None:
    await run(browser.world, lambda view, context: stop_group(view, "web", context))
    await browser.world.report_desired_states("web")


async def down(browser: Browser) -> None:
    await browser.world.put(
        (keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a", proof="lease_over"))
    )


STATES: dict[str, Callable[[Browser], Awaitable[object]]] = {
    "healthy": do,
    "stopped": stopped,
    "down": down,
    "paused": lambda browser: do(browser, "/nodes/node2/pause"),
    "moving": lambda browser: do(browser, "/groups/web/move"),
    "maintenance": lambda browser: do(browser, "/groups/web/maintenance", "/nodes/node2/maintenance"),
    "resource in maintenance": lambda browser: do(browser, "/resources/web%2Fsite/maintenance"),
}


@pytest.mark.parametrize("state", STATES)
async def test_menus_have_only_actions_that_can_succeed(browser: Browser, state: str) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    await browser.world.put((keys.node_status_key(2, "software"), SoftwareInfo(can_restart=True)))
    await make_group(browser.world, "proxy", properties={"instances": "all"})
    await make_resource(browser.world, "server", "proxy")
    await STATES[state](browser)
    wrong = list[str]()
    for kind, name in (("groups", "web"), ("groups", "proxy"), ("resources", "web/site"), ("nodes", "node2")):
        here = f"/{kind}/{quote(name, safe='')}"
        offered = await dialog_links(browser, here) & {f"{here}/{verb}" for _, verb in ACTIONS}
        assert offered
        wrong += [link for link in offered if not await can_succeed(browser, link)]
    assert wrong == []


@pytest.mark.parametrize("role", ["viewer", "operator"])
async def test_no_page_links_to_a_dialog_that_the_role_cannot_use(browser: Browser, role: str) -> None:
    await browser.person("ann", role)
    await browser.sign_in("ann")
    await add_past(browser.world)
    await DatabaseGroup(browser.world).start()
    pages = ("/", "/groups", "/groups/db", "/resources/web%2Fsite", "/nodes", "/nodes/node1", "/quorum", "/settings")
    links = set[str]()
    for path in (*pages, "/alerts", "/drills", "/fencing", "/users", "/groups/db/backups"):
        links |= await dialog_links(browser, path)
    assert ("/groups/db/restart-replica?node=node2" in links) == (role == "operator")
    assert [link for link in links if "it needs the role" in (await browser.http.get(link)).text] == []
