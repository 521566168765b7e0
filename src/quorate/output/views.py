"""Converts API responses (views) into pages, the structure of human-readable output."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from quorate.model.base import Value
from quorate.model.problems import Problem
from quorate.model.quorum.configuration import LIGHT_WITNESS_STORAGE_KINDS
from quorate.model.resources.properties import PropertyValue
from quorate.model.text.amounts import format_amount
from quorate.model.text.formatting import format_duration_ms, format_repeat_count, humanize_identifier, pluralize
from quorate.output.alerts import alert_test_page, alerts_page, receiver_page, receivers_page
from quorate.output.checks import check_page, checks_page
from quorate.output.cluster_summary import groups_in_doubt
from quorate.output.explain import group_page, node_page, resource_page
from quorate.output.fencing import fence_device_page, fence_devices_page, fence_test_page
from quorate.output.forecast import forecast_page, preview_page
from quorate.output.incidents import incident_list_page, incident_page
from quorate.output.instances import instances_section, location_text
from quorate.output.networks import heartbeat_matrix_page, interface_page, interface_table, network_page, network_table
from quorate.output.page import Page, Section, Table, truncation_note
from quorate.output.property_value import value_text
from quorate.output.readiness import readiness_page
from quorate.output.replicas import replicas_section, replicas_summary
from quorate.output.status import cluster_details, is_outdated, status_headline
from quorate.output.times import format_utc_time
from quorate.schema.alerts import AlertList, AlertReceiverList, AlertReceiverView, AlertTestResult
from quorate.schema.changes import OperationList
from quorate.schema.checks import CheckList, CheckView
from quorate.schema.cluster import ClusterCertificateView
from quorate.schema.events import Event
from quorate.schema.explanations import GroupExplanation, NodeExplanation, ResourceExplanation
from quorate.schema.fencing import FenceDeviceList, FenceDeviceView, FenceTestResult
from quorate.schema.group_sets import GroupSetList, GroupSetView
from quorate.schema.incidents import IncidentList, IncidentView
from quorate.schema.networks import HeartbeatPathMatrix
from quorate.schema.objects import (
    ClusterStatus,
    FailureCounts,
    GroupList,
    GroupView,
    InterfaceList,
    InterfaceView,
    NetworkList,
    NetworkView,
    NodeList,
    NodeView,
    ResourceList,
    ResourceView,
    SettingView,
)
from quorate.schema.previews import Forecast, Preview
from quorate.schema.quorum import QuorumView
from quorate.schema.readiness import GroupReadiness
from quorate.schema.resource_types import TypeCheckResult, TypeList, TypeView
from quorate.schema.resources import JobRunList
from quorate.schema.tokens import NewTokenResponse, TokenList
from quorate.schema.users import SessionList, UserList


class UnsupportedView(TypeError):
    """Raised if a type of API response has no human-readable format."""


def to_page(value: Value) -> Page:
    """Format an API response as a page for users. Raise UnsupportedView if its type has no format."""
    if type(value) not in _PAGES:
        raise UnsupportedView(type(value).__name__)
    return _PAGES[type(value)](value)


def _table_page(table: Table) -> Page:
    return Page((Section(table=table),))


def _group_list(value: GroupList) -> Page:
    return Page((Section(table=_groups(value.groups)), *truncation_note(len(value.groups), value.total, "group")))


def _resource_list(value: ResourceList) -> Page:
    table = _resources(value.resources, with_group=True)
    return Page((Section(table=table), *truncation_note(len(value.resources), value.total, "resource")))


def _checks(value: CheckList | CheckView) -> Page:
    return checks_page(value) if isinstance(value, CheckList) else check_page(value)


def _fencing(value: FenceDeviceList | FenceDeviceView | FenceTestResult) -> Page:
    if isinstance(value, FenceTestResult):
        return fence_test_page(value)
    return fence_devices_page(value) if isinstance(value, FenceDeviceList) else fence_device_page(value)


def _new_token(value: NewTokenResponse) -> Page:
    expires = f"the token expires at {format_utc_time(value.expires_at)} UTC; one machine can join with it"
    details = (("token", value.token), ("id", value.id))
    return Page((Section(details=details, sentences=(expires,)),))


def _type_list(value: TypeList) -> Page:
    table = Table(("type",), tuple((name,) for name in value.types))
    if value.registered:
        versions = tuple((name, value.registered.get(name, "-")) for name in value.types)
        table = Table(("type", "registered version"), versions)
    return Page((Section(table=table), *_problems(value.problems)))


def _user_list(value: UserList) -> Page:
    rows = tuple(
        (
            user.name,
            user.role,
            user.access,
            user.author,
            format_utc_time(user.issued_at),
            format_utc_time(user.expires_at),
        )
        for user in value.users
    )
    return Page((Section(table=Table(("name", "role", "access", "given by", "given at", "expires at"), rows)),))


def _session_list(value: SessionList) -> Page:
    signed_in = tuple((one.id, one.name, one.role, one.source, one.began_at, one.ends_at) for one in value.sessions)
    return Page((Section(table=Table(("id", "name", "role", "from", "signed in at", "ends at"), signed_in)),))


def _operations(found: OperationList) -> Page:
    rows = tuple(
        (one.id, f"{one.verb} {one.kind} {one.name}{' to ' if one.to else ''}{one.to}", one.began_at, one.author)
        for one in found.operations
    )
    states = (
        *(f"{one.verb} group {one.name} is at {one.progress}" for one in found.operations if one.progress),
        *(
            f"{one.verb} group {one.name}: {'; '.join(it.what for it in one.problems) or one.state}"
            for one in found.ended
        ),
    )
    if not rows:
        return Page((Section(sentences=("no operation is under way", *states)),))
    table = Section(table=Table(("id", "operation", "began at", "by"), rows))
    return Page((table, Section(sentences=states)) if states else (table,))


def event_lines(event: Event) -> list[str]:
    """Return one event as lines of text."""
    lines = [f"{event.at[11:23] or '--:--:--.---'}  {event.what or event.kind}"]
    lines += [f"              because {reason}" for reason in event.reasons]
    return lines


def status_page(status: ClusterStatus, *, verbose: bool = False) -> Page:
    """Return the output of `quorate status`. `verbose` adds internal counters and the network metrics."""
    networks = network_table(status.networks, with_metric=verbose)
    old = " (outdated)" if is_outdated(status) else ""
    return Page(
        (
            Section(sentences=(status_headline(status),)),
            *_problems(status.problems),
            *(
                (Section(f"Groups{old}", table=_groups(status.groups, tuple(groups_in_doubt(status)))),)
                if status.groups
                else ()
            ),
            *replicas_summary(status.groups, f"Replicas{old}"),
            Section(f"Nodes{old}", table=_nodes(status.nodes)),
            *((Section(f"Networks{old}", table=networks),) if status.networks else ()),
            Section("Cluster", details=cluster_details(status, verbose=verbose)),
        )
    )


def _job_runs(shown: JobRunList) -> Table:
    rows = tuple(
        (
            run.due_at,
            run.state if run.cause == "scheduled" else f"{run.state} ({run.cause})",
            run.node,
            run.began_at,
            f"{run.duration_s:.1f} s" if run.duration_s is not None else "-",
            run.result or "-",
        )
        for run in shown.runs
    )
    return Table(("SCHEDULED", "STATE", "NODE", "BEGAN", "DURATION", "RESULT"), rows)


def _certificate(shown: ClusterCertificateView) -> Page:
    if not shown.names:
        return Page((Section(details=(("certificate", "none, because the cluster has no address of its own"),)),))
    source = "an administrator" if shown.is_custom else "the cluster itself"
    details = (
        ("addresses and names", ", ".join(shown.names)),
        ("given by", source if shown.certificate else "the cluster itself, within the next seconds"),
        *((("valid until", f"{format_utc_time(shown.expires_at)} UTC"),) if shown.expires_at else ()),
    )
    return Page((Section(details=details),))


def _type_checks(shown: TypeCheckResult) -> Page:
    rows = tuple(
        (
            one.rule,
            "skipped" if one.skipped else "ok" if not one.fault else "advice" if one.advice else "failed",
            one.fault + (f" → {one.remedy}" if one.remedy else "") or one.skipped or "-",
        )
        for one in shown.checks
    )
    checked = [one for one in shown.checks if not one.skipped]
    end = f"{shown.type}: {sum(not one.fault or one.advice for one in checked)} of {len(checked)} checks passed"
    end += "; the other rules need a real machine: add --lab" if len(checked) < len(rows) else ""
    return Page((Section(table=Table(("rule", "result", "fault"), rows)), Section(sentences=(end,))))


def _amount(value: PropertyValue, unit: str) -> str:
    return format_amount(value, unit) if unit and isinstance(value, int | float) else value_text(value)


def _resource_type(shown: TypeView) -> Page:
    rows = tuple(
        (
            one.name,
            "required" if one.required else _amount(one.default, one.unit),
            one.description + (f": {', '.join(one.choices)}" if one.choices else ""),
        )
        for one in shown.properties
    )
    details = (
        ("type", shown.name),
        ("description", shown.description),
        ("required proof", shown.required_proof),
        *((("registered version" if shown.is_registered else "version", shown.version),) if shown.version else ()),
    )
    properties = Section(table=Table(("property", "default", "meaning"), rows))
    return Page((Section(details=details), properties, *_problems(shown.problems)))


def _tokens(shown: TokenList) -> Table:
    rows = tuple(
        (
            token.id,
            token.use,
            token.state + (f" by {token.node}" if token.node else ""),
            token.author,
            token.created_at,
            token.used_at or token.revoked_at or token.expires_at,
        )
        for token in shown.tokens
    )
    return Table(("id", "for", "state", "created by", "created at", "used, revoked or expires at"), rows)


def _problems(problems: tuple[Problem, ...]) -> tuple[Section, ...]:
    return (Section("Problems", sentences=tuple(map(_problem, problems))),) if problems else ()


def _problem(problem: Problem) -> str:
    steps = f" → {problem.remedy}" if problem.remedy else ""
    return f"{problem.severity.value}: {problem.what} [{problem.code}]{steps}"


def _nodes(nodes: tuple[NodeView, ...]) -> Table:
    def roles(node: NodeView) -> str:
        found = [word for word, holds in (("coordinator", node.coordinator), ("voter", node.voter)) if holds]
        return ", ".join(found) or "-"

    rows = tuple(
        (
            str(node.number),
            node.name,
            "unreachable" if node.awaits_fencing else humanize_identifier(node.state),
            roles(node),
            ", ".join(node.groups) or "-",
            ", ".join(node.addresses.values()),
        )
        for node in nodes
    )
    return Table(("number", "node", "state", "role", "groups", "addresses"), rows)


def _groups(groups: tuple[GroupView, ...], in_doubt: tuple[str, ...] = ()) -> Table:
    def owner(group: GroupView) -> str:
        return location_text(group) or "-"

    def differing(group: GroupView) -> str:
        """List the resources whose state differs from their group's state, such as a failed resource."""
        told = {"on_hold": "offline", "failed": "online"}.get(group.state, group.state)  # name what has failed
        return ", ".join(f"{r.name} {humanize_identifier(r.state)}" for r in group.resources if r.state != told)

    def restarts(group: GroupView) -> str:
        return "".join(f"; {r.name} restarted {format_repeat_count(r.restarts)}" for r in group.resources if r.restarts)

    has_addresses = any(group.virtual_ips for group in groups)
    rows = tuple(
        (
            group.name,
            "unknown" if group.name in in_doubt else humanize_identifier(group.state),
            group.desired_state,
            owner(group),
            *[", ".join(group.virtual_ips) or "-"] * has_addresses,
            (differing(group) or pluralize(len(group.resources), "resource")) + restarts(group),
        )
        for group in groups
    )
    return Table(("group", "state", "desired", "owner", *["virtual IP"] * has_addresses, "resources"), rows)


def _resources(resources: tuple[ResourceView, ...], *, with_group: bool) -> Table:
    columns = ("resource", "type", "state", "desired", "owner", "depends on", "detail")
    rows = [
        (
            r.name,
            r.type,
            humanize_identifier(r.state),
            r.desired_state,
            r.owner or "-",
            r.depends_on or "-",
            r.detail or "-",
        )
        for r in resources
    ]
    if not with_group:
        return Table(columns, tuple(rows))
    named = tuple((row[0], r.group, *row[1:]) for row, r in zip(rows, resources, strict=True))
    return Table((columns[0], "group", *columns[1:]), named)


def _node(node: NodeView) -> Page:
    details = [
        ("node", f"{node.name} (number {node.number})"),
        (
            "state",
            humanize_identifier(node.state)
            + (f" ({humanize_identifier(node.proof)})" if node.proof else "")
            + (", suspected" if node.suspected else ""),
        ),
        *((("state since", node.since),) if node.since else ()),
        *((("proof", node.attestation),) if node.attestation else ()),
        ("coordinator", "yes" if node.coordinator else "no"),
        ("voter", "yes" if node.voter else "no" if node.weight else "never (weight 0)"),
        ("groups", ", ".join(node.groups) or "-"),
        *((f"network {network}", address) for network, address in node.addresses.items()),
        ("fabric address", node.fabric_address),
        ("API port", str(node.api_port)),
        ("version", (node.version or "-") + (f", with etcd {node.etcd}" if node.etcd else "")),
        *((f"process {name}", str(process)) for name, process in node.processes.items()),
    ]
    return Page((Section(details=tuple(details)), *_properties(node.settings)))


def _properties(settings: tuple[SettingView, ...], *more: tuple[str, str]) -> tuple[Section, ...]:
    details = (*((one.name, value_text(one.value)) for one in settings), *more)
    return (Section("Properties", details=details),) if details else ()


def _failures(counts: FailureCounts) -> str:
    return f"{counts.this_node} on this node, {counts.other_nodes} on other nodes"


def _group(group: GroupView) -> Page:
    details = (
        ("group", group.name),
        ("state", f"{humanize_identifier(group.state)} (desired state: {group.desired_state})"),
        ("owner", group.owner or "none") if group.instances is None else ("works on", group.instances.place),
        *((("preferred owners", ", ".join(group.preferred_owners)),) if group.preferred_owners else ()),
        *((("depends on", group.depends_on),) if group.depends_on else ()),
        *((("flags", ", ".join(humanize_identifier(flag) for flag in group.flags)),) if group.flags else ()),
        *((("failures", _failures(group.failures)),) if group.failures.this_node or group.failures.other_nodes else ()),
        *((("failovers", str(group.failovers)),) if group.failovers else ()),
        *((("required proof", str(proof)),) if (proof := group.properties.get("required_proof")) != "lease" else ()),
    )
    why = tuple(filter(None, (group.cause, *group.reasons)))
    sections = [Section(details=details), *_properties(group.settings)]
    if why:
        sections.append(Section("Why it came to this node, as things were then", sentences=why))
    sections.append(Section("Resources", table=_resources(group.resources, with_group=False)))
    sections += (*replicas_section(group.replication), *instances_section(group.instances))
    return Page(tuple(sections))


def _resource(resource: ResourceView) -> Page:
    details = (
        ("resource", resource.full_name),
        ("type", resource.type),
        ("state", f"{humanize_identifier(resource.state)} (desired state: {resource.desired_state})"),
        ("owner", resource.owner or "none"),
        *((("detail", resource.detail),) if resource.detail else ()),
        *((("health check", resource.health_check),) if resource.health_check else ()),
        *((humanize_identifier(flag), flag_value or "yes") for flag, flag_value in resource.flags.items()),
        *((("state since", resource.changed_at),) if resource.changed_at else ()),
        *((("restarts", str(resource.restarts)),) if resource.restarts else ()),
        *((("failures", _failures(resource.failures)),) if resource.failures != FailureCounts() else ()),
        *((("last failure", f"{resource.failed_at}: {resource.last_failure}"),) if resource.failed_at else ()),
        *((("next restart", resource.restart_at),) if resource.restart_at else ()),
        *((("next attempt", resource.retry_at),) if resource.retry_at else ()),
        *((("last start took", format_duration_ms(resource.start_ms)),) if resource.start_ms else ()),
        *((("last stop took", format_duration_ms(resource.stop_ms)),) if resource.stop_ms else ()),
        *((("depends on", resource.depends_on),) if resource.depends_on else ()),
        *((("starts after", ", ".join(resource.starts_after)),) if resource.starts_after else ()),
        *((("possible owners", ", ".join(resource.possible_owners)),) if resource.possible_owners else ()),
    )
    secrets = ((name, "(missing)" if name in resource.secrets_missing else "(set)") for name in resource.secrets)
    return Page((Section(details=details), *_properties(resource.settings, *secrets)))


def _quorum(found: QuorumView) -> Page:
    details = [("model", humanize_identifier(found.model))]
    if found.kind not in {"", "fence_devices"}:
        place = (
            "record" if found.kind in LIGHT_WITNESS_STORAGE_KINDS else "storage",
            f"{humanize_identifier(found.kind)} {found.path}",
        )
        details.append(("witness host", found.path) if found.kind == "witness" else place)
    if found.kind in {"directory", "block_device"}:
        details.append(("controlled by", found.holder or "no node"))
    if found.kind in LIGHT_WITNESS_STORAGE_KINDS and found.holder:
        details.append(("record names", found.holder))
    details.append(("votes of lost nodes", "can be removed" if found.dynamic_votes else "stay"))
    if found.lower_priority_node:
        details.append(("lower-priority node", found.lower_priority_node))
    if not found.settled:
        details.append(("in progress", found.waiting or "a vote is being changed"))
    rows = tuple(
        (
            voter.name,
            voter.kind,
            "up" if voter.up else "down",
            "changing" if voter.pending else "yes" if voter.votes else "no",
            voter.quorum_if_lost,
        )
        for voter in found.voters
    )
    table = Table(("voter", "kind", "state", "votes", "quorum if it fails now"), rows)
    return Page((Section(details=tuple(details)), Section("Voters", table=table), Section(sentences=found.sentences)))


def _sets(sets: tuple[GroupSetView, ...]) -> Table:
    return Table(
        ("set", "ready", "groups", "ready when", "waits for", "description"),
        tuple(
            (
                one.name,
                "yes" if one.ready else "no",
                ", ".join(one.groups) or "none",
                _set_ready_condition(one),
                one.depends_on or "-",
                one.description,
            )
            for one in sets
        ),
    )


def _set_ready_condition(one: GroupSetView) -> str:
    what = "groups starting or online" if one.startup_setting == 1 else "groups online"
    words = f"{what}: {one.needed} of {len(one.groups)}"
    if one.startup_delay_s:
        words += f", plus {one.startup_delay_s} s"
    return f"{words}; all other groups wait for this set" if one.is_global else words


def _entry[V: Value](kind: type[V], page: Callable[[V], Page]) -> dict[type[Value], Callable[[Any], Page]]:
    """Return `{kind: page}`. The signature makes mypy check that the function `page` accepts a `kind`."""
    return {kind: page}


_PAGES: Final = {
    **_entry(ClusterStatus, status_page),
    **_entry(ClusterCertificateView, _certificate),
    **_entry(JobRunList, lambda value: _table_page(_job_runs(value))),
    **_entry(NodeList, lambda value: _table_page(_nodes(value.nodes))),
    **_entry(GroupList, _group_list),
    **_entry(ResourceList, _resource_list),
    **_entry(GroupReadiness, readiness_page),
    **_entry(CheckList, _checks),
    **_entry(CheckView, _checks),
    **_entry(AlertReceiverList, receivers_page),
    **_entry(AlertReceiverView, receiver_page),
    **_entry(AlertList, alerts_page),
    **_entry(AlertTestResult, alert_test_page),
    **_entry(FenceDeviceList, _fencing),
    **_entry(FenceDeviceView, _fencing),
    **_entry(FenceTestResult, _fencing),
    **_entry(NetworkList, lambda value: _table_page(network_table(value.networks))),
    **_entry(InterfaceList, lambda value: _table_page(interface_table(value.interfaces))),
    **_entry(HeartbeatPathMatrix, heartbeat_matrix_page),
    **_entry(NetworkView, network_page),
    **_entry(InterfaceView, interface_page),
    **_entry(NodeView, _node),
    **_entry(GroupView, _group),
    **_entry(ResourceView, _resource),
    **_entry(GroupExplanation, group_page),
    **_entry(Preview, preview_page),
    **_entry(Forecast, forecast_page),
    **_entry(NodeExplanation, node_page),
    **_entry(ResourceExplanation, resource_page),
    **_entry(IncidentView, incident_page),
    **_entry(IncidentList, incident_list_page),
    **_entry(QuorumView, _quorum),
    **_entry(NewTokenResponse, _new_token),
    **_entry(TypeList, _type_list),
    **_entry(TypeCheckResult, _type_checks),
    **_entry(TypeView, _resource_type),
    **_entry(TokenList, lambda value: _table_page(_tokens(value))),
    **_entry(UserList, _user_list),
    **_entry(SessionList, _session_list),
    **_entry(OperationList, _operations),
    **_entry(GroupSetList, lambda value: _table_page(_sets(value.sets))),
    **_entry(GroupSetView, lambda value: _table_page(_sets((value,)))),
}
