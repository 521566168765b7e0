"""Parsers of requests, files, encrypted values and the output of programs, each with good samples."""

from __future__ import annotations

import asyncio
import os
import tempfile
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final, override
from urllib.parse import quote_from_bytes, unquote

from foreign_configurations import USUAL_CIB, installed_type
from in_memory.node_in_memory import NodeInMemory
from servers import http2_server
from starlette.types import Message

from quorate.adapters import encryption
from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.http2 import Connection
from quorate.adapters.etcd.messages import Event, ResponseHeader, StoredKey, WatchResponse
from quorate.adapters.etcd.protobuf import decode as decode_message
from quorate.adapters.etcd.protobuf import encode as encode_message
from quorate.adapters.etcd.watch_state import WatchState
from quorate.adapters.fencing import MAX_OUTPUT_BYTES, output_tail
from quorate.adapters.quorum_storage.object_bucket import _describe_error
from quorate.adapters.quorum_storage.witness_credentials import read_credentials
from quorate.api.app import build_app
from quorate.api.forwarding import Forwarder
from quorate.api.handlers.configuration_input import read_configuration
from quorate.api.text_views import requested_text_width
from quorate.cli.secret_files import read_secret
from quorate.control.backup.restore_contents import BackupContents
from quorate.control.backup.secrets import restore_secrets
from quorate.control.events.event import ClusterEvent
from quorate.control.events.stream import EventBus
from quorate.control.execution.access import local_caller
from quorate.control.execution.secret_values import decrypt_secrets
from quorate.core.view.cluster_view import ClusterView
from quorate.files.mounts import find_containing_mount
from quorate.importers.keepalived import import_keepalived
from quorate.importers.pacemaker import import_pacemaker
from quorate.model import keys
from quorate.model.base import CorruptData, decode, encode
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.history.changes import (
    MAX_COMPRESSED_EDIT_BYTES,
    ChangeEditsRecord,
    KeyEdit,
    pack_edits,
    unpack_edits,
)
from quorate.model.kinds import FENCE_DEVICE
from quorate.model.problems import Refused, has_errors
from quorate.model.resources.workload import GroupSpec
from quorate.model.security.secret import Secret, fence_associated_data
from quorate.node.config import settings
from quorate.node.config.paths import FilePaths
from quorate.node.keys.certificate_signer import CertificateSigner
from quorate.node.sentinel.handles import HandleRegistry
from quorate.ports.secret_keys import PASSPHRASE_KEY_NAME, DecryptionError
from quorate.ports.store import RevisionCompacted
from quorate.resources.generic_application import MAX_PID_FILE_BYTES
from quorate.resources.stray_process import find_unmanaged_process
from quorate.schema.problems import ProblemDocument
from quorate.sdk.resource_type import CannotComeOnlineHere


@dataclass(frozen=True)
class Parser:
    """One parser of input from outside."""

    read: Callable[[bytes], object]
    samples: tuple[bytes, ...]
    refusals: tuple[type[Exception], ...] = ()
    max_bytes: int = 1 << 16
    """The longest input that reaches the parser."""
    effort: int = 1
    """How many times longer than others the parser takes. It gets fewer inputs accordingly."""


def in_file[T](read: Callable[[Path], T]) -> Callable[[bytes], T]:
    """Return a function that writes its input into a file, and lets `read` read this file."""

    def read_content(data: bytes) -> T:
        with tempfile.NamedTemporaryFile() as file:
            file.write(data)
            file.flush()
            return read(Path(file.name))

    return read_content


VISIBLE: Final = bytes(range(0x21, 0x7F)).decode()
"""The characters that the HTTP server accepts in a path or query. All others must be sent as `%XX`."""


def ask(request: bytes) -> None:
    """Send a request of the form `METHOD PATH?QUERY` to a node, as an administrator. Raise Refused if it is refused."""
    method, _, target = request.partition(b" ")
    path, _, query = quote_from_bytes(target, safe=VISIBLE).partition("?")
    scope = {
        "type": "http",
        "method": method.decode(errors="replace"),
        "scheme": "http",
        "path": unquote(path),
        "query_string": query.encode(),
        "headers": [],
        "state": {"caller": local_caller(0, "root", 0)},
    }
    sent: list[Message] = []

    async def receive() -> Message:
        return {"type": "http.request", "body": b""}

    async def send(message: Message) -> None:
        sent.append(message)

    async def answer() -> None:
        world = NodeInMemory(CertificateSigner(FilePaths(Path("/nowhere"))))
        follows = asyncio.create_task(world.follow())
        await world.populate()
        await world.put((f"{keys.SPEC_GROUP}g", GroupSpec(id="g", name="web")))
        await build_app(world, Forwarder(None, world.paths))(scope, receive, send)
        follows.cancel()

    asyncio.run(answer())
    begin, content = sent
    assert begin["status"] != 500, content
    if begin["status"] >= 300:
        raise Refused(decode(content["body"], ProblemDocument).problems)


def resume_events(data: bytes) -> None:
    """Read the events after the event with this id."""
    bus = EventBus("run", buffer_size=2)
    for _ in range(3):
        bus.publish("", ClusterEvent("group_created", "web"))
    bus.since(data.decode("latin-1"))


def read_mounts(name: bytes) -> None:
    """Find a file system beside one that an ordinary user has mounted on a directory with this name."""
    for code in b"\\ \t\n":
        name = name.replace(bytes([code]), b"\\%03o" % code)
    lines = b"21 1 8:1 / / rw - ext4 /dev/sda1 rw\n30 21 0:40 / /home/%b rw - fuse %b rw\n" % (name, name)
    assert in_file(lambda path: find_containing_mount(Path("/nowhere"), path))(lines).type == "ext4"


def read_watch(data: bytes) -> None:
    """Read a message of a stream that watches the store."""
    WatchState("q/", generation=1, after_revision=5, max_lag_s=1.0).receive(decode_message(data, WatchResponse))


class NoTransport(asyncio.Transport):
    """Sends nothing."""

    @override
    def write(self, data: object) -> None: ...

    @override
    def abort(self) -> None: ...

    @override
    def pause_reading(self) -> None: ...


def read_connection(data: bytes) -> None:
    """Read what an etcd member sends over a connection with one request."""
    connection = Connection()
    connection.connection_made(NoTransport())
    connection.send([(":method", "POST")], b"request")
    connection.data_received(data)


KEY: Final = bytes(encryption.KEY_BYTES)
KEYS: Final = encryption.keyring_from_text(f"{PASSPHRASE_KEY_NAME} {KEY.hex()}\n")
PASSWORD: Final = fence_associated_data("pdu", "passwd")


def restore_password(secret: Secret) -> None:
    """Restore a fence device with this encrypted password from a backup, and decrypt the password for the agent."""
    contents, key = BackupContents(), f"{keys.SPEC_FENCE_DEVICE}pdu"
    contents.specs[key] = FenceDevice(name="pdu", agent="fence_apc", plugs={}, secrets={"passwd": secret})
    problems = restore_secrets(ClusterView(), contents, KEYS, KEYS, preview=False)
    if has_errors(problems):
        raise Refused(problems)
    decrypt_secrets(contents.of(FENCE_DEVICE)[0], KEYS)


HELD: Final = {"kind": "process", "pid": 7, "start_time_ticks": 9}
EDITS: Final = (KeyEdit(key="spec/group/g", before={"name": "web"}, after={"name": "db", "preferred_owners": [1, 2]}),)
PARSERS: Final = {
    "configuration file": Parser(
        lambda data: read_configuration(data.decode()),
        (
            b"managed_by: a\ngroups:\n  web: {priority: 7, resources: {a: {type: b, properties: {c: [1, 'd']}}}}\n",
            b"cluster: {start_limit: 3}\nfence_devices:\n  pdu: {agent: fence_x, plugs: {node1: 1}}\n",
        ),
        (Refused, UnicodeDecodeError),
        effort=5,
    ),
    "configuration of Pacemaker": Parser(
        lambda data: import_pacemaker(data, "it", installed_type),
        (USUAL_CIB.encode(),),
        (Refused,),
        effort=5,
    ),
    "keepalived.conf": Parser(
        lambda data: import_keepalived(data.decode(), "it"),
        (b"vrrp_script s { script x }\nvrrp_instance a {\n interface b\n virtual_ipaddress { 192.0.2.1/24 }\n}\n",),
        (Refused, UnicodeDecodeError),
        effort=5,
    ),
    "parameters of a request": Parser(
        ask,
        (
            b"GET /v1/history?limit=5&object=web",
            b"GET /v1/history/diff?since=1&until=2&object=web",
            b"GET /v1/properties?kind=group&object=web",
            b"GET /v1/quorum/would-hold?without=node2,node3",
            b"POST /v1/groups/web/stop?reason=test&wait_s=0&ignore_locked=true&preview=no",
        ),
        (Refused,),
        effort=50,
    ),
    "id of the last event": Parser(resume_events, (b"run-2", b"other-7"), effort=5),
    "accepted form of an answer": Parser(
        lambda data: requested_text_width(data.decode("latin-1")), (b"text/plain; width=80",), (Refused,)
    ),
    "PID file": Parser(
        lambda data: find_unmanaged_process("/run/a.pid", data[:MAX_PID_FILE_BYTES], ["a", "b"], "/", "root"),
        (b"%d\n" % os.getpid(),),
        (CannotComeOnlineHere,),
    ),
    "output of a fence agent": Parser(
        lambda data: output_tail(data, {"login": "admin", "passwd": "very secret", "plug": "7"}),
        (b"Unable to connect: admin:very secret\n", b"Authorization: Basic YWRtaW46dmVyeSBzZWNyZXQ=\n"),
        max_bytes=MAX_OUTPUT_BYTES,
    ),
    "encrypted value of a backup": Parser(
        lambda data: restore_password(decode(data, Secret)),
        (encode(KEYS.seal("x", PASSWORD, "a")),),
        (CorruptData, Refused, DecryptionError),
    ),
    "content of an encrypted value": Parser(
        lambda data: restore_password(Secret(key=PASSPHRASE_KEY_NAME, sealed=encryption.seal(KEY, data, PASSWORD))),
        (b'"very secret"',),
        (Refused, DecryptionError),
    ),
    "keys for the secrets of a backup": Parser(
        lambda data: encryption.keyring_from_text(data.decode(errors="replace")).check(),
        (b"pass phrase " + b"0f" * encryption.KEY_BYTES + b"\n",),
        (DecryptionError,),
        max_bytes=1 << 20,
    ),
    "former values": Parser(
        lambda data: unpack_edits(decode(data, ChangeEditsRecord), "it"),
        (encode(pack_edits(EDITS)), encode(ChangeEditsRecord(packed=zlib.compress(encode(EDITS))))),
        (CorruptData,),
        max_bytes=MAX_COMPRESSED_EDIT_BYTES,
    ),
    "compressed former values": Parser(
        lambda data: unpack_edits(ChangeEditsRecord(packed=zlib.compress(data, 1)), "it"),
        (encode(EDITS),),
        (CorruptData,),
        1 << 20,
    ),
    "changes in the database": Parser(
        read_watch,
        (
            encode_message(WatchResponse(ResponseHeader(revision=5), created=True)),
            encode_message(WatchResponse(events=(Event(StoredKey(b"q/a", b"a", 7, 7)),), fragment=True)),
            encode_message(WatchResponse(events=(Event(StoredKey(b"q/b", mod_revision=7), "DELETE"),))),
        ),
        (EtcdError, RevisionCompacted, ValueError),
        max_bytes=1 << 20,
    ),
    "connection to the database": Parser(
        read_connection,
        (
            http2_server.frame(http2_server.SETTINGS, 0, 0, b"\0\4\0\1\0\0")
            + http2_server.message(1, b"a")
            + http2_server.result(1),
        ),
        max_bytes=1 << 18,  # asyncio never passes on more at once
    ),
    "error of an object store": Parser(
        lambda data: _describe_error(OSError(data.decode(errors="replace"))),
        (b"403 at https://s3/b?X-Sig=a: <?xml version='1.0'?><Error><Code>Denied</Code><Message>No</Message></Error>",),
        max_bytes=1 << 20,
    ),
    "credentials of a light witness": Parser(
        in_file(lambda path: (read_credentials(path, "s3"), read_credentials(path, "azure"))),
        (b'[s3]\naccess_key_id = "id"\nsecret_access_key = "x"\n[azure]\nsas_token = "sv=1&sig=y%3D"\n',),
        (Refused,),
        effort=3,
    ),
    "settings of a node": Parser(
        in_file(settings.load), (b'api_port = 7400\nlink_wait_s = 1.5\nlock_memory = false\netcd = "/x"\n',), (Refused,)
    ),
    "file with a secret": Parser(
        in_file(lambda path: read_secret("--secret-file", str(path))), (b"very secret\n",), (Refused,)
    ),
    "name of a mounted folder": Parser(read_mounts, (b"ann/my files",)),
    "list of programs that must end": Parser(
        in_file(lambda path: HandleRegistry(path, "b")),
        (encode({"incarnation": "1.a", "boot_id": "b", "held": [{"host": "h", "resource_id": "r", "holding": HELD}]}),),
    ),
}
