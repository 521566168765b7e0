"""Detection of outages and split brain in records that were written by hand."""

from __future__ import annotations

from itertools import accumulate, pairwise
from pathlib import Path

from hypothesis import given
from hypothesis import strategies as st

from quorate.lab.outages import (
    Outage,
    Probe,
    find_outages,
    find_split_brain,
    longest_outage_ms,
    probes_between,
    probes_since,
    read_probes,
)


def steady(begin: int, end: int, node: str = "node1", latency: float = 1.0) -> list[Probe]:
    return [Probe(sent, "ok", latency, node) for sent in range(begin, end, 10)]


def failing(begin: int, end: int, result: str = "limit", latency: float = 250.0) -> list[Probe]:
    return [Probe(sent, result, latency) for sent in range(begin, end, 10)]


def test_healthy_service_has_no_outage() -> None:
    assert find_outages(steady(0, 1000)) == []
    assert longest_outage_ms(steady(0, 1000)) == 0


def test_outage_lasts_from_the_last_good_probe_sent_to_the_next_good_response() -> None:
    record = steady(0, 100) + failing(100, 900) + steady(900, 1000, "node2", latency=2.0)
    assert find_outages(record) == [Outage(90, 902, 812, 0, 80, "node1", "node2")]
    assert longest_outage_ms(record) == 812


def test_outages_do_not_depend_on_the_order_of_the_probes() -> None:
    record = steady(0, 100) + failing(100, 900) + steady(900, 1000)
    assert find_outages(reversed(record)) == find_outages(record)


def test_several_outages_are_reported_separately() -> None:
    record = steady(0, 100) + failing(100, 200) + steady(200, 300) + failing(300, 500) + steady(500, 600)
    assert [(found.begin_ms, found.end_ms) for found in find_outages(record)] == [(90, 201), (290, 501)]


def test_one_lost_probe_is_no_outage() -> None:
    assert find_outages(steady(0, 100) + failing(100, 110) + steady(110, 200)) == []


def test_several_slow_responses_in_a_row_are_one_outage() -> None:
    """Every probe got a response, but clients waited up to 210 ms."""
    waiting = [Probe(sent, "ok", 310 - sent, "node1") for sent in range(100, 310, 10)]
    (found,) = find_outages(steady(0, 100) + waiting + steady(310, 400))
    assert (found.begin_ms, found.end_ms, found.failed) == (90, 310, 0)
    assert found.is_certain


def test_one_slow_response_among_quick_ones_is_no_outage() -> None:
    record = [*steady(0, 100), Probe(100, "ok", 200, "node1"), *steady(110, 400)]
    assert find_outages(record) == []


def test_outage_at_the_end_of_a_record_has_no_end_time() -> None:
    (found,) = find_outages(steady(0, 100) + failing(100, 500))
    assert (found.begin_ms, found.end_ms, found.length_ms, found.node_after) == (90, None, 650, "")


def test_failures_before_the_first_success_are_no_outage() -> None:
    assert find_outages(failing(0, 500) + steady(500, 600)) == []
    assert find_outages(failing(0, 500)) == []
    assert find_outages([]) == []


def test_outage_shows_how_long_the_prober_itself_did_not_run() -> None:
    (found,) = find_outages(steady(0, 100) + steady(400, 500))
    assert (found.length_ms, found.unprobed_ms, found.failed) == (311, 310, 0)
    assert not found.is_certain


def test_several_pauses_of_the_prober_in_a_row_are_no_certain_outage() -> None:
    for pauses in ([60, 60], [49.5] * 3, [300, 60, 120]):
        *between, last = accumulate(pauses, initial=100)
        record = [*steady(0, 100), *(Probe(sent, "ok", 1, "node1") for sent in (*between, last, last + 10))]
        (found,) = find_outages(record)
        assert found.unprobed_ms == sum(pauses)
        assert not found.is_certain


def test_pause_of_the_prober_does_not_hide_the_slow_responses_after_it() -> None:
    waiting = [Probe(sent, "ok", 400 - sent, "node1") for sent in range(200, 400, 10)]
    (found,) = find_outages(steady(0, 100) + waiting + steady(400, 500))
    assert found.is_certain


def test_hand_over_is_not_split_brain() -> None:
    assert find_split_brain(steady(0, 100, "node1") + steady(100, 200, "node2")) == []


def test_hand_over_and_back_is_not_split_brain() -> None:
    record = steady(0, 100, "node1") + steady(150, 200, "node2") + steady(250, 400, "node1")
    assert find_split_brain(record) == []


def test_a_response_in_flight_during_a_hand_over_is_not_split_brain() -> None:
    record = [*steady(0, 100, "node1"), Probe(95, "ok", 40, "node1"), *steady(105, 200, "node2")]
    assert find_split_brain(record) == []


def test_interleaved_responses_are_split_brain() -> None:
    record = [*steady(0, 200, "node1"), Probe(105, "ok", 2, "node2")]
    (proof,) = find_split_brain(record)
    assert (proof.at_ms, proof.node, proof.other) == (107, "node2", "node1")


def test_responses_of_two_nodes_that_overlap_at_a_hand_over_are_split_brain() -> None:
    record = steady(0, 200, "node1") + [Probe(sent + 5, "ok", 1, "node2") for sent in range(170, 400, 10)]
    assert {proof.node for proof in find_split_brain(record)} == {"node1", "node2"}


def test_between_returns_the_probes_of_a_period_with_both_ends() -> None:
    assert [probe.sent_ms for probe in probes_between(steady(0, 100), 20, 40)] == [20, 30, 40]


def test_outage_that_ended_just_before_a_step_does_not_count_for_this_step() -> None:
    record = steady(0, 100, "node2") + failing(100, 140, "refused", 1.0) + steady(140, 500)
    assert longest_outage_ms(record) == 51
    assert find_outages(probes_since(record, 160)) == []


def test_outage_that_lasts_at_the_start_of_a_step_counts_in_full() -> None:
    record = steady(0, 100) + failing(100, 900) + steady(900, 1000)
    assert {longest_outage_ms(probes_since(record, began_ms)) for began_ms in (-10, 95, 500)} == {811}


def test_record_is_read_in_order_of_time_without_an_incomplete_last_line(tmp_path: Path) -> None:
    path = tmp_path / "record"
    path.write_text(
        '{"sent_ms": 20, "result": "ok", "latency_ms": 1, "node": "b"}\n'
        '{"sent_ms": 10, "result": "limit", "latency_ms": 250, "node": ""}\n'
        '{"sent_ms": 30, "res'
    )
    assert read_probes(path) == [Probe(10, "limit", 250, ""), Probe(20, "ok", 1, "b")]


@given(
    st.lists(st.tuples(st.booleans(), st.floats(0.1, 250)), min_size=1, max_size=80),
    st.floats(20, 200),
)
def test_outages_of_random_records_agree_with_a_simple_calculation(
    draws: list[tuple[bool, float]], threshold: float
) -> None:
    """Service was down at a time if the last good probe sent before it and the next response are far apart."""
    record = [Probe(10.0 * place, "ok" if good else "limit", latency) for place, (good, latency) in enumerate(draws)]
    served = [probe for probe in record if probe.ok]
    record_end = max(probe.completed_ms for probe in record)
    found = find_outages(record, threshold)
    for earlier, later in pairwise(found):
        assert earlier.end_ms is not None
        assert earlier.end_ms <= later.begin_ms
    for probe in served[:-1] if record[-1].ok else served:
        recovery = min((other.completed_ms for other in served if other.sent_ms > probe.sent_ms), default=record_end)
        told = any(one.begin_ms <= probe.sent_ms and recovery <= one.begin_ms + one.length_ms + 1e-9 for one in found)
        assert told or recovery - probe.sent_ms <= threshold
    assert all(one.length_ms > threshold for one in found)


def test_a_slow_last_response_is_not_an_outage() -> None:
    assert find_outages([*steady(0, 100), Probe(100, "ok", 40, "node1")]) == []
