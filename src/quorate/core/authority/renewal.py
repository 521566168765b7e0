"""Renew this node's lease through etcd (design §4, rules 3, 4 and 9).

Normally, acknowledged heartbeats renew the lease. Without acknowledgements, the node renews the lease by reading its
membership record from etcd, so that healthy groups keep running. If the record marks the node as suspected to be down,
the node clears that mark. Every etcd response also updates the node's cache.
"""

from __future__ import annotations

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import AuthorityView
from quorate.core.authority.messages import RenewLease
from quorate.core.authority.step_context import ReadRequest, Request, ResponseOutcome, StepContext, member_put_op
from quorate.model import keys
from quorate.model.base import decode, replace
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.records import CommitResult, Delete, KeyUnchanged, Put, StoreSnapshot


def renew_lease_via_store(context: StepContext, *, leads: bool, proved_at: float) -> None:
    """Renew the lease through etcd if heartbeat acks are missing or this node is suspected to be down.

    `leads` is True on the coordinator. `proved_at` is the time of the last renewal through etcd (design §4, rule 3).
    """
    me = context.view.members[context.node]
    suspicion = me.record.suspicion
    if suspicion is not None and suspicion.must_leave:
        return
    if suspicion is not None and context.now - context.report.now >= context.suspicion_s(suspicion.author):
        # This node's sentinel is not running, so it cannot use a renewal. If the daemon cleared the suspicion anyway,
        # it would only delay the takeover: by 2 s and more with a stopped sentinel.
        return
    if suspicion is not None:
        guards = (KeyUnchanged(keys.member_key(context.node), me.revision),)
        if context.commit(purposes.ClearSuspicion(), guards, (member_put_op(_unsuspected(me.record)),)):
            context.log_rule(3, "clear suspicion", context.node, f"suspected by node {suspicion.author}")
        return
    coordinator = context.view.coordinator
    # A coordinator needs the acknowledgements of all nodes and waits for the slowest node. All other nodes need only
    # the coordinator's acknowledgements.
    timings = context.timings if leads or coordinator is None else context.timings_with(coordinator.record.node)
    report = context.report
    context.lease_margin_s = timings.renew_margin_s
    if report.lease_until - report.now >= timings.renew_margin_s and (report.acting or not leads):
        return  # the sentinel reports immediately when acknowledgements are missing
    context.schedule(context.now + timings.heartbeat_s / 2)
    if report.now < proved_at:
        return  # the sentinel has not reported the effect of the last renewal yet
    if context.read(purposes.RenewLease(), (keys.member_key(context.node), keys.COORDINATOR)):
        context.log_rule(4 if leads else 3, "renew by reading", context.node)


def _unsuspected(record: MemberRecord) -> MemberRecord:
    return replace(record, suspicion=None)


def update_cache_from_response(request: Request, result: StoreSnapshot | CommitResult, view: AuthorityView) -> None:
    """Update the cache from an etcd response. Records that are newer in the cache are kept (design §4, rule 9)."""
    if isinstance(result, StoreSnapshot):
        for item in result.items:
            view.update_key(item.key, item.value, item.mod_revision)
    elif not result.succeeded:
        for item in result.current:
            view.update_key(item.key, item.value, item.mod_revision)
    elif not isinstance(request, ReadRequest):
        for write in request.writes:
            match write:
                case Put(key=key, value=value):
                    view.update_key(key, value, result.position.revision)
                case Delete(key=key):
                    view.update_key(key, None, result.position.revision)


def renewal_from_response(node: int, incarnation: str, request: Request, outcome: ResponseOutcome) -> RenewLease | None:
    """Return a lease renewal if etcd's response to `request` confirms this node's membership, else None.

    The new lease starts at the time when the request was sent. By the time the response arrives, another node may
    already have marked this node as suspected.
    """
    key = keys.member_key(node)
    match outcome.result:
        case CommitResult(succeeded=succeeded):
            if not succeeded or isinstance(request, ReadRequest):
                return None
            written = [w for w in request.writes if isinstance(w, Put) and w.key == key]
            if not written:
                return None
            return RenewLease(decode(written[0].value, MemberRecord, key).incarnation, 0, outcome.sent_at)
        case StoreSnapshot() as snapshot:
            mine, lead = snapshot.get(key), snapshot.get(keys.COORDINATOR)
            if mine is None:
                return None
            record = decode(mine.value, MemberRecord, key)
            if record.state != "up" or record.incarnation != incarnation or record.suspicion is not None:
                return None
            leads = decode(lead.value, CoordinatorRecord, keys.COORDINATOR) if lead else None
            return RenewLease(incarnation, leads.epoch if leads and leads.node == node else 0, outcome.sent_at)
