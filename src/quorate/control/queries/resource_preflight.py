"""Preflight check: show whether the nodes could run a resource that does not exist yet.

The resource type runs its checks on each node, and this module merges the results. This module also checks for address
conflicts, because a probe on a node cannot see the addresses of offline resources.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping, Sequence
from typing import Final

from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_nodes
from quorate.control.execution.names import unusable_type_error
from quorate.control.execution.per_node_properties import with_canonical_node_names
from quorate.control.execution.read_context import cache_freshness
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import LocalValue
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.messages.message import with_node_prefix
from quorate.model.problems import Problem, Refused
from quorate.model.resources.node_check import (
    PATH_SAFE_CHECK_CODE,
    NodeCheck,
    PreflightRequest,
    PreflightResult,
    negated,
)
from quorate.model.resources.properties import PropertyForm
from quorate.model.resources.resource_type import Manifest, ResourceClass, parse_type_properties, resolve_properties
from quorate.model.text.formatting import join_names
from quorate.schema.preflight import PreflightCheckView, ResourcePreflightRequest, ResourcePreflightResponse

MAX_NODES_IN_MESSAGE: Final = 5


def build_preflight_request(
    context: Context, request: ResourcePreflightRequest
) -> tuple[PreflightRequest, tuple[NodeSpec, ...]]:
    """Return a preflight request for a new resource, and the nodes to send the request to.

    These nodes are the resource's possible owners that are up. May raise Refused.
    """
    view, problems = context.view, list[Problem]()
    manifest = context.types.find(request.type)
    if manifest is None:
        problems.append(unusable_type_error(context.types, request.type, "type"))
    owners = find_nodes(view, request.possible_owners, problems, "possible_owners") or tuple(view.nodes)
    given = with_canonical_node_names(view, request.properties, problems)
    if manifest is None or problems:
        raise Refused(problems)
    properties = resolve_properties(manifest, parse_type_properties(manifest, given))
    up = view.authority.up()
    targets = tuple(view.nodes[node].record for node in sorted(owners) if node in up)
    return PreflightRequest(type=manifest.name, name=request.name, stored_properties=properties), targets


def merge_preflight_results(
    context: Context,
    request: ResourcePreflightRequest,
    preflight: PreflightRequest,
    responses: Mapping[int, PreflightResult | None],
) -> ResourcePreflightResponse:
    """Merge the nodes' responses into one result per check. None stands for a node that did not respond."""
    view = context.view
    silent = tuple(node_name(view, node) for node, response in responses.items() if response is None)
    heard = {node_name(view, node): answer for node, answer in responses.items() if answer is not None}
    responders = _Responders(
        len(heard), "possible owner" if request.possible_owners else "node", has_silent=bool(silent)
    )
    found = dict[tuple[str, str], dict[str, NodeCheck]]()
    for node, answer in heard.items():
        for check in answer.checks:
            found.setdefault((check.property, check.code), {})[node] = check
    if not found or any(answer.unusable for answer in heard.values()):
        found = {("type", "type_usable"): _type_checks(preflight.type, heard), **found}
    checks = [_merge_check_results(results, responders) for results in found.values() if results]
    manifest = context.types.find(preflight.type)
    for taken in _address_conflicts(context, manifest, preflight) if manifest is not None else ():
        # The cluster can name the owner. The nodes could at best name a MAC address.
        checks = [one for one in checks if not (one.is_shared and one.property == taken.property)] + [taken]
    return ResourcePreflightResponse(as_of=cache_freshness(context), checks=tuple(checks), unreachable=silent)


class _Responders(LocalValue):
    count: int
    noun: str
    has_silent: bool

    @property
    def one(self) -> str:
        return f"{self.noun} that {'has responded' if self.has_silent else 'is up'}"

    @property
    def many(self) -> str:
        return f"{self.noun}s that {'have responded' if self.has_silent else 'are up'}"


def _type_checks(type_name: str, heard: Mapping[str, PreflightResult]) -> dict[str, NodeCheck]:
    sentence = f"the resource type {type_name} can be used"
    return {
        node: NodeCheck(
            code="type_usable", property="type", words=sentence, passed=not response.unusable, reason=response.unusable
        )
        for node, response in heard.items()
    }


def _merge_check_results(results: Mapping[str, NodeCheck], responders: _Responders) -> PreflightCheckView:
    first = next(iter(results.values()))
    failed = {node: check.reason for node, check in results.items() if not check.passed}
    passed = tuple(node for node in results if node not in failed)
    if first.is_shared:
        what = next(iter(failed.values()), "") or first.words
    elif failed and first.code == PATH_SAFE_CHECK_CODE:
        nodes = join_names(list(failed)) if len(failed) <= MAX_NODES_IN_MESSAGE else f"{len(failed)} nodes"
        what = f"{first.property} is not safe on {nodes}: {'; '.join(dict.fromkeys(failed.values()))}"
    elif len({check.words for check in results.values()}) > 1:  # the nodes have their own values
        shown = [(node, results[node]) for node in failed or results][:MAX_NODES_IN_MESSAGE]
        what = "; ".join(
            f"{check.words} on {node}"
            if check.passed
            else _negated(check.words, node, node) + (f" ({check.reason})" if check.reason else "")
            for node, check in shown
        )
        if first.if_different and not failed:
            what, failed, passed = f"{what}; {first.if_different}", dict.fromkeys(results, ""), ()
    elif passed:
        what = f"{first.words} {_describe_passing_nodes(passed, failed, responders)}"
    else:
        reasons = "; ".join(dict.fromkeys(filter(None, failed.values())))
        what = _negated(first.words, f"any {responders.one}", f"every {responders.one}") + (
            f" ({reasons})" if reasons else ""
        )
    return PreflightCheckView(
        code=first.code,
        property=first.property,
        passed=not failed,
        passed_on=passed,
        failed_on=tuple(failed),
        is_shared=first.is_shared,
        what=what,
    )


def _negated(sentence: str, not_on: str, fails_on: str) -> str:
    """Reword `sentence`, the description of a check, as a failure. `not_on` and `fails_on` name the nodes."""
    failure = negated(sentence)
    return f"{failure} on {fails_on if failure.endswith(' fails') else not_on}"


def _describe_passing_nodes(passed: Sequence[str], failed: Mapping[str, str], responders: _Responders) -> str:
    if len(passed) == responders.count:
        return (
            f"on all {responders.count} {responders.many}" if responders.count > 1 else f"on the only {responders.one}"
        )
    where = f"on {len(passed)} of the {responders.count} {responders.many}"
    named = [f"{node} ({reason})" if reason else node for node, reason in failed.items()]
    if len(named) > MAX_NODES_IN_MESSAGE:
        named = [*named[:MAX_NODES_IN_MESSAGE], f"{len(named) - MAX_NODES_IN_MESSAGE} more"]
    return f"{where}, not on {join_names(named)}" if named else where


def _address_conflicts(context: Context, manifest: Manifest, preflight: PreflightRequest) -> list[PreflightCheckView]:
    if manifest.resource_class is not ResourceClass.NETWORK:
        return []  # the type only refers to addresses, and does not configure them
    names = [one.name for one in manifest.properties if one.form is PropertyForm.IP_ADDRESS]
    given = {name: ipaddress.ip_address(str(value)) for name in names if (value := preflight.properties[name])}
    return [
        PreflightCheckView(
            code="address_in_cluster",
            property=name,
            passed=False,
            is_shared=True,
            what=f"the address {address} already belongs to {owner}",
        )
        for name, address in given.items()
        if (owner := _describe_address_owner(context, str(address)))
    ]


def _describe_address_owner(context: Context, address: str) -> str:
    view = context.view
    for node in view.nodes.values():
        if address in node.record.addresses.values():
            return with_node_prefix(node.record.name)
    for known in view.stored_resources.values():
        if address in map(_canonical_address, known.record.properties.values()):
            manifest = context.types.find(known.record.type)
            if manifest is not None and manifest.resource_class is ResourceClass.NETWORK:
                return f"the resource {known.record.name} of the group {_group_name(view, known.record.group)}"
    return ""


def _canonical_address(value: object) -> str:
    try:
        return str(ipaddress.ip_address(value)) if isinstance(value, str) else ""
    except ValueError:
        return ""


def _group_name(view: ClusterView, group: str) -> str:
    known = view.groups.get(group)
    return known.record.name if known is not None else group
