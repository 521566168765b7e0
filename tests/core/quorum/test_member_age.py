"""Test that a node's etcd member starts only with the newest disk that any node has seen of it."""

from __future__ import annotations

from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.quorum.member_rollback import (
    ROLLBACK_QUERY_TIMEOUT_S,
    DelayMemberStart,
    LogAheadOfCluster,
    LogRollback,
    decide_member_start,
    detect_running_rollback,
)
from quorate.model.quorum.member_log import RaftLogPosition

OWN = RaftLogPosition("a1", 100)
OTHERS = (2, 3)


def answer(
    node: int,
    *,
    saw: int = 0,
    of: str = "a1",
    up: bool = False,
    log: int = 0,
    silent: bool = False,
    refuses: bool = False,
) -> PeerObservation:
    """Return the report of a node: how much it saw of this node's member, and where its own log ends."""
    return PeerObservation(
        peer=Peer(node, f"{node}.x"),
        epoch=1,
        up=up,
        acting=False,
        silent=silent,
        seen_log=RaftLogPosition(of, saw) if saw else None,
        log=RaftLogPosition(f"b{node}", log) if log else None,
        log_in_use=log > 0,
        refuses=refuses,
    )


def test_etcd_member_starts_if_no_voter_has_seen_a_newer_log_of_it() -> None:
    assert decide_member_start(OWN, [answer(2, saw=100), answer(3, saw=90)], {}, OTHERS, 0.0) == "start"


def test_etcd_member_does_not_start_if_a_voter_has_seen_a_newer_log_of_it() -> None:
    assert decide_member_start(OWN, [answer(2, saw=90), answer(3, saw=101)], {}, OTHERS, 0.0) == LogRollback((3,))


def test_reports_about_a_previous_etcd_member_do_not_count() -> None:
    """The member was rebuilt after that, and began with an empty log."""
    assert decide_member_start(OWN, [answer(2, saw=900, of="a0"), answer(3)], {}, OTHERS, 0.0) == "start"


def test_etcd_member_waits_a_limited_time_for_the_reports_of_all_voters() -> None:
    assert (
        decide_member_start(OWN, [answer(2, saw=100)], {}, OTHERS, ROLLBACK_QUERY_TIMEOUT_S - 0.1) == DelayMemberStart()
    )
    assert decide_member_start(OWN, [answer(2, saw=100)], {}, OTHERS, ROLLBACK_QUERY_TIMEOUT_S) == "start"
    assert decide_member_start(OWN, [], {}, OTHERS, ROLLBACK_QUERY_TIMEOUT_S) == "start", (
        "alone it cannot win an election"
    )


def test_etcd_member_starts_after_the_report_of_one_node_that_is_up() -> None:
    assert decide_member_start(OWN, [answer(2, saw=100, up=True)], {}, OTHERS, 0.0) == "start"


def test_report_of_a_node_that_is_silent_now_does_not_count() -> None:
    assert decide_member_start(OWN, [answer(2, saw=900, silent=True), answer(3)], {}, OTHERS, 0.0) == DelayMemberStart()


def test_etcd_member_does_not_start_before_a_voter_with_an_older_disk_stops() -> None:
    seen = {2: RaftLogPosition("b2", 50)}
    assert decide_member_start(
        OWN, [answer(2, log=40), answer(3)], seen, OTHERS, ROLLBACK_QUERY_TIMEOUT_S
    ) == DelayMemberStart(older=(2,))
    assert decide_member_start(OWN, [answer(2, log=50), answer(3)], seen, OTHERS, 0.0) == "start"


def test_a_copy_of_a_machine_does_not_start_its_member() -> None:
    answers = [answer(2, saw=100, up=True, refuses=True), answer(3, up=True)]
    assert decide_member_start(OWN, answers, {}, OTHERS, 60.0) == DelayMemberStart(refused_by=(2,))


def running(node: int, *, saw: int = 0, log: int = 100, led: bool = True) -> PeerObservation:
    """Return the report of a node whose member runs."""
    return answer(node, saw=saw, log=log, up=True)._replace(log_led=led)


def test_a_running_member_with_an_older_disk_stops_if_others_can_work_without_it() -> None:
    assert detect_running_rollback(OWN, [running(2, saw=101), running(3)], 3, led=True) == LogRollback((2,))
    assert detect_running_rollback(OWN, [answer(2, saw=101)], 3, led=False) == LogRollback((2,)), (
        "nobody works yet: nothing is lost yet"
    )


def test_a_running_member_with_an_older_disk_goes_on_if_the_majority_needs_it() -> None:
    """Without this member the store would stop. This majority has already lost the changes that the member lacks."""
    assert detect_running_rollback(OWN, [answer(2, saw=101), running(3)], 3, led=True) is None
    assert detect_running_rollback(OWN, [running(2, saw=101)], 2, led=True) is None, "one of two votes is no majority"
    gone = running(3)._replace(silent=True)
    assert detect_running_rollback(OWN, [running(2, saw=101), gone], 3, led=True) is None, "who is silent may be down"


def test_a_member_does_not_join_a_majority_that_lacks_its_changes() -> None:
    seen = {2: RaftLogPosition("b2", 50)}
    heard = [running(2, log=40), running(3)]
    assert decide_member_start(OWN, heard, seen, OTHERS, ROLLBACK_QUERY_TIMEOUT_S - 0.1) == DelayMemberStart(older=(2,))
    assert decide_member_start(OWN, heard, seen, OTHERS, ROLLBACK_QUERY_TIMEOUT_S) == LogAheadOfCluster(of=(2,))


def test_member_waits_until_a_member_with_an_older_disk_has_left_the_majority() -> None:
    seen = {2: RaftLogPosition("b2", 50)}
    heard = [running(2, log=40), running(3), running(4), running(5)]
    assert decide_member_start(OWN, heard, seen, (2, 3, 4, 5), ROLLBACK_QUERY_TIMEOUT_S) == DelayMemberStart(older=(2,))
