"""Handlers for joining the cluster: tokens, and the enrollment of nodes and witness hosts."""

from __future__ import annotations

from typing import Final

from quorate.api.call import ApiCall, to_response
from quorate.control.cluster.rotate_keys import key_rotation_outcome
from quorate.control.execution.change import ChangeContext, Transaction
from quorate.control.execution.executor import TemporarilyRefused, execute, execute_with_snapshot, new_change_context
from quorate.control.execution.wait import wait_for
from quorate.control.nodes import join as enrolment
from quorate.control.nodes import join_tokens as tokens
from quorate.control.nodes import join_witness as witnesses
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.enrolment import EnrolmentRequest, EnrolmentResponse
from quorate.model.problems import Refused, error
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.model.quorum.witness_host import (
    EnrolledWitness,
    WitnessCertificates,
    WitnessJoinRequest,
    WitnessJoinResponse,
    WitnessKeysRequest,
    WitnessLogPosition,
)
from quorate.model.records import StoreSnapshot
from quorate.schema.api_operation import NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.tokens import NewTokenResponse, TokenRequest
from quorate.wire.join_token import SECRET_BYTES

KEY_ROTATION_TIMEOUT_S: Final = 15.0


async def create_token(call: ApiCall[TokenRequest]) -> NewTokenResponse:
    """Create a single-use token that lets one machine join the cluster."""
    context = call.context
    # A token contains the CA's fingerprint, so it would be useless if the CA is about to be replaced.
    if await wait_for(context, key_rotation_outcome, KEY_ROTATION_TIMEOUT_S) != "done":
        raise TemporarilyRefused(Refused([error("token_must_wait", where="cluster")]))
    secret, fingerprint = context.entropy(SECRET_BYTES), context.signer.fingerprint()

    def command(view: ClusterView, change_context: ChangeContext) -> Transaction[NewTokenResponse]:
        return tokens.create_token(
            view, change_context, call.body, fingerprint=fingerprint, secret=secret, credential=call.caller.credential
        )

    return await execute(context, command, call.change_context())


async def revoke_token(call: ApiCall[NoInput]) -> ChangeResponse:
    """Revoke a join token. The path contains the token's id or a prefix of it."""
    if call.committed is not None:
        done = call.committed.result
    else:
        key = await tokens.find_token_key(call.context, call.name)
        done = await execute_with_snapshot(
            call.context,
            (key,),
            lambda view, read, change_context: tokens.revoke_token(view, read.get(key), change_context),
            call.change_context(),
        )
    return to_response(done, "accepted")


async def join_as_node(call: ApiCall[EnrolmentRequest]) -> EnrolmentResponse:
    """Join a machine as a node. The request needs a token, but no client certificate."""
    context = call.context
    key = enrolment.token_key(call.body.secret)
    key_hash = context.signer.request_key_hash(call.body.certificate_request)

    def command(
        view: ClusterView, snapshot: StoreSnapshot, change_context: ChangeContext
    ) -> Transaction[enrolment.JoinResult]:
        return enrolment.enroll_node(view, call.body, snapshot.get(key), key_hash, change_context)

    change_context = new_change_context(context, f"machine {call.body.name}", "join")
    enrolled = await execute_with_snapshot(context, (key,), command, change_context)
    return EnrolmentResponse(
        node=enrolled.node.node,
        cluster=enrolled.cluster,
        nodes=enrolled.nodes,
        credentials=context.signer.credentials(call.body.certificate_request, enrolled.node),
    )


async def join_as_witness(call: ApiCall[WitnessJoinRequest]) -> WitnessJoinResponse:
    """Join a machine as a witness host. The request needs a token, but no client certificate."""
    context = call.context
    key = enrolment.token_key(call.body.secret)
    key_hash = context.signer.request_key_hash(call.body.certificate_request)

    def command(
        view: ClusterView, snapshot: StoreSnapshot, change_context: ChangeContext
    ) -> Transaction[witnesses.WitnessEnrollmentResult]:
        return witnesses.enroll_witness(view, call.body, snapshot.get(key), key_hash, change_context)

    change_context = new_change_context(context, f"machine {call.body.name}", "witness join")
    witnessed = await execute_with_snapshot(context, (key,), command, change_context)
    request, name, address = call.body.certificate_request, call.body.name, call.body.address
    certificate, authority, key_progress = context.signer.witness_keys(request, name, address)
    return WitnessJoinResponse(
        cluster_id=witnessed.cluster_id,
        cluster_name=witnessed.cluster_name,
        profile=witnessed.profile,
        nodes=witnessed.nodes,
        certificate=certificate,
        authority=authority,
        key_progress=key_progress,
    )


async def renew_witness_keys(call: ApiCall[WitnessKeysRequest]) -> WitnessCertificates:
    """Issue a new certificate to a witness host after a key rotation. The host is identified by its public key."""
    context, request = call.context, call.body.certificate_request
    key_hash = context.signer.request_key_hash(request)

    def command(view: ClusterView, change_context: ChangeContext) -> Transaction[EnrolledWitness]:
        return witnesses.record_witness_key_status(view, key_hash, call.body.key_progress, change_context)

    witness = await execute(context, command, new_change_context(context, "a witness", ""))
    certificate, authorities, key_progress = context.signer.witness_keys(request, witness.name, witness.address)
    under_way = key_rotation_outcome(context.view) != "done"
    return WitnessCertificates(
        key_progress=key_progress, certificate=certificate, ca_certificates=authorities, under_way=under_way
    )


async def compare_witness_log(call: ApiCall[WitnessLogPosition]) -> WitnessLogPosition:
    """Return the newest Raft log position that this node has recorded for a witness host's etcd member.

    This works without quorum, because the cluster may need the witness's vote to regain quorum.
    """
    log, context = RaftLogPosition(call.body.member, call.body.last_entry), call.context
    note = call.body.in_use and witnesses.is_active_witness(context.view, call.caller.key)
    newest = await context.newest_witness_log(log, save=note)
    return WitnessLogPosition(member=newest.member, last_entry=newest.last_entry)
