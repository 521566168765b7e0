"""The rules of the quorum model, and of the witness or shared storage that it uses."""

from __future__ import annotations

import ipaddress
from typing import Final

from quorate.control.rules.base import Plan, Rules
from quorate.control.rules.disk_conflicts import disk_in_use_problems
from quorate.control.rules.keep_running import fencing_gaps
from quorate.core.quorum.votes import LIGHT_WITNESS_VOTER_COUNT, has_majority
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.kinds import QUORUM
from quorate.model.problems import Problem, error, quote_name
from quorate.model.quorum.configuration import LIGHT_WITNESS_STORAGE_KINDS, QuorumSpec, QuorumStorageKind
from quorate.model.text.formatting import pluralize


def _check(plan: Plan, _before: QuorumSpec | None, after: QuorumSpec) -> list[Problem]:
    before = plan.view.quorum_spec
    if after.model == "fenced_pair":
        return _fenced_pair_problems(plan, before, after)
    if before.kind == "fence_devices" and after.model != "node_majority":
        return [error("pair_still_in_use", where="model")]
    kind = after.kind if (after.kind, after.path) != (before.kind, before.path) else ""
    problems = _storage_problems(before, after.model, kind, after.path)
    if kind == "block_device":
        problems += disk_in_use_problems(plan.view, plan.context.types, after.path, "storage")
    return problems + (_model_change_problems(plan.view, after.model) if after.model != before.model else [])


def _fenced_pair_problems(plan: Plan, before: QuorumSpec, after: QuorumSpec) -> list[Problem]:
    if before.model == after.model:
        return []
    view = plan.view
    is_two = len(view.nodes) == LIGHT_WITNESS_VOTER_COUNT
    found = [] if is_two else [error("pair_not_two", where="model", count=len(view.nodes))]
    found += fencing_gaps(plan.wanted)
    if before.kind not in {"", "fence_devices"}:
        found.append(error("quorum_storage_in_use", where="storage", path=before.path))
    if is_two and (absent := view.nodes.keys() - (view.voters_up() - view.authority.pending_voters)):
        found.append(error("pair_needs_both", where="model", nodes=_names(view, absent)))
    return found


def _derive(_context: object, before: QuorumSpec | None, after: QuorumSpec) -> QuorumSpec:
    """Keep the kind of a fenced pair in a revert. Only the coordinator clears it, when no node has a ticket."""
    if after.model == "fenced_pair" or (before is not None and before.kind == "fence_devices"):
        return replace(after, kind="fence_devices", path="")
    return after


def _storage_problems(previous: QuorumSpec, model: str, kind: QuorumStorageKind, path: str) -> list[Problem]:
    found: list[Problem] = []
    light = model == "light_witness"
    named_kind = kind or previous.kind
    if light and not named_kind:
        found.append(error("light_witness_missing", where="storage"))
    elif model != "node_majority" and not named_kind:
        found.append(error("quorum_storage_missing", where="storage", model=model))
    elif model != "node_majority" and light != (named_kind in LIGHT_WITNESS_STORAGE_KINDS):
        found.append(error("quorum_storage_unfit", where="storage", model=model, kind=named_kind))
    if kind in {"s3", "azure"}:
        pass  # the node that tested the storage has also checked its address
    elif kind == "witness":
        found += witness_address_problems(path)
    elif kind and not path.startswith("/"):
        found.append(error("quorum_path_relative", where="storage", path=quote_name(path)))
    if model == "disk_only" and (kind or previous.kind) == "witness":
        found.append(error("witness_not_alone", where="model"))
    if kind and previous.kind and (kind, path) != (previous.kind, previous.path):
        found.append(error("quorum_storage_in_use", where="storage", path=previous.path))
    return found


def witness_address_problems(path: str) -> list[Problem]:
    """Return a problem if the address of a witness host does not have the form `address:port`."""
    host, _, port = path.rpartition(":")
    try:
        ipaddress.ip_address(host.strip("[]"))
        good = 1 <= int(port) <= 65535
    except ValueError:
        good = False
    return [] if good else [error("witness_endpoint_form", where="witness", endpoint=quote_name(path))]


def _model_change_problems(view: ClusterView, model: str) -> list[Problem]:
    possible_voters = {node for node, known in view.nodes.items() if known.record.weight}
    up = possible_voters & set(view.authority.up())
    if model == "light_witness":
        return _light_witness_problems(view, possible_voters, up)
    if model in {"node_majority", "node_and_disk_majority"} and not possible_voters:
        return [error("no_node_may_vote", where="model")]
    if model == "node_majority" and not has_majority(possible_voters, up):
        return [
            error("quorum_resource_needed", where="model", up=len(up), voters=pluralize(len(possible_voters), "voter"))
        ]
    if model == "disk_only" and len(up) < len(possible_voters):
        return [error("voters_down", where="model", nodes=_names(view, possible_voters - up))]
    return []


def _light_witness_problems(view: ClusterView, possible_voters: set[int], up: set[int]) -> list[Problem]:
    found: list[Problem] = []
    if len(possible_voters) != LIGHT_WITNESS_VOTER_COUNT:
        found.append(error("light_witness_not_two", where="model", count=len(possible_voters)))
    if up < possible_voters:
        found.append(error("light_witness_voter_down", where="model", nodes=_names(view, possible_voters - up)))
    return found


def _names(view: ClusterView, nodes: set[int]) -> str:
    return ", ".join(node_name(view, node) for node in sorted(nodes))


QUORUM_RULES: Final = Rules(QUORUM, check=_check, derive=_derive)
