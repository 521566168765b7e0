"""Build the `SentinelDesiredState` message for the sentinel, the process that enforces this node's lease.

The message lists the peers to monitor, the peers to acknowledge, and the peers whose heartbeat acknowledgements renew
the lease. It can also demand that all resources of this node stop (design §4, rules 2 to 5, 8 and 11).
"""

from __future__ import annotations

from quorate.core.authority.admission import AdmissionController
from quorate.core.authority.cluster_formation import ClusterFormation
from quorate.core.authority.coordinator_handover import CoordinatorHandover
from quorate.core.authority.failure_detection import FailureDetector
from quorate.core.authority.messages import InDoubtTransaction, Peer, SentinelDesiredState
from quorate.core.authority.step_context import StepContext, peer_of, power_off_attestation_of
from quorate.model.base import MutableState
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID


class MembershipOperations(MutableState):
    """This node's operations in progress: suspicions, admissions, cluster formation and coordinator handover."""

    suspicions: FailureDetector
    admissions: AdmissionController
    formation: ClusterFormation
    handover: CoordinatorHandover


def build_sentinel_order(
    context: StepContext,
    duties: MembershipOperations,
    *,
    serial: int,
    up: bool,
    leads: bool,
    leaving: bool,
    keeps_running: bool,
) -> SentinelDesiredState:
    """Build the `SentinelDesiredState` message: the complete desired state for the process that enforces the lease.

    `up` says whether etcd records this node as up. `leads` says whether this node is the coordinator.
    """
    view = context.view
    known = view.coordinator
    epoch = known.record.epoch if known else 0
    coordinator = known.record.node if known else 0
    unacknowledged = duties.suspicions.unacknowledged()
    # A node that was reported as powered off but is alive must first clear the suspicion in the store. Until then, a
    # transaction that declares it down may be in flight, and an acknowledgement would give it a lease beyond that.
    unacknowledged |= {
        peer_of(k.record) for k in view.members.values() if power_off_attestation_of(k.record) is not None
    }
    others = tuple(peer_of(member.record) for node, member in sorted(view.up().items()) if node != context.node)
    acknowledge: tuple[Peer, ...] = ()
    watched: tuple[Peer, ...] = ()
    if leads:
        acknowledge = tuple(peer for peer in others if peer not in unacknowledged)
        watched = others
    elif up or not (duties.formation.withholds_acks or duties.formation.unsettled is not None):
        acknowledge = tuple(peer for peer in others if peer.node == coordinator and peer not in unacknowledged)
        watched = tuple(peer for peer in others if peer.node == coordinator)
    # A view that lags behind the coordinator record may lack a node that is up, whose acknowledgement is needed.
    complete = known is not None and view.position.revision >= known.revision
    unsettled: tuple[InDoubtTransaction, ...] = (*duties.suspicions.unsettled(), *duties.admissions.unsettled())
    if duties.formation.unsettled is not None:
        unsettled = (*unsettled, duties.formation.unsettled)
    counted = tuple(peer for peer in duties.admissions.counted() if peer not in others)
    required = (*others, *counted) if leads else ()
    block = complete and view.is_needed_for_quorum({context.node, *(p.node for p in others)})
    return SentinelDesiredState(
        serial=serial,
        incarnation=context.incarnation,
        up=up,
        epoch=epoch,
        coordinator=coordinator,
        acknowledge=acknowledge,
        admitting=duties.admissions.peers() if leads else (),
        required=required,
        votes_block=leads and block,
        watched=watched,
        members=others,
        unsettled=unsettled,
        release_role=coordinator == context.node and (leaving or duties.handover.resigned_epoch == epoch),
        end_all=leaving or _must_stop_all(context),
        lease_times=context.timings.lease_times,
        may_rest=_low_rate_peers(context, others) if up else (),
        keeps_running=keeps_running,
        down=tuple(peer_of(one.record) for _, one in sorted(view.members.items()) if one.record.state == "down"),
    )


def _low_rate_peers(context: StepContext, others: tuple[Peer, ...]) -> tuple[Peer, ...]:
    """Return the peers that may get heartbeats less often, because this node exchanges no Raft traffic with them."""
    voters = context.view.voters | context.view.pending_voters
    if QUORUM_RESOURCE_VOTER_ID in voters:  # any node may have to run this etcd member
        return ()
    return tuple(peer for peer in others if not (context.node in voters and peer.node in voters))


def _must_stop_all(context: StepContext) -> bool:
    """Return True if all resources on this node must stop, because its groups may start elsewhere.

    That is the case if the cluster has expelled or evicted this node, declared it down, or replaced its membership.
    """
    me = context.view.members.get(context.node)
    if not context.view.is_listed(context.node):
        return context.incarnation != ""
    if me is None or context.incarnation == "" or context.report.incarnation != context.incarnation:
        return False
    record = me.record
    if record.incarnation == context.incarnation:
        return record.state == "down" or (record.suspicion is not None and record.suspicion.must_leave)
    return context.report.lease_until > 0.0 and context.report.ended != context.incarnation
