"""Resource types that others have written: the example of the how-to page, and code that does not work."""

from __future__ import annotations

import asyncio
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from real_nodes.host_under_test import HostUnderTest
from real_nodes.under_watch import until

from quorate.control.queries.resource_types import show_type
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.problems import Refused
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.resources import find_type
from quorate.resources.loading.custom_types import types_directory
from quorate.sdk.testing import check_conformance
from quorate.wire.host_channel import Close, LogRecord, Offline, Online, Open, ReportedState

PAGE = Path(__file__).parents[2] / "docs/howto/write-a-resource-type.md"


def example() -> str:
    """Return the example of the how-to page."""
    found = re.search(r"```python\n(.*?)```", PAGE.read_text(), re.DOTALL)
    assert found is not None
    return found[1]


@pytest.fixture
def directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The directory of own types on a node that has none yet."""
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    types_directory().mkdir(parents=True)
    return types_directory()


async def test_example_of_the_page_works_and_passes_all_checks(directory: Path) -> None:
    assert await asyncio.to_thread(InstalledTypes().find, "static_site") is None
    (directory / "static_site.py").write_text(example())
    types = InstalledTypes()
    manifest = await asyncio.to_thread(types.find, "static_site")
    assert manifest is not None
    assert [one.name for one in manifest.properties] == ["directory", "port"]
    assert "static_site" in types.names()
    assert types.search("STATIC_SITE") == ("static_site",)
    kind = find_type("static_site")
    assert replace(manifest, code_version="") == kind.manifest
    assert len(manifest.code_version) == 12
    await check_conformance(kind, {"directory": "/srv/www"})


def test_changed_type_counts_after_it_was_read_again(directory: Path) -> None:
    """The event loop of the daemon calls `find`, and must not wait for the code of others."""
    (directory / "static_site.py").write_text(example())
    types = InstalledTypes()
    known = types.find("static_site")
    (directory / "static_site.py").write_text(example() + "# changed\n")
    assert types.why_unusable("static_site") == ""
    changed = types.find("static_site")
    assert known is not None
    assert changed is not None
    assert changed.code_version != known.code_version
    known = changed
    (directory / "static_site.py").write_text("import nothing_like_this")
    assert types.find("static_site") == known
    assert "nothing_like_this" in types.why_unusable("static_site")
    assert types.find("static_site") is None


def test_properties_are_shown_without_running_any_installed_module(tmp_path: Path) -> None:
    """Every viewer may ask for the properties of a type."""
    trace = tmp_path / "trace"
    (tmp_path / "installed.py").write_text(f"open({str(trace)!r}, 'w')")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
        with pytest.raises(Refused):
            show_type(ClusterView(), InstalledTypes(), "installed:Type")
        assert not trace.exists()
        assert InstalledTypes().find("installed:Type") is None
        assert trace.exists(), "an administrator may run it"


def test_check_of_a_type_names_the_broken_rules(tmp_path: Path) -> None:
    (tmp_path / "good.py").write_text(example().replace('"static_site"', '"good"'))
    (tmp_path / "bad.py").write_text(
        example().replace('"static_site"', '"bad"').replace("await program.kill()", "pass")
    )

    def check(name: str) -> tuple[int, list[str]]:
        command = (
            sys.executable,
            "-m",
            "quorate",
            "resource",
            "type",
            "check",
            f"./{name}.py",
            "--set",
            "directory=/srv",
            "--json",
        )
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        return done.returncode, [one["rule"] for one in json.loads(done.stdout)["checks"] if one["fault"]]

    assert check("good") == (0, [])
    status, broken = check("bad")
    assert status == 1
    assert "nothing is left after terminate" in broken


WRONG_KIND = """
from quorate.sdk.author import Manifest, PropertyDefinition, ResourceType
class Own(ResourceType):
    manifest = Manifest(name="own", display_name="Own", description="An own type.",
                        properties=(PropertyDefinition(name="size", kind="number of bytes", words="size"),))
"""


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("import nothing_like_this", "ModuleNotFoundError: No module named 'nothing_like_this'"),
        ("def (", "SyntaxError"),
        ("raise SystemExit(0)", "SystemExit: 0"),
        ("import os; os._exit(0)", "terminated the process"),
        ("name = 'own'", "no resource type whose manifest has the name own"),
        (WRONG_KIND, "has a value of a wrong type"),
        ('print("x" * 5_000_000)', "no resource type whose manifest has the name own"),
    ],
)
def test_code_that_does_not_work_is_refused_with_the_reason(directory: Path, code: str, reason: str) -> None:
    (directory / "own.py").write_text(code)
    types = InstalledTypes()
    assert types.find("own") is None
    assert reason in types.why_unusable("own")


@pytest.mark.slow
def test_code_that_never_returns_is_ended_with_all_its_processes(directory: Path) -> None:
    started = directory / "started"
    (directory / "own.py").write_text(
        "import pathlib, subprocess\n"
        "child = subprocess.Popen(('sleep', '999'))\n"
        f"pathlib.Path({str(started)!r}).write_text(str(child.pid))\n"
        "child.wait()"
    )
    assert "was not loaded within 10 s" in InstalledTypes().why_unusable("own")

    def command_line() -> bytes:
        try:
            return Path(f"/proc/{started.read_text()}/cmdline").read_bytes()
        except OSError:
            return b""

    until("the process has ended", lambda: command_line() == b"", 10.0)


@pytest.mark.root
def test_code_that_others_can_change_is_refused(directory: Path) -> None:
    path = directory / "static_site.py"
    path.write_text(example())
    path.chmod(0o666)
    assert "must not run as root, because" in InstalledTypes().why_unusable("static_site")
    path.unlink()
    os.mkfifo(path)
    assert "not a regular file" in InstalledTypes().why_unusable("static_site")


OWN = """
from quorate.model.base import replace
from misbehaving_types import WellBehaved

with open("TRACE", "a") as trace:
    trace.write("loaded VERSION\\n")


class Own(WellBehaved):
    manifest = replace(WellBehaved.manifest, name="own")

    async def open(self):
        self.context.log("opened VERSION")
"""


@pytest.mark.root
def test_type_is_loaded_once_and_again_at_the_next_start_after_its_file_has_changed(
    directory: Path, tmp_path: Path
) -> None:
    """The daemon and the resource host keep running."""
    path, trace = directory / "own.py", tmp_path / "trace"
    with HostUnderTest(tmp_path, name="own-1") as host:
        service = host.connect()
        for number in (1, 2, 3):
            version = min(number, 2)
            path.write_text(OWN.replace("TRACE", str(trace)).replace("VERSION", str(version)))
            os.utime(path, (version, version))
            if number == 1:
                service.send(Open("r", "own", "r", {}), Open("r", "own", "another name", {}))
            service.send(Online("r", number))
            service.state(ReportedState.ONLINE)
            service.send(Offline("r", number))
            service.state(ReportedState.OFFLINE)
        assert trace.read_text().splitlines() == ["loaded 1", "loaded 2"]
        logged = [report.text for report in service.seen if isinstance(report, LogRecord)]
        assert logged == ["opened 1", "opened 2"]
        host.process.send_signal(signal.SIGTERM)
        assert host.wait() == 0


SLOW_CLOSE = """
    async def close(self):
        import asyncio, pathlib
        self.context.log("closing")
        await asyncio.sleep(0.3)
        pathlib.Path("TRACE").write_text("closed")
"""


@pytest.mark.root
def test_host_that_is_stopped_lets_a_type_finish_closing(directory: Path, tmp_path: Path) -> None:
    """The daemon stops the host of a deleted resource right after it has told it to close the resource."""
    trace = tmp_path / "trace"
    (directory / "own.py").write_text((OWN + SLOW_CLOSE).replace("TRACE", str(trace)))
    with HostUnderTest(tmp_path, name="own-1") as host:
        service = host.connect()
        service.send(Open("r", "own", "r", {}), Close("r", deleted=True))
        service.until(lambda report: isinstance(report, LogRecord) and report.text == "closing")
        host.process.send_signal(signal.SIGTERM)
        assert host.wait() == 0
    assert trace.read_text() == "closed"
