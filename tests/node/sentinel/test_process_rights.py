"""The rights of the processes of a real node, on a machine with shared mounts as under systemd."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.one_node import Node

from quorate.adapters.process.capabilities import ETCD_DROPPED_CAPABILITIES, UNNEEDED_CAPABILITIES
from quorate.node.config.paths import ROOT_ENV_VAR

pytestmark = [pytest.mark.root, pytest.mark.etcd]

LIKE_SYSTEMD = ("unshare", "--mount", "--propagation", "shared")

RUN_ONCE = """
import os, sys
from pathlib import Path
from quorate.node.sentinel.processes import ChildProcessTable
from quorate.node.sentinel.privileges import PrivilegeDropper
from quorate.node.config.paths import FilePaths
paths = FilePaths(Path(sys.argv[1]))
for folder in (paths.hosts, paths.console, paths.pki, paths.store, paths.run / "temporary-member"):
    folder.mkdir(parents=True)
(paths.pki / "node-ca.pem").write_text("authority")
def refuse_imports_in_the_sandbox(event, arguments, root=os.stat("/")):
    if event == "import" and not os.path.samestat(root, os.stat("/")):
        raise ImportError(f"{arguments[0]} is imported in the sandbox")
sys.addaudithook(refuse_imports_in_the_sandbox)
children = ChildProcessTable(paths.log, lambda _: None, lambda *_: None, lambda _: True, PrivilegeDropper(paths))
children.keep_running(sys.argv[2], tuple(sys.argv[3:]), 0.0, essential=True)
children.reap(sys.argv[2], 0.0)
"""
"""Start one process as the sentinel does, and wait for its end. The sandbox can lack the files of Python."""


@pytest.fixture(scope="module")
def node() -> Iterator[Node]:
    """Start one node, and wait until it is up."""
    directory = Path(tempfile.mkdtemp(prefix="q"))
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv(ROOT_ENV_VAR, str(directory))
        made = Node(directory, address="127.88.72.1", prefix=LIKE_SYSTEMD)
        try:
            made.form()
            yield made
        finally:
            made.close()
            shutil.rmtree(directory)


def status(pid: int) -> dict[str, str]:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return {name: value.strip() for name, _, value in (line.partition(":") for line in lines)}


def capabilities(pid: int, kind: str) -> set[int]:
    bits = int(status(pid)[kind], 16)
    return {number for number in range(64) if bits >> number & 1}


def test_etcd_process_can_use_low_ports_but_has_no_other_capability(node: Node) -> None:
    etcd = node.process("etcd")
    everything = capabilities(os.getpid(), "CapBnd")
    for kind in ("CapBnd", "CapPrm", "CapEff"):
        assert capabilities(etcd, kind) == everything - ETCD_DROPPED_CAPABILITIES
    assert status(etcd)["NoNewPrivs"] == "1"


def test_etcd_process_can_write_only_its_data_directory(node: Node) -> None:
    etcd = node.process("etcd")
    lines = [line.split() for line in Path(f"/proc/{etcd}/mountinfo").read_text().splitlines()]
    writable = [fields[4] for fields in lines if "rw" in fields[5].split(",")]
    assert writable == [str(node.file_paths.store)]
    root = Path(f"/proc/{etcd}/root")
    assert not {"home", "root", "run", "var", "srv", "mnt"} & {path.name for path in root.iterdir()}
    assert [path.name for path in (root / "dev").iterdir()] == ["null"]
    assert "more rights than it needs" not in (node.file_paths.log / "etcd.log").read_text()


def test_daemon_process_lacks_the_capabilities_that_it_does_not_need(node: Node) -> None:
    everything = capabilities(os.getpid(), "CapBnd")
    assert capabilities(node.process("quorate.node.daemon.main"), "CapBnd") == everything - UNNEEDED_CAPABILITIES


def test_programs_of_resources_can_have_capabilities_that_their_host_lacks(node: Node) -> None:
    """The process helper starts every program."""
    everything = capabilities(os.getpid(), "CapBnd")
    host = node.process("quorate.resource_host ")
    node.until(lambda: capabilities(host, "CapEff") == everything - UNNEEDED_CAPABILITIES)  # it gives them up itself
    helper = node.process("quorate.adapters.process.helper")
    assert capabilities(helper, "CapEff") == everything
    assert status(helper)["NoNewPrivs"] == "0"


def output_of(root: Path, name: str, *command: str) -> str:
    """Start a process with this name as the sentinel does, and return its log."""
    words = (*LIKE_SYSTEMD, sys.executable, "-P", "-c", RUN_ONCE, str(root), name, *command)
    subprocess.run(words, check=True)
    return (root / f"var/log/quorate/{name}.log").read_text()


@pytest.mark.parametrize(
    ("name", "data"), [("etcd", "var/lib/quorate/store"), ("temporary-member", "run/quorate/temporary-member")]
)
def test_etcd_process_can_read_its_keys_and_write_its_data(tmp_path: Path, name: str, data: str) -> None:
    script = f"cat {tmp_path}/var/lib/quorate/pki/node-ca.pem && touch {tmp_path}/{data}/written"
    assert output_of(tmp_path, name, "/bin/sh", "-c", script) == "authority"
    assert (tmp_path / data / "written").exists()


def test_etcd_with_files_elsewhere_starts_and_logs_that_it_sees_all_files(tmp_path: Path) -> None:
    """If a file cannot be made visible, the etcd member of the node must start nevertheless."""
    elsewhere = tmp_path / "elsewhere"
    elsewhere.write_text("found")
    output = output_of(tmp_path / "node", "etcd", "/bin/cat", str(elsewhere))
    assert output.endswith("found")
    assert "process etcd has more rights than it needs: it can see all files" in output
    assert f"No such file or directory: '{elsewhere}'" in output


REPORT = """
import ctypes, json, os, resource, quorate.web.server, closed_module
number = ctypes.c_int()
ctypes.CDLL(None).prctl(2, ctypes.byref(number))  # PR_GET_PDEATHSIG
open("console.sock", "w")
ids = [*os.getresuid(), *os.getresgid(), *os.getgroups()]
score = int(open("/proc/self/oom_score_adj").read())
print(json.dumps([0 in ids, resource.getrlimit(resource.RLIMIT_DATA)[1], score, number.value]))
"""


@pytest.mark.parametrize("mode", [0o755, 0o700], ids=["open_folder", "closed_folder"])
def test_console_is_not_root_has_limited_memory_and_ends_with_the_sentinel(mode: int, tmp_path: Path) -> None:
    """No package has created a user for it here. In the closed directory, its code lies as if installed in /root."""
    with tempfile.TemporaryDirectory() as home:
        code = Path(home, "code")
        code.mkdir()
        (code / "closed_module.py").touch()
        Path(home).chmod(mode)
        command = (sys.executable, "-P", "-c", RUN_ONCE, tmp_path, "console", sys.executable, "-P", "-c", REPORT)
        subprocess.run(command, env={**os.environ, "PYTHONPATH": str(code)}, check=True)
    printed = (tmp_path / "var/log/quorate/console.log").read_text()
    assert printed == json.dumps([False, 512 << 20, 1000, signal.SIGKILL]) + "\n"
