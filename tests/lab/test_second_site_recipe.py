"""The page about a second site: an asynchronous replica, its takeover by hand, what is lost, and the way back."""

from __future__ import annotations

import re

import pytest
from real_nodes.built_packages import execute
from real_nodes.day_two import ADD_DATABASE, CREATE, DATABASE, PAGES, TIMEOUT_S, replicas_in_sync, run, sql
from real_nodes.made_labs import shown, voters_up, with_systemd
from real_nodes.ssh_servers import allow_logins
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab

pytestmark = [
    pytest.mark.soak,
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.needs("systemd", "ssh", "postgresql"),
]

SOUTH = "10.77.8.111"
BOTH = f"{DATABASE},{SOUTH}"
ROWS = "SELECT string_agg(what, ' ' ORDER BY what) FROM orders"


def commands(heading: str) -> list[str]:
    section = (PAGES / "second-site.md").read_text().partition(f"## {heading}\n")[2].partition("\n## ")[0]
    return re.findall(r"^ {4,}((?:quorate|systemctl) .*)$", section.replace("198.51.100.20", SOUTH), re.MULTILINE)


def roles(lab: Lab) -> dict[str, str]:
    return {one["node"]: one["role"] for one in shown(lab, "replica", "list", "db").get("replicas", ())}


def role_of_n3(lab: Lab) -> str:
    return roles(lab).get("n3", "")


def test_south_takes_over_by_hand_and_gives_the_database_back() -> None:
    with with_systemd("second-site", 3) as lab:
        allow_logins(lab, 1)
        run(lab, CREATE)
        front = "$(ip -o address show to 10.77.9.0/24 | cut -d' ' -f2)"
        execute(lab, 3, f"own={front}; ip address flush dev $own; ip address add 10.77.8.3/24 dev $own")
        backends.run(lab.backend, lab.machine("client"), ("sh", "-c", f"ip address add 10.77.8.250/24 dev {front}"))
        for command in (ADD_DATABASE, *commands("Add the second site")):
            run(lab, command)
        assert sql(lab, "CREATE TABLE orders AS SELECT 'before' AS what") == ""
        until("n3 follows", lambda: role_of_n3(lab) == "asynchronous", TIMEOUT_S)
        replica = f'cd /; runuser -u postgres -- psql -c "{ROWS}"'
        until("n3 has the row", lambda: "before" in run(lab, replica, on=3, status=None), TIMEOUT_S)

        lab.partition("node3", "others")
        until("n3 is down", lambda: role_of_n3(lab) == "node_down", TIMEOUT_S)
        assert sql(lab, "INSERT INTO orders VALUES ('lost')") == "", "the cut link does not disturb north"
        for machine in (1, 2):
            lab.power_off(machine)
        lab.heal()
        assert "before" not in sql(lab, ROWS, BOTH), "south does not take over by itself"

        *forcing, accept = commands("Take over in south")
        for command in forcing:
            run(lab, command, on=3, typed="alpha\n")
        until("the database waits", lambda: "--accept-loss" in run(lab, "quorate status", on=3, status=None), TIMEOUT_S)
        run(lab, accept, on=3, typed="db\n")
        assert sql(lab, "INSERT INTO orders VALUES ('south')", BOTH) == ""
        assert sql(lab, ROWS, BOTH) == "before south"

        for machine in (1, 2):
            lab.power_on(machine)
        until("north keeps its commits", lambda: [*roles(lab).values()].count("diverged") == 2, TIMEOUT_S)
        *rebuilds, move = commands("The way back")
        for command in rebuilds:
            run(lab, command, on=3)
        until("north is in sync", lambda: replicas_in_sync(lab) >= {"n1", "n2"}, TIMEOUT_S)
        run(lab, move, on=3)
        assert sql(lab, ROWS) == "before south"
        until("n3 follows again", lambda: role_of_n3(lab) == "asynchronous", TIMEOUT_S)
        until("all vote again", lambda: set(voters_up(lab)) == {"n1", "n2", "n3"}, TIMEOUT_S)
        run(lab, "quorate status")
