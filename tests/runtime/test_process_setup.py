"""Child processes get what was chosen for them, and only requests to the outside use the proxy."""

from __future__ import annotations

import os
import pwd
import shutil
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.request import getproxies

import pytest
from in_memory.node_in_memory import faces_world

from quorate.adapters.fencing import FenceAgentRunner
from quorate.model.problems import Refused
from quorate.node.config import settings
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import check_proxy_password_exposure, load
from quorate.runtime import process_setup
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.process_setup import DAEMON_NICE, raise_priority, set_proxy_environment, try_raise_priority
from quorate.runtime.proxy import PROXY_URL_VARIABLE, STANDARD_PROXY_VARIABLES, Proxy
from quorate.runtime.threads import in_thread

PROXY = Proxy("http://proxy.invalid:3128", "Example.org, 10.0.0.0/8")


def test_variables_of_the_site_reach_only_the_object_store(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("https_proxy", "AWS_ACCESS_KEY_ID", "ETCD_UNSAFE_NO_FSYNC", "GOGC", *PROXY.quorate_variables()):
        monkeypatch.setenv(name, "unchosen")
    assert b"unchosen" not in ChildProgram(("env",), timeout_s=60).run_blocking().output
    for made in (process_setup.etcd_environment, process_setup.quorate_environment, process_setup.resource_environment):
        assert "unchosen" not in made().values()
    for proxy, passed in ((Proxy(), {"AWS_ACCESS_KEY_ID", "https_proxy"}), (PROXY, {"AWS_ACCESS_KEY_ID"})):
        assert {
            name for name, value in process_setup.daemon_environment(proxy).items() if value == "unchosen"
        } == passed


def test_program_leaves_the_cgroup_of_the_daemon_unless_it_is_urgent(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(process_setup.TOOLS_CGROUP_ENV_VAR, str(tmp_path))
    (procs := tmp_path / "cgroup.procs").touch()
    for is_urgent, written in ((True, b""), (False, b"0\n")):
        assert ChildProgram(("cat", str(procs)), timeout_s=60, is_urgent=is_urgent).run_blocking().output == written
    for name, problem in (("no-such-program", FileNotFoundError), (str(procs), PermissionError)):
        with pytest.raises(problem):
            ChildProgram((name,), timeout_s=60).run_blocking()
    monkeypatch.setenv(process_setup.TOOLS_CGROUP_ENV_VAR, str(tmp_path / "gone"))
    assert ChildProgram(("echo", "a  $b"), timeout_s=60, errors="in output").run_blocking().output == b"a  $b\n"


@pytest.mark.root
@pytest.mark.parametrize("is_urgent", [True, False])
async def test_program_has_its_user_and_only_an_urgent_one_has_priority(*, is_urgent: bool) -> None:
    nobody = pwd.getpwnam("nobody")

    def run() -> bytes:
        os.setpriority(os.PRIO_PROCESS, 0, process_setup.DAEMON_NICE)  # only for this thread
        return (
            ChildProgram(("sh", "-c", "id -u; id -G; nice"), timeout_s=60, user=nobody, is_urgent=is_urgent)
            .run_blocking()
            .output
        )

    assert [*map(int, (await in_thread(run)).split())] == [
        nobody.pw_uid,
        nobody.pw_gid,
        process_setup.DAEMON_NICE * is_urgent,
    ]


def test_listed_hosts_and_metadata_services_are_reached_directly() -> None:
    for host in ("example.org", "a.EXAMPLE.org:8443", "10.1.2.3", "[::1]", "169.254.169.254"):
        assert PROXY.url_for(f"https://{host}/7") is None
    for host in ("badexample.org", "example.org.invalid", "192.0.2.1", "[2001:db8::1]"):
        assert PROXY.url_for(f"https://{host}/7") == PROXY.url


@pytest.mark.parametrize("url", ["me:hidden@proxy:3128", "http://me:hidden@proxy", "http://me:hidden@proxy:99999"])
def test_wrong_proxy_settings_are_refused_without_showing_the_password(url: str) -> None:
    assert settings.check({"proxy": PROXY.url, "no_proxy": PROXY.bypass}, "node.toml").proxy == PROXY.url
    with pytest.raises(Refused) as caught:
        settings.check({"proxy": url, "no_proxy": "*.example.org"}, "node.toml")
    assert [one.code for one in caught.value.problems] == ["proxy_form", "proxy_bypass_form"]
    assert "hidden" not in str(caught.value.problems)


async def test_only_the_fence_agents_of_clouds_get_the_proxy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(PROXY_URL_VARIABLE, PROXY.url)
    for agent in ("fence_aws", "fence_redfish"):
        (tmp_path / agent).write_text("#!/bin/sh\nenv\n")
        (tmp_path / agent).chmod(0o755)
        answer = await FenceAgentRunner(str(tmp_path)).call(agent, {}, timeout_s=60)
        assert (PROXY.url in str(answer)) == (agent == "fence_aws")


async def test_support_data_lack_the_password_of_the_proxy(tmp_path: Path) -> None:
    (file := FilePaths(tmp_path).settings).parent.mkdir(parents=True)
    file.write_text('proxy = "http://me:hidden@proxy:3128"')
    async with faces_world(tmp_path) as world:
        assert 'proxy = "http://***@proxy:3128"' in str(await world.describe_machine())


@pytest.mark.root
def test_user_cannot_run_a_file_that_only_root_may_run(tmp_path: Path) -> None:
    (program := Path(shutil.copy("/bin/true", tmp_path))).chmod(0o700)
    assert ChildProgram((str(program),), timeout_s=60, user=pwd.getpwnam("nobody")).run_blocking().status == 126


def test_priority_rises_exactly_if_the_check_says_that_it_can() -> None:
    with ThreadPoolExecutor(1) as thread:  # the check changes the nice value of its thread
        is_allowed = thread.submit(try_raise_priority).result()
    own = os.getpriority(os.PRIO_PROCESS, 0)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, start_new_session=True) as child:
        raise_priority(child.pid)
        assert os.getpriority(os.PRIO_PROCESS, child.pid) == (DAEMON_NICE if is_allowed else own)
    raise_priority(child.pid)  # a daemon that has crashed immediately must not kill the sentinel
    assert os.getpriority(os.PRIO_PROCESS, 0) == own


def test_a_command_reaches_object_stores_through_the_proxy_of_the_node(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in STANDARD_PROXY_VARIABLES:
        monkeypatch.setenv(name, "http://shell.example:1")
    set_proxy_environment(Proxy())
    assert getproxies()["https"] == "http://shell.example:1"
    set_proxy_environment(Proxy("http://node.example:2"))
    assert getproxies()["https"] == "http://node.example:2"
    assert "169.254.169.254" in getproxies()["no"]


@pytest.mark.parametrize(
    ("user", "mode", "warns"), [("me:word@", 0o644, True), ("me:word@", 0o600, False), ("", 0o644, False)]
)
def test_readable_password_of_the_proxy_is_noticed(tmp_path: Path, user: str, mode: int, warns: bool) -> None:
    (file := tmp_path / "node.toml").write_text(f'proxy = "http://{user}proxy:3128"')
    file.chmod(mode)
    assert bool(check_proxy_password_exposure(load(file), file, "n1")) == warns


LARGE_READS_IN_THREADS = """
import threading
from pathlib import Path

def anonymous_mib():
    return int(Path("/proc/self/status").read_text().partition("RssAnon:")[2].split()[0]) >> 10

def read():
    with turn:
        b"x" * size
    all_done.wait()

size, turn, all_done = 8 << 20, threading.Lock(), threading.Barrier(6)
before = anonymous_mib()
for thread in (threads := [threading.Thread(target=read) for _ in range(all_done.parties)]):
    thread.start()
for thread in threads:
    thread.join()
print(anonymous_mib() - before)
"""


@pytest.mark.parametrize(
    "environment",
    [process_setup.quorate_environment, lambda: process_setup.daemon_environment(Proxy())],
    ids=["others", "daemon"],
)
def test_own_processes_keep_no_memory_of_large_reads(environment: Callable[[], dict[str, str]]) -> None:
    """The daemon grew for 100,000 changes, because each thread's arena kept a buffer for the whole history."""
    program = ChildProgram((sys.executable, "-c", LARGE_READS_IN_THREADS), timeout_s=60, environment=environment())
    assert int(program.run_blocking().output) < 4
