"""Take the picture of the console for the manual: the overview of a real cluster that has lost a node."""

from __future__ import annotations

import sys
from pathlib import Path

from playwright.sync_api import expect
from real_nodes.client_browser import console_of
from real_nodes.made_labs import quorate_output, with_systemd

from quorate.lab.scenario import Scenario

PICTURE = Path(__file__).parents[3] / "docs/images/console-overview.png"
NODES = 5
GROUPS = ("billing", "dns", "git", "intranet", "ldap", "mail", "metrics", "shop", "tickets", "vpn", "web", "wiki")


def main(target: Path) -> None:
    with with_systemd("alpha", NODES) as lab:
        Scenario(lab, print).bring_up()
        for name in GROUPS:
            quorate_output(lab, 1, "add", name, "--program", "/bin/sleep infinity", "user=nobody")
        quorate_output(lab, 1, "group", "move", "shop", "--to", "node5", "--wait", "--reason", "more memory")
        quorate_output(lab, 1, "group", "set", "billing", "priority=3000", "--reason", "month-end runs first")
        lab.power_off(4)
        with console_of(lab) as page:
            expect(page.get_by_text("node4 is still down")).to_be_visible()
            page.reload()
            page.screenshot(path=target)


if __name__ == "__main__":
    main(Path(sys.argv[1]) if sys.argv[1:] else PICTURE)
