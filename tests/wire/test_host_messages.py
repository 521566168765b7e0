"""Encoding and decoding of the host channel, the handles channel, the lease page, ARP and nftables."""

from __future__ import annotations

import struct
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorate.adapters.kernel import arp, ndp
from quorate.adapters.kernel import packet_filter_rules as rules
from quorate.runtime import netlink
from quorate.runtime.clock import boot_time_s
from quorate.wire import handles, host_channel
from quorate.wire.lease_page import NO_LEASE, BadLeasePage, LeaseReader, LeaseWriter, incarnation_hash

COMMANDS: list[host_channel.ResourceHostCommand] = [
    host_channel.Open("r", "generic_application", "a", {"command_line": "x", "n": 1, "list": ["a", "b"], "b": True}),
    host_channel.Online("r", 1),
    host_channel.Offline("r", 2, host_channel.OfflineReason.MOVE),
    host_channel.Terminate("r", 3),
    host_channel.Close("r"),
    host_channel.ControlRequest(4, "r", "verb", {"deep": [1, {"x": None}]}),
    host_channel.Prepare("r"),
    host_channel.InventoryRequest(),
]
STATE = host_channel.StateReport(
    "r", 1, host_channel.ReportedState.FAILED, "why", 1.5, 2, host_channel.FailureKind.GENERAL
)
REPORTS: list[host_channel.ResourceHostReport] = [
    STATE,
    host_channel.ControlResponse(4, [1, 2]),
    host_channel.InventoryReport("shared", 12, (STATE, STATE), {"r": 1}),
    host_channel.CommandRefused("r", "online", host_channel.RefusalCode.STALE_TOKEN, "old", 1),
    host_channel.LogRecord("r", "info", "text", 1.5),
]


@given(st.lists(st.integers(min_value=1, max_value=400), max_size=20))
def test_host_messages_are_read_correctly_however_the_stream_is_divided(cuts: list[int]) -> None:
    for messages, decoder in ((COMMANDS, host_channel.command_decoder()), (REPORTS, host_channel.report_decoder())):
        stream = b"".join(host_channel.encode(message) for message in messages)
        found: list[object] = []
        for cut in cuts:
            found += decoder.feed(stream[:cut])
            stream = stream[cut:]
        found += decoder.feed(stream)
        assert found == messages


@pytest.mark.parametrize(
    "data",
    [
        b"\xff\xff\xff\xff",
        b"\x00\x00\x00\x02{}",
        b"\x00\x00\x00\x03abc",
        b'\x00\x00\x00\x07{"\xff":1}',
        host_channel.encode(STATE),
    ],
)
def test_bytes_that_are_no_host_command_are_refused(data: bytes) -> None:
    with pytest.raises(host_channel.BadFrame):
        host_channel.command_decoder().feed(data)


def test_handles_messages_are_read_as_sent_and_invalid_lines_are_refused() -> None:
    messages: list[handles.HandleMessage] = [
        handles.Register(1, "shared", "r", handles.ProcessHandle(12, 34)),
        handles.Release(2, "shared", "r", handles.AddressHandle(2, "192.0.2.1", 24)),
        handles.Answer(2, granted=False, detail="no lease"),
    ]
    assert handles.encode(messages[0]) == (  # as in 1.x, whose resource hosts outlive an upgrade
        b'{"op":"register","request_id":1,"host":"shared","resource_id":"r",'
        b'"holding":{"kind":"process","pid":12,"start_time_ticks":34}}\n'
    )
    splitter = handles.HandleMessageDecoder()
    stream = b"".join(handles.encode(message) for message in messages)
    assert [found for byte in stream for found in splitter.feed(bytes([byte]))] == messages
    for line in (b"x", b"{}", b'{"op":"register","request_id":1,"host":"h","resource_id":"r","holding":{"kind":"x"}}'):
        with pytest.raises(handles.BadHandleMessage):
            handles.decode(line)
    with pytest.raises(handles.BadHandleMessage):
        splitter.feed(b"x" * 5000)


def test_lease_page_is_read_as_written_and_a_new_writer_keeps_the_lease(tmp_path: Path) -> None:
    path = tmp_path / "lease"
    with pytest.raises(FileNotFoundError):
        LeaseReader(path)
    writer = LeaseWriter(path)
    reader = LeaseReader(path)
    assert reader.read() == NO_LEASE
    for number in range(5):
        writer.write(incarnation_hash("n1-x"), 100.0 + number)
        lease = reader.read()
        assert lease.lease_until_s == 100.0 + number
        assert lease.incarnation_hash == incarnation_hash("n1-x")
        assert lease.is_valid_at(99.0 + number)
        assert not lease.is_valid_at(100.0 + number)
    again = LeaseWriter(path)
    assert reader.read().lease_until_s == 104.0
    again.write(7, 0.0)
    assert not reader.read().is_valid_at(boot_time_s())


def test_interrupted_write_of_the_lease_page_keeps_the_previous_lease(tmp_path: Path) -> None:
    path = tmp_path / "lease"
    writer = LeaseWriter(path)
    writer.write(1, 10.0)
    writer.write(1, 20.0)
    whole = path.read_bytes()
    writer.write(1, 30.0)
    after = path.read_bytes()
    changed = [index for index in range(len(whole)) if whole[index] != after[index]]
    for torn in range(1, len(changed)):
        page = bytearray(whole)
        for index in changed[:torn]:
            page[index] = after[index]
        copy = tmp_path / f"torn{torn}"
        copy.write_bytes(page)
        assert LeaseReader(copy).read().lease_until_s == 20.0


def test_file_that_is_no_lease_page_is_refused(tmp_path: Path) -> None:
    for content in (b"", b"x" * 200):
        path = tmp_path / "other"
        path.write_bytes(content)
        with pytest.raises(BadLeasePage):
            LeaseReader(path)


def test_arp_probe_and_announcement_have_the_correct_fields() -> None:
    hardware = bytes.fromhex("020000000007")
    asked = arp.parse(arp.build_probe(hardware, "192.0.2.7"))
    assert asked == arp.ArpPacket(arp.ARPOP_REQUEST, hardware, "0.0.0.0", bytes(6), "192.0.2.7")
    packet = arp.parse(arp.build_announcement(hardware, "192.0.2.7"))
    assert packet is not None
    assert (packet.sender_address, packet.target_address) == ("192.0.2.7", "192.0.2.7")
    assert arp.parse(b"short") is None
    assert arp.parse(bytes(60)) is None


def test_probes_and_announcements_name_the_address_and_the_machine_that_claims_it() -> None:
    them = bytes.fromhex("020000000008")
    for wire, address in ((arp, "192.0.2.7"), (ndp, "fd00::7")):
        for frame in (*wire.build_announcements(them, address), wire.build_probe(them, address)):
            assert wire.parse_claim(frame) == (address, them)
            assert wire.parse_claim(frame[:-20]) is None or wire is ndp
        for rubbish in (b"", bytes(60), bytes(200)):
            assert wire.parse_claim(rubbish) is None
    routed = bytearray(ndp.build_probe(them, "fd00::7"))
    routed[21] = 254  # hop limit: the packet came through a router
    assert ndp.parse_claim(bytes(routed)) is None


def test_lease_renewal_deletes_and_adds_the_element_of_each_family_in_one_batch() -> None:
    data = rules.build_batch(rules.build_lease_renewal("quorate", rules.NFT_FAMILIES, 1400), sequence=5)
    messages = netlink.parse_messages(data)
    assert [message.kind for message in messages] == [0x10, *[0xA0E, 0xA0C] * 3, 0x11]
    assert [message.body[0] for message in messages] == [0, 2, 2, 3, 3, 10, 10, 0]
    assert [message.sequence for message in messages] == list(range(5, 13))
    acknowledged = [bool(message.flags & netlink.NLM_F_ACK) for message in messages]
    assert acknowledged == [False] * 6 + [True, False]
    assert struct.pack(">Q", 1400) in messages[2].body


def test_netlink_addresses_and_attributes_are_read_as_they_were_written() -> None:
    assert netlink.format_address(netlink.pack_address("192.0.2.1")) == "192.0.2.1"
    for wrong in ("1.2.3", "1.2.3.256", "x"):
        with pytest.raises(ValueError, match=r"\w"):
            netlink.pack_address(wrong)
    packed = netlink.encode_string(1, "abc") + netlink.encode_nested(2, netlink.encode_attribute(7, b"x"))
    assert netlink.parse_attributes(packed)[1] == b"abc\0"
    assert netlink.parse_attributes(netlink.parse_attributes(packed)[2]) == {7: b"x"}
    assert netlink.parse_messages(b"\x05\x00") == []
