"""The typed client: where it looks for a cluster, and what each failure means."""

from __future__ import annotations

import contextlib
import datetime as dt
import gzip
import socket
import ssl
import threading
import tracemalloc
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from quorate.adapters import pki
from quorate.adapters.contexts import ClientContext, contexts_directory, load_contexts, save_context
from quorate.api.stream import format_event
from quorate.client import NoConnection, OutcomeUnknown, Unavailable, open_cluster
from quorate.client.bootstrap_request import MAX_RESPONSE_BYTES, post_without_retry
from quorate.client.endpoints import find_endpoints, no_connection_problem
from quorate.model.base import replace
from quorate.model.problems import Refused
from quorate.schema import api
from quorate.schema.events import Event


@pytest.fixture(autouse=True)
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    for name in ("QUORATE_ENDPOINT", "QUORATE_PROFILE"):
        monkeypatch.delenv(name, raising=False)
    return tmp_path


def profile(cluster: str, *endpoints: str) -> ClientContext:
    made = ClientContext(cluster=cluster, endpoints=endpoints, certificate="c", key="k", authority="a", servers=())
    save_context(made)
    return made


def test_expired_certificate_is_named_as_the_reason_why_no_node_responds() -> None:
    def code(valid_for_s: int) -> str:
        expires_s = int(dt.datetime.now(dt.UTC).timestamp()) + valid_for_s
        signed = pki.issue_user_certificate(
            pki.create_ca("a"), pki.create_csr(pki.generate_key(), "ann"), "ann", expires_s
        )
        save_context(replace(profile("alpha", "https://10.0.0.1:7400"), certificate=signed.decode()))
        return no_connection_problem("the connection was closed", find_endpoints()).code

    assert (code(-60), code(3600)) == ("context_not_valid_now", "no_connection")


def words(given: str = "") -> list[str]:
    return [endpoint.label for endpoint in find_endpoints(given)]


def test_client_uses_given_endpoint_then_environment_then_local_socket_then_profile(
    root: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(NoConnection, match="no daemon runs on this machine"):
        find_endpoints()
    profile("alpha", "https://10.0.0.1:7400", "https://10.0.1.1:7400")
    assert words() == ["https://10.0.0.1:7400", "https://10.0.1.1:7400"]
    (root / "run/quorate").mkdir(parents=True)
    (root / "run/quorate/service.sock").touch()
    assert words() == [f"unix:{root}/run/quorate/service.sock"]
    monkeypatch.setenv("QUORATE_ENDPOINT", "10.0.0.9")
    assert words() == ["https://10.0.0.9:7400"]
    assert words("unix:/x.sock") == ["unix:/x.sock"]


def test_client_chooses_among_several_profiles_by_name_or_endpoint(monkeypatch: pytest.MonkeyPatch) -> None:
    profile("alpha", "https://10.0.0.1:7400")
    profile("beta", "https://10.0.0.2:7400")
    with pytest.raises(NoConnection, match="several contexts"):
        find_endpoints()
    monkeypatch.setenv("QUORATE_PROFILE", "beta")
    assert words() == ["https://10.0.0.2:7400"]
    monkeypatch.setenv("QUORATE_PROFILE", "gamma")
    with pytest.raises(NoConnection, match="no context 'gamma'"):
        find_endpoints()
    monkeypatch.delenv("QUORATE_PROFILE")
    found = find_endpoints("https://10.0.0.2:7400")[0].context
    assert found is not None
    assert found.cluster == "beta", "the profile that knows the endpoint"


def test_profile_is_readable_only_by_its_owner() -> None:
    made = profile("a/../b", "https://10.0.0.1:7400")
    directory = contexts_directory() / "a_.._b"
    assert load_contexts() == {"a_.._b": made}
    assert {path.stat().st_mode & 0o077 for path in directory.iterdir()} == {0}


def test_damaged_profile_is_reported_with_its_file_name() -> None:
    profile("alpha", "https://10.0.0.1:7400")
    (contexts_directory() / "alpha/profile.json").write_text("{")
    with pytest.raises(Refused, match=r"profile\.json"):
        load_contexts()


def test_corrupt_context_does_not_stop_commands_that_use_the_local_daemon(root: Path) -> None:
    profile("alpha", "https://10.0.0.1:7400")
    (contexts_directory() / "alpha/profile.json").write_text("{")
    (root / "run/quorate").mkdir(parents=True)
    (root / "run/quorate/service.sock").touch()
    assert words() == [f"unix:{root}/run/quorate/service.sock"]


@pytest.fixture
def answering(tmp_path: Path) -> Iterator[Callable[[bytes], str]]:
    """A server that responds to the first request with status 200 and to the second with the given bytes."""
    threads: list[threading.Thread] = []

    def serve(answer: bytes) -> str:
        path = tmp_path / "server.sock"
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(str(path))
        listener.listen()

        def work() -> None:
            with listener, listener.accept()[0] as connection:
                path.unlink()  # as a daemon that exits
                connection.recv(65536)
                connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
                connection.recv(65536)
                connection.sendall(answer)

        threads.append(threading.Thread(target=work))
        threads[0].start()
        return f"unix:{path}"

    yield serve
    for thread in threads:
        thread.join(120)


def problem_document(status: int, code: str) -> bytes:
    body = b'{"problems":[{"code":"%s","severity":"error","what":"w","where":"","remedy":"r"}]}' % code.encode()
    return b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        (b"", OutcomeUnknown),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n{", OutcomeUnknown),
        (problem_document(503, "store_unavailable"), Unavailable),
        (problem_document(504, "outcome_unknown"), OutcomeUnknown),
        (problem_document(409, "name_in_use"), Refused),
        (b"HTTP/1.1 500 X\r\nContent-Length: 4\r\n\r\noops", OutcomeUnknown),
    ],
)
def test_failed_change_is_reported_as_refused_unavailable_or_unknown(
    answering: Callable[[bytes], str], answer: bytes, expected: type[Exception]
) -> None:
    with open_cluster(answering(answer), retry_for_s=0) as cluster, pytest.raises(expected):
        cluster.groups.create("web")


def test_event_is_read_completely_if_its_text_has_line_separators(answering: Callable[[bytes], str]) -> None:
    event = Event(id="a-1", at="", kind="resource_state", what="it failed:\u2028out\x85of\x0b\nmemory")
    with open_cluster(answering(b"HTTP/1.1 200 OK\r\n\r\n" + format_event(event))) as cluster:
        assert list(cluster.watch(reconnects=False)) == [event]


def test_event_that_cannot_be_decoded_is_reported_as_an_unexpected_response(answering: Callable[[bytes], str]) -> None:
    with open_cluster(answering(b"HTTP/1.1 200 OK\r\n\r\ndata: no event\n")) as cluster, pytest.raises(Unavailable):
        list(cluster.watch())


def test_lost_response_to_a_query_is_reported_as_no_connection(answering: Callable[[bytes], str]) -> None:
    with open_cluster(answering(b""), retry_for_s=0) as cluster, pytest.raises(NoConnection):
        cluster.call(api.WHO_AM_I())


@pytest.mark.parametrize(
    ("body", "encoding", "problem"),
    [
        (b"x" * (MAX_RESPONSE_BYTES + 1), "identity", OutcomeUnknown),
        (gzip.compress(bytes(1 << 26), 1), "gzip", Unavailable),
    ],
)
def test_response_of_an_unknown_server_cannot_fill_the_memory(
    body: bytes, encoding: str, problem: type[Exception]
) -> None:
    head = f"HTTP/1.1 200 OK\r\nContent-Encoding: {encoding}\r\nContent-Length: {len(body)}\r\n\r\n".encode()

    def serve() -> None:
        link, _ = listener.accept()
        with link, contextlib.suppress(OSError):
            link.sendall(head + body)
            while link.recv(65_536):  # a connection with unread data would be reset
                pass

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        tracemalloc.start()
        with pytest.raises(problem):
            post_without_retry(
                f"http://127.0.0.1:{listener.getsockname()[1]}", ssl.create_default_context(), api.WHO_AM_I()
            )
        peak_bytes = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        thread.join()
    assert peak_bytes < 6 * MAX_RESPONSE_BYTES
