"""Set the quorum model, and the witness or shared storage that it uses (behaviours 02 §8).

The command only writes the desired settings. The coordinator node then adjusts the votes (see `core.quorum.votes`).
"""

from __future__ import annotations

import ipaddress
import posixpath
from typing import Final, get_args

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.disk_conflicts import disk_in_use_problems
from quorate.control.execution.lookup import find_node
from quorate.control.execution.names import unknown_value_error
from quorate.core.quorum.votes import LIGHT_WITNESS_VOTER_COUNT, has_majority
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.quorum.configuration import LIGHT_WITNESS_STORAGE_KINDS, QuorumModel, QuorumSpec, QuorumStorageKind
from quorate.model.records import unchanged_guard
from quorate.model.text.formatting import pluralize
from quorate.schema.quorum import QuorumRequest

QUORUM_MODELS: Final[tuple[QuorumModel, ...]] = get_args(QuorumModel)


def set_quorum(
    view: ClusterView, request: QuorumRequest, storage_problems: tuple[Problem, ...], change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Write the desired quorum settings. Raises Refused with all problems that prevent the change.

    `storage_problems` are the results of the caller's test of the requested quorum storage.
    """
    previous = view.quorum_spec
    problems = [*storage_problems]
    model = request.model if request.model is not None else previous.model
    if model not in QUORUM_MODELS:
        problems.append(unknown_value_error("quorum model", model, QUORUM_MODELS, "model"))
        raise Refused(problems)
    kind, path = requested_storage(request)
    problems += _storage_problems(request, previous, model, kind, path)
    if kind == "block_device" and not storage_problems:
        problems += disk_in_use_problems(view, change_context.types, path, "storage")
    lower = previous.lower_priority_node
    if request.lower_priority_node is not None:
        node = (
            find_node(view, request.lower_priority_node, problems, "lower_priority_node")
            if (request.lower_priority_node)
            else None
        )
        lower = node.node if node is not None else 0
    if model != previous.model:
        problems += _model_change_problems(view, model)
    if problems:
        raise Refused(problems)
    wanted = replace(
        previous,
        model=model,
        kind=kind or previous.kind,
        path=path or previous.path,
        profile=view.cluster_spec.profile if kind and not previous.kind else previous.profile,
        dynamic_votes=previous.dynamic_votes if request.dynamic_votes is None else request.dynamic_votes,
        lower_priority_node=lower,
    )
    done = ChangeResult(id="quorum", name="quorum", changed=wanted != previous)
    if wanted == previous:
        return no_change(done)
    change = Transaction((unchanged_guard(keys.SPEC_QUORUM, view.quorum),), (put(keys.SPEC_QUORUM, wanted),), done)
    detail = f"{wanted.model} {wanted.kind} {wanted.path}".strip()
    return with_audit(change, change_context, "set", "quorum", detail)


def requested_storage(request: QuorumRequest) -> tuple[QuorumStorageKind, str]:
    """Return the kind and path of the requested quorum storage, or two empty strings if there is none."""
    kind, path = next(iter(_named_storages(request).items()), ("", ""))
    return kind, posixpath.normpath(path) if path.startswith("/") else path


def _named_storages(request: QuorumRequest) -> dict[QuorumStorageKind, str]:
    named: dict[QuorumStorageKind, str | None] = {
        "directory": request.directory,
        "block_device": request.device,
        "witness": request.witness,
        "share": request.share,
        "s3": request.s3,
        "azure": request.azure,
    }
    return {kind: path for kind, path in named.items() if path is not None}


def _storage_problems(
    request: QuorumRequest, previous: QuorumSpec, model: str, kind: QuorumStorageKind, path: str
) -> list[Problem]:
    found: list[Problem] = []
    if len(_named_storages(request)) > 1:
        found.append(error("quorum_storage_twice", where="storage"))
    if model == "node_majority" and kind:
        found.append(error("quorum_storage_unused", where="storage"))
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
