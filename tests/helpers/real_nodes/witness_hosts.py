"""A real witness host beside a lab."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path

from real_nodes.made_labs import quorate_output
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.runtime.command_lines import python_module_argv

TIMEOUT_S = 60.0


class Witness:
    """A witness host for a lab on loopback."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self.root = lab.directory / "witness"
        self.address = f"{lab.plan.block}.200"
        self._environment = {**os.environ, "QUORATE_ROOT": str(self.root)}
        self._process: subprocess.Popen[bytes] | None = None

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        command = (*CLI_ARGV, "witness", *words)
        return subprocess.run(
            command, env=self._environment, capture_output=True, text=True, check=False, timeout=TIMEOUT_S
        )

    def start(self) -> None:
        command = [*python_module_argv("quorate", "witness", "serve")]
        with (self._lab.directory / "witness.log").open("ab") as log:
            self._process = subprocess.Popen(
                command, env=self._environment, stdout=log, stderr=log, start_new_session=True
            )

    def get_vote(self) -> None:
        """Join the cluster, start, and wait for the vote."""
        token = quorate_output(self._lab, 1, "token", "create", "--witness", "--quiet").strip()
        self.run("join", token, "--address", self.address, "--port", "7422").check_returncode()
        self.start()
        until("the witness host waits", lambda: self.state() == "waiting", TIMEOUT_S)
        self.use()

    def use(self) -> None:
        """Make this host the quorum resource."""
        quorate_output(
            self._lab, 1, "quorum", "set", "node_and_disk_majority", "--witness", f"{self.address}:7422", "--wait"
        )

    def stop(self) -> None:
        if self._process is not None:
            self._process.terminate()
            self._process.wait(TIMEOUT_S)
            self._process = None

    def processes(self) -> list[int]:
        """Return the processes of the witness host: the host itself, and its etcd member."""
        assert self._process is not None
        pid = self._process.pid
        return [pid, *map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())]

    def state(self) -> str:
        done = self.run("list", "--json")
        assert done.returncode == 0, done.stderr
        return "".join(cluster["state"] for cluster in json.loads(done.stdout)["clusters"])

    @property
    def directory(self) -> Path:
        return next((self.root / "var/lib/quorate-witness").glob("*/witness.json")).parent
