"""Routed addresses on real nodes, behind a cloud (moto), a load balancer (HAProxy) and BGP (bird and FRR)."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from promises import check_one_owner
from real_nodes.made_labs import namespaced, shown
from real_nodes.readiness import check_no_false_warning
from real_nodes.under_watch import Cluster, until
from servers import cloud_program

from quorate.lab import backends
from quorate.lab.plan import CLIENT_NETWORK
from quorate.lab.scenario import WEB_SERVER_ARGV
from quorate.runtime.clock import boot_time_s

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("haproxy", "bird", "frr", "curl", "psmisc"),
]

NODES = ("node1", "node2", "node3")
BGP_PAGE = (Path(__file__).parents[2] / "docs/howto/bgp.md").read_text()
ROUTER = """
router id 10.77.9.250;
protocol device {}
protocol kernel { ipv4 { export all; }; merge paths on; }
protocol bfd { interface "*" { interval 300 ms; multiplier 3; }; }
template bgp nodes { local as 64500; bfd on; passive on; error wait time 1, 2; ipv4 { import all; export none; }; }
""" + "".join(f"protocol bgp from nodes {{ neighbor 10.77.9.{number} as 64501; }}\n" for number in (1, 2, 3))
BALANCER = """
defaults
  timeout connect 1s
  timeout client 5s
  timeout server 5s
listen web
  bind 127.0.0.1:8000
  option httpchk
""" + "".join(f"  server n{n} 10.77.9.{n}:8001 check port 61000 inter 200ms rise 1 fall 2\n" for n in (1, 2, 3))


class Routed(Cluster):
    """Three nodes, and a client that is also their cloud, load balancer or router."""

    @property
    def client(self) -> str:
        return CLIENT_NETWORK.address(self.lab.machine("client").host)

    def quorate(self, command: str, *more: str, on: str = "node3") -> str:
        return self.scenario.cli(on, *command.split(), *more)

    def add(self, name: str, listens: str, options: str) -> None:
        program = " ".join((*WEB_SERVER_ARGV, listens))
        self.quorate(f"add {name} user=root --preferred node1,node2 {options}", "--program", program)

    def start(self, machine: str, *words: str) -> None:
        backends.start(
            self.lab.backend, self.lab.machine(machine), words, self.lab.directory / f"{machine}-servers.log"
        )

    def write(self, machine: str, path: str, text: str) -> None:
        self.execute(machine, "sh", "-c", 'printf %s "$1" >"$0"', path, text)

    def fetch(self, place: str) -> str:
        return self.execute("client", "sh", "-c", f"curl --silent --max-time 1 http://{place} || true")

    def until_answered_by(self, place: str, node: str) -> None:
        until(f"{node} answers at {place}", lambda: node in self.fetch(place), 90)

    def holders(self, address: str, *nodes: str) -> list[str]:
        return [node for node in nodes if f" {address}/32 " in self.execute(node, "ip", "address", "show", "lo")]

    def start_birds(self, *nodes: str) -> None:
        lines = re.findall(r"```text\n(router id.*?)```", BGP_PAGE, re.DOTALL)[0].replace("198.51.100.254", self.client)
        for machine in nodes:
            if self.execute(machine, "ss", "-Hltn", "sport = 179"):
                continue  # an earlier test has started it
            own = lines.replace("198.51.100.", "10.77.9.").replace("id 10.77.9.1", f"id 10.77.9.{machine[-1]}")
            self.write(machine, "/run/bird.conf", ROUTER if machine == "client" else own)
            self.start(machine, "/usr/sbin/bird", "-f", "-c", "/run/bird.conf", "-s", "/run/bird.socket")

    def start_frr(self, node: str) -> None:
        lines = re.findall(r"```text\n(ip prefix-list.*?)```", BGP_PAGE, re.DOTALL)[0]
        self.write(node, "/run/frr.conf", lines.replace("198.51.100.254", self.client))
        daemons = "for one in zebra bfdd bgpd; do /usr/lib/frr/$one --daemon --config_file /dev/null; done"
        self.start(node, "sh", "-c", f"install -d -o frr -g frr /run/frr; {daemons}; vtysh --inputfile /run/frr.conf")

    def until_routed_to(self, address: str, *nodes: str) -> None:
        def next_hops() -> set[str]:
            return set(re.findall(r"via 10.77.9.(\d+)", self.execute("client", "ip", "route", "show", address)))

        until(f"the router sends {address} to {nodes}", lambda: next_hops() == {node[-1] for node in nodes}, 60)


@pytest.fixture(scope="module")
def routed() -> Iterator[Routed]:
    with namespaced("routed") as scenario:
        scenario.allow_repeated_failures()  # the same nodes fail many times within minutes
        yield Routed(scenario)


@pytest.fixture
def cluster(routed: Routed) -> Iterator[Routed]:
    routed.until_complete()
    yield routed
    routed.lab.heal()
    routed.until_complete()
    routed.quorate("group stop web --wait")
    routed.quorate("group delete --stop web --yes")


def test_late_request_of_the_previous_owner_is_corrected_and_errors_of_aws_stop_nothing(cluster: Routed) -> None:
    place, api = f"{cloud_program.ADDRESS}:8001", f"{cluster.client}:8773"

    def cloud(path: str = "state") -> dict[str, Any]:
        return dict(json.loads(cluster.fetch(f"{api}/{path}") or "{}"))

    cluster.start("client", sys.executable, cloud_program.__file__, cluster.client, "8773", "moto", "routes")
    until("the cloud answers", lambda: bool(cloud()), 120)
    options = f"--cloud aws-route --route-tables {','.join(cloud()['tables'])} --no-start"
    cluster.add("web", f"{cloud_program.ADDRESS} 8001", f"--address {cloud_program.ADDRESS} {options}")
    keys = "environment=AWS_ACCESS_KEY_ID=a,AWS_SECRET_ACCESS_KEY=b"
    cluster.quorate(
        f"resource set web/cloud endpoint=http://{api} metadata_url=http://{api} call_timeout_ms=2min {keys}"
    )
    cluster.quorate("group start web")
    cluster.until_answered_by(place, "node1")
    check_no_false_warning(cluster.lab, "web")

    cloud("2/hold")
    cluster.quorate("group move web --to node2")
    until("the request of node2 is on its way", lambda: bool(cloud().get("is_holding")), 90)
    cluster.lab.partition("node2", "others")
    cluster.until_answered_by(place, "node1")
    until("node1 is online", lambda: cluster.read_json("node3", "group", "show", "web")["state"] == "online", 90)
    cloud("release")
    until("the late request is corrected", lambda: cloud().get("changes", [])[-2:] == ["2", "1"], 120)
    cluster.until_answered_by(place, "node1")

    cloud("refuse")
    until(
        "the status shows the error",
        lambda: "UnauthorizedOperation" in json.dumps(cluster.read_json("node3", "resource", "show", "web/cloud")),
        120,
    )
    for command in ("status", "explain group web", "explain resource web/cloud"):
        print(shown := cluster.quorate(command))
        assert "UnauthorizedOperation" in shown, command
    server = cluster.read_json("node3", "resource", "show", "web/server")
    assert (server["state"], server["owner"], server["restarts"]) == ("online", "node1", 0)
    assert "node1" in cluster.fetch(place)
    cluster.execute("client", "ip", "route", "delete", cloud_program.ADDRESS)


def test_load_balancer_follows_the_probe_port_which_closes_with_the_lease(cluster: Routed) -> None:
    cluster.write("client", "/run/haproxy.cfg", BALANCER)
    cluster.start("client", "/usr/sbin/haproxy", "-f", "/run/haproxy.cfg")
    cluster.add("web", "0.0.0.0 8001", "--address 192.0.2.11 --probe-port 61000")
    cluster.until_answered_by("127.0.0.1:8000", "node1")
    cluster.quorate("group move web --to node2 --wait")
    cluster.until_answered_by("127.0.0.1:8000", "node2")
    check_no_false_warning(cluster.lab, "web")
    cluster.lab.partition("node2", "others", networks=("a", "b"))
    cluster.until_answered_by("127.0.0.1:8000", "node1")
    check_one_owner([node for node in NODES[1:] if ":61000" in cluster.execute(node, "ss", "-Hltn")])


def test_router_follows_the_address_after_a_move_a_cut_and_a_power_loss(cluster: Routed) -> None:
    address = "192.0.2.12"
    cluster.start_birds("client", "node1")
    cluster.start_frr("node2")
    cluster.add("web", f"{address} 8001", f"--address {address} --mode routed")
    cluster.until_routed_to(address, "node1")
    check_no_false_warning(cluster.lab, "web")
    cluster.quorate("group move web --to node2 --wait")
    cluster.until_routed_to(address, "node2")
    assert "node2" in cluster.fetch(f"{address}:8001")
    began_s = cluster.lab.partition("node2", "others", networks=("a", "b"))  # its session with the router stays
    cluster.until_routed_to(address, "node1")
    print(f"after a cut: {boot_time_s() - began_s:.1f} s")
    cluster.lab.heal()
    cluster.until_complete()
    began_s = cluster.lab.power_off("node1")
    cluster.until_routed_to(address, "node2")  # without BFD, this takes minutes
    print(f"after a power loss: {boot_time_s() - began_s:.1f} s")
    assert "node2" in cluster.fetch(f"{address}:8001")
    cluster.lab.power_on("node1")
    cluster.until_complete()
    cluster.lab.power_off("node2")
    cluster.until_routed_to(address)  # BFD of FRR; the other nodes have no routing daemon now
    cluster.until_state("node2", "down", "node3")
    cluster.lab.power_on("node2")


def test_anycast_address_is_on_every_node_whose_service_runs(cluster: Routed) -> None:
    address = "192.0.2.14"
    cluster.start_birds("client", *NODES)
    cluster.quorate("group create web instances=all")
    program = f"command_line={' '.join(WEB_SERVER_ARGV)} 0.0.0.0 8001"
    cluster.quorate("resource create server --group web --type generic_application user=root restart_action=0", program)
    cluster.quorate(
        f"resource create address --group web --type ip_address --depends-on server mode=routed address={address}"
    )
    cluster.quorate("resource create probe --group web --type probe_port --depends-on server port=61000")
    cluster.quorate("group start web --wait")
    cluster.until_routed_to(address, *NODES)
    check_no_false_warning(cluster.lab, "web")
    assert "node" in cluster.fetch(f"{address}:8001")
    cluster.execute("node1", "fuser", "--kill", "8001/tcp")
    cluster.until_routed_to(address, "node2", "node3")
    cluster.lab.partition("node2", "others", networks=("a", "b"))
    cluster.until_routed_to(address, "node3")
    assert "node3" in cluster.fetch(f"{address}:8001")
    assert cluster.holders(address, *NODES) == ["node3"]


def test_pause_of_30_s_stops_nothing_with_the_recommended_lease(cluster: Routed) -> None:
    cluster.add("web", "192.0.2.13 8001", "--address 192.0.2.13 --probe-port 61000")
    cluster.quorate("cluster set lease_ms=35000")
    until("the lease is longer", lambda: cluster.lease("node1").lease_until_s > boot_time_s() + 33)
    before = cluster.execute("node1", "ss", "-Hltnp", "sport = 61000 or sport = 8001")
    began_s = cluster.lab.freeze("node1")
    until("the pause is over", lambda: boot_time_s() > began_s + 30, 60)
    cluster.lab.unfreeze("node1")
    until("the lease is renewed", lambda: cluster.lease("node1").lease_until_s > began_s + 60)
    cluster.until_coordinator_decides_again("node2", "node3")
    assert cluster.execute("node1", "ss", "-Hltnp", "sport = 61000 or sport = 8001") == before != ""
    assert cluster.holders("192.0.2.13", *NODES) == ["node1"]


def test_router_skips_an_instance_that_fails_its_health_check_or_a_check_of_its_node(cluster: Routed) -> None:
    address = "192.0.2.15"
    cluster.start_birds("client", *NODES)
    for node in NODES:
        cluster.execute(node, "sh", "-c", "mkdir /run/web && touch /run/web/health /run/uplink")
    cluster.quorate("node check create uplink --user nobody", "command:/usr/bin/test -e /run/uplink")
    cluster.quorate("group create web instances=all needs_checks=uplink")
    program = f"command_line={sys.executable} -m http.server --directory /run/web 8001"
    server = "resource create server --group web --type generic_application user=root"
    cluster.quorate(f"{server} --health-check http://127.0.0.1:8001/health", program)
    cluster.quorate(
        f"resource create address --group web --type ip_address --depends-on server mode=routed address={address}"
    )
    cluster.quorate("group start web --wait")
    cluster.until_routed_to(address, *NODES)

    cluster.execute("node3", "rm", "/run/web/health")
    why = "on node3: its health check does not pass"
    until("the server has restarted", lambda: why in str(shown(cluster.lab, "status").get("problems")), 90)
    cluster.execute("node2", "rm", "/run/uplink")
    cluster.until_routed_to(address, "node1")
    until("the check is named", lambda: "not pass check uplink" in cluster.quorate("explain group web@node2"))

    cluster.execute("node1", "rm", "/run/web/health")
    cluster.until_routed_to(address, "node2")  # its server is the last one that works
    cluster.execute("node3", "touch", "/run/web/health")
    cluster.until_routed_to(address, "node3")


def test_router_follows_an_ipv6_address_after_a_move_and_a_cut(cluster: Routed) -> None:
    address, nodes = "2001:db8:80::80", ("node1", "node2")
    on_page = re.findall(r"```text\n(router id.*?)```", BGP_PAGE, re.DOTALL)[1]
    for machine, host in (("client", 254), ("node1", 1), ("node2", 2)):
        cluster.execute(machine, "sh", "-c", "fuser --kill 179/tcp 3784/udp || true")  # the daemons of earlier tests
        link = cluster.execute(machine, "ip", "-o", "address", "show", "to", "10.77.9.0/24").split()[1]
        cluster.execute(machine, "ip", "address", "add", f"2001:db8::{host}/64", "dev", link, "nodad")
        router = ROUTER.replace("ipv4", "ipv6").replace("neighbor 10.77.9.", "neighbor 2001:db8::")
        own = on_page.replace("id 198.51.100.1", f"id 198.51.100.{host}")
        cluster.write(machine, "/run/bird.conf", router if machine == "client" else own)
        cluster.start(machine, "/usr/sbin/bird", "-f", "-c", "/run/bird.conf", "-s", "/run/bird6.socket")

    def until_served_by(node: str) -> None:
        until(f"{node} serves", lambda: cluster.fetch(f"[{address}]:8001/node").strip() == node, 90)
        check_one_owner([one for one in nodes if one != node and address in cluster.execute(one, "ip", "address")])

    for node in nodes:
        cluster.execute(node, "sh", "-c", f"mkdir /run/six && echo {node} >/run/six/node")
    program = f"{sys.executable} -m http.server --directory /run/six --bind {address} 8001"
    cluster.quorate(
        f"add web user=root --preferred node1,node2 --address {address} --mode routed", "--program", program
    )
    until_served_by("node1")
    check_no_false_warning(cluster.lab, "web")
    cluster.quorate("group move web --to node2 --wait")
    until_served_by("node2")
    cluster.lab.partition("node2", "others", networks=("a", "b"))  # its session with the router stays
    until_served_by("node1")
