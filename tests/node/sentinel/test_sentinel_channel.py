"""The messages between sentinel and daemon: their encoding, and the refusal of invalid lines."""

from __future__ import annotations

import contextlib
import dataclasses
import typing

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorate.core.authority.messages import (
    GroupSuspendLimit,
    InDoubtTransaction,
    Peer,
    PeerObservation,
    RenewLease,
    SentinelDesiredState,
    SentinelReport,
    SuspendLimits,
)
from quorate.core.authority.timings import PROFILES, LeaseTimes
from quorate.core.authority.watchdog_promise import WatchdogCondition, WatchdogOrder
from quorate.core.network.paths import PathState
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.wire.sentinel_channel import (
    MAX_LINE_BYTES,
    ChannelProtocolError,
    DaemonExiting,
    DaemonKeepalive,
    DumpState,
    InjectFailure,
    LineDecoder,
    MemberProgress,
    NetworkPathsReport,
    ProcessListReport,
    ReexecSentinel,
    ReloadHeartbeatKeys,
    RestartProcess,
    RunConsole,
    RunHost,
    RunProcess,
    SetHeartbeatTimings,
    SetPairSignal,
    SetPeerAddresses,
    StopNode,
    StopProcess,
    ToDaemon,
    ToSentinel,
    UpgradeStepResult,
    decode,
    encode,
)

NODE = st.integers(1, 64)
TIME = st.floats(0, 1e9)
PEER = st.builds(Peer, NODE, st.text(max_size=20))
PEERS = st.lists(PEER, max_size=3).map(tuple)
NODES = st.lists(NODE, max_size=4).map(tuple)
TEXTS = st.lists(st.text(), max_size=3).map(tuple)
UNSETTLED = st.lists(
    st.builds(
        InDoubtTransaction,
        st.sampled_from(["declaration", "admission", "takeover"]),
        PEER,
        st.integers(0),
        st.text(),
        st.integers(0),
    ),
    max_size=2,
).map(tuple)
ORDER = st.builds(
    SentinelDesiredState,
    serial=st.integers(0),
    incarnation=st.text(max_size=20),
    acknowledge=PEERS,
    admitting=PEERS,
    required=PEERS,
    watched=PEERS,
    members=PEERS,
    may_rest=PEERS,
    unsettled=UNSETTLED,
    up=st.booleans(),
    epoch=st.integers(0),
    coordinator=st.integers(0, 64),
    votes_block=st.booleans(),
    release_role=st.booleans(),
    end_all=st.booleans(),
    lease_times=st.none() | st.builds(LeaseTimes, TIME, TIME),
)
LOG = st.none() | st.builds(RaftLogPosition, st.text(max_size=16), st.integers(0))
HEARD = st.builds(
    PeerObservation,
    peer=PEER,
    epoch=st.integers(0),
    heard=NODES,
    mutual=NODES,
    boot_id=st.text(max_size=50),
    log=LOG,
    seen_log=LOG,
    at=TIME,
)
REPORT = st.builds(
    SentinelReport,
    serial=st.integers(0),
    now=TIME,
    lease_until=TIME,
    heard=st.lists(HEARD, max_size=3).map(tuple),
    silent=PEERS,
    unsettled=UNSETTLED,
    order=st.none() | ORDER,
    suspended=st.none() | TEXTS,
    watchdog=st.none() | st.builds(WatchdogCondition, st.integers(0), st.text(), st.text()),
)
PATH = st.builds(
    PathState,
    node=NODE,
    network=st.text(),
    heard=st.booleans(),
    silent_ms=st.integers(-1),
    round_trip_us=st.integers(-1),
    expected=st.integers(0),
    missing=st.integers(0),
    history=st.lists(st.tuples(st.integers(1), st.integers(0)), max_size=3).map(tuple),
)
MESSAGES = {
    SentinelDesiredState: ORDER,
    SentinelReport: REPORT | st.builds(dataclasses.replace, REPORT, expiry_reports=st.tuples(REPORT, REPORT)),
    RenewLease: st.builds(RenewLease, st.text(), st.integers(0), TIME),
    WatchdogOrder: st.builds(WatchdogOrder, TIME | st.just(float("inf")), st.integers(0)),
    DaemonKeepalive: st.builds(DaemonKeepalive),
    SetPairSignal: st.builds(SetPairSignal, st.text()),
    SetPeerAddresses: st.builds(
        SetPeerAddresses,
        st.dictionaries(NODE, st.dictionaries(st.text(), st.text(), max_size=2), max_size=3),
        st.dictionaries(NODE, st.text(), max_size=3),
        st.dictionaries(st.text(), st.integers(1), max_size=3),
        st.integers(0, 40),
    ),
    SetHeartbeatTimings: st.builds(
        SetHeartbeatTimings, st.sampled_from([*PROFILES.values()]), st.dictionaries(NODE, st.tuples(TIME, TIME))
    ),
    SuspendLimits: st.builds(SuspendLimits, st.lists(st.builds(GroupSuspendLimit, st.text(), TIME, TEXTS)).map(tuple)),
    NetworkPathsReport: st.builds(NetworkPathsReport, st.lists(PATH, max_size=3).map(tuple), NODES),
    MemberProgress: st.builds(MemberProgress, LOG, st.booleans()),
    ReloadHeartbeatKeys: st.builds(ReloadHeartbeatKeys),
    RunHost: st.builds(RunHost, st.text()),
    RunConsole: st.builds(RunConsole),
    RunProcess: st.builds(RunProcess, st.text(), st.lists(st.text()).map(tuple)),
    InjectFailure: st.builds(InjectFailure, st.text(), st.text(), st.integers(0)),
    StopProcess: st.builds(StopProcess, st.text()),
    RestartProcess: st.builds(RestartProcess, st.text()),
    DaemonExiting: st.builds(DaemonExiting, st.booleans()),
    StopNode: st.builds(StopNode),
    ProcessListReport: st.builds(ProcessListReport, st.dictionaries(st.text(), st.integers(1)), st.text(), st.text()),
    DumpState: st.builds(DumpState),
    ReexecSentinel: st.builds(ReexecSentinel, st.text(), st.text()),
    UpgradeStepResult: st.builds(UpgradeStepResult, st.text()),
}
TIMINGS_OF_1_X = (
    b'{"heartbeat_s":1.0,"suspicion_s":1.0,"lease_s":1.0,"ending_s":1.0,'
    b'"store_heartbeat_s":1.0,"store_election_s":1.0,"hang_limit_s":1.0}'
)
ANY = st.one_of(list(MESSAGES.values()))


def test_every_message_type_of_both_directions_is_tested_here() -> None:
    assert set(MESSAGES) == {*typing.get_args(ToSentinel), *typing.get_args(ToDaemon)}


@pytest.mark.parametrize("kind", MESSAGES)
def test_message_is_the_same_after_encoding_and_decoding(kind: type) -> None:
    @given(MESSAGES[kind])
    def comes_back(message: ToSentinel | ToDaemon) -> None:
        assert decode(encode(message)) == message

    comes_back()


@given(st.lists(ANY, max_size=4), st.integers(1, 200))
def test_messages_arrive_whole_and_in_order_however_the_bytes_are_cut(
    messages: list[ToSentinel | ToDaemon], size: int
) -> None:
    data = b"".join(map(encode, messages))
    lines = LineDecoder()
    arrived = [message for at in range(0, len(data), size) for message in lines.feed(data[at : at + size])]
    assert arrived == messages


@pytest.mark.parametrize(
    "line",
    [
        b"",
        b"{}",
        b"[]",
        b'"Progress"',
        b'["Progress"]',
        b'["Nothing",{}]',
        b'["Renewal",{"incarnation":"a"}]',
        b'["Renewal",{"incarnation":"a","epoch":1,"since":1.0,"more":2}]',
        b'["Order",{"serial":1}]',
        b'["Peers",{"addresses":{"x":{}},"fabric":{}}]',
        b'["Peers",{"addresses":[],"fabric":{}}]',
        b'["RunProcess",[]]',
        b'["Processes",{"running":{"etcd":"many"}}]',
        b'["Report",null]',
        b"\xff\xfe",
    ],
)
def test_line_that_is_not_a_valid_message_is_refused(line: bytes) -> None:
    with pytest.raises(ChannelProtocolError):
        decode(line)


@pytest.mark.parametrize(
    "line",
    [
        rb'["SuspendLimits",{"groups":[["g",Infinity,["\udcff"]]]}]',
        b'["Pace",{"timings":%b,"peers":{"2":[50.0,150.0]}}]' % TIMINGS_OF_1_X,
        (
            b'["Report",{"serial":1,"now":2.0,"incarnation":"a","lease_until":3.0,"ended":"","released_epoch":0,'
            rb'"acting":true,"heard":["[[2, \"b\"], 1, true, false, false, [1], [1], \"\", 0, true, \"b\", [\"m\", 9], '
            b'true, true, null, false, false, 1.5]"],"silent":[[3,"c"]],"unsettled":[],"watchdog_s":0.0,"order":null,'
            b'"lapsed_at":0.0,"stalled_at":0.0,"stalled_s":0.0,"suspended":["g"]}]'
        ),
    ],
)
def test_line_of_1_x_is_read_and_written_again_byte_for_byte(line: bytes) -> None:
    assert encode(decode(line)) == line + b"\n"


@given(st.binary(max_size=100))
def test_random_bytes_cause_no_other_error_than_an_invalid_line(data: bytes) -> None:
    with contextlib.suppress(ChannelProtocolError):
        decode(data)


def test_line_without_an_end_is_refused_when_it_is_longer_than_the_limit() -> None:
    lines = LineDecoder()
    lines.feed(b"x" * MAX_LINE_BYTES)
    with pytest.raises(ChannelProtocolError, match="too long"):
        lines.feed(b"x")
