"""Test which proof of a lost owner's end a group requires, and that it waits for this proof (design §4)."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.explain.group import explain_group
from quorate.core.fencing.available_proof import nodes_needing_manual_fencing
from quorate.core.fencing.required_proof import (
    FencingShortfall,
    fencing_shortfall,
    groups_awaiting_fencing,
    meets_proof_level,
    required_proof_level,
)
from quorate.core.fencing.targets import FenceTarget, fence_success_transaction, fence_targets, still_needs_fencing
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.membership import JoinRequest, MemberRecord, PowerOffAttestation, StopProof
from quorate.model.resources.proofs import PROOF_LEVELS, ProofLevel
from quorate.model.resources.resource_type import Manifest
from quorate.model.security.secret import Secret


def lost(proof: StopProof = "lease_over", level: ProofLevel = "fenced") -> Cluster:
    """Return a cluster with a group on node 3, which is down with that proof."""
    cluster = Cluster()
    cluster.group(required_proof=level)
    cluster.resource("r")
    cluster.assigned(3)
    cluster.status()
    cluster.put(keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof=proof))
    return cluster


@pytest.mark.parametrize("level", PROOF_LEVELS)
@pytest.mark.parametrize("proof", ["released", "ended", "fenced", "confirmed"])
def test_group_fails_over_if_its_node_confirmed_its_end_or_is_confirmed_off(
    proof: StopProof, level: ProofLevel
) -> None:
    assert meets_proof_level(proof, level)
    assert lost(proof, level).carry_out().owner == 1


@pytest.mark.parametrize("level", ["watchdog", "fenced"])
@pytest.mark.parametrize("proof", ["lease_over", ""])
def test_group_that_requires_more_than_an_expired_lease_waits_for_a_proof(proof: StopProof, level: ProofLevel) -> None:
    assert meets_proof_level(proof, "lease")
    cluster = lost(proof, level)
    assert cluster.decide() is None
    assert fencing_shortfall(cluster.view, "g") == FencingShortfall(3, proof, level)
    assert groups_awaiting_fencing(cluster.view, 3) == ("g",)
    assert lost(proof, "lease").carry_out().owner == 1


def test_strictest_required_proof_of_a_group_and_its_resources_counts() -> None:
    cluster = lost(level="lease")
    assert required_proof_level(cluster.view, "g") == "lease"
    cluster.resource("disk", required_proof="watchdog")
    assert required_proof_level(cluster.view, "g") == "watchdog"
    assert cluster.decide() is None
    cluster.group(required_proof="fenced")
    assert required_proof_level(cluster.view, "g") == "fenced"


def test_resource_type_that_uses_mounts_requires_a_watchdog_proof() -> None:
    plain = Manifest(name="t", display_name="T", description="", handle_kinds=("process", "address"))
    mount = Manifest(name="t", display_name="T", description="", handle_kinds=("process", "mount"))
    assert (plain.required_proof, mount.required_proof) == ("lease", "watchdog")


def test_group_stops_waiting_after_a_better_proof_or_a_restart_of_its_node() -> None:
    cluster = lost()
    cluster.put(keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="confirmed"))
    assert cluster.carry_out().owner == 1
    cluster = lost()
    cluster.member(3, incarnation_id="b")
    assert cluster.carry_out().incarnation != "3.a"


def test_explanation_names_the_missing_proof_and_the_command_that_helps() -> None:
    told = explain_group(lost().view, "g", DecisionTime(1000.0))
    assert any("the group requires the proof 'fenced'" in why for why in told.why_not_running)
    assert any("known about n3: it was unreachable" in why for why in told.why_not_running)
    assert any("quorate node confirm-off n3" in words for words in told.what_would_help)


def test_nodes_that_cannot_give_the_required_proof_are_known_before_a_failure() -> None:
    cluster = lost("released")
    assert nodes_needing_manual_fencing(cluster.view, "g") == (1, 2, 3)
    cluster.resource("r2", possible_owners=(1, 3))
    cluster.put(keys.SPEC_FENCE_DEVICE + "pdu", FenceDevice(name="pdu", agent="fence_ipdu", plugs={"3": "7"}))
    assert nodes_needing_manual_fencing(cluster.view, "g") == (1,)
    assert nodes_needing_manual_fencing(lost(level="lease").view, "g") == ()


def test_fence_device_without_its_password_cannot_give_a_proof() -> None:
    cluster = lost()
    cluster.put(keys.MEMBER + "3", MemberRecord(node=3, state="up", incarnation="3.a"))
    device = FenceDevice(name="pdu", agent="fence_ipdu", plugs={"3": "7"}, secrets={"password": Secret(sealed=b"x")})
    cluster.put(keys.SPEC_FENCE_DEVICE + "pdu", device)
    assert 3 not in nodes_needing_manual_fencing(cluster.view, "g")
    cluster.put(keys.SPEC_FENCE_DEVICE + "pdu", replace(device, secrets={"password": Secret()}))
    assert 3 in nodes_needing_manual_fencing(cluster.view, "g")


def test_lost_node_is_fenced_if_a_group_waits_for_it_unless_it_asks_to_return() -> None:
    cluster = lost()
    late = FenceTarget(3, "3.a", "")
    assert fence_targets(cluster.view, 1, leads=True) == (), "no device can"
    cluster.put(keys.SPEC_FENCE_DEVICE + "pdu", FenceDevice(name="pdu", agent="fence_ipdu", plugs={"3": "7"}))
    assert fence_targets(cluster.view, 1, leads=True) == (late,)
    assert fence_targets(cluster.view, 2, leads=False) == ()
    (_, writes) = fence_success_transaction(cluster.view, late, PowerOffAttestation(kind="fenced", by="pdu", at="now"))
    assert b'"proof":"fenced"' in writes[0].value
    cluster.put(keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b"))
    assert not still_needs_fencing(cluster.view, late)
    cluster = lost("confirmed")
    assert not still_needs_fencing(cluster.view, late)
