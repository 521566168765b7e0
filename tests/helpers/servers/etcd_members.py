"""Real etcd members for tests and benchmarks. They run on loopback, and end with the test.

A member dies with the thread that started it (parent-death signal), so that a killed test run leaves nothing behind.
"""

from __future__ import annotations

import ctypes
import os
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import httpx2
from free_ports import free_port
from servers.etcd_pki import client_context

from quorate.adapters.etcd.member_config import MemberSettings, MemberTls, etcd_argv, find_binary
from quorate.model.base import replace
from quorate.node.etcd.release_check import read_binary_version

READY_S = 120.0
PR_SET_PDEATHSIG = 1


class EtcdMembers:
    """A cluster of local members, by name."""

    def __init__(
        self,
        directory: Path,
        names: Sequence[str],
        *,
        durable: bool = False,
        quota_bytes: int = 0,
        tls: MemberTls | None = None,
    ) -> None:
        self._binary = find_binary(os.environ)
        self._version = read_binary_version(self._binary)
        self._directory = directory
        self._durable = durable
        self._quota_bytes = quota_bytes
        self._tls = tls
        self._context = client_context(tls) if tls is not None else None
        self._running: dict[str, subprocess.Popen[bytes]] = {}
        peers = tuple((name, f"127.0.0.1:{free_port()}") for name in names)
        self.settings = {name: self._settings(name, address, free_port(), peers) for name, address in peers}

    @property
    def names(self) -> list[str]:
        """Return all members, running or not."""
        return list(self.settings)

    def client_url(self, name: str) -> str:
        """Return the URL at which that member serves clients."""
        return f"{'https' if self._tls else 'http'}://{self.settings[name].client}"

    def client_urls(self, first: str | None = None) -> list[str]:
        """Return all client URLs, that of `first` at the beginning."""
        names = sorted(self.names, key=lambda name: name != first)
        return [self.client_url(name) for name in names]

    def start(self, *names: str) -> None:
        """Start these members, or all of them."""
        for name in names or self.names:
            command = etcd_argv(self.settings[name], self._binary, self._version)
            if not self._durable:
                command.append("--unsafe-no-fsync")  # no machine loses power in these tests
            with (self._directory / f"{name}.log").open("ab") as log:
                self._running[name] = subprocess.Popen(
                    command,
                    stderr=log,
                    preexec_fn=_die_with_parent,  # noqa: PLW1509 - tests start members from their only thread
                )

    def wait_ready(self, *names: str) -> None:
        """Wait until these members, or all of them, know a leader."""
        deadline = time.monotonic() + READY_S
        for name in names or self.names:
            while not self._knows_leader(name):
                if time.monotonic() > deadline or self._running[name].poll() is not None:
                    tail = (self._directory / f"{name}.log").read_text()[-2000:]
                    raise AssertionError(f"etcd member {name} did not become ready:\n{tail}")
                time.sleep(0.02)

    def leader(self) -> str:
        """Return the name of the leader."""
        for name in self._running:
            status = self._status(name)
            if status.get("leader") and status["leader"] == status["member_id"]:
                return name
        raise AssertionError("there is no leader")

    def kill(self, name: str) -> None:
        """Kill the member as in a crash: it writes and sends nothing more."""
        process = self._running.pop(name)
        process.send_signal(signal.SIGCONT)
        process.kill()
        process.wait()

    def pause(self, name: str) -> None:
        """Stop the member as on a machine that hangs: connections stay open, but nothing responds."""
        process = self._running[name]
        process.send_signal(signal.SIGSTOP)
        # Signal delivery is asynchronous, so etcd can still respond until all its threads have stopped.
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self, name: str) -> None:
        """End a pause."""
        self._running[name].send_signal(signal.SIGCONT)

    def join(self, name: str) -> MemberSettings:
        """Prepare another member for the existing cluster. Announce its peer address, then start it."""
        peer, client = free_port(), free_port()
        known = next(iter(self.settings.values())).initial_cluster
        settings = self._settings(name, f"127.0.0.1:{peer}", client, (*known, (name, f"127.0.0.1:{peer}")))
        self.settings[name] = replace(settings, state="existing")
        return self.settings[name]

    def stop_all(self) -> None:
        """Kill all members that still run."""
        for name in list(self._running):
            self.kill(name)

    def _settings(self, name: str, peer: str, client: int, peers: tuple[tuple[str, str], ...]) -> MemberSettings:
        settings = MemberSettings(
            name=name,
            data_dir=self._directory / name,
            client=f"127.0.0.1:{client}",
            peer=peer,
            initial_cluster=peers,
            token=self._directory.name,
            tls=self._tls,
        )
        return replace(settings, quota_bytes=self._quota_bytes) if self._quota_bytes else settings

    def _knows_leader(self, name: str) -> bool:
        return bool(self._status(name).get("leader"))

    def _status(self, name: str) -> dict[str, str]:
        url = f"{self.client_url(name)}/v3/maintenance/status"
        verify = self._context or False
        try:
            answer = httpx2.post(url, content=b"{}", timeout=10, trust_env=False, verify=verify).json()
        except httpx2.HTTPError, ValueError:
            return {}
        return {"leader": answer.get("leader", ""), "member_id": answer.get("header", {}).get("member_id", "")}


@contextmanager
def running_members(
    directory: Path,
    names: Sequence[str],
    *,
    durable: bool = False,
    quota_bytes: int = 0,
    tls: MemberTls | None = None,
) -> Iterator[EtcdMembers]:
    """Start a cluster, and kill it at the end."""
    with ExitStack() as stack:
        members = EtcdMembers(directory, names, durable=durable, quota_bytes=quota_bytes, tls=tls)
        stack.callback(members.stop_all)
        members.start()
        members.wait_ready()
        yield members


def _die_with_parent() -> None:
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
