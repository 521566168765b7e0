"""Set the quorum model, and the witness or shared storage that it uses.

The command only writes the desired settings. The coordinator node then adjusts the votes (see `core.quorum.votes`).
"""

from __future__ import annotations

import posixpath
from typing import Final, get_args

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.lookup import find_node
from quorate.control.execution.names import unknown_value_error
from quorate.control.planner import change_object
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error
from quorate.model.quorum.configuration import QuorumModel, QuorumStorageKind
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
    if len(_named_storages(request)) > 1:
        problems.append(error("quorum_storage_twice", where="storage"))
    if model == "node_majority" and kind:
        problems.append(error("quorum_storage_unused", where="storage"))
    if model == "fenced_pair":
        problems += [error("pair_with_storage", where="storage")] if kind else []
        kind, path = "fence_devices", ""
    lower = previous.lower_priority_node
    if request.lower_priority_node is not None:
        node = (
            find_node(view, request.lower_priority_node, problems, "lower_priority_node")
            if (request.lower_priority_node)
            else None
        )
        lower = node.node if node is not None else 0
    wanted = replace(
        previous,
        model=model,
        kind=kind or previous.kind,
        path=path if kind else previous.path,
        profile=view.cluster_spec.profile if kind and not previous.kind else previous.profile,
        dynamic_votes=previous.dynamic_votes if request.dynamic_votes is None else request.dynamic_votes,
        lower_priority_node=lower,
    )
    detail = f"{wanted.model} {wanted.kind} {wanted.path}".strip()
    return change_object(view, previous, wanted, change_context, "set", detail, problems=problems)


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
