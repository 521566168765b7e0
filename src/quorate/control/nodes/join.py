"""Let a machine join the cluster as a node, with a single-use join token (design §8).

The transaction that assigns the node number also marks the token as used, so two machines cannot join with one token. A
machine that repeats its request gets the same number again. Afterwards, a `CertificateIssuer` signs the new node's
certificates.
"""

from __future__ import annotations

import math
from typing import Final, Literal

from quorate.control.cluster.rotate_keys import latest_key_generation
from quorate.control.execution.change import ChangeContext, Transaction, no_change, put, with_audit_record
from quorate.control.execution.credentials import valid_credentials
from quorate.control.execution.names import name_in_use_error, name_problems
from quorate.control.execution.read_context import format_rfc3339
from quorate.control.nodes.join_networks import network_problems, new_networks, with_detected_networks
from quorate.core.explain.remedies import version_mismatch_remedy
from quorate.core.membership.etcd_versions import etcd_upgrade_problems, etcd_versions
from quorate.core.membership.versions import incompatibility_reason
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, decode, encode, replace
from quorate.model.cluster.enrolment import EnrolmentRequest, TokenRecord
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.kinds import key_of
from quorate.model.problems import Problem, Refused, error
from quorate.model.records import Guard, KeyUnchanged, KeyValue, Put, unchanged_guard
from quorate.wire.join_token import SECRET_BYTES, secret_hash

MAX_NODES: Final = 64
MAX_CLOCK_SKEW_S: Final = 23 * 3600
"""The maximum clock skew. A new certificate is backdated by 24 hours, so with more skew a node would reject it."""
MAX_FORMATTABLE_TIME_S: Final = 2e11
"""The highest Unix time that error messages format. Python cannot format a time after the year 9999."""
MAX_PORT: Final = 65_535


class JoinResult(Value, frozen=True, kw_only=True):
    """The result of a join: the new node's spec, its cluster, and all nodes."""

    node: NodeSpec
    cluster: ClusterSpec
    nodes: tuple[NodeSpec, ...]


def token_key(secret_hex: str) -> str:
    """Return the store key of the join token with this hex-encoded secret."""
    try:
        secret = bytes.fromhex(secret_hex)
    except ValueError:
        secret = b""
    return keys.TOKEN + secret_hash(secret[:SECRET_BYTES])


def enroll_node(
    view: ClusterView,
    request: EnrolmentRequest,
    token: KeyValue | None,
    key_hash: str | None,
    change_context: ChangeContext,
) -> Transaction[JoinResult]:
    """Enroll the machine as a node, and assign its number. Raises Refused with everything that prevents the join."""
    cluster = view.cluster
    if cluster is None:
        raise Refused([error("cluster_not_formed")])
    token, record = check_token(view, token, "node", key_hash)
    if record.used_by:
        known = view.nodes.get(record.node)
        if known is None:
            raise Refused([error("token_of_removed_node", where="token")])
        if record.keys_number < latest_key_generation(view):
            # The response contains the shared keys, and an evicted node could replay a request that it once handled.
            raise Refused([error("token_refused", where="token")])
        return no_change(_enrolled(view, cluster.record, known.record))
    author, request = (
        token_creator_guards(view, record, change_context.at_s),
        with_detected_networks(cluster.record, request),
    )
    problems = validate_join_request(view, cluster.record, request, change_context.at_s)
    place = _reserved_place(view, request.name)
    problems += token_and_clock_problems(record, request.time_s, change_context.at_s)
    if key_hash is None:
        problems.append(error("certificate_request_bad", where="certificate_request"))
    if problems:
        raise Refused(problems)
    number = place.node if place is not None else cluster.record.next_node
    added_networks = new_networks(view, cluster.record, request.networks)
    fabric, _ = _fabric_address(cluster.record, number, request)
    node = replace(
        place or NodeSpec(node=number, name=request.name),
        awaits_machine=False,
        addresses={network: value.partition("/")[0] for network, value in request.networks.items()},
        fabric_address=fabric,
        public_key=key_hash or "",
        votes=0,  # the node gets its vote when its etcd member has caught up
        api_port=request.api_port,
        heartbeat_port=request.heartbeat_port,
        client_port=request.client_port,
        peer_port=request.peer_port,
    )
    change = _enrollment(view, cluster.record, cluster.revision, token, record, node, key_hash or "", change_context)
    for network in added_networks:
        key, name_key = keys.SPEC_NETWORK + network.id, keys.name_index_key("network", network.name)
        change = replace(
            change,
            guards=(*change.guards, unchanged_guard(key, None), unchanged_guard(name_key, None)),
            writes=(*change.writes, put(key, network), Put(name_key, network.id.encode())),
        )
    return replace(change, guards=(*change.guards, *author))


def token_creator_guards(view: ClusterView, token: TokenRecord, at_s: float) -> tuple[Guard, ...]:
    """Return guards that fail a transaction if the token's creator loses access. Raise Refused if already lost."""
    if not token.credential:
        return ()
    found = valid_credentials(view, at_s).get(token.credential)
    if found is None:
        raise Refused([error("token_author_without_access", where="token")])
    return (found,)


def token_and_clock_problems(token: TokenRecord, machine_s: float, at_s: float) -> list[Problem]:
    """Return problems if a join token has expired at `at_s`, or if the joining machine's clock is too far off."""
    problems = []
    if token.expires_s < at_s:
        problems.append(
            error("token_expired", where="token", at=format_rfc3339(token.expires_s), now=format_rfc3339(at_s))
        )
    if machine_s and not abs(machine_s - at_s) <= MAX_CLOCK_SKEW_S:
        now = format_rfc3339(machine_s) if 0 < machine_s < MAX_FORMATTABLE_TIME_S else "an impossible time"
        problems.append(error("clock_differs", where="clock", now=now, cluster=format_rfc3339(at_s)))
    return problems


def _reserved_place(view: ClusterView, name: str, *, will_be_replaced: bool = False) -> NodeSpec | None:
    """Return the node with this name if a joining machine takes its place."""
    found = (known.record for known in view.nodes.values() if known.record.name.casefold() == name.casefold())
    return next(
        (one for one in found if will_be_replaced or (one.awaits_machine and not view.node_intent(one.node).eviction)),
        None,
    )


def validate_join_request(
    view: ClusterView, cluster: ClusterSpec, request: EnrolmentRequest, at_s: float, *, replaces: bool = False
) -> list[Problem]:
    """Return the problems that prevent a machine from joining now. Its token and CSR are checked elsewhere.

    With `replaces`, assume that the node with the machine's name will be replaced first.
    """
    place = _reserved_place(view, request.name, will_be_replaced=replaces)
    number = place.node if place is not None else cluster.next_node
    problems = _recent_eviction_problems(view, cluster, at_s) if place is None else []
    offered = SoftwareInfo(version=request.version, release=request.release, lowest_release=request.lowest_release)
    why = incompatibility_reason(view, number, offered)
    if why:
        steps = version_mismatch_remedy(view, request.name)
        problems.append(error("software_incompatible", where="release", node=request.name, why=why, steps=steps))
    problems += etcd_upgrade_problems(etcd_versions(view), request.name, request.etcd)
    others = view if place is None else view.copy_with_writes([(key_of(place), None)])
    problems += _name_problems(others, request.name) + _port_problems(view, request)
    problems += network_problems(others, cluster, request.networks)
    problems += _fabric_address(cluster, number, request)[1]
    if view.quorum_spec.kind == "fence_devices" and len(others.nodes) >= 2:
        problems.append(error("pair_is_full"))
    if len(others.nodes) >= MAX_NODES:
        problems.append(error("too_many_nodes", maximum=MAX_NODES))
    return problems


def check_token(
    view: ClusterView, token: KeyValue | None, use: Literal["node", "witness"], key_hash: str | None
) -> tuple[KeyValue, TokenRecord]:
    """Validate a join token for the purpose `use`. Return its etcd entry and record, or raise Refused."""
    record = decode(token.value, TokenRecord, token.key) if token is not None else None
    if record is None or token is None or (record.used_by and record.used_by != key_hash):
        # Unknown and used tokens get the same response, so that guessing tokens reveals nothing.
        raise Refused([error("token_refused", where="token")])
    if record.revoked_at and not record.used_by:
        raise Refused([error("token_revoked", where="token", at=record.revoked_at)])
    if not record.used_by and record.keys_number < latest_key_generation(view):
        # An evicted machine may know the token: it may have created it, or a joining machine may have sent it there.
        raise Refused([error("token_older_than_keys", where="token")])
    if record.use != use:
        if record.use == "node":
            raise Refused([error("token_for_node", where="token")])
        raise Refused([error("token_for_witness", where="token")])
    return token, record


def _enrollment(
    view: ClusterView,
    cluster: ClusterSpec,
    cluster_revision: int,
    token: KeyValue,
    record: TokenRecord,
    node: NodeSpec,
    key_hash: str,
    change_context: ChangeContext,
) -> Transaction[JoinResult]:
    used = replace(record, used_by=key_hash, used_at=change_context.at, node=node.node)
    updated_cluster = replace(cluster, next_node=max(cluster.next_node, node.node + 1))
    node_key, name_key = f"{keys.SPEC_NODE}{node.node}", keys.name_index_key("node", node.name)
    change = Transaction(
        guards=(
            KeyUnchanged(token.key, token.mod_revision),
            KeyUnchanged(keys.SPEC_CLUSTER, cluster_revision),  # machines join one by one, so addresses stay unique
            unchanged_guard(node_key, view.nodes.get(node.node)),
            unchanged_guard(name_key, view.name_index.get(name_key) if node.node in view.nodes else None),
            unchanged_guard(f"{keys.INTENT_NODE}{node.node}", view.node_intents.get(node.node)),
        ),
        writes=(
            Put(token.key, encode(used)),
            put(keys.SPEC_CLUSTER, updated_cluster),
            put(node_key, node),
            Put(name_key, str(node.node).encode()),
        ),
        result=_enrolled(view, updated_cluster, node),
    )
    return with_audit_record(
        change, change_context, verb="join", kind="node", object_id=str(node.node), object_name=node.name,
        detail=f"token made by {record.author or 'unknown'}",
    )  # fmt: skip


def _enrolled(view: ClusterView, cluster: ClusterSpec, node: NodeSpec) -> JoinResult:
    others = [known.record for number, known in sorted(view.nodes.items()) if number != node.node]
    return JoinResult(node=node, cluster=cluster, nodes=(*others, node))


def _recent_eviction_problems(view: ClusterView, cluster: ClusterSpec, at_s: float) -> list[Problem]:
    """Return a problem if a node was evicted less than `add_evict_delay_s` ago.

    The problem states the remaining wait, capped at `add_evict_delay_s` in case node clocks differ.
    """
    last = max(
        (known.record for known in view.evicted.values()), key=lambda evicted_node: evicted_node.at_s, default=None
    )
    if last is None:
        return []
    left_s = min(last.at_s + cluster.add_evict_delay_s - at_s, cluster.add_evict_delay_s)
    if left_s <= 0:
        return []
    return [
        error(
            "add_evict_delay",  # the client knows this code as JOIN_TOO_SOON_ERROR_CODE
            where="cluster.add_evict_delay_s",
            node=last.name,
            at=last.at,
            seconds=math.ceil(left_s),
            delay=cluster.add_evict_delay_s,
        )
    ]


def _port_problems(view: ClusterView, request: EnrolmentRequest) -> list[Problem]:
    ports = {name: getattr(request, name) for name in ("api_port", "heartbeat_port", "client_port", "peer_port")}
    wrong = [error("port_range", where=name, port=port) for name, port in ports.items() if not 0 < port <= MAX_PORT]
    used = [known.record.heartbeat_port for _, known in sorted(view.nodes.items())]
    if not wrong and used and request.heartbeat_port not in used:
        return [error("heartbeat_port_differs", where="heartbeat_port", given=request.heartbeat_port, port=used[0])]
    return wrong


def _name_problems(view: ClusterView, name: str) -> list[Problem]:
    problems = name_problems(name, "name", host=True)
    holder = next((k.record for k in view.nodes.values() if k.record.name.casefold() == name.casefold()), None)
    if holder is not None and holder.node in view.authority.up():
        problems.append(name_in_use_error("node", name, "name", option="--node-name"))
    elif holder is not None:
        problems.append(error("name_of_lost_node", where="name", node=holder.name))
    return problems


def _fabric_address(cluster: ClusterSpec, number: int, request: EnrolmentRequest) -> tuple[str, list[Problem]]:
    if not cluster.fabric_prefix:
        first = next(iter(cluster.networks), "")
        given = request.networks.get(first) or next(iter(request.networks.values()), "")
        return given.partition("/")[0], []
    if address := cluster.fabric_address(number):
        return address, []
    return "", [error("fabric_full", prefix=cluster.fabric_prefix, number=number)]
