"""Changes in the web console: their dialogs and the assistants, as a browser without a script uses them."""

from __future__ import annotations

import asyncio
import re
from html import unescape
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.console_browser import OWN, PASSWORD, Browser, add_past, browser
from in_memory.node_in_memory import NodeInMemory, node_spec

from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.control.cluster.alert_receivers import create_receiver
from quorate.control.execution.pagination import PageRequest
from quorate.control.execution.secret_values import decrypt_secrets
from quorate.control.groups.group import start_group
from quorate.control.history.past_changes import list_history
from quorate.control.nodes.join_tokens import create_token
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.history.planned_moves import MovedGroup, PlannedMoves
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.workload import ResourceFlags, ResourceStatus
from quorate.node.config.paths import FilePaths
from quorate.output.service_templates import SERVICE_TEMPLATES, service_resources
from quorate.schema.alerts import NewAlertReceiver
from quorate.schema.tokens import TokenRequest
from quorate.web.sign_in_pages import SESSION_COOKIE_NAME

__all__ = ["browser"]


@pytest.mark.slow
async def test_act_shows_its_consequences_and_is_carried_out_with_the_name_of_the_person(browser: Browser) -> None:
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    page = (await browser.http.get("/groups/web/move")).text
    assert "quorate group move web --wait" in page
    assert "Move web</button>" in page
    given = {**await browser.form("/groups/web/move"), "to": "node2", "reason": "<b>new</b> disk", "do": "look"}
    looked = await browser.http.post("/groups/web/move", data=given, headers=OWN)
    assert "node2" in looked.text
    assert "<b>new</b> disk" not in looked.text
    seen = re.search(r'name="seen" value="(\w+)"', looked.text)
    assert seen is not None
    done = await browser.http.post("/groups/web/move", data={**given, "do": "it", "seen": seen[1]}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]
    assert done.headers["location"] == "/groups/web"
    move = browser.world.view.intent(browser.world.group_id("web")).move
    assert move is not None
    assert (move.to, move.author) == (2, "ann")
    assert "<b>new</b> disk" in unescape((await browser.http.get("/changes")).text)


@pytest.mark.slow
async def test_locked_group_can_be_moved_all_the_same(browser: Browser) -> None:
    world = browser.world
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    group, (site,) = world.group_id("web"), world.view.resources
    status = world.view.facts[1, group].record
    locked = ResourceStatus(state="online", flags=ResourceFlags(locked="a backup runs"))
    await world.put((keys.group_status_key(1, group), replace(status, resources={site: locked})))
    form = await browser.form("/groups/web/move")
    refused = await browser.http.post("/groups/web/move", data={**form, "do": "look"}, headers=OWN)
    assert "a backup runs" in refused.text
    allowed = await browser.http.post("/groups/web/move", data={**form, "override": "yes"}, headers=OWN)
    assert "quorate group move web --ignore-locked --force --wait" in allowed.text
    again = dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', allowed.text.partition("<dialog")[2]))
    done = await browser.http.post("/groups/web/move", data={**again, "do": "it"}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]
    assert world.view.intent(world.group_id("web")).move is not None
    shown = (await browser.http.get("/")).text
    assert "<b>Move web</b>: under way" in shown
    assert 'href="/groups/web/move?to=node1" data-dialog>Take it back…' in shown


async def test_maintenance_begins_when_a_reason_is_given(browser: Browser) -> None:
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    path = "/groups/web/maintenance"
    given = {**await browser.form(path), "reason": "new disk"}
    looked = await browser.http.post(path, data={**given, "do": "look"}, headers=OWN)
    seen = re.search(r'name="seen" value="(\w+)"', looked.text)
    assert seen is not None
    await browser.http.post(path, data={**given, "do": "it", "seen": seen[1]}, headers=OWN)
    assert browser.world.view.intent(browser.world.group_id("web")).maintenance is not None


async def test_act_is_not_carried_out_if_the_cluster_has_changed_or_another_site_asks(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    form = await browser.form("/groups/web/stop")
    foreign = await browser.http.post(
        "/groups/web/stop", data={**form, "do": "it"}, headers={"sec-fetch-site": "cross-site"}
    )
    assert foreign.status_code == 403
    without = await browser.http.post("/groups/web/stop", data={**form, "csrf_token": "x", "do": "it"}, headers=OWN)
    assert without.status_code == 403
    await make_resource(browser.world, "second")
    await browser.world.report_desired_states("web")
    late = await browser.http.post("/groups/web/stop", data={**form, "do": "it"}, headers=OWN)
    assert "The cluster has changed meanwhile. Nothing was done." in late.text
    assert browser.world.view.intent(browser.world.group_id("web")).persistent_state


async def test_setting_is_changed_after_its_consequences_were_shown_and_a_wrong_value_stays_in_its_field(
    browser: Browser,
) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    path = "/settings/group/web/priority"
    given = await browser.form(path)
    wrong = await browser.http.post(path, data={**given, "set:priority": "soon", "do": "it"}, headers=OWN)
    assert 'value="soon"' in wrong.text
    assert 'role="alert"' in wrong.text
    looked = await browser.http.post(path, data={**given, "set:priority": "3000", "do": "look"}, headers=OWN)
    seen = re.search(r'name="seen" value="(\w+)"', looked.text)
    assert seen is not None
    done = await browser.http.post(
        path, data={**given, "set:priority": "3000", "do": "it", "seen": seen[1]}, headers=OWN
    )
    assert done.status_code == 303
    assert browser.world.view.groups[browser.world.group_id("web")].record.priority == 3000
    undo = re.search(r'href="(/changes/\w{26}/revert)" data-dialog>Take it back…', (await browser.http.get("/")).text)
    assert undo is not None
    await browser.http.post(undo[1], data={**await browser.form(undo[1]), "do": "it"}, headers=OWN)
    assert browser.world.view.groups[browser.world.group_id("web")].record.priority == 2000


async def test_several_settings_of_a_group_are_changed_together_and_each_fault_is_at_its_field(
    browser: Browser,
) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    path = "/settings/group/web/several"
    given = await browser.form(path)
    wrong = {"set:priority": "soon", "set:failover_threshold": "many", "set:description": "the shop"}
    faults = (await browser.http.post(path, data={**given, **wrong, "do": "look"}, headers=OWN)).text
    for name in ("priority", "failover_threshold"):
        assert 'role="alert"' in faults.partition(f'id="says-set:{name}"')[2].partition("</div>")[0], name
    right = {"set:priority": "3000", "set:description": "the shop"}
    looked = (await browser.http.post(path, data={**given, **right, "do": "look"}, headers=OWN)).text
    assert "quorate group set web &#39;description=the shop&#39; priority=3000" in looked
    seen = re.search(r'name="seen" value="(\w+)"', looked)
    assert seen is not None
    done = await browser.http.post(path, data={**given, **right, "do": "it", "seen": seen[1]}, headers=OWN)
    assert done.status_code == 303
    spec = browser.world.view.groups[browser.world.group_id("web")].record
    assert (spec.priority, spec.description) == (3000, "the shop")


@pytest.mark.slow
async def test_assistant_creates_a_service_and_keeps_all_answers(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    csrf_token = re.search(r'name="csrf_token" value="(\w+)"', (await browser.http.get("/make/service")).text)
    assert csrf_token is not None
    answers = {"csrf_token": csrf_token[1], "template": "program", "name": "shop", "address": "192.0.2.96/24"}
    asked = await browser.http.post("/make/service", data={**answers, "step": "3"}, headers=OWN)
    assert "This field is empty" in asked.text.partition('id="says-user"')[2].partition("</div>")[0], (
        "the settings must be right before the next step"
    )
    answers |= {
        "command_line": "/bin/sleep 9",
        "user": "root",
        "node:node1": "never",
        "node:node2": "first",
        "node:node3": "",
    }
    nobody = {f"node:node{number}": "never" for number in (1, 2, 3)}
    excluded = await browser.http.post("/make/service", data={**answers, **nobody, "step": "4"}, headers=OWN)
    assert "No node may run the service" in excluded.text
    last = await browser.http.post("/make/service", data={**answers, "step": "4"}, headers=OWN)
    assert "quorate add shop --program" in last.text
    hidden = dict(re.findall(r'type="hidden" name="([^"]+)" value="([^"]*)"', last.text.partition("<dialog")[2]))
    assert answers.items() <= hidden.items()
    back = await browser.http.post("/make/service", data={**hidden, "back_to": "2"}, headers=OWN)
    assert 'value="/bin/sleep 9"' in back.text
    done = await browser.http.post("/make/service", data={**hidden, "do": "it", "start": "yes"}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]
    view = browser.world.view
    made = {known.record.name: known.record for known in view.resources.values() if known.record.name != "site"}
    assert made.keys() == {"address", "server"}
    assert made["server"].possible_owners == (2, 3)
    assert view.intent(made["server"].group).persistent_state


async def test_assistant_says_which_nodes_lack_something_and_excludes_them(browser: Browser, tmp_path: Path) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    second, server = NodeInMemory(browser.world.signer, node=2, engine=browser.world.engine), ApiServer()
    for world in (browser.world, second):
        program = NodeCheck(
            code="program_installed",
            words="/opt/shop is installed",
            passed=world is browser.world,
            property="command_line",
        )
        world.checks["generic_application"] = (program,)
    replica = asyncio.create_task(second.follow())
    assert not await server.start(second, None, [("127.0.0.1", 0)], TlsPaths.in_directory(FilePaths(tmp_path).pki))
    await browser.world.put(
        (
            f"{keys.SPEC_NODE}2",
            replace(
                node_spec(2),
                addresses={"a": "127.0.0.1"},
                api_port=server.ports[0],
                public_key=browser.world.public_key,
            ),
        )
    )

    async def send(**answers: str) -> str:
        csrf_token = re.search(r'name="csrf_token" value="(\w+)"', (await browser.http.get("/make/service")).text)
        assert csrf_token is not None
        given = {
            "csrf_token": csrf_token[1],
            "template": "program",
            "command_line": "/opt/shop",
            "user": "root",
            **answers,
        }
        return (await browser.http.post("/make/service", data=given, headers=OWN)).text

    lacking = "/opt/shop is installed on 1 of the 2 nodes that have responded, not on node2."
    button = 'name="exclude" value="node2">Exclude node2</button>'
    typed = await send(shown="2", name="shop")
    assert lacking in typed.partition('id="says-command_line"')[2].partition("</div>")[0]
    assert button in typed
    assert '<span class="name">node3</span>, because there was no response' in typed
    following = await send(shown="2", step="3", name="shop")  # somebody without a script first sees it here
    assert lacking in following
    assert button in following
    last = await send(step="4", name="shop")
    assert f"{lacking} It is not known if the service can run on node3." in last
    excluded = await send(shown="2", name="shop", exclude="node2")
    assert 'name="node:node2" value="never"' in excluded
    assert 'value="/opt/shop"' in excluded, "all answers are kept"
    assert "not on node2" not in excluded
    hidden = dict(re.findall(r'type="hidden" name="(node:[^"]+)" value="([^"]*)"', excluded))
    assert "--possible-owner node1,node3" in await send(**hidden, step="4", name="shop")
    await server.stop()
    replica.cancel()


async def test_assistant_does_not_create_a_virtual_machine_that_runs_already(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    world = browser.world
    for node in (2, 3):
        await world.put((keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a")))
    world.checks["virtual_machine"] = (NodeCheck(code="not_running", words="it is off", passed=False),)
    csrf_token = re.search(r'name="csrf_token" value="(\w+)"', (await browser.http.get("/make/service")).text)
    assert csrf_token is not None
    given = {"csrf_token": csrf_token[1], "template": "vm", "name": "mail", "definition": "/etc/mail.xml", "step": "4"}
    for more in ({}, {"do": "it", "start": "yes"}):
        page = await browser.http.post("/make/service", data=given | more, headers=OWN)
        assert "already runs on node1" in page.text
    assert world.view.find(world.view.groups, "mail") is None


async def test_change_that_cannot_be_taken_back_needs_the_name(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    given = await browser.form("/nodes/node3/evict")
    refused = await browser.http.post("/nodes/node3/evict", data={**given, "do": "it"}, headers=OWN)
    assert "the name was not typed" in refused.text
    assert 3 in browser.world.view.nodes


async def test_quorum_model_is_chosen_with_its_place(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    assert "the failure of 1 node" in (await browser.http.get("/make/quorum")).text
    form = await browser.form("/make/quorum/witness")
    shown = await browser.http.post(
        "/make/quorum/witness", data={**form, "witness": "nowhere", "do": "it"}, headers=OWN
    )
    assert 'value="nowhere"' in shown.text
    assert 'role="alert"' in shown.text


async def test_token_for_a_new_node_is_shown_once(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    csrf_token = re.search(r'name="csrf_token" value="(\w+)"', (await browser.http.get("/make/node")).text)
    assert csrf_token is not None
    made = await browser.http.post("/make/node", data={"csrf_token": csrf_token[1]}, headers=OWN)
    assert "sudo quorate node join -" in made.text
    assert "Token: </span>" in made.text
    assert "Token: </span>" not in (await browser.http.get("/make/node")).text


async def test_resource_is_added_with_the_settings_of_its_type(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    form = await browser.form("/groups/web/add")
    given = {**form, "name": "addr", "type": "IP Address", "set:address": "192.0.2.96", "set:prefix_length": "24"}
    looked = await browser.http.post("/groups/web/add", data={**given, "do": "look"}, headers=OWN)
    assert "--set prefix_length=24" in looked.text
    seen = re.search(r'name="seen" value="(\w+)"', looked.text)
    assert seen is not None
    done = await browser.http.post("/groups/web/add", data={**given, "do": "it", "seen": seen[1]}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]
    made = next(one.record for one in browser.world.view.resources.values() if one.record.name == "addr")
    assert made.properties["prefix_length"] == 24


async def test_resource_gets_new_settings_and_nodes_in_one_dialog(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    path = "/resources/site/change"
    assert 'value="/bin/sleep 9"' in (await browser.http.get(path)).text
    given = {**await browser.form(path), "set:command_line": "/bin/sleep 8", "possible_owners": "node1, node2"}
    looked = await browser.http.post(path, data={**given, "do": "look"}, headers=OWN)
    command = "--set command_line=/bin/sleep 8' --possible-owner node1 --possible-owner node2"
    assert command.replace("--set ", "--set '") in unescape(looked.text)
    seen = re.search(r'name="seen" value="(\w+)"', looked.text)
    assert seen is not None
    done = await browser.http.post(path, data={**given, "do": "it", "seen": seen[1]}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]
    (site,) = (known.record for known in browser.world.view.resources.values())
    assert (site.properties, site.possible_owners) == ({"command_line": "/bin/sleep 8", "user": "root"}, (1, 2))


@pytest.mark.slow
async def test_act_on_several_groups_is_one_change(browser: Browser) -> None:
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    await make_group(browser.world, "second")
    await make_resource(browser.world, "other", "second")
    await browser.world.assign("second", 2)
    await run(browser.world, lambda view, context: start_group(view, "second", context))
    await browser.world.report_desired_states("second")
    path = "/several/stop?group=web&group=second"
    assert "Stop 2 groups</button>" in (await browser.http.get(path)).text
    form = await browser.form(path)
    done = await browser.http.post("/several/stop", data={**form, "do": "it"}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]
    view = browser.world.view
    assert not any(view.intent(group).persistent_state for group in view.groups)
    overview = (await browser.http.get("/")).text
    assert {"web", "second"} == set(re.findall(r"(\w+) was taken offline by ann, \d", overview))
    assert "/several/start?group=" in overview, "the change can be taken back"
    assert (await browser.http.get("/several/stop")).headers["location"] == "/groups"


@pytest.mark.slow
async def test_groups_that_were_moved_together_are_moved_back_together(browser: Browser) -> None:
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    world = browser.world
    await make_group(world, "second")
    await make_resource(world, "other", "second")
    await world.assign("second", 2)
    await run(world, lambda view, context: start_group(view, "second", context))
    await world.report_desired_states("second")
    path = "/several/move?group=web&group=second&to=node3"
    done = await browser.http.post(
        "/several/move", data={**await browser.form(path), "to": "node3", "do": "it"}, headers=OWN
    )
    assert done.status_code == 303, done.text.partition("<dialog")[2]
    back = "/several/move-back?group=second%2Cweb&amp;to=node2%2Cnode1"
    assert f'href="{back}" data-dialog>Take it back…' in (await browser.http.get("/")).text
    groups = {name: world.group_id(name) for name in ("second", "web")}
    revision = (await list_history(world, PageRequest(limit=1), "")).changes[0].revision
    moved = tuple(
        MovedGroup(id=groups[name], name=name, previous_owner=node, owner=3, outcome="online")
        for name, node in (("second", 2), ("web", 1))
    )
    for name, group in groups.items():
        await world.put((keys.INTENT_GROUP + group, replace(world.view.intent(group), move=None)))
        await world.assign(name, 3, 3)
        await world.report_desired_states(name)
    await world.put((f"{keys.PLANNED_MOVES}{revision}", PlannedMoves(revision=revision, groups=moved)))
    assert back in (await browser.http.get(f"/changes/{revision}")).text
    form = await browser.form(unescape(back))
    done = await browser.http.post("/several/move-back", data={**form, "do": "it"}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]
    moves = {name: world.view.intent(group).move for name, group in groups.items()}
    assert {name: move.to for name, move in moves.items() if move is not None} == {"second": 2, "web": 1}


async def test_receiver_of_alerts_is_added_and_gets_a_test_message(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    empty = (await browser.http.get("/alerts/add")).text
    assert "as soon as the fields are filled in" in empty
    given = {"name": "ops", "mode": "mail", "target": "ops@example.org", "severity": "error"}
    form = await browser.form("/alerts/add")
    looked = await browser.http.post("/alerts/add", data={**form, **given, "do": "look"}, headers=OWN)
    assert "quorate alert create ops --mail ops@example.org --severity error" in looked.text
    seen = re.search(r'name="seen" value="(\w+)"', looked.text)
    assert seen is not None
    done = await browser.http.post("/alerts/add", data={**form, **given, "do": "it", "seen": seen[1]}, headers=OWN)
    assert done.headers["location"] == "/alerts", done.text.partition("<dialog")[2]
    sending = {"csrf_token": form["csrf_token"], "receiver": "ops"}
    await browser.http.post("/alerts/test", data=sending, headers=OWN)
    assert "Send a test message to ops</b>: done" in (await browser.http.get("/alerts")).text
    browser.world.alert_sender.problem = "no answer"
    await browser.http.post("/alerts/test", data=sending, headers=OWN)
    assert "this has failed: node1 cannot reach ops: no answer" in (await browser.http.get("/alerts")).text


async def test_receiver_of_alerts_is_changed_and_an_empty_secret_keeps_the_stored_one(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    webhook = NewAlertReceiver(
        name="chat", secrets={"url": "https://x.example/7", "token": "t1"}, properties={"mode": "webhook", "target": ""}
    )
    await run(browser.world, lambda view, context: create_receiver(view, webhook, context))
    path = "/alerts/chat/change"
    shown = (await browser.http.get(path)).text
    assert shown.count("if this field is empty, the stored value stays") == 2
    assert "x.example" not in shown

    async def change(**given: str) -> str:
        form = {**await browser.form(path), "mode": "webhook", "target": "", "severity": "error", **given}
        looked = (await browser.http.post(path, data={**form, "do": "look"}, headers=OWN)).text
        seen = re.search(r'name="seen" value="(\w+)"', looked)
        assert seen is not None
        done = await browser.http.post(path, data={**form, "do": "it", "seen": seen[1]}, headers=OWN)
        assert done.status_code == 303, done.text.partition("<dialog")[2]
        return looked

    def stored() -> dict[str, str]:
        return decrypt_secrets(browser.world.view.alert_receivers["chat"].record, browser.world.secret_keys)

    assert "quorate alert set chat --severity error --secret-file token=FILE" in await change(token="t2", url="")
    assert stored() == {"url": "https://x.example/7", "token": "t2"}
    assert "quorate alert set chat --mode mail --target a@example.org<" in await change(
        mode="mail", target="a@example.org"
    )
    assert stored() == {}, "a mail needs no secret of a webhook"


async def test_past_change_is_taken_back(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    await make_group(browser.world, "second")
    changes = (await browser.http.get("/changes")).text
    link = re.search(r'href="(/changes/\d+)">\S+ created group second', changes)
    assert link is not None, changes
    form = await browser.form(f"{link[1]}/revert")
    done = await browser.http.post(f"{link[1]}/revert", data={**form, "do": "it"}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]
    assert [one.record.name for one in browser.world.view.groups.values()] == ["web"]


async def test_typed_text_survives_the_end_of_the_session(browser: Browser) -> None:
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    given = {**await browser.form("/groups/web/stop"), "reason": "a long story", "do": "it"}
    await browser.person("ann", "operator")  # a new password ends the session
    signed_out = await browser.http.post("/groups/web/stop", data=given, headers=OWN)
    assert "You were signed out." in signed_out.text
    hidden = dict(re.findall(r'type="hidden" name="([^"]+)" value="([^"]*)"', signed_out.text))
    wrong = await browser.http.post("/sign-in", data={**hidden, "name": "ann", "password": "wrong"}, headers=OWN)
    assert 'value="a long story"' in wrong.text
    right = await browser.http.post("/sign-in", data={**hidden, "name": "ann", "password": PASSWORD}, headers=OWN)
    cookie = re.search(rf"{SESSION_COOKIE_NAME}=([^;]+)", right.headers["set-cookie"])
    assert cookie is not None
    browser.http.headers["cookie"] = f"{SESSION_COOKIE_NAME}={cookie[1]}"
    kept = dict(re.findall(r'type="hidden" name="([^"]+)" value="([^"]*)"', right.text))
    back = await browser.http.post("/groups/web/stop", data=kept, headers=OWN)
    assert ">a long story</textarea>" in back.text
    assert browser.world.view.intent(browser.world.group_id("web")).persistent_state, "nothing is done by itself"


async def test_typed_text_survives_a_sign_in_in_another_window(browser: Browser) -> None:
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    given = {**await browser.form("/groups/web/stop"), "reason": "a long story", "do": "it"}
    await browser.person("ann", "operator")  # a new password ends the session
    signed_out = await browser.http.post("/groups/web/stop", data=given, headers=OWN)
    hidden = dict(re.findall(r'type="hidden" name="([^"]+)" value="([^"]*)"', signed_out.text))
    await browser.sign_in("ann")
    for path, form in (("/sign-in", {**hidden, "elsewhere": "yes"}), ("/groups/web/stop", given)):
        kept = await browser.http.post(path, data=form, headers=OWN)
        assert 'name="reason" value="a long story"' in kept.text, path
        assert 'action="/groups/web/stop"' in kept.text
        forged = await browser.http.post(path, data=form, headers={"sec-fetch-site": "cross-site"})
        assert "a long story" not in forged.text
    assert browser.world.view.intent(browser.world.group_id("web")).persistent_state, "nothing is done by itself"


async def test_assistant_keeps_people_at_the_settings_until_all_are_right(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    csrf_token = re.search(r'name="csrf_token" value="(\w+)"', (await browser.http.get("/make/service")).text)
    assert csrf_token is not None
    answers = {"csrf_token": csrf_token[1], "step": "3"}
    program = {"template": "program", "name": "a/b", "address": "nowhere", "command_line": "/bin/sleep 9"}
    asked = (await browser.http.post("/make/service", data={**answers, **program}, headers=OWN)).text
    assert "  a/b:" in asked, "the same service as a file"
    for name in ("name", "address", "user"):
        assert 'class="says warn"' in asked.partition(f'id="says-{name}"')[2].partition("</div>")[0], name
    agent = {"template": "agent", "name": "shop", "type": "heartbeat:nginx", "parameters": "port"}
    asked = (await browser.http.post("/make/service", data={**answers, **agent}, headers=OWN)).text
    assert "&#39;port&#39; is not a parameter" in asked


async def test_dialog_shows_all_faults_at_their_fields_and_reasons_of_the_cluster_at_once(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    path = "/resources/site/change"
    given = {**await browser.form(path), "reason": "x" * 1001, "possible_owners": "node9", "depends_on": "[nothing]"}
    faults = (await browser.http.post(path, data={**given, "do": "look"}, headers=OWN)).text
    for name in ("reason", "possible_owners", "depends_on"):
        assert 'role="alert"' in faults.partition(f'id="says-{name}"')[2].partition("</div>")[0], name
    assert "its new dependency is not" not in faults
    refused = (await browser.http.get("/nodes/node2/confirm-off")).text
    assert "node2" in refused.partition('id="problems"')[2].partition("</div>")[0]


async def test_commands_have_the_reason_and_the_history_of_a_resource_has_changes_that_made_several(
    browser: Browser,
) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    given = await browser.form("/resources/site/change")
    looked = await browser.http.post(
        "/resources/site/change", data={**given, "reason": "new disk", "do": "look"}, headers=OWN
    )
    assert "--reason &#39;new disk&#39;" in looked.text
    answers = {
        "csrf_token": given["csrf_token"],
        "template": "program",
        "name": "shop",
        "step": "4",
        "command_line": "/bin/sleep 9",
        "user": "root",
        "start": "no",
    }
    last = await browser.http.post("/make/service", data=answers, headers=OWN)
    hidden = dict(re.findall(r'type="hidden" name="([^"]+)" value="([^"]*)"', last.text.partition("<dialog")[2]))
    made = await browser.http.post("/make/service", data={**hidden, "start": "no", "do": "it"}, headers=OWN)
    assert made.status_code == 303, made.text.partition("<dialog")[2]
    assert "No changes are recorded" not in (await browser.http.get("/resources/server")).text


async def confirm(browser: Browser, path: str) -> None:
    """Open a dialog, and press its button."""
    done = await browser.http.post(path, data={**await browser.form(path), "do": "it"}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]


async def test_dialogs_end_a_drill_a_receiver_a_token_and_a_session(browser: Browser) -> None:
    world = browser.world
    await add_past(world)
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    await confirm(browser, "/drills/01B/stop")
    assert world.view.drills["01B"].record.stop
    await confirm(browser, "/alerts/ops/delete")
    assert not world.view.alert_receivers
    await run(world, lambda v, o: create_token(v, o, TokenRequest(), fingerprint=bytes(32), secret=bytes(16)))
    settings = (await browser.http.get("/settings")).text
    (revoke,) = re.findall(r'href="(/tokens/[^"]+/revoke)"', settings)
    await confirm(browser, revoke)
    assert revoke not in (await browser.http.get("/settings")).text
    (end,) = re.findall(r'href="(/sessions/[^"]+/end)"', (await browser.http.get("/users")).text)
    await confirm(browser, end)
    assert (await browser.http.get("/settings")).status_code != 200


def test_assistant_lets_a_unit_depend_on_its_disk_and_its_address() -> None:
    answers = {"name": "db", "type": "nginx", "address": "192.0.2.7/24", "device": "/dev/sdb", "mount_point": "/srv"}
    made = {
        one.key: [(new.type, new.depends_on) for new in service_resources({**answers, "template": one.key})]
        for one in SERVICE_TEMPLATES
    }
    assert made["unit"] == [("ip_address", ""), ("systemd:nginx", "[address]")]
    assert made["disk"] == [("file_system", ""), ("ip_address", ""), ("systemd:nginx", "[disk] and [address]")]


async def test_dialog_of_a_resource_sets_and_removes_node_values(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")

    async def change(text: str) -> str:
        given = {**await browser.form("/resources/site/change"), "node_values": text}
        looked = await browser.http.post("/resources/site/change", data={**given, "do": "look"}, headers=OWN)
        seen = dict(re.findall(r'type="hidden" name="(seen)" value="([^"]*)"', looked.text))
        await browser.http.post("/resources/site/change", data={**given, **seen, "do": "it"}, headers=OWN)
        return looked.text

    assert "node9" in (await change("user@node9=www")).partition('id="says-node_values"')[2][:500]
    await change("'command_line@node2=/bin/sleep 8'")
    assert "Command line on node2" in (await browser.http.get("/resources/site")).text
    await change("")
    assert "Command line on node2" not in (await browser.http.get("/resources/site")).text


@pytest.mark.slow
async def test_assistant_creates_a_service_on_a_replicated_disk_of_two_nodes(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    csrf_token = re.search(r'name="csrf_token" value="(\w+)"', (await browser.http.get("/make/service")).text)
    assert csrf_token is not None
    answers = {
        "csrf_token": csrf_token[1],
        "template": "share",
        "name": "files",
        "replicated": "yes",
        "file_system": "xfs",
    }
    answers |= {"device": "/dev/vg0/a", "mount_point": "/srv/a", "directory": "/srv/a/b", "clients": "192.0.2.0/24"}
    routing = {"address": "192.0.2.9/24", "probe_port": "61000", "provider": "aws-private"}

    asked = await browser.http.post("/make/service", data={**answers, **routing, "step": "3"}, headers=OWN)
    assert "needs exactly two possible owners" in asked.text
    assert "starts sixth" in asked.text
    answers |= {"node:node1": "", "node:node2": "", "node:node3": "never", "step": "4"}
    await browser.world.put((keys.SPEC_CLUSTER, replace(browser.world.view.cluster_spec, profile="default")))
    assert 'value="12000"' in (await browser.http.post("/make/service", data=answers, headers=OWN)).text
    last = await browser.http.post("/make/service", data={**answers, "lease_ms": "12000"}, headers=OWN)
    assert "quorate cluster set lease_ms=12000" in last.text
    hidden = dict(re.findall(r'type="hidden" name="([^"]+)" value="([^"]*)"', last.text.partition("<dialog")[2]))
    hidden["lease_ms"] = "12000"
    done = await browser.http.post("/make/service", data={**hidden, "do": "it", "start": "yes"}, headers=OWN)
    assert done.status_code == 303, done.text.partition("<dialog")[2]

    made = {one.record.name: one.record for one in browser.world.view.resources.values()}
    assert (made["replicated-disk"].possible_owners, made["disk"].properties["device"]) == ((1, 2), "/dev/drbd0")
    assert browser.world.view.cluster_spec.lease_ms == 12_000
