"""Any message, file or text from outside is accepted, or refused with a declared error.

Good samples are changed at random, with one seed. Their checksums and keys are corrected afterwards, because the author
may have the key of an evicted machine. Each input may use one second of CPU time: the sentinel kills a daemon that
makes no progress for that long.
"""

from __future__ import annotations

import base64
import random
import struct
import tempfile
import time
import zlib
from collections.abc import Iterator
from hashlib import blake2s, sha256
from pathlib import Path
from typing import Final

import file_and_request_parsers
import pytest
from file_and_request_parsers import Parser
from in_every_process.loop_watch import slowdown
from in_memory.node_in_memory import cluster_spec, node_spec
from in_soak import SEED, first

from quorate.adapters import pki
from quorate.adapters.etcd import messages, peers, protobuf, wal
from quorate.adapters.kernel import arp, ndp
from quorate.adapters.quorum_storage import claim_block
from quorate.adapters.scsi import commands as scsi
from quorate.api.inputs import parse_body
from quorate.control.backup.restore_checks import validate_backup
from quorate.control.execution.names import unknown_name_error
from quorate.core.authority.messages import Acknowledgement, GroupSuspendLimit, Heartbeat, Peer, SuspendLimits
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.core.network.sessions import SessionHeader
from quorate.core.quorum.member_health import find_failure_cause, parse_member_metrics
from quorate.model import keys
from quorate.model.backup.archive import BACKUP_FORMAT_VERSION, BackupEntry, BackupManifest
from quorate.model.backup.checkpoint import FileEntry, FileTree
from quorate.model.backup.restore import RestoreRequest
from quorate.model.base import CorruptData, Value, decode, encode
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.problems import Refused
from quorate.model.quorum.light_witness import LightWitnessRecord
from quorate.model.quorum.light_witness_address import parse_light_witness_address
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.model.resources.dependency import parse_dependency
from quorate.model.resources.workload import GroupSpec, ResourceSpec
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.node.etcd.release_check import parse_version
from quorate.ports.quorum_storage import RaftPosition, StorageClaim
from quorate.runtime import netlink
from quorate.wire import (
    backup_archive,
    file_tree,
    handles,
    heartbeat,
    host_channel,
    probe_permit,
    quorum_channel,
    seen_logs,
)
from quorate.wire import sentinel_channel as channel
from quorate.wire.join_token import BadToken, JoinToken, decode_token, encode_token

KEY: Final = b"k" * 32
SESSION: Final = SessionHeader(session=7, to_session=8, counter=9)
MAC: Final = bytes(6)
TIMEOUT_S: Final = 3.0
"""CPU time for one input. The slowest input needs a small part of it, but a busy machine counts more."""
PIECES: Final = (
    b"Infinity", b"-Infinity", b"NaN", b"1e999", b"-1", b"9" * 400, b"null", b"true", b'""', b"{}", b"[]", b"[" * 3000,
    b'{"a":' * 1500, b"\xff\xfe", b"\0", b'"\\ud800"', "\u0661".encode(), b"\n", b"/../", b"\x7f" + b"\xff" * 7,
)  # fmt: skip


def sealed(body: bytes) -> bytes:
    """Return a datagram with that body and the right key."""
    return heartbeat.PROTOCOL_VERSION + blake2s(body, key=KEY, digest_size=16, person=b"quorateH").digest() + body


def body_of(message: Heartbeat | Acknowledgement) -> bytes:
    frame = heartbeat.Frame(message, SESSION, seen_log=RaftLogPosition("a", 4))
    return heartbeat.encode_frame(frame, KEY)[len(heartbeat.PROTOCOL_VERSION) + heartbeat.MAC_BYTES :]


def token(body: bytes) -> str:
    """Return the word of a join token with the right checksum."""
    return base64.b32encode(body + struct.pack("!I", zlib.crc32(body))).decode().rstrip("=")


def token_body() -> bytes:
    word = encode_token(JoinToken((("10.77.1.1", 7400), ("fd00::1", 7400)), bytes(32), bytes(16), 1))
    return base64.b32decode(word.upper() + "=" * (-len(word) % 8))[:-4]


def block(body: bytes) -> bytes:
    """Return a block of the quorum storage with the right checksum."""
    kept = body[: claim_block.CLAIM_BLOCK_BYTES - 16].ljust(claim_block.CLAIM_BLOCK_BYTES - 16)
    return kept + sha256(kept).digest()[:16]


def backup_of(objects: bytes) -> bytes:
    """Return a complete archive of lines `KEY VALUE`."""
    entries = [
        BackupEntry(key=key.decode(errors="replace"), value=value)
        for key, _, value in (line.partition(b" ") for line in objects.splitlines())
    ]
    lines = backup_archive.serialize_entries(tuple(entries))
    manifest = BackupManifest(
        format=BACKUP_FORMAT_VERSION, cluster_id="c", cluster_name="alpha", generation=1, revision=7, at="2027",
        node="n1", functional_level=PROTOCOL_RELEASE,
        entries=len(entries), size_bytes=len(lines), sha256=backup_archive.sha256_hex(lines),
    )  # fmt: skip
    return backup_archive.write_archive(manifest, lines)


def read_backup(data: bytes) -> None:
    """Read an archive as `quorate cluster backup --check` does."""
    if problems := validate_backup(backup_archive.read_archive(data, "it"), InstalledTypes()):
        raise Refused(problems)


def read_log(data: bytes) -> None:
    """Read the log of an etcd member with that content."""
    with tempfile.TemporaryDirectory() as directory:
        (Path(directory) / "member/wal").mkdir(parents=True)
        (Path(directory) / "member/wal/0.wal").write_bytes(data)
        wal.read_wal_end(Path(directory))


def log_record(kind: int, data: bytes) -> bytes:
    """Return a record of that log."""
    body = bytes([0x08, kind, 0x1A, len(data)]) + data
    return struct.pack("<Q", len(body)) + body


def frame(body: bytes) -> bytes:
    """Return a message between daemon and host with the right length."""
    return struct.pack("!I", len(body)) + body


def line(key: str, value: Value) -> bytes:
    return key.encode() + b" " + encode(value) + b"\n"


SENDER: Final = Peer(2, "2.a")
BEAT: Final = Heartbeat(
    SENDER, 3, 1.5, 4, up=True, heard=(1, 3), mutual=(1,), log=RaftLogPosition("b", 9), log_in_use=True
)
CLAIM: Final = claim_block.encode(StorageClaim("c", 1, "s", 3, RaftPosition(1, 2)), yielded=False)
TREE: Final = FileTree(entries=())
HELD: Final = handles.Register(1, "h", "r", handles.ProcessHandle(1, 2))
ORDER: Final = quorum_channel.StorageDesiredState(
    mode="hold", kind="directory", path="/q", cluster="c", node=1, profile="fast", member="a1", may_create=False,
    known=True, argv=("etcd",),
)  # fmt: skip
KEPT: Final = (
    line(keys.SPEC_CLUSTER, cluster_spec()),
    line(f"{keys.SPEC_NODE}1", node_spec(1)),
    line(f"{keys.SPEC_GROUP}g", GroupSpec(id="g", name="web", preferred_owners=(1,))),
    line(
        f"{keys.SPEC_RESOURCE}r",
        ResourceSpec(
            id="r",
            name="site",
            type="generic_application",
            group="g",
            stored_properties={"command_line": "x", "user": "root"},
        ),
    ),
    line(f"{keys.SPEC_FENCE_DEVICE}pdu", FenceDevice(name="pdu", agent="fence_apc", plugs={"1": "7"})),
)
JOINING: Final = EnrolmentRequest(
    secret="00", name="n4", networks={"a": "10.0.0.4/24"}, certificate_request="x", version="1"
)
REQUEST: Final = pki.create_csr(pki.generate_key(), "n4")
STATE: Final = host_channel.StateReport("r", 1, host_channel.ReportedState.ONLINE, "it runs", 1.5)
PARSERS: Final = file_and_request_parsers.PARSERS | {
    "heartbeat": Parser(
        lambda data: heartbeat.decode_frame(data, KEY), (sealed(body_of(BEAT)),), (heartbeat.BadDatagram,)
    ),
    "heartbeat with the key": Parser(
        lambda data: heartbeat.decode_frame(sealed(data), KEY),
        (body_of(BEAT), body_of(Acknowledgement(SENDER, Peer(1, "1.a"), 3, 1.5))),
        (heartbeat.BadDatagram,),
    ),
    "sentinel channel": Parser(
        channel.decode,
        (
            channel.encode(channel.MemberProgress(RaftLogPosition("a", 1), in_use=True, led=True)),
            channel.encode(channel.SetHeartbeatTimings(FAST_TIMINGS, {2: (50.0, 150.0)})),
            channel.encode(SuspendLimits((GroupSuspendLimit("g", 60.0, ("r",)),))),
        ),
        (channel.ChannelProtocolError,),
    ),
    "order to the quorum keeper": Parser(
        lambda data: decode(data, quorum_channel.StorageDesiredState), (quorum_channel.encode(ORDER),), (CorruptData,)
    ),
    "holding": Parser(
        handles.decode,
        (handles.encode(HELD),),
        (handles.BadHandleMessage,),
    ),
    "join token": Parser(lambda data: decode_token(token(data)), (token_body(),), (BadToken,)),
    "join token as typed": Parser(
        lambda data: decode_token(data.decode(errors="replace")), (token(token_body()).encode(),), (BadToken,)
    ),
    "claim": Parser(
        lambda data: claim_block.decode(block(data)), (CLAIM[:-16].rstrip(),), (claim_block.CorruptClaimBlock,)
    ),
    "file tree": Parser(
        lambda data: file_tree.unpack_tree(zlib.compress(data, 1), "it"),
        (encode(TREE), encode(FileTree(entries=(FileEntry(path="", kind="file", content=b"a"),)))),
        (CorruptData,),
    ),
    "compressed file tree": Parser(
        lambda data: file_tree.unpack_tree(data, "it"), (zlib.compress(encode(TREE)),), (CorruptData,)
    ),
    "seen members": Parser(seen_logs.decode, (seen_logs.encode({1: RaftLogPosition("a", 2)}),), (ValueError,)),
    "record": Parser(
        lambda data: decode(data, NodeSpec, "it"),
        (encode(NodeSpec(node=1, name="n", addresses={"a": "10.0.0.1"}, fabric_address="100.64.0.1")),),
        (CorruptData,),
    ),
    "request body": Parser(
        lambda data: parse_body(data, RestoreRequest), (b'{"archive":"YQ==","force":true}',), (Refused,), 1 << 20
    ),
    "request to join": Parser(lambda data: parse_body(data, EnrolmentRequest), (encode(JOINING),), (Refused,), 1 << 20),
    "certificate request": Parser(pki.csr_key_hash, (REQUEST,), (pki.InvalidCsr,)),
    "content of a certificate request": Parser(
        lambda data: pki.csr_key_hash(
            b"-----BEGIN CERTIFICATE REQUEST-----\n%b-----END CERTIFICATE REQUEST-----\n" % base64.encodebytes(data)
        ),
        (base64.b64decode(b"".join(REQUEST.splitlines()[1:-1])),),
        (pki.InvalidCsr,),
    ),
    "backup": Parser(read_backup, (backup_of(b"".join(KEPT)),), (CorruptData, Refused), 1 << 20, effort=5),
    "objects of a backup": Parser(
        lambda data: read_backup(backup_of(data)), (b"".join(KEPT),), (CorruptData, Refused), effort=10
    ),
    "dependency": Parser(lambda data: parse_dependency(data.decode(errors="replace")), (b"[a] and ([b] or [c])",)),
    "light witness": Parser(
        lambda data: parse_light_witness_address("s3", data.decode(errors="replace")),
        (b"s3://bucket/p?region=eu-1",),
        (Refused,),
    ),
    "answer of etcd": Parser(
        lambda data: protobuf.decode(data, messages.MemberListResponse),
        (
            protobuf.encode(
                messages.MemberListResponse(messages.ResponseHeader(7), (messages.Member(1 << 63, "a", ("b",)),))
            ),
        ),
        (ValueError,),
    ),
    "answer of a member to its peers": Parser(
        lambda data: (peers.parse_peer_response(data), peers.parse_members(data, "it")),
        (b'[{"id":7,"name":"a","peerURLs":["https://10.0.0.1:7403"]}]',),
        (peers.PeerUnreachable,),
    ),
    "log of a member": Parser(
        read_log,
        (log_record(1, b"\x08\x07") + log_record(2, b"\x10\x01\x18\x09"),),
        (wal.UnreadableWal,),
        1 << 20,
        effort=20,
    ),
    "words of etcd": Parser(
        lambda data: (
            parse_version(data.decode(errors="replace")),
            parse_member_metrics(data.decode(errors="replace")),
            find_failure_cause(data.decode(errors="replace").splitlines()),
        ),
        (b"etcd Version: 3.4.23\n", b"etcd_disk_wal_fsync_duration_seconds_sum 1.5\n", b'{"msg":"panic:","error":"x"}'),
    ),
    "record of a light witness": Parser(
        lambda data: decode(data, LightWitnessRecord, "it"),
        (encode(LightWitnessRecord(cluster="c", generation=3, holder=1, claim="a")),),
        (CorruptData,),
    ),
    "reservation of a disk": Parser(
        scsi.decode_reservation, (struct.pack(">IIQ5xB2x", 1, 16, 5, scsi.ReservationType.HOLDER),), (scsi.ScsiError,)
    ),
    "keys of a disk": Parser(scsi.decode_keys, (struct.pack(">II2Q", 1, 16, 5, 6),), (scsi.ScsiError,)),
    "packet with a permit": Parser(
        lambda data: probe_permit.build_probe_reply(data, [KEY]),
        (probe_permit.create_permit(bytes(16), KEY) + bytes(99),),
        (),
    ),
    "sense data of a disk": Parser(scsi.decode_sense, (b"\x72\x06\x29\x00", b"\x70\0\x06" + bytes(15))),
    "report of a resource host": Parser(
        lambda data: host_channel.report_decoder().feed(frame(data)),
        (host_channel.encode(STATE)[4:],),
        (host_channel.BadFrame,),
        host_channel.MAX_FRAME_BYTES,
    ),
    "order to a resource host": Parser(
        lambda data: host_channel.command_decoder().feed(data),
        (host_channel.encode(host_channel.Online("r", 1)),),
        (host_channel.BadFrame,),
        host_channel.MAX_FRAME_BYTES,
    ),
    "status of the quorum keeper": Parser(
        lambda data: decode(data, quorum_channel.StorageProcessStatus),
        (quorum_channel.encode(quorum_channel.StorageProcessStatus(controls_storage=True, holder=1)),),
        (CorruptData,),
    ),
    "address resolution": Parser(
        lambda data: (arp.parse(data), ndp.parse_claim(data)),
        (arp.build_probe(MAC, "10.0.0.1"), ndp.build_probe(MAC, "fd00::1")),
    ),
    "kernel": Parser(
        lambda data: [netlink.parse_attributes(message.body) for message in netlink.parse_messages(data)],
        (netlink.encode_message(1, 2, 3, netlink.encode_string(1, "eth0")),),
        (ValueError, struct.error),
    ),
}


def mutated(sample: bytes, chance: random.Random) -> bytes:
    """Return the sample with one to four changes."""
    data = bytearray(sample)
    for _ in range(chance.randint(1, 4)):
        at, end = sorted((chance.randint(0, len(data)), chance.randint(0, len(data))))
        match chance.randrange(6):
            case 0 if data:
                data[chance.randrange(len(data))] ^= 1 << chance.randrange(8)
            case 1:
                del data[at : min(end, at + 12)]
            case 2:
                data[at:at] = data[at:end]
            case 3:
                data[at : at + chance.randint(0, 6)] = chance.choice(PIECES)
            case 4:
                data[at:at] = chance.randbytes(chance.randint(1, 9))
            case _:
                del data[end:]
    return bytes(data)


def large(sample: bytes, max_bytes: int) -> Iterator[bytes]:
    """Yield inputs of the greatest length: many names, deep nesting, and the sample with a part of it repeated."""
    names = b",".join(b'"%x":0' % number for number in range(max_bytes // 8))[: max_bytes - 8].rpartition(b",")[0]
    yield b"{" + names + b"}"
    yield b"[" + names.replace(b":", b",") + b"]"
    for piece in (b"[", b'{"a":', b"9", b"\xff", b"\0", b"\n", b" ", b"a=", b"%41", sample):
        yield (piece * (max_bytes // len(piece)))[:max_bytes]
    for part in range(4):
        at, end = len(sample) * part // 4, len(sample) * (part + 1) // 4
        room = max(max_bytes - len(sample), 0)
        yield sample[:end] + (sample[at:end] * (room // max(end - at, 1))) + sample[end:]


def read(name: str, data: bytes) -> None:
    """Call the parser. Fail if it raises an undeclared error, or takes longer than a daemon may hang."""
    parser, began_s = PARSERS[name], time.thread_time()
    try:
        parser.read(data)
    except parser.refusals:
        pass
    except Exception as problem:
        raise AssertionError(f"{name}: {data[:400]!r}") from problem
    assert time.thread_time() - began_s < TIMEOUT_S * slowdown(), f"{name}: {len(data)} bytes: {data[:400]!r}"


ONCE_FAILED = (("objects of a backup", 918069898), ("connection to the database", 960793041))


def read_changed_samples(name: str, count: int, seed: int) -> None:
    chance = random.Random(f"{name} {count + seed}")
    for _ in range(count // PARSERS[name].effort):
        read(name, mutated(chance.choice(PARSERS[name].samples), chance))


@pytest.mark.slow
@pytest.mark.parametrize("count", first(1, [300, 100_000]))
@pytest.mark.parametrize("name", PARSERS)
def test_randomly_changed_input_causes_no_undeclared_error(name: str, count: int) -> None:
    read_changed_samples(name, count, SEED)


@pytest.mark.soak
@pytest.mark.parametrize(("name", "seed"), ONCE_FAILED)
def test_input_of_each_seed_that_once_failed_causes_no_undeclared_error(name: str, seed: int) -> None:
    read_changed_samples(name, 100_000, seed)


@pytest.mark.slow
@pytest.mark.no_cover
@pytest.mark.parametrize("name", PARSERS)
def test_longest_input_needs_little_time_of_the_cpu(name: str) -> None:
    for sample in PARSERS[name].samples:
        for data in large(sample, PARSERS[name].max_bytes):
            read(name, data)


def test_suggestion_for_a_wrong_name_is_quick_among_30000_names() -> None:
    names = [f"customer-database-production-{number:05}" for number in range(30_000)]
    began_s = time.thread_time()
    assert (
        unknown_name_error("group", "customer-database-prodution-04711", names, "name").remedy
        == f"did you mean {names[4711]}?"
    )
    assert time.thread_time() - began_s < TIMEOUT_S * slowdown()


@pytest.mark.parametrize("name", PARSERS)
def test_unchanged_samples_are_accepted_by_their_parsers(name: str) -> None:
    """Otherwise only the first check of a parser would be tested."""
    for sample in PARSERS[name].samples:
        PARSERS[name].read(sample)
