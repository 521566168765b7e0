"""Test the sentinel's part of authority, rule by rule (design §4)."""

from __future__ import annotations

from quorate.core.authority.lease import Lease, PublishLeaseExpiry, StopAllResources
from quorate.core.authority.messages import Acknowledgement, Heartbeat, Peer, RenewLease, SentinelDesiredState
from quorate.core.authority.timings import DEFAULT_TIMINGS

ME, LEADER, OTHER = Peer(1, "1.a"), Peer(2, "2.a"), Peer(3, "3.a")
L = DEFAULT_TIMINGS.lease_s


def member(**more: object) -> Lease:
    lease = Lease(1, DEFAULT_TIMINGS, 0.0)
    fields: dict[str, object] = {"serial": 1, "incarnation": "1.a", "up": True, "epoch": 4, "coordinator": 2}
    lease.apply_order(SentinelDesiredState(**{**fields, "acknowledge": (LEADER,), **more}), 0.0)
    return lease


def leader(**more: object) -> Lease:
    fields: dict[str, object] = {"coordinator": 1, "acknowledge": (LEADER, OTHER), "required": (LEADER, OTHER)}
    return member(**{**fields, "votes_block": True, **more})


def ack(sender: Peer, sent_at: float, *, epoch: int = 4, to: Peer = ME) -> Acknowledgement:
    return Acknowledgement(sender, to, epoch, sent_at)


def beat(sender: Peer, *, epoch: int = 4, acting: bool = False, sent_at: float = 0.9) -> Heartbeat:
    return Heartbeat(sender=sender, epoch=epoch, sent_at=sent_at, serial=1, up=True, acting=acting)


def test_lease_counts_from_the_time_when_its_request_was_sent() -> None:
    lease = member()
    assert lease.handle_acknowledgement(ack(LEADER, 1.0), 1.3) == (
        PublishLeaseExpiry("1.a", 1.0 + L, lease.timings.ending_s),
    )
    assert lease.is_valid(1.0 + L - 0.001)
    assert not lease.is_valid(1.0 + L)


def test_lease_is_renewed_only_by_the_coordinator_of_the_present_epoch() -> None:
    lease = member()
    for answer in (ack(OTHER, 1.0), ack(LEADER, 1.0, epoch=3), ack(LEADER, 1.0, to=Peer(1, "1.z")), ack(LEADER, 2.0)):
        assert lease.handle_acknowledgement(answer, 1.1) == ()
    assert not lease.is_valid(1.1)


def test_late_response_does_not_shorten_a_lease() -> None:
    lease = member()
    lease.handle_acknowledgement(ack(LEADER, 1.0), 1.0)
    assert lease.handle_acknowledgement(ack(LEADER, 0.5), 1.1) == ()
    assert lease.lease_until == 1.0 + L


def test_resources_end_with_the_lease_and_their_end_is_confirmed_only_when_done() -> None:
    lease = member()
    lease.handle_acknowledgement(ack(LEADER, 1.0), 1.0)
    lease.record_progress(1.0 + L)
    assert lease.tick(1.0 + L) == (StopAllResources("1.a", "the lease expired"),)
    assert lease.ended == ""
    assert lease.renew(RenewLease("1.a", 0, 2.3), 2.4) == ()
    lease.confirm_stopped("1.a", 2.5)
    assert lease.ended == "1.a"
    assert lease.handle_acknowledgement(ack(LEADER, 2.4), 2.5) == ()


def test_new_incarnation_starts_only_when_the_previous_one_has_ended() -> None:
    lease = member()
    lease.handle_acknowledgement(ack(LEADER, 1.0), 1.0)
    effects = lease.apply_order(SentinelDesiredState(serial=2, incarnation="1.b", up=True, epoch=4, coordinator=2), 1.1)
    assert effects == (StopAllResources("1.a", "the daemon asks for a new incarnation"),)
    assert lease.order.incarnation == "1.a"
    lease.confirm_stopped("1.a", 1.2)
    assert lease.order.incarnation == "1.b"
    assert lease.ended == "1.a"


def test_coordinator_acts_if_all_nodes_acknowledge_it_or_the_store_renews_it() -> None:
    lease = leader()
    assert not lease.acting(1.0)
    lease.handle_acknowledgement(ack(LEADER, 1.0), 1.0)
    assert not lease.acting(1.0)
    lease.handle_acknowledgement(ack(OTHER, 1.1), 1.1)
    assert lease.acting(1.0 + L - 0.001)
    assert not lease.acting(1.0 + L)
    lease.renew(RenewLease("1.a", 4, 2.0), 2.1)
    assert lease.acting(2.2)


def test_acknowledgements_of_all_nodes_count_only_if_their_votes_block_a_majority() -> None:
    lease = leader(votes_block=False)
    lease.handle_acknowledgement(ack(LEADER, 1.0), 1.0)
    lease.handle_acknowledgement(ack(OTHER, 1.0), 1.0)
    assert not lease.acting(1.1)
    alone = leader(required=())
    assert not alone.acting(0.1)


def test_coordinator_without_authority_acknowledges_nobody() -> None:
    lease = leader()
    assert lease.acknowledge(beat(OTHER), 1.0) is None
    lease.renew(RenewLease("1.a", 4, 0.9), 1.0)
    assert lease.acknowledge(beat(OTHER), 1.0) == Acknowledgement(ME, OTHER, 4, 0.9)
    assert lease.acknowledge(beat(Peer(3, "3.z")), 1.0) is None
    assert lease.acknowledge(beat(OTHER, epoch=3), 1.0) is None


def test_coordinator_that_released_its_role_does_not_act_again_in_that_epoch() -> None:
    lease = leader()
    lease.renew(RenewLease("1.a", 4, 0.9), 1.0)
    lease.tick(1.0 + DEFAULT_TIMINGS.hang_limit_s)
    assert lease.released_epoch == 4
    lease.renew(RenewLease("1.a", 4, 2.0), 2.1)
    assert not lease.acting(2.1)
    assert lease.is_valid(2.1)


def test_only_the_coordinator_releases_its_role_and_it_keeps_its_lease() -> None:
    lease, other = leader(), member()
    lease.renew(RenewLease("1.a", 4, 0.9), 1.0)
    assert lease.acting(1.0)
    lease.release_role()
    other.release_role()
    assert (lease.released_epoch, other.released_epoch) == (4, 0)
    assert not lease.acting(1.0)
    assert lease.is_valid(1.0)


def test_node_with_a_hung_daemon_gets_its_lease_from_the_next_coordinator() -> None:
    lease = leader()
    lease.renew(RenewLease("1.a", 4, 0.9), 1.0)
    lease.tick(2.0)
    lease.adopt_epoch(beat(OTHER, epoch=5, acting=True))
    assert (lease.order.epoch, lease.order.coordinator) == (5, 3)
    lease.handle_acknowledgement(ack(OTHER, 2.0, epoch=5), 2.1)
    assert lease.is_valid(3.0)


def test_outdated_order_does_not_undo_an_epoch_that_was_learned_from_heartbeats() -> None:
    lease = member()
    lease.adopt_epoch(beat(OTHER, epoch=6, acting=True))
    lease.apply_order(
        SentinelDesiredState(serial=9, incarnation="1.a", up=True, epoch=4, coordinator=2, acknowledge=(LEADER,)), 1.0
    )
    assert (lease.order.epoch, lease.order.coordinator, lease.order.serial) == (6, 3, 9)
    assert lease.order.acknowledge == (OTHER,)


def test_new_epoch_is_learned_only_from_an_acting_coordinator() -> None:
    lease = member()
    lease.adopt_epoch(beat(OTHER, epoch=6, acting=False))
    assert lease.order.epoch == 4
