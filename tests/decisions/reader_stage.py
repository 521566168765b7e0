"""The stage `outputs`: what an administrator reads in a situation, made by the real queries and pages.

It has the verbs of the stage `groups`, but shows only the output of commands (lines with `$`). It also records
incidents and alerts, as the coordinator does. Each write to the store takes 20 ms, so that durations are not zero.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import ClassVar, Final, cast, override

from in_memory.fenced_nodes import Records, devices, fenced_pair, kept_running, paired

from decisions.group_stage import GroupStage
from decisions.replay import Verb
from decisions.statements import Event, Truth
from decisions.written_fields import seconds
from quorate.control.execution.context import Context
from quorate.control.execution.pagination import UNPAGINATED_REQUEST
from quorate.control.execution.read_context import format_rfc3339
from quorate.control.queries.explain import explain_group_view, explain_node_view, explain_resource_view
from quorate.control.queries.forecast import preview_node_loss
from quorate.control.queries.incidents import list_incidents, show_incident
from quorate.control.queries.quorum import show_quorum
from quorate.control.queries.stale_data import store_outage_problem
from quorate.control.queries.status import cluster_status
from quorate.core.alerts.cluster_alerts import AlertTracker, due_notifications, with_delivery_result
from quorate.core.incidents.recorder import IncidentRecorder
from quorate.core.membership.expulsion_limit import remaining_expulsions
from quorate.core.membership.node_deletion import node_deletion_writes
from quorate.core.replication.replica import ReplicaState
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, replace
from quorate.model.cluster.membership import JoinRequest, SuspicionRecord
from quorate.model.cluster.nodes import ClusterIntent, ClusterSpec, EvictedNode, NodeSpec
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.problems import Problem
from quorate.model.quorum.configuration import QuorumSpec, QuorumStorageStatus
from quorate.model.records import Delete
from quorate.model.resources.health_check import HealthCheckResult
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.probation import health_check_digest
from quorate.model.resources.replication import CommitQuorum, DurabilityRecord, Lag, ReplicaDetails, ReplicationRecord
from quorate.model.resources.workload import ResourceFlags
from quorate.node.tasks.monitoring.alerts import build_alert_message
from quorate.output.render import plain_lines
from quorate.output.views import to_page

WRITE_S: Final = 0.02
STEP_S: Final = 10.0
"""The coordinator looks for alerts after so many seconds."""
_EVENTS: Final = {
    r"\w+ keeps \S+ on (\w+)": "keeps data",
    r"group (\S+).*": "created",
    r"(\S+) is known to be off": "fenced",
    r"node (\S+) is put in maintenance": "maintained",
    r"(\S+) reports the unit \S+ as missing": "lacks unit",
    r"ann moves (\S+) to (\S+)": "moved",
}
"""Lines of a script that the truth must know, each with its event."""
_COPY: Final = ReplicaState(data="d", position=(1, 1), complete=True)


class ReaderStage(GroupStage):
    """Also implements `ReadContext`, for the first node that is up.

    `read` gets each command with its output, and each new alert, while they are current.
    """

    def __init__(self, read: Callable[[str, list[str]], None] = lambda _command, _lines: None) -> None:
        super().__init__()
        self._read = read
        self.cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="alpha", id="3b6bb8b8", time_zone="UTC"))
        self.cluster.put(
            keys.SPEC_ALERT_RECEIVER + "ops", AlertReceiver(name="ops", mode="webhook", target="https://ops")
        )
        self.cluster.watch = self._changed
        self._incidents, self._alerts, self._ids = IncidentRecorder(), AlertTracker(), itertools.count(1)
        self._names: dict[int, str] = {}
        self._events: list[Event] = []
        self._messages: list[str] = []
        self._cut_off_s = 0.0

    @override
    def play(self, what: str) -> list[str]:
        for pattern, event in _EVENTS.items():
            if found := re.fullmatch(pattern, what):
                self._happens(event, *found.groups())
        lines = super().play(what)
        if what.startswith("quorate "):
            self._read(what, lines)
        if what.startswith(("quorate ", "cat ")):
            return lines
        self._record()
        return [line for line in lines if line.startswith("refused")]

    def truth(self) -> Truth:
        """Return what the script and the resource hosts have done. None of it comes from queries."""
        events = [Event(at_s, state, own, self._names[node]) for at_s, node, own, state in self.cluster.host_reports]
        return Truth(self.view, self.cluster.wall_s(), sorted([*self._events, *events], key=lambda one: one.at_s))

    def every_command(self) -> Iterator[str]:
        """Yield all commands that show something about the present state."""
        yield from ("quorate status", "quorate incident list")
        for kind, objects in (
            ("group", self.view.groups),
            ("node", self.view.nodes),
            ("resource", self.view.resources),
        ):
            yield from (f"quorate explain {kind} {known.record.name}" for known in objects.values())

    # ---------------------------------------------------------------- ReadContext

    prevents_quorum = False

    @property
    def node(self) -> int:
        return min(self.view.authority.up())

    @property
    def view(self) -> ClusterView:
        return self.cluster.view

    def cache_age_s(self) -> float:
        return self.cluster.now - self._cut_off_s if self._cut_off_s else 0.02

    def store_problems(self) -> tuple[Problem, ...]:
        kept = self.node in self.view.observed.kept_running_nodes
        return tuple(filter(None, [store_outage_problem(self.cache_age_s(), lease_over=True, keeps_running=kept)]))

    def vote_change_blocker(self) -> str:
        return ""

    def wall_time_s(self) -> float:
        return self.cluster.wall_s()

    def processes(self) -> Mapping[str, int]:
        return {}

    # ---------------------------------------------------------------- the coordinator's records

    def _changed(self, changed: Collection[str]) -> None:
        self._incidents.update(self.view, changed, self.cluster.now, self.cluster.wall_s())
        self.cluster.now += WRITE_S

    def _record(self) -> None:
        if self._cut_off_s or not self.view.authority.up():
            return
        wall_s = self.cluster.wall_s()
        self._incidents.update(self.view, (), self.cluster.now, wall_s)
        for incident in tuple(self._incidents.ended.values()):
            self.cluster.put(keys.INCIDENT + incident.id, incident)
        problems = cluster_status(self).problems
        for alert in self._alerts.update(self.view, problems, wall_s, lambda: str(next(self._ids))):
            self.cluster.put(keys.ALERT + alert.id, alert)
        for alert, receiver, phase in list(due_notifications(self.view, wall_s)):
            self._messages.append(build_alert_message("alpha", alert, phase).text)
            if phase == "began":
                self._read("alert", self._messages[-1:])
            self.cluster.put(keys.ALERT + alert.id, with_delivery_result(alert, receiver.name, phase, wall_s, ""))

    # ---------------------------------------------------------------- what happens

    def _happens(self, what: str, subject: str, node: str = "") -> None:
        self._events.append(Event(self.cluster.wall_s(), what, subject, node))

    @override
    def _number(self, name: str) -> int:
        return max(number for number, known in self._names.items() if known == name)

    def joins(self, name: str) -> Iterable[str]:
        number = len(self._names) + 1
        self._names[number] = name
        self.cluster.put(
            f"{keys.SPEC_NODE}{number}", NodeSpec(node=number, name=name, addresses={"a": f"10.0.0.{number}"})
        )
        return self.starts(name)

    def some_join(self, count: str) -> Iterable[str]:
        return [line for number in range(1, int(count) + 1) for line in self.joins(f"n{number}")]

    def starts(self, name: str) -> Iterable[str]:
        self._happens("started", name)
        return self.returns(name)

    def lose_power(self, names: str) -> Iterable[str]:
        """The nodes are suspected after 0.5 s, and declared down 1 s later."""
        lost = names.split(" and ")
        for name in lost:
            self._happens("lost", name)
        self.cluster.now += 0.5
        author = min(self.view.authority.up().keys() - set(map(self._number, lost)))
        for node in map(self._number, lost):
            suspicion = SuspicionRecord(id="s", author=author, epoch=1, silent_ms=500)
            self.cluster.put(
                keys.member_key(node), replace(self.view.authority.members[node].record, suspicion=suspicion)
            )
        self.cluster.now += 1.0
        for name in lost:
            self.cluster.down(self._number(name))
        return self.settle()

    def shut_down(self, name: str) -> Iterable[str]:
        node = self._number(name)
        self._happens("shut down", name)
        intent = replace(self.view.node_intent(node), stopping=True, requested_at_s=self.cluster.wall_s())
        self.cluster.put(f"{keys.INTENT_NODE}{node}", intent)
        lines = self.settle()
        self.cluster.down(node, "released")
        return lines

    def evicted(self, name: str) -> Iterable[str]:
        node = self._number(name)
        record = EvictedNode(node=node, name=name, at="", at_s=self.cluster.wall_s(), author="ann")
        self._happens("evicted", name)
        self.cluster.commit((), [Delete(keys.group_status_key(*one)) for one in self.view.facts if one[0] == node])
        self.cluster.commit((), node_deletion_writes(self.view, self.view.nodes[node].record, record, []))
        self.cluster.commit((), [Delete(keys.KEY_ROTATION)])  # the keys were replaced
        return self.settle()

    def cut_off(self, name: str) -> Iterable[str]:
        """The node that responds hears nothing any more, so it freezes its groups."""
        assert self._number(name) == self.node
        self._happens("cut off", name)
        self._cut_off_s = self.cluster.now
        self.view.observed = replace(
            self.view.observed, lapsed_nodes=frozenset({self.node}), suspended_nodes=frozenset({self.node})
        )
        owned = (group for group, known in self.view.assignments.items() if known.record.owner == self.node)
        self.view.observed = replace(self.view.observed, suspended_groups=frozenset(owned))
        return ()

    def asked_of_node(self, name: str, what: str) -> Iterable[str]:
        self._happens(what.partition(" ")[0], name)
        return self.node_verb(name, what)

    def moved(self, name: str, node: str) -> Iterable[str]:
        return self.move(name, f"to {node}")

    def breaks(self, name: str, error: str, node: str = "") -> Iterable[str]:
        """The resource fails now if it runs, and at every start."""
        self.cluster.errors[name] = error
        self.fails_to_start(name, node)
        return self.crashes_with(name, error) if self._runs(name) else ()

    def crashes_with(self, name: str, error: str) -> Iterable[str]:
        self.cluster.reports(name, "failed", error)
        return self.settle()

    def hangs(self, name: str, error: str) -> Iterable[str]:
        self.cluster.stuck.add(name)
        self.cluster.errors[name] = error
        return ()

    def check_fails(self, name: str, error: str) -> Iterable[str]:
        result = HealthCheckResult(
            check_id=health_check_digest(self.view.resources[name].record), state="failed", problem=error
        )
        self.cluster.flags[name] = ResourceFlags(check=result)
        self.cluster.reports(name, "online", "")
        return self.settle()

    def gets_setting(self, name: str, setting: str, value: str) -> Iterable[str]:
        """A resource that runs keeps the old value, as its host reports."""
        spec = self.view.resources[name].record
        self.cluster.put(
            keys.SPEC_RESOURCE + name, replace(spec, stored_properties={**spec.properties, setting: value})
        )
        if self._runs(name):
            self.cluster.flags[name] = ResourceFlags(waiting_properties=(setting,))
            self.cluster.reports(name, "online", "")
            del self.cluster.flags[name]
        return self.settle()

    def _runs(self, name: str) -> bool:
        return [state for _, _, own, state in self.cluster.host_reports if own == name][-1:] == ["online"]

    def asks_to_join(self, name: str) -> Iterable[str]:
        node = self._number(name)
        self._happens("asks to join", name)
        self.cluster.put(keys.JOIN_REQUEST + str(node), JoinRequest(node=node, incarnation=f"{node}.new"))
        return ()

    def all_start_again(self, missing: str) -> Iterable[str]:
        for name in self._names.values():
            self._happens("shut down", name)
            if name != missing:
                self._happens("started", name)
        return self.forms(f"without {missing}")

    def light_witness(self) -> Iterable[str]:
        self._happens("configured", "light witness")
        self.cluster.put(keys.SPEC_QUORUM, QuorumSpec(model="light_witness", kind="share", path="/mnt/witness"))
        return [line for name in self._names.values() for line in self.asks_witness(name)]

    def asks_witness(self, name: str, error: str = "") -> Iterable[str]:
        node = self._number(name)
        if error:
            self._happens("misses the witness", name)
        status = QuorumStorageStatus(
            incarnation=self.cluster.incarnation(node), reached=not error, record_opened=not error, problem=error
        )
        self.cluster.put(keys.node_status_key(node, "quorum"), status)
        return ()

    # ---------------------------------------------------------------- nodes that keep running

    def _put_all(self, records: Records) -> Iterable[str]:
        for record in records:
            self.cluster.put(*record)
        self.view.authority.expulsions_left = remaining_expulsions(self.view, self.cluster.wall_s())
        return ()

    def pair(self) -> Iterable[str]:
        return self._put_all(fenced_pair(self.view))

    def cannot_fence(self, name: str, error: str) -> Iterable[str]:
        self._happens("cannot fence", name)
        return self._put_all([paired(self.view, self._number(name), error)])

    def keep_running(self) -> Iterable[str]:
        spec = replace(self.view.cluster_spec, without_majority="keep_running")
        return self._put_all([(keys.SPEC_CLUSTER, spec), *devices(*self.view.nodes), *kept_running(self.view)])

    def network_maintenance(self) -> Iterable[str]:
        self._happens("maintained", "cluster")
        maintenance = Maintenance(author="ann", reason="new switches", since=format_rfc3339(self.wall_time_s()))
        intent = ClusterIntent(maintenance=maintenance, keep_running=True)
        return self._put_all([(keys.INTENT_CLUSTER, intent), *kept_running(self.view)])

    def falls_silent(self, name: str) -> Iterable[str]:
        """The node is suspected, and no device fences it."""
        self._happens("lost", name)
        self._happens("not fenced", name)
        node, suspicion = self._number(name), SuspicionRecord(id="s", author=self.node, epoch=1, silent_ms=500)
        return self._put_all(
            [(keys.member_key(node), replace(self.view.authority.members[node].record, suspicion=suspicion))]
        )

    def loses_majority(self, name: str) -> Iterable[str]:
        self._happens("without majority", name)
        self._cut_off_s = self.cluster.now
        self.view.observed = replace(self.view.observed, kept_running_nodes=frozenset({self._number(name)}))
        return ()

    # ---------------------------------------------------------------- replicas

    def has_replicas(self, name: str) -> Iterable[str]:
        spec = self.view.resources[name].record
        self.cluster.put(keys.SPEC_RESOURCE + name, replace(spec, is_replicated=True))
        for node in self.view.authority.up():
            self.cluster.replica_reports(name, node, ReplicaState())
        return self.settle()

    def copied(self, name: str, names: str) -> Iterable[str]:
        """These nodes have the data now. The first one is the primary, and relies on the others."""
        primary, *members = map(self._number, names.split(" and "))
        for node in (primary, *members):
            self._happens("copied", self._names[node])
            followers = dict.fromkeys(members if node == primary else (), _COPY.position)
            self.cluster.replica_reports(name, node, replace(_COPY, followers=followers))
        durability = DurabilityRecord(
            primary=primary, setting=CommitQuorum(members=tuple(members), copies=len(members[:1]))
        )
        self.cluster.put(keys.REPLICATION + name, ReplicationRecord(data="d", durability=(durability,), generation=1))
        return self.settle()

    def replicas_answer(self, name: str, names: str) -> Iterable[str]:
        """The first node becomes the primary, and the others follow it."""
        number = self.view.assignments[self.view.resources[name].record.group].record.number
        for node in names.split(" and "):
            self.cluster.replica_reports(name, self._number(node), replace(_COPY, number=number))
        return [*self.settle(), *self.copied(name, names)]

    def replica_fails(self, name: str, node: str, error: str) -> Iterable[str]:
        self._happens("replica fails", node)
        self.cluster.replica_reports(name, self._number(node), replace(_COPY, problem=error))
        return self.settle()

    def _replica_details(self, name: str, node: int, details: ReplicaDetails) -> None:
        followers = dict.fromkeys(self.view.replicas[name][node].record.followers, _COPY.position)
        self.cluster.replica_reports(name, node, replace(_COPY, details=details, followers=followers))

    def replica_stalls(self, name: str, node: str, why: str) -> Iterable[str]:
        self._happens("replica fails", node)
        self._happens("replica stalls", node)
        self._replica_details(name, self._number(node), ReplicaDetails(stall=why))
        lags = {other: Lag(size_bytes=40 << 20, age_s=95) if other == node else Lag() for other in self._names.values()}
        primary = self.view.replication[name].record.durability[-1].primary
        self._replica_details(name, primary, ReplicaDetails(lags=lags))
        return self.settle()

    def needs_restart(self, name: str, setting: str) -> Iterable[str]:
        for node in self.view.replicas[name]:
            self._happens("needs a restart", self._names[node])
            self._replica_details(name, node, ReplicaDetails(pending=(setting,)))
        return self.settle()

    def is_strict(self, name: str) -> Iterable[str]:
        self.cluster.put(keys.SPEC_RESOURCE + name, replace(self.view.resources[name].record, required_standbys=1))
        return self.settle()

    # ---------------------------------------------------------------- time

    def time_passes(self, amount: str, unit: str) -> Iterable[str]:
        """Most of a long time passes at once, because nothing is due then."""
        began, end = self.cluster.now, self.cluster.now + seconds(amount, unit)
        while (left_s := end - self.cluster.now) > 0.001:
            self.passes(f"{min(STEP_S, left_s) if self.cluster.now < began + 8 * STEP_S else left_s:f}", "s")
            self._record()
        return ()

    # ---------------------------------------------------------------- commands

    def status(self) -> Iterable[str]:
        return _lines(cluster_status(self))

    def explain(self, kind: str, name: str) -> Iterable[str]:
        queries: dict[str, Callable[[ReaderStage, str], Value]] = {
            "group": explain_group_view,
            "node": explain_node_view,
            "resource": explain_resource_view,
        }
        return _lines(queries[kind](self, name))

    def quorum(self) -> Iterable[str]:
        return _lines(show_quorum(cast("Context", self)))

    def what_if(self, names: str) -> Iterable[str]:
        return _lines(preview_node_loss(self, names))

    def incidents(self) -> Iterable[str]:
        return _lines(list_incidents(self, UNPAGINATED_REQUEST, ""))

    def incident(self) -> Iterable[str]:
        return _lines(show_incident(self, "last"))

    def alerts(self) -> Iterable[str]:
        """Return the messages that a receiver has got since the last call."""
        messages, self._messages = self._messages, []
        return messages or ["(none)"]

    verbs: ClassVar[tuple[Verb, ...]] = (
        Verb("quorate status", status),
        Verb("quorate quorum show", quorum),
        Verb("quorate what-if --node-loss {names}", what_if),
        Verb("quorate explain {kind} {name}", explain),
        Verb("quorate incident list", incidents),
        Verb("quorate incident show", incident),
        Verb("cat new-alerts", alerts),
        Verb("{count} nodes", some_join),
        Verb("a new {name} joins", joins),
        Verb("{name} returns", starts),
        Verb("the power of {names...} fails", lose_power),
        Verb("{name} is shut down", shut_down),
        Verb("{name} is evicted", evicted),
        Verb("{name} is cut off", cut_off),
        Verb("ann has {what...} node {name}", asked_of_node),
        Verb("ann moves {name} to {node}", moved),
        Verb("{name} breaks: {error...}", breaks),
        Verb("{name} breaks on {node}: {error...}", breaks),
        Verb("{name} crashes: {error...}", crashes_with),
        Verb("{name} does not stop: {error...}", hangs),
        Verb("the check of {name} fails: {error...}", check_fails),
        Verb("{name} gets the {setting} {value}", gets_setting),
        Verb("{name} asks to join", asks_to_join),
        Verb("all nodes are shut down, and start again without {missing}", all_start_again),
        Verb("a light witness", light_witness),
        Verb("a fenced pair", pair),
        Verb("{name} cannot fence: {error...}", cannot_fence),
        Verb("all nodes keep running", keep_running),
        Verb("ann begins a maintenance with --keep-running", network_maintenance),
        Verb("{name} falls silent", falls_silent),
        Verb("{name} loses the majority", loses_majority),
        Verb("{name} does not reach the witness: {error...}", asks_witness),
        Verb("{name} has replicas", has_replicas),
        Verb("the data of {name} are on {names...}", copied),
        Verb("the replicas of {name} answer on {names...}", replicas_answer),
        Verb("the replica of {name} on {node} fails: {error...}", replica_fails),
        Verb("the replica of {name} on {node} stalls: {why...}", replica_stalls),
        Verb("{name} needs a restart for {setting}", needs_restart),
        Verb("{name} is in strict mode", is_strict),
        Verb("{amount} {unit} pass", time_passes),
        *GroupStage.verbs,
    )


def _lines(answer: Value) -> list[str]:
    return plain_lines(to_page(answer))
