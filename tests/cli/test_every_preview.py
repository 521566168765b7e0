"""`--dry-run` of every changing command writes nothing, and shows what would stop, start or move."""

from __future__ import annotations

import json

import pytest
from command_tree import COMMANDS
from in_memory.command_line import CommandLine
from in_memory.node_in_memory import NodeInMemory
from own_user import OWN_USER

from quorate.core.network.discovery import discover_networks
from quorate.model import keys
from quorate.model.base import Value
from quorate.model.cluster.drills import Drill
from quorate.model.cluster.membership import MemberRecord, SuspicionRecord
from quorate.model.cluster.topology import AdapterStatus, NodeAdaptersStatus
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.monitoring.incident import Incident
from quorate.model.resources.registered_type import RegisteredType
from quorate.model.security.sessions import ConsoleSession
from quorate.model.security.users import UserCertificate

OTHERWISE = {
    "cluster backup",  # only adds a line to the history
    "cluster create", "cluster start", "node join", "node run", "node cleanup", "node state",
    "witness join", "witness leave", "witness list", "witness serve",
    "node add", "node replace",  # need machines; tests/lab/test_day_two.py
    "cluster restore",  # has a preview of its own: what would be added, changed and removed
    "node fence",  # shows the forecast for the loss of the node
    "resource control",  # only the resource type knows what a verb does
    "postgresql restore", "replica adopt", "replica rebuild", "replica restart",  # need a database; tested elsewhere
    "token create",  # only creates a token
}  # fmt: skip
"""Commands that need no such preview. Most of them create a cluster, or concern only this machine."""

APP = ("--type", "Generic Application", "--set", "command_line=/bin/sleep 9", "--set", "user=root")
CONFIGURATION = """
groups:
  web:
    resources:
      more: {type: Generic Application, properties: {command_line: /bin/sleep 9, user: root}}
"""
PREVIEWS: dict[str, tuple[str, ...]] = {
    "cluster destroy --yes": ("group web: site, addr go offline on node1", "group web: "),
    "cluster maintenance --reason work": (),
    "cluster resume-failover": (),
    "config rename cluster beta": (),
    "cluster set quarantine_threshold=7": (),
    "cluster set address=127.0.1.100": ("group cluster: cluster-address comes online on node",),
    "cluster certificate --replace --automatic": (),
    "cluster stop": ("group web: site, addr go offline on node1", "group web: "),
    "cluster replace-keys": (),
    "cluster upgrade-level": (),
    "user revoke ann": (),
    "user password ann --role viewer --password-file PASSWORD": (),
    "user revoke --session 5e55": (),
    "node resume --from-quarantine node2": (),
    "node confirm-off node3": ("group far moves from node3 to node1", "four comes online on node1"),
    "node drain node1": ("group web moves from node1 to node2", "site, addr go offline", "addr, site come online"),
    "node evict node1": ("group web moves from node1 to node2", "site, addr go offline", "addr, site come online"),
    "node maintenance node1 --reason work": (),
    "node pause node1": (),
    "node rebuild-member node2 --force": (),
    "config rename node node1 first": (),
    "node resume node2": (),
    "node set node1 capacity=ram=1": (),
    "node stop node1": ("group web moves from node1 to node2", "site, addr go offline", "addr, site come online"),
    "node restart node1": ("group web moves from node1 to node2", "site, addr go offline", "addr, site come online"),
    "node upgrade node1": (),
    "group move --cancel spare": (f"group spare stays on node2: {OWN_USER} cancelled the move",),
    "group create new": ("group new gets the owner node2",),
    "group delete idle --force": (),
    "group depends-on web [spare]": (),
    "group delete --stop web": ("group web: site, addr go offline on node1",),
    "group delete --stop idle": (),
    "group maintenance web --reason work": (),
    "group move web --to node2": ("group web moves from node1 to node2", "site, addr go offline", "addr, site come"),
    "remove web": ("group web: site, addr go offline on node1",),
    "group restart web": ("site, addr go offline on node1", "addr, site come online on node1"),
    "resource restart addr": ("site, addr go offline on node1", "addr, site come online on node1"),
    "add more --program /bin/true user=root": ("server comes online",),
    "group stop web": ("group web: site, addr go offline on node1",),
    "group start idle": ("group idle: one, two come online on node1",),
    "group start idle --to node2": ("group idle moves from node1 to node2", "one, two come online on node2"),
    "config rename group web net": (),
    "group set web priority=100": (),
    "resource depends-on one two": (),
    "resource checkpoints --add site /srv/state": (),
    "resource checkpoints --remove two /srv/kept": (),
    "resource create more --group web APP": ("group web: more comes online on node1",),
    "resource copy addr again --group idle": (),
    "resource delete one": (),
    "resource fail site": ("group web: site goes offline on node1", "group web: site comes online on node1"),
    "resource maintenance site --reason work": (),
    "resource move-to-group one web": (),
    "resource stop site": ("group web: site goes offline on node1",),
    "resource start one": ("group idle: one comes online on node1",),
    "resource depends-on --remove site addr": (),
    "config rename resource site page": (),
    "resource set addr --possible-owner node1": (),
    "alert create other --mail ops@example.org": (),
    "alert set ops --mode webhook --target https://chat.example.org/7 --server - --severity error": (),
    "alert delete ops": (),
    "node check create space free:/var:10%": (),
    "node check set gateway --failures 5": (),
    "node check delete gateway": (),
    "fence create pdu2 --agent fence_ipdu --node node1=1": (),
    "fence set pdu --set ip=10.0.0.9": (),
    "fence delete pdu": (),
    "quorum set --no-dynamic": (),
    "cluster fault-domain create south": (),
    "cluster fault-domain delete spare-rack": (),
    "cluster fault-domain set --from-file TREE": (),
    "cluster fault-domain set spare-rack --to east": (),
    "config rename fault-domain east west": (),
    "cluster fault-domain set east --location x": (),
    "drill crash site": ("group web: site goes offline on node1", "group web: site comes online on node1"),
    "drill drain node1": ("group web moves from node1 to node2", "site, addr go offline", "addr, site come online"),
    "drill isolate node1": ("group web moves from node1 to node2",),
    "drill kill node1": ("group web moves from node1 to node2",),
    "drill stop d": (),
    "config rename network a front": (),
    "network set a --description front": (),
    "network set --interface INTERFACE --description front": (),
    "cluster group-set create all --groups idle": (),
    "cluster group-set delete both": (),
    "cluster group-set set both --delay 3": (),
    "config set group/web priority=100 node/node1 description=x": (),
    "apply -f CONFIGURATION": ("group web: more comes online on node1",),
    "token revoke TOKEN": (),
    "resource type register TYPE": (),
    "resource type set ip_address pending_timeout_ms=1min": (),
    "resource type unregister own": (),
    "history revert REVISION": (),
    "incident note 55 text": (),
    "cluster operations --cancel OPERATION": (f"group spare stays on node2: {OWN_USER} cancelled the move",),
    "fence test pdu --power-off node2": (),  # last, because it needs an idle node
}
"""Every changing command, with texts that its preview must show. Without texts: no resource stops, starts or moves."""


def test_every_command_that_changes_the_cluster_has_a_preview_test() -> None:
    changing = {path for path, command in COMMANDS.items() if "reason" in {one.name for one in command.params}}
    known = changing - OTHERWISE
    missing = {name for name in known if not any(f"{one} ".startswith(f"{name} ") for one in PREVIEWS)}
    assert not missing
    assert not [one for one in PREVIEWS if not any(f"{one} ".startswith(f"{name} ") for name in known)]


async def arrange(world: NodeInMemory) -> None:
    """Write what the coordinator and the owners would write: networks, assignments, and a silent node with a group."""
    networks: list[tuple[str, Value]] = [
        (keys.SPEC_NETWORK + one.id, one) for one in discover_networks(world.view).networks
    ]
    card = AdapterStatus(name="eth0", addresses=("127.0.1.1/24",))
    adapters = NodeAdaptersStatus(node=1, incarnation="1.a", adapters=(card,))
    await world.put(
        *networks,
        (keys.node_status_key(1, "adapters"), adapters),
        (keys.node_status_key(1, "software"), SoftwareInfo(can_restart=True)),
    )
    ann = UserCertificate(name="ann", role="viewer", issued_at=world.wall_time(), expires_s=1_900_000_000)
    await world.put((f"{keys.USER}ab", ann))
    signed_in = ConsoleSession(name="ann", role="viewer", began_s=1.0, until_s=2e9)
    await world.put((f"{keys.SESSION}5e55", signed_in))
    await world.put((f"{keys.DRILL}d", Drill(id="d", kind="drain", node=2, requested_s=1.0)))
    incident = Incident(id="55", cause="node_lost", nodes=(2,), summary="node2 failed", began_s=1.0, duration_ms=900)
    await world.put((f"{keys.INCIDENT}55", incident))
    await world.put((f"{keys.SPEC_RESOURCE_TYPE}own", RegisteredType(name="own", code="")))
    for group, node in (("web", 1), ("idle", 1), ("spare", 2), ("far", 3)):
        await world.assign(group, node, cause="created")
        await world.report_desired_states(group)
    suspicion = SuspicionRecord(id="m", author=1, epoch=1)
    await world.put((keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.a", suspicion=suspicion)))


GROUPS = {"web": ("addr", "site"), "idle": ("one", "two"), "spare": ("three",), "far": ("four",)}


def make(line: CommandLine) -> dict[str, list[str]]:
    """Create groups on nodes 1, 2 and 3 (one is offline) and other objects. Return words that are known only now."""
    for group, names in GROUPS.items():
        line.run("group", "create", group)
        for name in names:
            line.run("resource", "create", name, "--group", group, *APP)
        if group != "idle":
            line.run("group", "start", group)
    line.run("resource", "depends-on", "site", "addr")
    line.run("resource", "checkpoints", "--add", "two", "/srv/kept")
    line.do(arrange(line.world))
    line.run("node", "pause", "node3")
    line.run("group", "move", "spare", "--to", "node3", "--queue")
    line.run("alert", "create", "ops", "--mail", "ops@example.org")
    line.run("node", "check", "create", "gateway", "ping://192.0.2.1")
    line.run("fence", "create", "pdu", "--agent", "fence_ipdu", "--node", "node2=2")
    line.run("cluster", "group-set", "create", "both", "--groups", "web,spare")
    line.run("cluster", "fault-domain", "create", "east")
    line.run("cluster", "fault-domain", "create", "spare-rack", "--kind", "rack")
    line.run("token", "create", "--quiet")
    line.run("group", "set", "spare", "description=one")
    changes = json.loads(line.run("history", "list", "--json"))["changes"]
    interface = json.loads(line.run("network", "list", "--interfaces", "--json"))["interfaces"][0]["name"]
    tokens = json.loads(line.run("token", "list", "--json"))["tokens"]
    revision = str(changes[0]["revision"])
    password = line.root / "password"
    password.write_text("a long password\n")
    configuration = line.root / "cluster.yaml"
    configuration.write_text(CONFIGURATION)
    tree = line.root / "tree.json"
    tree.write_text(line.run("cluster", "fault-domain", "list", "--json").replace("east", "west"))
    (line.root / "own.py").touch()
    return {
        "TYPE": [str(line.root / "own.py")],
        "TREE": [str(tree)],
        "PASSWORD": [str(password)],
        "CONFIGURATION": [str(configuration)],
        "TOKEN": [tokens[0]["id"]],
        "REVISION": [revision],
        "OPERATION": [json.loads(line.run("cluster", "operations", "--json"))["operations"][0]["id"]],
        "INTERFACE": [interface],
        "APP": list(APP),
    }


@pytest.mark.slow
def test_preview_changes_nothing_and_shows_what_would_stop_start_or_move(line: CommandLine) -> None:
    words = make(line)
    before = line.world.engine.engine.revision
    wrong: list[str] = []
    for given, expected in PREVIEWS.items():
        if "--power-off" in given:
            line.run("group", "stop", "spare")
            line.do(line.world.report_desired_states("spare"))
            before = line.world.engine.engine.revision
        command = [word for part in given.split() for word in words.get(part, [part])]
        shown = line.run(*command, "--dry-run")
        assert line.world.engine.engine.revision == before, given
        places = [shown.find(told) for told in expected or ("no resource stops, starts or moves",)]
        if -1 in places or places != sorted(places):
            wrong.append(f"{given}\n{shown}")
        answer = json.loads(line.run(*command, "--dry-run", "--json"))
        assert (answer["changed"], answer["outcome"]) == (False, "preview"), given
        assert [step for step in answer["preview"]["steps"] if not step["anyway"]] or not expected, given
        assert answer["preview"]["settled"], given
        assert line.world.engine.engine.revision == before, given
    assert not wrong, "\n".join(wrong)
