"""The pages of the web console with a real daemon, as a browser without a script shows them."""

from __future__ import annotations

import asyncio
import re

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.console_browser import OWN, PASSWORD, Browser, add_past, browser
from in_memory.lossy_networks import add_networks

from quorate.control.execution.pagination import PageRequest
from quorate.control.groups.group import start_group
from quorate.control.groups.resource_definition import change_resource
from quorate.control.history.past_changes import list_history
from quorate.control.nodes.pause_drain_stop import pause_node
from quorate.control.queries.explain import explain_group_view
from quorate.control.queries.objects import show_group
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.checks import CheckReport, CheckSpec
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.cluster.membership import MemberRecord
from quorate.model.history.planned_moves import MovedGroup, PlannedMoves
from quorate.model.monitoring.incident import Incident, IncidentGroup, PhaseDurations
from quorate.model.resources.probation import settings_digest
from quorate.model.resources.replication import (
    BackupTimes,
    CommitQuorum,
    DurabilityRecord,
    Lag,
    ReplicaDetails,
    ReplicaStatus,
    ReplicationRecord,
)
from quorate.model.resources.workload import GroupSpec, ResourceStatus
from quorate.output.render import plain_lines
from quorate.output.views import to_page
from quorate.schema.resources import ResourceChange
from quorate.web.pages.pagination import MAX_ROWS_PER_PAGE

__all__ = ["browser"]
PAGES = (
    "/",
    "/groups",
    "/groups/web",
    "/nodes",
    "/nodes/node1",
    "/networks",
    "/quorum",
    "/incidents",
    "/changes",
    "/more",
    "/settings",
    "/users",
    "/users/add",
    "/fencing",
    "/fencing/add",
    "/settings/group/web",
    "/settings/group/web/several",
    "/make/service",
    "/make/node",
    "/make/quorum",
    "/groups/web/add",
    "/groups/web/move",
    "/availability",
    "/alerts",
    "/alerts/add",
    "/drills",
    "/drills/begin/kill",
)


async def test_every_page_needs_a_session_and_then_opens_for_a_viewer(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    for path in PAGES:
        answer = await browser.http.get(path)
        asked = "/sign-in" if path == "/" else f"/sign-in?back={path}"
        assert (answer.status_code, answer.headers["location"]) == (303, asked), path
    signed_in = await browser.sign_in("ann")
    assert signed_in.status_code == 303
    assert {"HttpOnly", "Secure", "SameSite=strict", "Path=/"} <= set(signed_in.headers["set-cookie"].split("; "))
    for path in PAGES:
        answer = await browser.http.get(path)
        assert answer.status_code == 200, (path, answer.text[:400])
        assert "default-src 'none'" in answer.headers["content-security-policy"]
    assert "Yes, all of it." in (await browser.http.get("/")).text


async def test_page_of_nodes_shows_where_checks_fail(browser: Browser) -> None:
    await browser.world.put(
        (keys.SPEC_CHECK + "gateway", CheckSpec(name="gateway", targets=("ping://192.0.2.1",))),
        (keys.check_status_key(1, "gateway"), CheckReport(incarnation="1.a", state="passed")),
        (keys.check_status_key(2, "gateway"), CheckReport(incarnation="2.a", state="failed", problem="<no> answer")),
    )
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    page = (await browser.http.get("/nodes")).text
    assert re.search(r"gateway.*failed.*node2.*&lt;no&gt; answer.*\s*.*gateway.*passed.*node1", page)
    assert "Check gateway has failed on node2" in page, "in the line that every page shows"


async def test_pages_show_availability_drills_and_alerts(browser: Browser) -> None:
    await add_past(browser.world)
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    for path in ("/availability", "/groups/web"):
        page = (await browser.http.get(path)).text
        assert "99.90 %" in page, path
        assert "90.0 s (2 times, at most 60.0 s)" in page, path
    month = re.search(
        r'href="(/availability\?month=2026-12)">December 2026</a>', (await browser.http.get("/availability")).text
    )
    assert month is not None
    assert "Nothing is recorded" in (await browser.http.get(month[1])).text
    drills = (await browser.http.get("/drills")).text
    assert re.search(r"kill node2.*1 group did not work for 2.3 s.*web 2.3 s.*>18 s</td>", drills, re.DOTALL)
    assert 'href="/drills/01B/stop"' in drills
    alerts = (await browser.http.get("/alerts")).text
    assert re.search(r"Group web is not online.*not yet.*ops \(not reached yet\)", alerts, re.DOTALL)
    await browser.person("bob", "administrator")
    await browser.sign_in("bob")
    assert "drill 01B is under way" in (await browser.http.get("/drills/begin/drain")).text


async def test_page_and_commands_name_the_node_with_the_primary_and_its_replicas(browser: Browser) -> None:
    world = browser.world
    spec = next(iter(world.view.resources_of[world.group_id("web")].values()))
    record = DurabilityRecord(primary=1, setting=CommitQuorum(members=(2,), copies=1))
    replica = ReplicaStatus(incarnation="2.a", data="d", complete=True, details=ReplicaDetails(pending=("port",)))
    lags = ReplicaDetails(lags={"node2": Lag(size_bytes=2048, age_s=3)}, backups=BackupTimes(backup_s=1e9))
    await world.put(
        (keys.SPEC_RESOURCE + spec.id, replace(spec, is_replicated=True)),
        (keys.REPLICATION + spec.id, ReplicationRecord(data="d", durability=(record,))),
        (keys.replica_status_key(1, spec.id), replace(replica, incarnation="1.a", details=lags)),
        (keys.replica_status_key(2, spec.id), replica),
    )
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    page = (await browser.http.get("/groups/web")).text
    assert "Each change is on node1 and on node2 before it is acknowledged." in page
    assert re.search(r">node1</a></th>\s*<td>.*primary</td>", page)
    assert "ago, never verified." in page
    assert "<td>2 KiB, 3 s</td><td>needs a restart for port</td>" in page
    for shown in (show_group(world, "web"), explain_group_view(world, "web")):
        text = "\n".join(plain_lines(to_page(shown)))
        assert "each change is on node1 and on node2 before it is acknowledged" in text
        assert re.search("node1 +primary\n +node2 +in sync", text), text

    # The primary was lost, and only the replica of node2 responds.
    group = world.group_id("web")
    now = replace(world.view.assignments[group].record, phase="choose", number=99)
    await world.put(
        (keys.ASSIGNMENT + group, now),
        (keys.replica_status_key(2, spec.id), replace(replica, number=99, position=(1,))),
    )
    assert 'href="/groups/web/accept-loss"' in (await browser.http.get("/groups/web")).text
    dialog = (await browser.http.get("/groups/web/accept-loss")).text
    assert "quorate group start web --accept-loss --wait" in dialog
    assert "Group web does not wait for missing replicas" in dialog, "node2 has every acknowledged change"


async def test_sign_in_leads_to_the_wanted_page_and_nowhere_else(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    asked = (await browser.http.get("/groups?q=w&show=all")).headers["location"]
    page = (await browser.http.get(asked)).text
    assert 'name="back" value="/groups?q=w&amp;show=all"' in page
    given = {"name": "ann", "password": PASSWORD}
    for back, leads_to in {
        "/groups?q=w&show=all": "/groups?q=w&show=all",
        "//evil.example": "/",
        "/\\evil.example": "/",
        "https://evil.example": "/",
    }.items():
        answer = await browser.http.post("/sign-in", data={**given, "back": back}, headers=OWN)
        assert answer.headers["location"] == leads_to


async def test_wrong_password_is_explained_and_the_name_is_kept(browser: Browser) -> None:
    answer = await browser.sign_in("ann", "wrong")
    assert "The name or the password is wrong." in answer.text
    assert 'value="ann"' in answer.text
    assert (await browser.http.get("/")).status_code == 303


async def test_page_of_a_change_shows_how_long_each_group_was_away(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    newest = (await list_history(browser.world, PageRequest(limit=1), "")).changes[0]
    group = MovedGroup(id="w", name="web", previous_owner=1, owner=2, outcome="online", duration_ms=2300)
    moves = PlannedMoves(revision=newest.revision, groups=(group,))
    await browser.world.put((f"{keys.PLANNED_MOVES}{newest.revision}", moves))
    assert "group web moved from node1 to node2 in 2.3 s" in (await browser.http.get("/")).text
    page = (await browser.http.get(f"/changes/{newest.revision}")).text
    assert re.search(r">web</a></th><td[^>]*>node1</td><td[^>]*>node2</td>.*>2.3 s</td>", page)


async def test_note_about_an_incident_is_added_on_its_page_and_a_refused_one_is_kept(browser: Browser) -> None:
    incident = Incident(
        id="7", cause="node_lost", nodes=(2,), summary="node2 failed: power", began_s=1.0, duration_ms=900
    )
    await browser.world.put((f"{keys.INCIDENT}7", incident))
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    csrf_token = re.search(r'name="csrf_token" value="(\w+)"', (await browser.http.get("/incidents/7")).text)
    assert csrf_token is not None
    given = {"csrf_token": csrf_token[1], "text": "<b>fuse</b>\r\nreplaced", "do": "it"}
    path = "/incidents/7/notes"
    assert (await browser.http.post(path, data=given | {"csrf_token": "x"}, headers=OWN)).status_code == 403
    long = await browser.http.post(path, data=given | {"text": "x" * 2001}, headers=OWN)
    assert "a note has 1 to 2000 characters" in long.text.lower()
    assert "x" * 2001 in long.text
    assert "fuse" in (await browser.http.post(path, data=given | {"do": ""}, headers=OWN)).text
    assert not browser.world.view.incidents["7"].record.notes
    report = await browser.http.get("/incidents/7/report")
    assert "incident-7.txt" in report.headers["content-disposition"]
    assert report.text.startswith("node2 failed: power")
    for _ in range(2):  # a double click
        assert (await browser.http.post(path, data=given, headers=OWN)).headers["location"] == "/incidents/7"
    (note,) = browser.world.view.incidents["7"].record.notes
    assert (note.author, note.text) == ("ann", "<b>fuse</b>\nreplaced")
    assert "<p>&lt;b&gt;fuse&lt;/b&gt;</p><p>replaced</p>" in (await browser.http.get("/incidents/7")).text


async def test_viewer_reads_notes_and_cannot_write_them(browser: Browser) -> None:
    incident = Incident(
        id="7", cause="node_lost", nodes=(2,), summary="node2 failed: power", began_s=1.0, duration_ms=900
    )
    await browser.world.put((f"{keys.INCIDENT}7", incident))
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    page = (await browser.http.get("/incidents/7")).text
    assert "you need the role operator" in page
    assert "<textarea" not in page
    csrf_token = re.search(r'name="csrf_token" value="(\w+)"', page)
    assert csrf_token is not None
    given = {"csrf_token": csrf_token[1], "text": "fuse", "do": "it"}
    assert "operator" in (await browser.http.post("/incidents/7/notes", data=given, headers=OWN)).text
    assert not browser.world.view.incidents["7"].record.notes
    report = await browser.http.get("/incidents/7/report")
    assert "incident-7.txt" in report.headers["content-disposition"]
    assert report.text.startswith("node2 failed: power")


async def test_search_finds_objects_and_opens_the_dialog_of_an_act(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    assert 'href="/resources/web%2Fsite"' in (await browser.http.get("/find?q=SI")).text
    for text, path in {
        "move web": "/groups/web/move",
        "stop web": "/groups/web/stop",
        "web": "/groups/web",
        "Drills": "/drills",
    }.items():
        assert (await browser.http.get("/find", params={"q": text})).headers["location"] == path


async def test_search_finds_settings_of_the_cluster_and_of_the_object_that_is_named(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    assert 'href="/settings/cluster/all/quarantine_threshold"' in (await browser.http.get("/find?q=Quarantine")).text
    named = (await browser.http.get("/find?q=web+locked+from")).text
    assert 'href="/settings/group/web/locked_from_moving"' in named
    assert "/settings/group/web/priority" not in named
    assert "No object and no setting" in (await browser.http.get("/find?q=nonsense")).text


async def test_node_without_a_majority_says_so_and_leads_to_others(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    browser.world.age_s = 40.0
    page = (await browser.http.get("/")).text
    assert "This node, node1, has no majority, and what you see is 40 s old." in page
    assert '<body class="old">' in page
    assert "It was, 40 s ago." in page
    assert "was online" in page


async def test_control_characters_in_a_reason_cannot_turn_the_text_round(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    await run(browser.world, lambda view, context: start_group(view, "web", context), reason="\u202eabc\x07")
    await run(browser.world, lambda view, context: pause_node(view, "node2", context), reason="\u202eabc\x07")
    assert "\\u202eabc\\u0007" in (await browser.http.get("/changes")).text


async def test_signing_out_ends_the_session(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    text = (await browser.http.get("/")).text
    csrf_token = re.search(r'name="csrf_token" value="(\w+)"', text)
    assert csrf_token is not None
    assert (await browser.http.post("/sign-out", data={"csrf_token": csrf_token[1]}, headers=OWN)).status_code == 303
    assert (await browser.http.get("/")).headers["location"] == "/sign-in"
    assert not browser.world.view.sessions


async def test_cookie_works_only_at_the_address_from_which_the_person_has_signed_in(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    assert (await browser.http.get("/groups")).status_code == 200
    cookie = browser.http.headers["cookie"]
    async with browser.at("192.0.2.9") as thief:
        for stolen in (cookie, f"{cookie}@127.0.0.1"):
            assert (await thief.get("/groups", headers={"cookie": stolen})).status_code == 303


async def test_viewer_sees_consequences_but_the_button_is_off(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    page = (await browser.http.get("/groups/web/move")).text
    assert "web moves to node2." in page
    assert "it needs the role operator" in page
    assert re.search(r'value="it" disabled>', page)
    for path, role in (("/nodes/node2/pause", "operator"), ("/nodes/node2/evict", "administrator")):
        page = (await browser.http.get(path)).text.partition("<dialog")[2]
        assert "Only somebody who may make this change can see them." in page
        assert page.count(f"needs the role {role}") == 1
        assert re.search(r'value="it" disabled>', page)


async def test_resource_without_news_is_shown_with_its_first_property(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    world, group = browser.world, browser.world.group_id("web")
    (site,) = world.view.resources_of[group].values()
    proven = {site.id: ResourceStatus(state="online", proven_digests=(settings_digest(site),))}
    await world.put((keys.group_status_key(1, group), replace(world.view.facts[1, group].record, resources=proven)))
    assert 'site</a><p title="/bin/sleep 9">/bin/sleep 9</p>' in (await browser.http.get("/groups/web")).text


async def test_group_without_failover_target_shows_what_would_help(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    await run(
        browser.world,
        lambda view, context: change_resource(
            view, "site", ResourceChange(possible_owners=("node1", "node2")), context
        ),
    )
    await browser.world.report_desired_states("web")
    await run(browser.world, lambda view, context: pause_node(view, "node2", context))
    page = (await browser.http.get("/groups/web")).text
    assert "If node1 is lost, no other node can take web." in page
    assert 'href="/nodes/node2/resume" data-dialog>Resume node2…</a>' in page
    assert re.search(r'href="/resources/web%2Fsite/change" data-dialog>Change its nodes…</a>', page)


@pytest.mark.parametrize(
    "path",
    ["/make/service?step=2&template=agent&name=shop&type=heartbeat:nginx&parameters=a='b", "/make/service?step=3",
     "/groups/web/maintenance?for_s=soon&reason=x"],
)  # fmt: skip
async def test_wrong_input_in_an_address_is_no_fault_of_the_console(browser: Browser, path: str) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    answer = await browser.http.get(path)
    assert answer.status_code == 200
    assert "step=3" not in path or 'aria-describedby="says-name" aria-invalid="true"' in answer.text


async def test_pages_of_nodes_say_since_when_a_node_is_down(browser: Browser) -> None:
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    down = MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over", at_s=1_000_040_000)
    await browser.world.put((keys.member_key(3), down))
    for path in ("/nodes", "/nodes/node3"):
        assert "down since 9 Sep 2001" in (await browser.http.get(path)).text, path


async def test_long_list_of_groups_has_pages_and_its_filter_finds_groups_on_all_of_them(browser: Browser) -> None:
    names = [f"shop-{number:03}" for number in range(MAX_ROWS_PER_PAGE + 50)]
    specs = [(keys.SPEC_GROUP + name, GroupSpec(id=name, name=name)) for name in names]
    await browser.world.put(*specs)
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    first = await browser.page("/groups?q=shop")
    assert (first.names, list(first.links)) == (names[:MAX_ROWS_PER_PAGE], ["next"])
    second = await browser.page(first.links["next"])
    assert (second.names, list(second.links)) == (names[MAX_ROWS_PER_PAGE:], ["prev"])
    assert (await browser.page(second.links["prev"])).names == first.names
    assert (await browser.page(f"/groups?q={names[-1]}")).names == [names[-1]]


async def test_long_history_has_pages(browser: Browser) -> None:
    record = AuditRecord(at="", author="ben", verb="move", kind="group", object_id="old", object_name="old")
    for number in range(2 * MAX_ROWS_PER_PAGE):
        await browser.world.put((f"{keys.AUDIT}{number:026}", record))
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    pages = [await browser.page("/changes?object=old")]
    while following := pages[-1].links.get("next"):
        pages.append(await browser.page(following))
    assert [len(page.names) for page in pages] == [MAX_ROWS_PER_PAGE, MAX_ROWS_PER_PAGE]
    assert not set(pages[0].names) & set(pages[1].names)
    assert (await browser.page(pages[1].links["prev"])).names == pages[0].names


async def test_page_of_networks_shows_each_path_and_explains_the_worst_one(browser: Browser) -> None:
    await add_networks(browser.world)
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    page = (await browser.http.get("/networks")).text
    assert "Heartbeats are lost over b. All nodes hear each other over a." in page
    assert all(words in page for words in ("0.25", "10 %", "not heard", "no heartbeat arrives"))
    assert "No effect yet, because a works in both directions." in page
    chosen = (await browser.http.get("/networks", params={"from": "node2", "to": "node1", "over": "a"})).text
    assert "every heartbeat has arrived" in chosen
    assert "All is well." in chosen


async def test_page_of_an_incident_draws_the_phases_of_each_group_to_scale(browser: Browser) -> None:
    phases = PhaseDurations(detect_ms=700, start_ms=1400)
    web = IncidentGroup(
        id=browser.world.group_id("web"), name="web", previous_owner=2, owner=1, outcome="online", durations=phases
    )
    incident = Incident(id="7", cause="node_lost", nodes=(2,), summary="node2 failed", began_s=1.0, duration_ms=2100)
    await browser.world.put((f"{keys.INCIDENT}7", replace(incident, groups=(web,))))
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    bars = re.findall(
        r'<rect class="p-\w+" x="([\d.]+)%" width="([\d.]+)%"', (await browser.http.get("/incidents/7")).text
    )
    assert [bar for bar in bars if bar[1] != "0.00"] == [("0.00", "10.00"), ("10.00", "20.00")], "the scale has 7 s"


async def test_overview_does_not_tell_an_old_incident_as_the_last_change(browser: Browser) -> None:
    world = browser.world
    job = IncidentGroup(id="gone", name="job2", previous_owner=2, owner=1, outcome="online")
    summary = "resource job2/server failed on node2; group job2 is online on node1"
    incident = Incident(id="7", cause="resource_failed", nodes=(2,), summary=summary, began_s=1.0, duration_ms=9)
    await world.put((f"{keys.INCIDENT}7", replace(incident, groups=(job,))))
    await browser.person("ann", "viewer")
    await browser.sign_in("ann")
    page = (await browser.http.get("/")).text
    assert "The last incident: Resource job2/server failed" in page
    member = world.view.authority.members[2].record
    await world.put((keys.member_key(2), replace(member, state="down", proof="released", at_s=world.now_s)))
    async with asyncio.timeout(60):
        while "node2 went down" not in (page := (await browser.http.get("/")).text):  # noqa: ASYNC110 - it has a cache
            await asyncio.sleep(0.05)
    assert "still down" not in page
    assert (
        "job2" not in page.partition("node2 went down")[2].partition("Resource job2")[0].partition("resource job2")[0]
    )


async def test_console_lists_its_keys_and_refuses_an_unknown_action(browser: Browser) -> None:
    await browser.person("ann", "operator")
    await browser.sign_in("ann")
    assert "<kbd>" in (await browser.http.get("/keys")).text.partition("<main")[2]
    unknown = await browser.http.get("/groups/web/juggle")
    assert (unknown.status_code, "no such page: /groups/web/juggle" in unknown.text) == (404, True)


async def test_links_tell_resources_with_the_same_name_apart(browser: Browser) -> None:
    await make_group(browser.world, "wiki")
    await make_resource(browser.world, "site", group="wiki")
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    waiting, seen = ["/groups/wiki", "/find?q=sit"], set[str]()
    while waiting:
        answer = await browser.http.get(path := waiting.pop())
        assert answer.status_code == 200, path
        assert "several groups have" not in answer.text, path
        found = set(re.findall(r'(?:href|action)="(/(?:settings/resource|resources)/[^"]+)"', answer.text)) - seen
        assert all(re.search(r"/(web|wiki)%2Fsite", link) for link in found), (path, found)
        seen |= found
        waiting += [link for link in found if "wiki" in link and not re.search(r"site/\w+_", link)]
    assert {"/resources/web%2Fsite", "/resources/wiki%2Fsite/change", "/settings/resource/wiki%2Fsite"} <= seen
