"""Enroll a machine as a witness host, and decide whether it may receive the cluster's rotated keys (design §3).

One witness host can serve many clusters. A cluster uses its vote only after `quorum set --witness`.
"""

from __future__ import annotations

import ipaddress

from quorate.control.cluster.rotate_keys import latest_key_generation
from quorate.control.execution.change import ChangeContext, Transaction, delete, no_change, put, with_audit_record
from quorate.control.execution.names import name_problems
from quorate.control.nodes.join import check_token, token_and_clock_problems, token_creator_guards
from quorate.core.membership.etcd_versions import etcd_upgrade_problems, etcd_versions
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.versions import PROTOCOL_RELEASE, VERSION
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.quorum.configuration import MODELS_WITH_QUORUM_RESOURCE, QUORUM_RESOURCE_VOTER_ID
from quorate.model.quorum.witness_host import EnrolledWitness, WitnessJoinRequest, WitnessPeerNode
from quorate.model.records import KeyUnchanged, KeyValue, unchanged_guard
from quorate.model.security.shared_keys import KeyRotationProgress


class WitnessEnrollmentResult(Value, frozen=True, kw_only=True):
    """The result of enrolling a witness host: the cluster that it now serves."""

    cluster_id: str
    cluster_name: str
    profile: str
    nodes: tuple[WitnessPeerNode, ...]


def enroll_witness(
    view: ClusterView,
    request: WitnessJoinRequest,
    token: KeyValue | None,
    key_hash: str | None,
    change_context: ChangeContext,
) -> Transaction[WitnessEnrollmentResult]:
    """Record a new witness host, and mark its token as used.

    Raises Refused with everything that prevents the enrollment. A machine that repeats its request gets the same
    response.
    """
    if view.cluster is None:
        raise Refused([error("cluster_not_formed")])
    cluster = view.cluster.record
    token, record = check_token(view, token, "witness", key_hash)
    result = WitnessEnrollmentResult(
        cluster_id=cluster.id,
        cluster_name=cluster.name,
        profile=cluster.profile,
        nodes=tuple(node_info_for_witness(known.record) for _, known in sorted(view.nodes.items())),
    )
    previous = view.witnesses.get(key_hash or "")
    if record.used_by:
        if previous is None or not _may_receive_keys(view, previous.record):
            raise Refused([error("token_of_previous_witness", where="token")])
        return no_change(result)
    author = token_creator_guards(view, record, change_context.at_s)
    problems = name_problems(request.name, "name", host=True) + _address_problems(view, request)
    problems += token_and_clock_problems(record, request.time_s, change_context.at_s)
    problems += etcd_upgrade_problems(etcd_versions(view), request.name, request.etcd)
    if key_hash is None:
        problems.append(error("certificate_request_bad", where="certificate_request"))
    if request.release != PROTOCOL_RELEASE:
        problems.append(
            error(
                "witness_release_differs",
                where="release",
                release=request.release,
                expected=PROTOCOL_RELEASE,
                version=VERSION,
            )
        )
    if problems or key_hash is None:
        raise Refused(problems)
    used = replace(record, used_by=key_hash, used_at=change_context.at)
    key = keys.WITNESS + key_hash
    enrolled = EnrolledWitness(
        name=request.name, address=request.address, peer_port=request.peer_port, keys_number=latest_key_generation(view)
    )
    # A previous witness host with this address is another machine, or this one with a key that it has lost.
    replaced = [
        keys.WITNESS + other
        for other, known in view.witnesses.items()
        if other != key_hash and known.record.endpoint == enrolled.endpoint
    ]
    change = Transaction(
        (KeyUnchanged(token.key, token.mod_revision), unchanged_guard(key, previous), *author),
        (put(token.key, used), put(key, enrolled), *map(delete, replaced)),
        result,
    )
    where = enrolled.endpoint
    return with_audit_record(
        change, change_context, verb="join", kind="witness", object_id=where, object_name=request.name,
        detail=f"token made by {record.author or 'unknown'}",
    )  # fmt: skip


def node_info_for_witness(spec: NodeSpec) -> WitnessPeerNode:
    """Return the fields of a node's spec that a witness host needs: its name, addresses, ports and public key."""
    return WitnessPeerNode(
        node=spec.node,
        name=spec.name,
        fabric_address=spec.fabric_address,
        addresses=dict(spec.addresses),
        peer_port=spec.peer_port,
        api_port=spec.api_port,
        public_key=spec.public_key,
    )


def record_witness_key_status(
    view: ClusterView, key_hash: str | None, key_status: KeyRotationProgress, change_context: ChangeContext
) -> Transaction[EnrolledWitness]:
    """Record a witness host's progress in rotating the shared keys.

    Raises Refused if the machine is not a witness host of this cluster.
    """
    del change_context
    known = view.witnesses.get(key_hash or "")
    if known is None:
        raise Refused([error("witness_unknown", where="certificate_request")])
    if not _may_receive_keys(view, known.record):
        raise Refused([error("witness_outdated", where="certificate_request", witness=known.record.name)])
    known_status, key = (
        view.key_statuses.get(QUORUM_RESOURCE_VOTER_ID),
        keys.node_status_key(QUORUM_RESOURCE_VOTER_ID, "keys"),
    )
    if not is_active_witness(view, key_hash or "") or (known_status is not None and known_status.record == key_status):
        return no_change(known.record)
    return Transaction((unchanged_guard(key, known_status),), (put(key, key_status),), known.record)


def is_active_witness(view: ClusterView, key_hash: str) -> bool:
    """Return True if the machine with this public key is the witness host that the cluster uses now."""
    known = view.witnesses.get(key_hash)
    return known is not None and known.record.endpoint == view.quorum_spec.path


def _may_receive_keys(view: ClusterView, witness: EnrolledWitness) -> bool:
    """Return True if a witness host may receive the cluster's current keys, which give access to etcd.

    The witness in use always may. Any other enrolled witness may only until the next key rotation.
    """
    spec = view.quorum_spec
    votes = bool(spec.member) or spec.model in MODELS_WITH_QUORUM_RESOURCE
    is_named = votes and spec.kind == "witness" and spec.path == witness.endpoint
    return is_named or witness.keys_number == latest_key_generation(view)


def _address_problems(view: ClusterView, request: WitnessJoinRequest) -> list[Problem]:
    found: list[Problem] = []
    try:
        address = str(ipaddress.ip_address(request.address))
    except ValueError:
        return [error("witness_address_form", where="address", address=quote_name(request.address))]
    owners = {a: known.record.name for known in view.nodes.values() for a in known.record.addresses.values()}
    if address in owners:
        found.append(error("witness_is_node", where="address", address=address, node=owners[address]))
    if not 1 <= request.peer_port <= 65534:
        found.append(error("witness_port", where="peer_port", port=request.peer_port))
    return found
