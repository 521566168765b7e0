"""The stage `groups`: a whole cluster, the real commands of administrators, and failures."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from typing import ClassVar, Literal

from decisions.replay import Stage, Verb
from decisions.small_cluster import START_WALL_S, SmallCluster
from decisions.written_fields import seconds, written_fields
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.group_state import state_of_group
from quorate.control.execution.read_context import format_rfc3339
from quorate.control.groups import group as groups
from quorate.control.groups import group_sets, maintenance
from quorate.control.groups import move as moving
from quorate.control.groups import resource as resources
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.core.explain.clones import describe_instances
from quorate.core.explain.group import explain_group
from quorate.core.failover.decide import decide_group
from quorate.core.group_run.start_order import StartOrder
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import FutureTimestampTracker
from quorate.core.view.reasons import format_reason, node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.checks import CheckReport, CheckSpec
from quorate.model.cluster.membership import ClusterFormationRecord
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.common_properties import CLUSTER_SCHEMA, GROUP_SCHEMA, NODE_SCHEMA, RESOURCE_SCHEMA
from quorate.model.problems import Refused
from quorate.model.resources.local_state import LocalState, StatePath
from quorate.model.resources.resource_type import Manifest
from quorate.model.resources.units import UnitsStatus, UnitState
from quorate.model.resources.workload import EMPTY_RESOURCE_FLAGS, Assignment, ResourceFlags, ResourceSpec
from quorate.model.text.formatting import humanize_identifier
from quorate.node.daemon.decisions.coordinator import NodeUptimeTracker
from quorate.schema.group_sets import GroupDependencyRequest, GroupSetRequest
from quorate.schema.groups import MaintenanceRequest, MoveRequest, NewGroup
from quorate.schema.nodes import DrainRequest, ResumeRequest

Command = Callable[[ClusterView, ChangeContext], Transaction[ChangeResult]]


class Undemanding:
    """A catalogue in which every type exists and has no requirements."""

    def find(self, type_name: str) -> Manifest | None:
        return Manifest(name=type_name, display_name=type_name, description="For tests.", separate_monitor=False)

    def names(self) -> tuple[str, ...]:
        return ()

    def why_unusable(self, type_name: str) -> str:
        return "" if self.find(type_name) is not None else "missing"

    def read_code(self, type_name: str, code: str) -> str:
        return self.why_unusable(type_name)

    def violation(self, type_name: str, name: str, values: object) -> None: ...

    def search(self, text: str) -> tuple[str, ...]:
        return tuple(name for name in self.names() if text in name)


class GroupStage(Stage):
    """Nodes are called n1, n2 and so on; ids are names. Every group begins online, except with `offline`."""

    def __init__(self) -> None:
        self.cluster = SmallCluster()
        self.cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
        self._count = 0
        self._states: dict[str, str] = {}

    # ---------------------------------------------------------------- given

    def new_node(self, name: str, rest: str = "") -> Iterable[str]:
        fields = written_fields(NODE_SCHEMA, rest)
        number = int(name.removeprefix("n"))
        self.cluster.put(f"{keys.SPEC_NODE}{number}", NodeSpec(node=number, name=name, **fields))
        self.cluster.up(number)
        return ()

    def nodes(self, count: str) -> Iterable[str]:
        for number in range(1, int(count) + 1):
            self.new_node(f"n{number}")
        return ()

    def cluster_set(self, rest: str) -> Iterable[str]:
        known = self.cluster.view.cluster
        assert known is not None
        self.cluster.put(keys.SPEC_CLUSTER, replace(known.record, **written_fields(CLUSTER_SCHEMA, rest)))
        return self.settle()

    def group(self, name: str, rest: str = "") -> Iterable[str]:
        """`on NODE` names the first owner. `offline` leaves the group offline. Properties are NAME=VALUE.

        `with A,B` names the resources, of which each depends on the one before.
        """
        on = re.search(r"\bon (\w+)", rest)
        preferred = re.search(r"\bpreferred_owners=(\S+)", rest)
        fields = written_fields(GROUP_SCHEMA, re.sub(r"\bpreferred_owners=\S+", "", rest))
        request = NewGroup(
            name=name,
            preferred_owners=tuple(preferred.group(1).split(",")) if preferred else (),
            properties={},
        )
        self._command(lambda view, change_context: groups.create_group(view, request, change_context), own_id=name)
        known = self.cluster.view.groups[name]
        self.cluster.put(keys.SPEC_GROUP + name, replace(known.record, **fields))
        if on is not None:
            number = self._number(on.group(1))
            incarnation = self.cluster.incarnation(number)
            made = Assignment(
                group=name, owner=number, incarnation=incarnation, number=1, cause="created", at_s=self.cluster.wall_s()
            )
            self.cluster.put(keys.ASSIGNMENT + name, made)
        named = re.search(r"\bwith (\S+)", rest)
        members = named.group(1).split(",") if named else [f"{name}-r"]
        for before, member in zip(["", *members], members, strict=False):
            spec = ResourceSpec(id=member, name=member, type="t", group=name, depends_on=((before,),) if before else ())
            spec = replace(spec, can_be_cloned=True) if "instances" in fields else spec
            self.cluster.put(keys.SPEC_RESOURCE + member, spec)
        self.settle()
        if not re.search(r"\boffline\b", rest):
            found = self._asked(lambda view, change_context: groups.start_group(view, name, change_context))
            return [line for line in found if not (on and line == f"{name}: online on {on.group(1)}")]
        return ()

    def resource(self, name: str, group: str, rest: str = "") -> Iterable[str]:
        owners = re.search(r"\bpossible_owners=(\S+)", rest)
        fields = written_fields(RESOURCE_SCHEMA, re.sub(r"\bpossible_owners=\S+", "", rest))
        if owners:
            fields["possible_owners"] = tuple(self._number(one) for one in owners.group(1).split(","))
        known = self.cluster.view.resources.get(name)
        spec = known.record if known else ResourceSpec(id=name, name=name, type="t", group=group)
        self.cluster.put(keys.SPEC_RESOURCE + name, replace(spec, **fields))
        return self.settle()

    def fails_to_start(self, name: str, node: str = "") -> Iterable[str]:
        self.cluster.failing[self._resource(name), self._number(node) if node else 0] = "failed"
        return ()

    def cannot_start(self, name: str, node: str) -> Iterable[str]:
        self.cluster.failing[self._resource(name), self._number(node)] = "cannot_here"
        return ()

    def starts_again(self, name: str) -> Iterable[str]:
        resource = self._resource(name)
        self.cluster.failing = {at: state for at, state in self.cluster.failing.items() if at[0] != resource}
        return ()

    def uses_unit(self, name: str, unit: str) -> Iterable[str]:
        spec = self.cluster.view.resources[self._resource(name)].record
        self.cluster.put(keys.SPEC_RESOURCE + spec.id, replace(spec, type=f"systemd:{unit}"))
        return self.settle()

    def keeps(self, name: str, path: str, node: str) -> Iterable[str]:
        """The node has found data of the resource on its own disk."""
        found = LocalState(node=self._number(node), paths=(StatePath(path=path),))
        self.cluster.put(keys.LOCAL_STATE + self._resource(name), found)
        return self.settle()

    def other_type(self, name: str) -> Iterable[str]:
        """The resource is on probation again."""
        spec = self.cluster.view.resources[name].record
        self.cluster.put(keys.SPEC_RESOURCE + spec.id, replace(spec, type=f"{spec.type}2"))
        return self.settle()

    def reports_unit(self, name: str, unit: str, state: str) -> Iterable[str]:
        node = self._number(name)
        units: dict[str, UnitState] = {f"{unit}.service": "missing" if state == "missing" else "controlled"}
        status = UnitsStatus(node=node, incarnation=self.cluster.incarnation(node), units=units)
        self.cluster.put(f"{keys.STATUS}{node}/units", status)
        return self.settle()

    def new_check(self, name: str) -> Iterable[str]:
        """Create the check, or change it. Every node that is up passes it."""
        self.cluster.put(keys.SPEC_CHECK + name, CheckSpec(name=name))
        return [line for node in self.cluster.view.authority.up() for line in self.result(f"n{node}", name, "passed")]

    def result(self, name: str, check: str, state: Literal["passed", "failed", "recovering"]) -> Iterable[str]:
        """The node has seen everything that was written before."""
        node, view = self._number(name), self.cluster.view
        known = view.check_reports.get(check, {}).get(node)
        since = (known.record.failing_since_revision if known is not None else 0) or view.position.revision
        made = CheckReport(incarnation=self.cluster.incarnation(node), state="passed")
        if state == "passed":
            made = replace(made, tried_at_revision=view.position.revision)
        else:
            made = replace(made, state=state, problem="no answer", failing_since_revision=since)
        self.cluster.put(keys.check_status_key(node, check), made)
        return self.settle()

    def stops_slowly(self, name: str) -> Iterable[str]:
        self.cluster.slow.add(self._resource(name))
        return ()

    def has_stopped(self, name: str) -> Iterable[str]:
        self.cluster.slow.discard(self._resource(name))
        self.cluster.reports(self._resource(name), "offline", "")
        return self.settle()

    def group_set(self, name: str, members: str, rest: str = "") -> Iterable[str]:
        request = GroupSetRequest(name=name, groups=tuple(members.split(",")))
        return self._asked(
            lambda view, change_context: group_sets.create_group_set(view, request, change_context), own_id=name
        )

    # ---------------------------------------------------------------- when: what happens

    def lost(self, name: str) -> Iterable[str]:
        self.cluster.down(self._number(name))
        return self.settle()

    def all_lost(self, first: str, second: str) -> Iterable[str]:
        for name in (first, second):
            self.cluster.down(self._number(name))
        return self.settle()

    def known_off(self, name: str) -> Iterable[str]:
        self.cluster.down(self._number(name), "fenced")
        return self.settle()

    def returns(self, name: str) -> Iterable[str]:
        self.cluster.up(self._number(name))
        return self.settle()

    def crashes(self, name: str) -> Iterable[str]:
        self.cluster.reports(self._resource(name), "failed", "it crashed")
        return self.settle()

    def locks(self, name: str, what: str) -> Iterable[str]:
        resource = self._resource(name)
        self.cluster.flags[resource] = ResourceFlags(locked="it copies") if what == "locks" else EMPTY_RESOURCE_FLAGS
        self.cluster.reports(resource, "online", "")
        return self.settle()

    def forms(self, rest: str = "") -> Iterable[str]:
        """Every node was off. All nodes except the missing ones start, and the first one forms the cluster."""
        missing = {self._number(name) for name in rest.removeprefix("without ").split(",") if name}
        known = sorted(self.cluster.view.nodes)
        for node in known:
            self.cluster.down(node, "released")
        for node in known:
            if node not in missing:
                self.cluster.up(node)
        epoch = self.cluster.view.authority.epoch
        formed = ClusterFormationRecord(epoch=epoch, at_s=self.cluster.wall_s(), expected_nodes=tuple(missing))
        self.cluster.put(keys.CLUSTER_FORMATION, formed)
        return self.settle()

    def passes(self, amount: str, unit: str) -> Iterable[str]:
        """Everything that is due in this time is done when it is due."""
        began, end = self.cluster.now, self.cluster.now + seconds(amount, unit)
        found: list[str] = []
        while (due := self.cluster.due_s()) is not None and due <= end:
            self.cluster.now = due
            found += [f"after {_time(due - began)}: {line}" for line in self.settle()]
        self.cluster.now = max(end, self.cluster.now)
        return [*found, *self.settle()]

    def clocks_set_back(self, amount: str, unit: str) -> Iterable[str]:
        self.cluster.set_back_s += seconds(amount, unit)
        return self.settle()

    # ---------------------------------------------------------------- when: what administrators do

    def wanted(self, name: str, state: str) -> Iterable[str]:
        if state == "online":
            return self._asked(lambda view, change_context: groups.start_group(view, name, change_context))
        return self._asked(lambda view, change_context: groups.stop_group(view, name, change_context))

    def wanted_at_once(self, first: str, second: str) -> Iterable[str]:
        """Check two commands against the same state. Send the second one after the first one has been carried out."""
        view = self.cluster.view
        one, two = (groups.start_group(view, g, self._change_context()) for g in (first, second))
        self.cluster.commit(one.guards, one.writes)
        if all(self.cluster.holds(guard) for guard in two.guards):
            self.cluster.commit(two.guards, two.writes)
            return self.settle()
        again = self._command(lambda view, change_context: groups.start_group(view, second, change_context))
        return [f"{second} is checked anew", *again, *self.settle()]

    def one_wanted(self, name: str, state: str) -> Iterable[str]:
        if state == "online":
            return self._asked(lambda view, change_context: resources.start_resource(view, name, change_context))
        return self._asked(lambda view, change_context: resources.stop_resource(view, name, change_context))

    def move(self, name: str, rest: str = "") -> Iterable[str]:
        to = re.search(r"\bto (\w+)", rest)
        request = MoveRequest(
            to=to.group(1) if to else "", return_on_error="for good" not in rest, queue="waiting" in rest
        )
        ignore = "whatever is locked" in rest
        return self._asked(
            lambda view, change_context: moving.move_group(view, name, request, change_context, ignore_locked=ignore)
        )

    def cancel(self, name: str) -> Iterable[str]:
        return self._asked(lambda view, change_context: moving.cancel_move(view, name, change_context))

    def change(self, name: str, rest: str) -> Iterable[str]:
        if name in self.cluster.view.groups:
            known = self.cluster.view.groups[name]
            self.cluster.put(keys.SPEC_GROUP + name, replace(known.record, **written_fields(GROUP_SCHEMA, rest)))
            return self.settle()
        if name in self.cluster.view.resources:
            return self.resource(name, "", rest)
        number = self._number(name)
        node = self.cluster.view.nodes[number]
        self.cluster.put(f"{keys.SPEC_NODE}{number}", replace(node.record, **written_fields(NODE_SCHEMA, rest)))
        return self.settle()

    def node_verb(self, name: str, what: str) -> Iterable[str]:
        match what.split(" "):
            case ["paused"]:
                return self._asked(lambda view, change_context: nodes.pause_node(view, name, change_context))
            case ["drained"]:
                return self._asked(
                    lambda view, change_context: nodes.drain_node(view, name, DrainRequest(), change_context)
                )
            case ["resumed", *how]:
                request = ResumeRequest(failback="immediate" if how else "policy")
                return self._asked(lambda view, change_context: nodes.resume_node(view, name, request, change_context))
            case _:
                raise AssertionError(what)

    def maintain(self, kind: str, name: str, state: str) -> Iterable[str]:
        request = MaintenanceRequest(on=state == "in")
        command = maintenance.set_group_maintenance if kind == "group" else maintenance.set_node_maintenance
        return self._asked(lambda view, change_context: command(view, name, request, change_context))

    def depends(self, name: str, expression: str) -> Iterable[str]:
        request = GroupDependencyRequest(depends_on=expression)
        return self._asked(
            lambda view, change_context: group_sets.set_group_dependency(view, name, request, change_context)
        )

    def why(self, name: str) -> Iterator[str]:
        """Yield the rule for every node, and what the group waits for."""
        view = self.cluster.view
        decision_time = NodeUptimeTracker(FutureTimestampTracker()).decision_time(view, self.cluster.wall_s())
        found = explain_group(view, name, decision_time)
        for node in found.nodes:
            place = "owner" if node.owner else f"rank {node.rank}" if node.rank else "cannot"
            yield f"{node.name}: {place}: {node.why}"
        for waits in found.waits_for:
            yield f"waits: {waits}"

    def record(self, name: str) -> Iterable[str]:
        """Return what the store records about the last change of the owner."""
        now = self.cluster.view.assignments[name].record
        view = self.cluster.view
        previous = node_name(view, now.previous_owner) if now.previous_owner else "nobody"
        ago = _time(self.cluster.wall_s() - now.at_s)
        return [f"{name}: on {node_name(view, now.owner)}, before that on {previous}, {ago} ago, {now.cause}"]

    def intended(self, name: str) -> Iterable[str]:
        """Return the desired states, which can differ from the present ones."""
        intent = self.cluster.view.intent(name)
        own = [f"{r}: {'online' if on else 'offline'}" for r, on in sorted(intent.own_states.items())]
        return [f"wanted: {name} {'online' if intent.persistent_state else 'offline'}", *own]

    # ---------------------------------------------------------------- the engine

    def _number(self, name: str) -> int:
        return int(name.removeprefix("n"))

    def _resource(self, name: str) -> str:
        own, at, node = name.partition("@n")
        return name if name in self.cluster.view.resources else f"{own}-r{at[:1]}{node}"

    def _change_context(self, own_id: str = "") -> ChangeContext:
        self._count += 1
        made_id, audit_id = own_id or f"request-{self._count}", f"{self._count:026}"
        return ChangeContext(
            "ann",
            "work",
            format_rfc3339(self.cluster.wall_s()),
            self.cluster.wall_s(),
            made_id,
            audit_id,
            types=Undemanding(),
        )

    def _command(self, command: Command, own_id: str = "") -> list[str]:
        change_context = self._change_context(own_id)
        try:
            change = command(self.cluster.view, change_context)
        except Refused as refusal:
            return [f"refused: {problem.what}" for problem in refusal.problems]
        self.cluster.commit(change.guards, change.writes)
        return [f"warning: {problem.what}" for problem in change.result.warnings]

    def _asked(self, command: Command, own_id: str = "") -> list[str]:
        return [*self._command(command, own_id), *self.settle()]

    def settle(self) -> list[str]:
        """Return every assignment with its cause and first reason, then every group whose state has changed."""
        lines = [self._made(assignment) for assignment in self.cluster.settle()]
        for group in sorted(self.cluster.view.stored_groups):
            state = self._state(group)
            if self._states.get(group) != state:
                self._states[group] = state
                lines.append(f"{group}: {state}")
        return lines

    def _made(self, made: Assignment) -> str:
        view, name = self.cluster.view, made.group.replace("@", "@n")
        owner, reasons_text = (
            node_name(view, made.owner),
            "; ".join(format_reason(view, reason) for reason in made.reasons),
        )
        what = ""
        match made.phase:
            case "run":
                what = f"{name} is {owner}'s"
            case "stop":
                what = f"{name} leaves {owner} for {node_name(view, made.to)}"
            case "hold":
                what = f"{name} is held by {owner}"
            case "choose":
                what = f"{name} waits for a primary"
        return f"{what} ({made.cause}): {reasons_text}" if reasons_text else f"{what} ({made.cause})"

    def _state(self, group: str) -> str:
        view = self.cluster.view
        known = view.assignments.get(group)
        if view.groups[group].record.is_cloned:
            copies = describe_instances(view, view.groups[group].record, self.cluster.wall_s())
            troubles = "".join(f"; n{one.node}: {one.why}" for one in copies.nodes if one.copy and one.why)
            nodes = ",".join(f"n{node}" for node in copies.working) or "no node"
            return f"{humanize_identifier(state_of_group(view, group))}, works on {nodes}{troubles}"
        if known is None:
            return "nobody's"
        words = f"{humanize_identifier(state_of_group(view, group))} on {node_name(view, known.record.owner)}"
        spec = view.groups[group].record
        placement_state = PlacementState(view, self.cluster.wall_s())
        decision_time = NodeUptimeTracker(FutureTimestampTracker()).decision_time(view, self.cluster.wall_s())
        waits = [format_reason(view, reason) for reason in decide_group(placement_state, spec, decision_time).waits]
        order = StartOrder(view, self.cluster.wall_s()).wait_of(spec)
        if order is not None and "offline" in words and view.intent(group).persistent_state:
            waits.append(format_reason(view, order.reason))
        return f"{words}, waits: {'; '.join(waits)}" if waits else words

    verbs: ClassVar[tuple[Verb, ...]] = (
        Verb("{kind} {name} is put {state} maintenance", maintain),
        Verb("{count} nodes", nodes),
        Verb("check {name}", new_check),
        Verb("{name} reports the check {check} as {state}", result),
        Verb("node {name}", new_node),
        Verb("node {name} {rest...}", new_node),
        Verb("the cluster has {rest...}", cluster_set),
        Verb("group {name}", group),
        Verb("group {name} {rest...}", group),
        Verb("resource {name} of {group}", resource),
        Verb("resource {name} of {group} {rest...}", resource),
        Verb("set {name} of {members}", group_set),
        Verb("{name} does not start on {node}", fails_to_start),
        Verb("{name} cannot start on {node}", cannot_start),
        Verb("{name} gets another type", other_type),
        Verb("{name} starts again", starts_again),
        Verb("{name} uses the unit {unit}", uses_unit),
        Verb("{name} reports the unit {unit} as {state}", reports_unit),
        Verb("{name} keeps {path} on {node}", keeps),
        Verb("{name} starts nowhere", fails_to_start),
        Verb("{name} stops slowly", stops_slowly),
        Verb("{name} has stopped", has_stopped),
        Verb("{first} and {second} are lost", all_lost),
        Verb("{name} is lost", lost),
        Verb("{name} is known to be off", known_off),
        Verb("{name} returns", returns),
        Verb("{name} crashes", crashes),
        Verb("{name} {what} itself", locks),
        Verb("the cluster forms again", forms),
        Verb("the cluster forms again {rest...}", forms),
        Verb("{amount} {unit} pass", passes),
        Verb("the clocks go back by {amount} {unit}", clocks_set_back),
        Verb("{first} and {second} are wanted online at once", wanted_at_once),
        Verb("{name} is wanted {state}", wanted),
        Verb("resource {name} is wanted {state}", one_wanted),
        Verb("{name} is to move", move),
        Verb("{name} is to move {rest...}", move),
        Verb("the move of {name} is taken back", cancel),
        Verb("{name} is set {rest...}", change),
        Verb("{name} is {what...}", node_verb),
        Verb("{name} depends on {expression...}", depends),
        Verb("somebody asks about {name}", why),
        Verb("somebody asks what was done with {name}", record),
        Verb("somebody asks what is wanted of {name}", intended),
    )


def _time(of_s: float) -> str:
    for unit, size in (("h", 3600.0), ("min", 60.0), ("s", 1.0)):
        if of_s >= size:
            return f"{round(of_s / size, 3):g} {unit}"
    return f"{round(of_s * 1000):g} ms"


assert START_WALL_S % 86_400 == 8 * 3600, "08:00"
