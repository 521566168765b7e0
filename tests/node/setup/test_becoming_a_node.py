"""How a machine becomes a node: it creates a cluster, or it joins one with a token."""

from __future__ import annotations

import asyncio
import errno
import ssl
import stat
import time
import uuid
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from pathlib import Path

import pytest
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.api.listeners.identity import TlsPaths
from quorate.api.listeners.server import ApiServer
from quorate.client.errors import NoConnection, OutcomeUnknown
from quorate.client.joining import enroll
from quorate.control.execution.executor import execute, new_change_context
from quorate.control.nodes import join_tokens as tokens
from quorate.files import key_names
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.base import replace as changed
from quorate.model.cluster.enrolment import EnrolmentRequest, EnrolmentResponse
from quorate.model.problems import Refused
from quorate.model.quorum.witness_host import WitnessJoinRequest, WitnessJoinResponse
from quorate.node.config.identity import Identity, load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings, load
from quorate.node.setup import install as installer
from quorate.node.setup.create import SetupOptions as NewCluster
from quorate.node.setup.create import create_cluster
from quorate.node.setup.join import EnrollFunction, JoinOptions, join_cluster
from quorate.node.setup.join_witness import join_as_witness
from quorate.node.setup.progress import SetupProgress
from quorate.schema.tokens import TokenRequest
from quorate.wire.join_token import BadToken, JoinToken, decode_token, encode_token

NETWORKS = {"a": "127.0.1.4/24", "b": "127.0.2.4/24"}


@pytest.fixture(autouse=True)
def root_of_profiles(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path / "profiles"))


def contents(directory: Path) -> list[str]:
    return sorted(str(path.relative_to(directory)) for path in directory.rglob("*") if path.is_file())


# ---------------------------------------------------------------- create


def new_cluster(**fields: object) -> NewCluster:
    given = {"name": "alpha", "node_name": "node1", "networks": {"a": "127.0.1.1/24"}, **fields}
    return NewCluster(**given)


def refused(work: Callable[[], object]) -> set[str]:
    with pytest.raises(Refused) as caught:
        work()
    return {problem.code for problem in caught.value.problems}


def test_cluster_create_writes_identity_saved_cluster_settings_and_private_keys(tmp_path: Path) -> None:
    file_paths = FilePaths(tmp_path / "machine")
    replica, warnings = create_cluster(file_paths, new_cluster(ports={"api": 7500}))
    assert not warnings
    identity = load_identity(file_paths)
    assert identity is not None
    assert (identity.node, identity.cluster_name) == (1, "alpha")
    assert load_saved_cluster(file_paths, identity) == replica
    node = replica.nodes[0]
    assert (node.votes, node.api_port, node.fabric_address.startswith("100.")) == (1, 7500, True)
    assert load(file_paths.settings) == Settings(api_port=7500)
    for path in file_paths.pki.glob("*.key"):
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert file_paths.heartbeat_key.stat().st_size == 32
    assert not installer.staging_directory(file_paths).exists()


def test_cluster_create_reports_the_start_and_the_end_of_each_phase(tmp_path: Path) -> None:
    reports = list[SetupProgress]()
    create_cluster(FilePaths(tmp_path / "machine"), new_cluster(), reports.append)
    assert [(one.phase, one.type, one.object, one.percent) for one in reports] == [
        ("check the machine", "start", "node1", 0),
        ("check the machine", "continue", "a", 10),
        ("check the machine", "end", "node1", 50),
        ("create the keys", "start", "alpha", 50),
        ("create the keys", "end", "alpha", 80),
        ("write the files", "start", "node1", 80),
        ("write the files", "end", "node1", 100),
    ]
    reports.clear()
    with pytest.raises(Refused):
        create_cluster(FilePaths(tmp_path / "machine"), new_cluster(), reports.append)
    assert (reports[-1].phase, reports[-1].type, reports[-1].severity) == ("check the machine", "end", "error")


def test_machine_that_is_a_node_cannot_create_or_join_another_cluster(tmp_path: Path) -> None:
    file_paths = FilePaths(tmp_path / "machine")
    create_cluster(file_paths, new_cluster())
    before = {name: (file_paths.root / name).read_bytes() for name in contents(file_paths.root)}
    assert refused(lambda: create_cluster(file_paths, new_cluster(name="beta"))) == {"already_a_node"}
    assert refused(lambda: join_cluster(file_paths, joining(token_word()), never)) == {"already_a_node"}
    file_paths.identity.write_bytes(b"{")
    assert refused(lambda: create_cluster(file_paths, new_cluster())) == {"identity_damaged"}
    assert refused(lambda: join_cluster(file_paths, joining(token_word()), never)) == {"identity_damaged"}
    file_paths.identity.write_bytes(before["var/lib/quorate/identity.json"])
    assert {name: (file_paths.root / name).read_bytes() for name in contents(file_paths.root)} == before


def test_all_mistakes_in_a_new_cluster_are_reported_together(tmp_path: Path) -> None:
    options = new_cluster(
        name="",
        node_name="node_1",
        networks={"a": "192.0.2.1/24", "b": "192.0.2.9", "A": "x"},
        profile="quick",
        fabric_prefix="192.0.2.0/30",
        ports={"apo": 1, "peer": 0},
    )
    found = refused(lambda: create_cluster(FilePaths(tmp_path / "machine"), options))
    assert found == {
        "name_form", "name_unknown", "network_address_form", "network_prefix_missing", "networks_overlap",
        "fabric_overlaps", "fabric_too_small", "port_unknown", "port_range", "address_not_here", "name_in_use",
    }  # fmt: skip
    assert not (tmp_path / "machine").exists()


def test_cluster_create_refuses_a_state_directory_that_contains_files(tmp_path: Path) -> None:
    file_paths = FilePaths(tmp_path / "machine")
    file_paths.state.mkdir(parents=True)
    (file_paths.state / "precious").write_text("data")
    assert refused(lambda: create_cluster(file_paths, new_cluster())) == {"state_directory_in_use"}
    assert contents(file_paths.root) == ["var/lib/quorate/precious"]


@pytest.mark.parametrize("step", ["stage", "settings", "rename", "flush"])
def test_interrupted_cluster_create_leaves_no_files_and_can_be_repeated(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    """The disk is full, or the operator presses Ctrl-C, while the files are written."""
    file_paths = FilePaths(tmp_path / "machine")

    def interrupt(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    match step:
        case "stage":
            monkeypatch.setattr(installer, "write_pem_files", interrupt)
        case "settings":
            monkeypatch.setattr(installer, "render_settings", interrupt)
        case "flush":
            monkeypatch.setattr(installer, "fsync_directory", interrupt)
        case _:
            monkeypatch.setattr(Path, "rename", interrupt)
    with pytest.raises(KeyboardInterrupt):
        create_cluster(file_paths, new_cluster())
    assert contents(file_paths.root) == []
    monkeypatch.undo()
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path / "profiles"))
    create_cluster(file_paths, new_cluster())


@pytest.mark.parametrize("writable", [True, False])
def test_new_node_is_taken_back_if_its_identity_may_not_last(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, writable: bool
) -> None:
    """The disk fails when the identity is in place; some take no change from then on, and that is told."""
    file_paths = FilePaths(tmp_path / "machine")
    rename = Path.rename

    def fail(directory: Path) -> None:
        if file_paths.identity.exists():
            raise OSError(errno.EIO, "Input/output error")

    def rename_if_writable(path: Path, target: Path) -> Path:
        if path == file_paths.identity and not writable:
            raise OSError(errno.EROFS, "Read-only file system")
        return rename(path, target)

    monkeypatch.setattr(installer, "fsync_directory", fail)
    monkeypatch.setattr(Path, "rename", rename_if_writable)
    with pytest.raises(Refused) as caught:
        create_cluster(file_paths, new_cluster())
    (problem,) = caught.value.problems
    assert problem.code == ("state_directory_unusable" if writable else "node_partly_installed")
    assert ("nothing was changed" in problem.remedy, "node cleanup" in problem.remedy) == (writable, not writable)
    assert (contents(file_paths.root) == []) == writable


# ---------------------------------------------------------------- tokens


def token_word(**fields: object) -> str:
    given = {"endpoints": (("127.0.0.1", 1),), "fingerprint": bytes(32), "secret": bytes(16), "expires_s": 9, **fields}
    return encode_token(JoinToken(**given))


def test_token_is_valid_with_added_spaces_line_breaks_and_capital_letters() -> None:
    token = JoinToken((("127.0.0.1", 7400), ("fd00::1", 7400)), bytes(range(32)), bytes(range(16)), 1_800_000_000)
    word = encode_token(token)
    assert decode_token(f" {word[:40].upper()}\n{word[40:]} ") == token
    with pytest.raises(BadToken):
        decode_token(word[:40] + "é" + word[41:])


@pytest.mark.parametrize(
    "damage", [lambda w: w[:-3], lambda w: "b" + w[1:], lambda w: w[:9] + "!" + w[10:], lambda _: ""]
)
def test_damaged_token_is_refused_without_asking_the_cluster(tmp_path: Path, damage: Callable[[str], str]) -> None:
    options = joining(damage(token_word()))
    assert refused(lambda: join_cluster(FilePaths(tmp_path / "machine"), options, never)) == {"token_form"}
    assert not (tmp_path / "machine").exists()


# ---------------------------------------------------------------- join


def joining(word: str, **fields: object) -> JoinOptions:
    given = {"node_name": "node4", "networks": NETWORKS, "version": "1", **fields}
    return JoinOptions(token=word, **given)


def never(token: JoinToken, request: EnrolmentRequest) -> EnrolmentResponse:
    raise AssertionError(f"nobody should be asked: {token} {request}")


@dataclass
class RunningNode:
    """A cluster of three nodes that machines can join."""

    world: NodeInMemory
    server: ApiServer
    root: Path

    async def token(self, hours: int = 1) -> str:
        change_context = new_change_context(self.world, "ann", "")
        secret, fingerprint = self.world.entropy(16), self.world.signer.fingerprint()
        made = await execute(
            self.world,
            lambda v, o: tokens.create_token(v, o, TokenRequest(hours=hours), fingerprint=fingerprint, secret=secret),
            change_context,
        )
        token = decode_token(made.token)
        ports = self.server.ports
        return encode_token(JoinToken((("127.0.0.1", ports[0]),), token.fingerprint, token.secret, token.expires_s))

    async def join(
        self, options: JoinOptions, asking: EnrollFunction = enroll, machine: str = "machine"
    ) -> EnrolmentResponse:
        file_paths = FilePaths(self.root / machine)
        return await asyncio.get_running_loop().run_in_executor(None, join_cluster, file_paths, options, asking)

    async def refused(self, options: JoinOptions, machine: str = "machine") -> dict[str, str]:
        before = self.world.engine.engine.revision
        with pytest.raises(Refused) as caught:
            await self.join(options, machine=machine)
        assert self.world.engine.engine.revision == before
        assert contents(self.root / machine) == []
        return {problem.code: problem.what for problem in caught.value.problems}


@pytest.fixture
async def running(tmp_path: Path) -> AsyncIterator[RunningNode]:
    async with faces_world(tmp_path / "running") as world:
        world.now_s = time.time()  # noqa: TID251 - a machine cannot join if its clock differs
        server = ApiServer()
        await server.start(world, None, [("127.0.0.1", 0)], TlsPaths.in_directory(FilePaths(tmp_path / "running").pki))
        yield RunningNode(world, server, tmp_path)
        await server.stop()


async def test_machine_joins_a_cluster_with_a_token_that_works_only_once(running: RunningNode) -> None:
    word = await running.token()
    answer = await running.join(joining(word))
    file_paths = FilePaths(running.root / "machine")
    assert load_identity(file_paths) == Identity(
        cluster_id=answer.cluster.id, cluster_name="alpha", node=4, name="node4"
    )
    replica = load_saved_cluster(
        file_paths, load_identity(file_paths) or Identity(cluster_id="", cluster_name="", node=0, name="")
    )
    assert [node.node for node in replica.nodes] == [1, 2, 3, 4]
    spec = running.world.view.nodes[4].record
    assert (spec.votes, spec.fabric_address, spec.addresses) == (0, "100.64.9.4", {"a": "127.0.1.4", "b": "127.0.2.4"})
    context = ssl.create_default_context(cafile=str(file_paths.pki / key_names.NODE_CA_CERT_FILE))
    context.load_cert_chain(file_paths.pki / key_names.NODE_CERT_FILE, file_paths.pki / key_names.NODE_KEY_FILE)
    assert file_paths.heartbeat_key.read_bytes() == FilePaths(running.root / "running").heartbeat_key.read_bytes()
    assert file_paths.secret_keys.read_bytes() == FilePaths(running.root / "running").secret_keys.read_bytes()
    assert not (file_paths.state.parent / "quorate.joining").exists()
    assert "token_refused" in await running.refused(joining(word, node_name="node5"), machine="another")


async def test_repeated_join_after_a_lost_response_gets_the_same_node_number(running: RunningNode) -> None:
    word = await running.token()

    def loses_the_answer(token: JoinToken, request: EnrolmentRequest) -> EnrolmentResponse:
        enroll(token, request)
        raise OutcomeUnknown([])

    with pytest.raises(OutcomeUnknown):
        await running.join(joining(word), loses_the_answer)
    assert not FilePaths(running.root / "machine").identity.exists()
    answer = await running.join(joining(word))
    assert answer.node == 4
    assert sorted(running.world.view.nodes) == [1, 2, 3, 4]


async def test_only_one_of_two_machines_can_join_with_the_same_token(running: RunningNode) -> None:
    word = await running.token()
    first = running.join(joining(word))
    other = {"a": "127.0.1.5/24", "b": "127.0.2.5/24"}
    second = running.join(joining(word, node_name="node5", networks=other), machine="another")
    outcomes = await asyncio.gather(first, second, return_exceptions=True)
    assert sorted(type(outcome) is Refused for outcome in outcomes) == [False, True]
    assert len(running.world.view.nodes) == 4


async def test_next_node_number_rises_when_a_node_joins(running: RunningNode) -> None:
    await running.join(joining(await running.token()))
    spec = running.world.view.cluster
    assert spec is not None
    assert spec.record.next_node == 5


async def test_all_reasons_to_refuse_a_join_are_reported_together(running: RunningNode) -> None:
    word = await running.token()
    options = joining(word, node_name="NODE2", networks={"a": "127.0.1.2/24", "c": "127.0.3.4/24"})
    assert (await running.refused(options)).keys() == {
        "name_in_use",
        "address_in_use",
        "network_missing",
        "network_unknown",
    }
    options = joining(word, networks={**NETWORKS, "a": "127.0.9.4/24"})
    assert (await running.refused(options)).keys() == {"network_mismatch"}
    await running.join(joining(word))  # the token is still valid after the refusals


async def test_machine_cannot_join_with_a_token_that_the_cluster_did_not_issue(running: RunningNode) -> None:
    token = decode_token(await running.token())
    word = encode_token(JoinToken(token.endpoints, token.fingerprint, bytes(16), token.expires_s))
    assert (await running.refused(joining(word))).keys() == {"token_refused"}
    assert sorted(running.world.view.nodes) == [1, 2, 3]
    await running.join(joining(encode_token(token)))
    assert sorted(running.world.view.nodes) == [1, 2, 3, 4]


async def test_join_with_an_expired_token_is_refused(running: RunningNode) -> None:
    word = await running.token()
    running.world.now_s += 3601
    assert "expired" in (await running.refused(joining(word)))["token_expired"]


async def test_join_is_refused_if_the_server_does_not_match_the_token(running: RunningNode) -> None:
    token = decode_token(await running.token())
    word = encode_token(JoinToken(token.endpoints, bytes(32), token.secret, token.expires_s))
    with pytest.raises(NoConnection) as caught:
        await running.join(joining(word))
    (problem,) = caught.value.problems
    assert problem.code == "token_outdated"
    assert problem.remedy.endswith("quorate token create")
    assert sorted(running.world.view.nodes) == [1, 2, 3]


async def test_machine_sends_no_join_request_if_one_node_has_another_ca(running: RunningNode) -> None:
    """After an eviction, a token still has the address of the evicted node, which would get the secret of the token."""
    token = decode_token(await running.token())
    async with faces_world(running.root / "evicted") as evicted:
        server = ApiServer()
        await server.start(
            evicted, None, [("127.0.0.1", 0)], TlsPaths.in_directory(FilePaths(running.root / "evicted").pki)
        )
        endpoints = (*token.endpoints, ("127.0.0.1", server.ports[0]))
        with pytest.raises(NoConnection) as caught:
            await running.join(joining(encode_token(replace(token, endpoints=endpoints))))
        await server.stop()
    assert [problem.code for problem in caught.value.problems] == ["token_outdated"]
    assert sorted(running.world.view.nodes) == [1, 2, 3]


@pytest.mark.parametrize(
    ("days", "code"),
    [(-30, "clock_outside_certificate"), (30 * 365, "clock_outside_certificate"), (30, "clock_differs")],
)
async def test_machine_with_a_wrong_clock_is_told_so(
    running: RunningNode, monkeypatch: pytest.MonkeyPatch, days: int, code: str
) -> None:
    word, wrong_s, gmtime = await running.token(), running.world.now_s + days * 86_400, time.gmtime
    monkeypatch.setattr(time, "gmtime", lambda at_s=wrong_s: gmtime(at_s))

    def with_wrong_clock(token: JoinToken, request: EnrolmentRequest) -> EnrolmentResponse:
        assert request.time_s
        return enroll(token, changed(request, time_s=wrong_s))

    with pytest.raises(Refused) as caught:
        await running.join(joining(word), with_wrong_clock)
    (problem,) = caught.value.problems
    assert problem.code == code
    assert f"the clock of this machine shows {time.strftime('%Y-%m-%d', gmtime(wrong_s))}" in problem.what
    assert sorted(running.world.view.nodes) == [1, 2, 3]


async def test_join_with_another_heartbeat_port_is_refused(running: RunningNode) -> None:
    with pytest.raises(Refused, match="heartbeat port 7500, but the nodes of the cluster have 7401"):
        await running.join(
            joining(await running.token()), lambda token, request: enroll(token, changed(request, heartbeat_port=7500))
        )


async def test_join_with_impossible_ports_is_refused(running: RunningNode) -> None:
    def odd(token: JoinToken, request: EnrolmentRequest) -> EnrolmentResponse:
        return enroll(token, changed(request, api_port=-1, heartbeat_port=70_000))

    with pytest.raises(Refused) as caught:
        await running.join(joining(await running.token()), odd)
    assert [(problem.code, problem.where) for problem in caught.value.problems] == [
        ("port_range", "api_port"),
        ("port_range", "heartbeat_port"),
    ]


async def test_only_the_hash_of_a_token_is_stored(running: RunningNode) -> None:
    word = await running.token()
    secret = decode_token(word).secret
    for item in (await running.world.store.read(prefixes=[""])).items:
        assert secret.hex() not in item.key + item.value.decode()
        assert word not in item.value.decode()
    assert (await running.world.store.read(prefixes=[keys.TOKEN])).items


@pytest.mark.parametrize(
    "odd", [{"cluster_id": "/etc/x"}, {"cluster_id": "../../x"}, {"cluster_name": "a\x1b[2J"}, {"profile": "none"}]
)
async def test_witness_host_refuses_a_cluster_with_an_unsafe_id_name_or_profile(
    running: RunningNode, odd: dict[str, str]
) -> None:
    def answers(token: JoinToken, request: WitnessJoinRequest) -> WitnessJoinResponse:
        signed, authority, key_progress = running.world.signer.witness_keys(
            request.certificate_request, "third", "127.0.0.1"
        )
        given = {"cluster_id": str(uuid.UUID(int=1)), "cluster_name": "alpha", "profile": "fast", **odd}
        return WitnessJoinResponse(
            **given, nodes=(), certificate=signed, authority=authority, key_progress=key_progress
        )

    with pytest.raises(Refused) as caught:
        join_as_witness(FilePaths(running.root / "third"), await running.token(), "third", "127.0.0.1", None, answers)
    assert [problem.code for problem in caught.value.problems] == ["witness_response_invalid"]
    assert not list(running.root.rglob("witness.json"))
