"""Every command that only reads shows its objects as text and as JSON, in a cluster that has one of everything."""

from __future__ import annotations

import json
import re
import shlex
from typing import Final

from command_tree import COMMANDS
from in_memory.command_line import CommandLine
from in_memory.console_browser import add_past
from in_memory.lossy_networks import add_networks

from quorate.model import keys
from quorate.model.cluster.fencing import FenceAttempt, FenceHistory
from quorate.model.monitoring.incident import Incident
from quorate.model.quorum.configuration import QuorumSpec

PROGRAM: Final = "--set command_line=/bin/true --set user=root"
CHANGES: Final = (
    "group create web",
    f"resource create site --group web --type generic_application {PROGRAM}",
    f"resource create log --group web --type generic_application {PROGRAM}",
    f"resource create job --group web --type scheduled_job {PROGRAM} --set 'schedule=0 2 * * *'",
    "resource checkpoints --add site /srv/site.conf",
    "cluster group-set create front --groups web",
    "fence create pdu --agent fence_ipdu --node node3=7",
    "cluster fault-domain create berlin",
    "node set node1 site=berlin",
    "group start web",
)

QUERIES: Final = {
    "alert list": "ops@example.org",
    "alert list --history": "group web is not online",
    "alert list ops": "ops@example.org",
    "alert test ops": "ops",
    "cluster certificate": "none, because the cluster has no address of its own",
    "cluster fault-domain list": "berlin",
    "cluster group-set list": "groups starting or online: 1 of 1, plus 20 s",
    "cluster group-set list front": "groups starting or online: 1 of 1, plus 20 s",
    "cluster operations": "no operation is under way",
    "config show group web": "priority",
    "console": "/sign-in?code=",
    "drill list": "succeeded",
    "explain group web": "node1",
    "explain node node1": "it is the coordinator of the cluster",
    "explain resource site": "it is restarted on its node",
    "fence list": "off node3: succeeded",
    "fence list pdu": "plug 7",
    "fence test pdu": "it reports the state of every plug",
    "group availability": "web",
    "group list": "web",
    "group show web": "site",
    "history list": "pdu",
    "incident list": "node2 failed: power",
    "incident show 7": "node2 failed: power",
    "logs --runs job": "(none)",
    "logs site": "has no log lines",
    "network list": "3 of 3 up",
    "network list --interfaces": "127.0.2.3",
    "network list --interfaces 'node1 - eth1'": "127.0.2.1",
    "network list --matrix": "node1 · 0.40 ms, 10% lost lost for 4.2 s",
    "network list b": "127.0.2.0/24",
    "node check list": "gateway",
    "node check list gateway": "ping://192.0.2.1",
    "node drain --dry-run node1": "web",
    "node list": "node3",
    "node show node2": "node2",
    "quorum show": "node1",
    "quorum show --without node2": "node2",
    "resource checkpoints site": "/srv/site.conf no not yet",
    "resource dependencies --check site log": "site",
    "resource dependencies --impact site": "site",
    "resource list": "site",
    "resource show site": "/bin/true",
    "resource type list": "generic_application",
    "resource type show generic_application": "command_line",
    "status": "alpha",
    "token list": "(none)",
    "user list": "(none)",
    "user list --sessions": "(none)",
    "what-if": "node1",
    "what-if --domain-loss berlin": "web",
    "what-if --node-loss node1": "web",
    "what-if --quorum-loss": "nothing was changed",
    "what-if --site-loss berlin": "web",
}
"""Each command with its arguments, and words of its output."""

ELSEWHERE: Final = {
    *("cluster backup", "cluster restore", "cluster upgrade", "cluster support-bundle", "config export", "diff"),
    *("events", "history show", "token create", "user certificate", "validate", "replica list"),
    *("postgresql backup", "resource control", "node add", "node replace"),
}
"""Commands that need files or a special cluster. They have tests of their own."""


def test_every_command_that_only_reads_is_tried() -> None:
    options = {path: {one.name for one in command.params} for path, command in COMMANDS.items()}
    reading = {path for path, names in options.items() if {"endpoint", "as_json"} <= names and "wait" not in names}
    assert {path for path in reading if not any(f"{one} ".startswith(f"{path} ") for one in QUERIES)} == ELSEWHERE


def test_every_query_shows_its_objects_as_text_and_as_json(line: CommandLine) -> None:
    world = line.world
    for change in (*CHANGES, "node check create gateway ping://192.0.2.1"):
        line.run(*shlex.split(change))
    call = FenceAttempt(at="2027-01-15T08:00:00Z", device="pdu", action="off", succeeded=True, duration_ms=9, by=1)
    incident = Incident(
        id="7", cause="node_lost", nodes=(2,), summary="node2 failed: power", began_s=1.0, duration_ms=9
    )
    line.do(world.put((keys.fencing_history_key(3), FenceHistory(attempts=(call,))), (f"{keys.INCIDENT}7", incident)))
    line.do(world.assign("web", 1))
    line.do(world.report_desired_states("web"))
    line.do(add_past(world))
    line.do(add_networks(world))
    line.do(world.put((keys.SPEC_QUORUM, QuorumSpec(model="light_witness", kind="share", path="/mnt/a"))))
    world.agents.plugs = {"7": True}
    for query, expected in QUERIES.items():
        words = shlex.split(query)
        assert expected in " ".join(line.run(*words).split()), words
        assert isinstance(json.loads(line.run(*words, "--json")), dict), words


def test_type_check_shows_a_line_for_each_rule(line: CommandLine) -> None:
    shown = line.run("resource", "type", "check", "generic_application", *PROGRAM.split())
    assert "nothing is left after terminate ok -" in " ".join(shown.split())
    assert re.search(r"generic_application: (\d+) of \1 checks passed", shown)


def test_operation_that_is_under_way_is_listed_with_its_target(line: CommandLine) -> None:
    for change in CHANGES:
        line.run(*shlex.split(change))
    line.do(line.world.assign("web", 1))
    line.do(line.world.report_desired_states("web"))
    line.run("group", "move", "web", "--to", "node2")
    assert "move group web to node2" in line.run("cluster", "operations")


def test_drain_that_cannot_finish_names_the_group_and_what_keeps_it(line: CommandLine) -> None:
    line.run("group", "create", "web")
    line.run(*shlex.split(CHANGES[1]), "--possible-owner", "node1")
    line.run("group", "start", "web")
    line.do(line.world.assign("web", 1))
    line.do(line.world.report_desired_states("web"))
    told = line.run("node", "drain", "node1", "--wait", status=1)
    assert "group_cannot_leave" in told
    assert "node2 is not a possible owner of resource site" in told
