"""The configuration of bird in docs/howto/bgp.md, with a real router at the other end of a cable."""

from __future__ import annotations

import contextlib
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.cable import Namespace, cable, run
from real_nodes.under_watch import until

__all__ = ["cable"]
pytestmark = [pytest.mark.root, pytest.mark.slow, pytest.mark.needs("bird")]

PAGE = Path(__file__).parents[2] / "docs/howto/bgp.md"
ROUTER = """
router id {own};
protocol device {{}}
protocol kernel {{ ipv4 {{ export all; }}; }}
protocol bfd {{ interface "*" {{ interval 300 ms; multiplier 3; }}; }}
protocol bgp {{
  local as 64500; neighbor {node} as 64501; bfd on;
  error wait time 1, 1; connect delay time 1; connect retry time 1;
  ipv4 {{ import all; export none; }};
}}
"""


@contextlib.contextmanager
def bird(end: Namespace, file: Path, configuration: str) -> Iterator[None]:
    file.write_text(configuration)
    with subprocess.Popen(("ip", "netns", "exec", end.name, "bird", "-f", "-c", file, "-s", f"{file}.ctl")) as daemon:
        try:
            yield
        finally:
            daemon.kill()


def test_route_returns_soon_after_a_short_outage_of_the_link(
    cable: tuple[Namespace, Namespace], tmp_path: Path
) -> None:
    """By default, bird would wait for 60 s."""
    node, router = cable
    recipe = re.findall(r"```text\n(router id.*?)```", PAGE.read_text(), re.DOTALL)[0]
    recipe = recipe.replace("198.51.100.254", router.own).replace("198.51.100.1", node.own)

    def has_route() -> bool:
        return bool(subprocess.check_output(("ip", "-n", router.name, "route", "show", "192.0.2.80/32")))

    run("ip", "-n", node.name, "link", "set", "lo", "up")
    run("ip", "-n", node.name, "address", "add", "192.0.2.80/32", "dev", "lo")
    with bird(node, tmp_path / "n", recipe), bird(router, tmp_path / "r", ROUTER.format(own=router.own, node=node.own)):
        until("the router has the route", has_route)
        run("ip", "-n", router.name, "link", "set", "link0", "down")
        until("bird has lost its session", lambda: b"Established" not in protocols(tmp_path / "n") and not has_route())
        run("ip", "-n", router.name, "link", "set", "link0", "up")
        until("the route has returned", has_route, 30)


def protocols(file: Path) -> bytes:
    return subprocess.check_output(("birdc", "-s", f"{file}.ctl", "show", "protocols"))
