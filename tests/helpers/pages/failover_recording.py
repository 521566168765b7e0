"""Record a failover of a real cluster for the README, as a picture whose lines appear one after the other."""

from __future__ import annotations

import html
import re
import sys
import textwrap
from pathlib import Path

from real_nodes.built_packages import execute
from real_nodes.made_labs import quorate, quorate_output, with_systemd
from real_nodes.under_watch import until

from quorate.lab.scenario import Scenario
from quorate.runtime.clock import boot_time_s

PICTURE = Path(__file__).parents[3] / "docs/images/failover.svg"
COLUMNS, CHARACTER_PX, LINE_PX = 112, 8.45, 19
READING_S = 2.0
"""The pause after each command. The time of the failover itself is real."""


def picture(lines: list[tuple[float, str]]) -> str:
    """Return the picture of lines, each with the time at which it appears. Without animation, it shows all lines."""
    width, height = round(COLUMNS * CHARACTER_PX) + 32, (len(lines) + 1) * LINE_PX + 8
    colours = {"$": "#7ee787", "#": "#ffa657"}
    texts = (
        f'<text x="16" y="{(number + 1) * LINE_PX + 6}" fill="{colours.get(line[:1], "#e6edf3")}" '
        f'style="animation-duration:{at_s:.2f}s">{html.escape(line)}</text>'
        for number, (at_s, line) in enumerate(lines)
    )
    style = (
        "text{font:14px ui-monospace,monospace;white-space:pre;animation:hidden}"
        "@keyframes hidden{from,to{opacity:0}}@media(prefers-reduced-motion){text{animation-name:none}}"
    )
    head = f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" xml:space="preserve">'
    ground = '<rect width="100%" height="100%" rx="8" fill="#0d1117"/>'
    return "\n".join((head, f"<style>{style}</style>", ground, *texts, "</svg>", ""))


def main(target: Path) -> None:
    with with_systemd("alpha", 3) as lab:
        Scenario(lab, print).bring_up()
        lines: list[tuple[float, str]] = []
        at_s = 0.0

        def show(text: str) -> None:
            for line in text.splitlines():
                lines.extend((at_s, part) for part in textwrap.wrap(line, COLUMNS, subsequent_indent="    ") or [""])

        def run(command: str) -> None:
            nonlocal at_s
            show(f"$ quorate {command}\n{quorate_output(lab, 1, *command.split())}\n")
            at_s += READING_S

        for node in (1, 2, 3):
            execute(lab, node, "mkdir -p /var/log/nginx")
        run("add web --unit nginx --address 10.77.9.100/24 --preferred node2")
        show("# node2 loses power\n\n")
        began_s = lab.power_off(2)
        until(
            "web has moved",
            lambda: bool(re.search("online +online +node[13]", quorate(lab, 1, "group", "list").stdout)),
        )
        at_s += boot_time_s() - began_s
        run("group list")
        until("the incident is recorded", lambda: quorate(lab, 1, "incident", "show").returncode == 0)
        run("incident show")
        target.write_text(picture(lines))


if __name__ == "__main__":
    main(Path(sys.argv[1]) if sys.argv[1:] else PICTURE)
