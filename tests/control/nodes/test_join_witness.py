"""A machine becomes a witness host: its token, the reasons for a refusal, and votes with a witness."""

from __future__ import annotations

import pytest
from in_memory.commands_run import run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.cluster.quorum import set_quorum
from quorate.control.execution.executor import execute, execute_with_snapshot, new_change_context
from quorate.control.nodes import join as enrolment
from quorate.control.nodes import join_tokens as tokens
from quorate.control.nodes import join_witness as witnesses
from quorate.control.queries.quorum import show_quorum
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.versions import PROTOCOL_RELEASE, SoftwareInfo
from quorate.model.problems import Refused
from quorate.model.quorum.configuration import QuorumSpec, QuorumStorageStatus
from quorate.model.quorum.etcd_versions import NodeEtcdVersions
from quorate.model.quorum.witness_host import WitnessJoinRequest
from quorate.model.security.shared_keys import KeyRotation, KeyRotationProgress
from quorate.schema.quorum import QuorumRequest
from quorate.schema.tokens import TokenRequest
from quorate.wire.join_token import decode_token

WHERE = "127.0.1.200:7422"


async def token(world: NodeInMemory, *, witness: bool = True) -> str:
    request = TokenRequest(hours=1, witness=witness)
    fingerprint, secret = world.signer.fingerprint(), world.entropy(16)
    made = await run(world, lambda v, o: tokens.create_token(v, o, request, fingerprint=fingerprint, secret=secret))
    return decode_token(made.token).secret.hex()


async def enrol(
    world: NodeInMemory, request: WitnessJoinRequest, key_hash: str | None = "hash"
) -> witnesses.WitnessEnrollmentResult:
    key = enrolment.token_key(request.secret)
    return await execute_with_snapshot(
        world,
        (key,),
        lambda v, snapshot, o: witnesses.enroll_witness(v, request, snapshot.get(key), key_hash, o),
        new_change_context(world, "machine", "join"),
    )


def asked(secret: str, **fields: object) -> WitnessJoinRequest:
    known: dict[str, object] = {
        "name": "third",
        "address": "127.0.1.200",
        "peer_port": 7422,
        "certificate_request": "",
        "release": PROTOCOL_RELEASE,
    }
    return WitnessJoinRequest(secret=secret, **{**known, **fields})


async def refusal(world: NodeInMemory, request: WitnessJoinRequest, key_hash: str | None = "hash") -> list[str]:
    with pytest.raises(Refused) as caught:
        await enrol(world, request, key_hash)
    return [problem.code for problem in caught.value.problems]


async def test_joining_witness_host_gets_the_list_of_nodes_and_can_ask_again(world: NodeInMemory) -> None:
    request = asked(await token(world))
    first = await enrol(world, request)
    assert [node.name for node in first.nodes] == ["node1", "node2", "node3"]
    assert await enrol(world, request) == first, "its answer was lost"
    assert await refusal(world, request, "another machine") == ["token_refused"]


async def keys_for(world: NodeInMemory, key_hash: str) -> str:
    """Return the name of the witness that gets the present keys."""
    reached = KeyRotationProgress(number=1, step="done")
    change_context = new_change_context(world, "a witness", "")
    return (
        await execute(world, lambda v, o: witnesses.record_witness_key_status(v, key_hash, reached, o), change_context)
    ).name


async def test_previous_witness_host_gets_no_new_keys(world: NodeInMemory) -> None:
    """With new keys, the previous witness could still read and write the cluster database."""
    request = asked(await token(world))
    await enrol(world, request)
    assert await keys_for(world, "hash") == "third", "the keys that it joined with"
    named = QuorumSpec(model="node_and_disk_majority", kind="witness", path=WHERE, votes=1, member="a1")
    await world.put((keys.KEY_ROTATION, KeyRotation(number=2)), (keys.SPEC_QUORUM, named))
    assert await keys_for(world, "hash") == "third", "it votes"
    leaving = replace(named, model="node_majority")
    await world.put((keys.SPEC_QUORUM, leaving))
    assert await keys_for(world, "hash") == "third", "its member is not removed yet"
    await world.put((keys.SPEC_QUORUM, replace(leaving, votes=0, member="")))
    with pytest.raises(Refused, match="is not the witness host of this cluster"):
        await keys_for(world, "hash")
    assert await refusal(world, request) == ["token_of_previous_witness"], "nor by its former token"


async def test_witness_host_is_replaced_if_another_machine_joins_with_its_address(world: NodeInMemory) -> None:
    await enrol(world, asked(await token(world)), "old")
    await enrol(world, asked(await token(world)), "new")
    assert set(world.view.witnesses) == {"new"}


async def test_witness_join_is_refused_with_all_errors_together(world: NodeInMemory) -> None:
    node1 = next(iter(world.view.nodes[1].record.addresses.values()))
    wrong = asked(await token(world), name="", address=node1, peer_port=70000, release=99)
    codes = await refusal(world, wrong, None)
    assert {"witness_is_node", "witness_port", "certificate_request_bad", "witness_release_differs"} <= set(codes)
    assert len(codes) >= 5, "and the name"
    assert await refusal(world, asked(await token(world), address="third")) == ["witness_address_form"]


async def test_witness_with_an_etcd_that_cannot_read_the_data_is_refused(world: NodeInMemory) -> None:
    await world.put((keys.node_status_key(1, "software"), SoftwareInfo(etcd=NodeEtcdVersions(data="3.5"))))
    assert await refusal(world, asked(await token(world), etcd="3.4.23")) == ["etcd_step_refused"]


async def test_witness_cannot_join_with_a_node_token_nor_a_node_with_a_witness_token(world: NodeInMemory) -> None:
    assert await refusal(world, asked(await token(world, witness=False))) == ["token_for_node"]
    secret = await token(world)
    request = EnrolmentRequest(secret=secret, name="node4", networks={}, certificate_request="", version="1")
    key = enrolment.token_key(secret)
    with pytest.raises(Refused, match="this token is for a witness"):
        await execute_with_snapshot(
            world,
            (key,),
            lambda v, snapshot, o: enrolment.enroll_node(v, request, snapshot.get(key), "hash", o),
            new_change_context(world, "machine", "join"),
        )


@pytest.mark.parametrize(
    ("settings", "code"),
    [
        (QuorumRequest(model="node_and_disk_majority", witness="third:7422"), "witness_endpoint_form"),
        (QuorumRequest(model="node_and_disk_majority", witness="10.0.0.1"), "witness_endpoint_form"),
        (QuorumRequest(model="node_and_disk_majority", witness=WHERE, directory="/q"), "quorum_storage_twice"),
        (QuorumRequest(model="disk_only", witness=WHERE), "witness_not_alone"),
        (QuorumRequest(model="node_majority", witness=WHERE), "quorum_storage_unused"),
    ],
)
async def test_quorum_settings_with_an_impossible_witness_are_refused(
    world: NodeInMemory, settings: QuorumRequest, code: str
) -> None:
    before = world.engine.engine.revision
    with pytest.raises(Refused) as caught:
        await run(world, lambda v, o: set_quorum(v, settings, (), o))
    assert code in [problem.code for problem in caught.value.problems]
    assert world.engine.engine.revision == before


async def test_witness_counts_as_up_while_at_least_one_active_node_reaches_it(world: NodeInMemory) -> None:
    spec = QuorumSpec(model="node_and_disk_majority", kind="witness", path=WHERE, votes=1, member="a1")
    incarnations = {node: known.record.incarnation for node, known in world.view.authority.up().items()}
    unreached = QuorumStorageStatus(
        incarnation=incarnations[1], reached=False, code="witness_unreachable", problem="no answer"
    )
    hears = QuorumStorageStatus(incarnation=incarnations[2], reached=True, runs=True)
    await world.put(
        (keys.SPEC_QUORUM, spec),
        (keys.node_status_key(1, "quorum"), unreached),
        (keys.node_status_key(2, "quorum"), hears),
    )
    shown = show_quorum(world)
    assert (shown.type, shown.holder) == (2, "")
    assert next(voter for voter in shown.voters if voter.kind == "witness").up
    await world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation=incarnations[2])))
    assert not next(voter for voter in show_quorum(world).voters if voter.kind == "witness").up


async def test_witness_join_with_a_node_token_names_the_command_for_a_witness_token(world: NodeInMemory) -> None:
    with pytest.raises(Refused) as caught:
        await enrol(world, asked(await token(world, witness=False)))
    assert "quorate token create --witness" in caught.value.problems[0].remedy
