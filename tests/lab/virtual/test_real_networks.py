"""Two nodes and a witness host on a bond with VLANs: pulled cables, delay and loss, and a network outage.

All networks of the cluster and the virtual IP are on the one bond, so nothing else can hide its failure.
Machine 3 is the witness host, and also the client of the address. Node 2 uses LACP, the others active-backup.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from real_nodes.beacons import Beacons
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, Machines, virtual_machines

from quorate.core.authority.timings import WIDE_TIMINGS
from quorate.lab.plan import CLUSTER_NETWORKS, STORAGE_NETWORKS

pytestmark = ON_VIRTUAL_MACHINES
ADDRESS = "10.77.30.80"
LACP_ADDRESS = "10.77.30.81"
CABLES = ("a", "san1")
LACP_SWITCH = """
ip netns add switch
ip link set net-san1 down
ip link set net-a netns switch
ip -n switch link add trunk type bond mode 802.3ad miimon 100 lacp_rate fast
for cable in 1 2; do
  ip link add lacp$cable type veth peer name port$cable netns switch
  ip -n switch link set port$cable master trunk
done
ip -n switch link add ports type bridge
for port in net-a trunk; do ip -n switch link set $port master ports up; done
ip -n switch link set ports up
"""
"""The switch of the lab has no LACP. So node 2 has one with two cables in a namespace, and net-a is its uplink."""
BOND = r"""
cd /etc/systemd/network
rm 50-net-a.network 50-net-b.network 50-net-san1.network
ip address flush net-a; ip address flush net-b; ip address flush net-san1
prepare
file() { name=$1; shift; printf '%s\n' "$@" >40-$name; }
file bond0.netdev [NetDev] Name=bond0 Kind=bond [Bond] Mode=$mode MIIMonitorSec=100ms
file cables.network [Match] "Name=$cables" [Network] Bond=bond0
file bond0.network [Match] Name=bond0 [Network] Address=10.77.1.$number/24 VLAN=bond0.2 VLAN=bond0.30
for id in 2 30; do
  file bond0.$id.netdev [NetDev] Name=bond0.$id Kind=vlan [VLAN] Id=$id
  file bond0.$id.network [Match] Name=bond0.$id [Network] Address=10.77.$id.$number/24
done
systemctl restart systemd-networkd
/lib/systemd/systemd-networkd-wait-online -i bond0.2 -i bond0.30
"""


@pytest.fixture(scope="module")
def machines() -> Iterator[Machines]:
    with virtual_machines(3) as made:
        for machine in made.lab.plan.node_machines:
            made.on_switch("ip", "link", "set", machine.port(STORAGE_NETWORKS[0]), "master", CLUSTER_NETWORKS[0].bridge)
            kind = "mode=active-backup cables='net-a net-san1'; prepare() { :; }"
            if machine.number == 2:
                kind = f"mode=802.3ad cables='lacp1 lacp2'; prepare() {{ {LACP_SWITCH} }}"
            made.run(machine.number, f"number={machine.number} {kind}; {BOND}")
        made.form(2)
        made.add_witness(3)
        yield made


def _until_address_on(machines: Machines, node: int, address: str = ADDRESS) -> None:
    """Wait until the client gets responses, and knows the hardware address of this node without a new request."""
    card = machines.run(node, "cat /sys/class/net/bond0/address").strip()
    machines.until(f"node {node} has announced", lambda: card in machines.run(3, f"ip neighbour show {address}"))
    machines.run(3, f"ping -c 1 -w 10 {address}")


def _active_cable(machines: Machines, node: int) -> str:
    return machines.run(node, "cat /sys/class/net/bond0/bonding/active_slave").strip().removeprefix("net-")


def test_address_on_a_vlan_outlasts_one_cable_of_the_bond_and_moves_without_both(
    machines: Machines, beacons: Beacons
) -> None:
    started = beacons.add("web", 1, "--address", f"{ADDRESS}/24")
    machines.run(3, f"ping -c 1 -w 10 {ADDRESS}")
    pulled = _active_cable(machines, 1)
    machines.set_link(1, pulled, up=False)
    beacons.keeps_running(started, WIDE_TIMINGS.takeover_bound_s)
    assert _active_cable(machines, 1) == next(cable for cable in CABLES if cable != pulled)
    _until_address_on(machines, 1)

    machines.set_link(1, _active_cable(machines, 1), up=False)
    moved = beacons.until_on("web", 2)
    _until_address_on(machines, 2)
    for cable in CABLES:
        machines.set_link(1, cable, up=True)
    machines.until_complete(voters=3)
    assert ADDRESS not in machines.run(1, "ip address")

    machines.run(2, "systemctl restart systemd-networkd")  # as an upgrade of systemd does
    beacons.keeps_running(beacons.until_on(moved.group, 2), WIDE_TIMINGS.takeover_bound_s)
    _until_address_on(machines, 2)


def test_address_outlasts_each_cable_of_an_lacp_bond(machines: Machines, beacons: Beacons) -> None:
    def until_aggregated() -> None:
        """Wait until all four LACP ports are collecting and distributing (port state 61, or 63 at the fast rate)."""
        count = "grep -c 'port state: 6[13]' /proc/net/bonding/bond0"
        machines.until("both cables carry traffic", lambda: machines.attempt(2, count).stdout == "4\n")

    started = beacons.add("lacp", 2, "--address", f"{LACP_ADDRESS}/24")
    machines.run(3, f"ping -c 1 -w 10 {LACP_ADDRESS}")
    for cable in ("port1", "port2"):
        until_aggregated()
        machines.run(2, f"ip -n switch link set {cable} down")
        beacons.keeps_running(started, WIDE_TIMINGS.takeover_bound_s)
        _until_address_on(machines, 2, LACP_ADDRESS)
        machines.run(2, f"ip -n switch link set {cable} up")
    until_aggregated()


def _delay(machines: Machines, delay_ms: int, loss_percent: int) -> None:
    """Add egress delay and packet loss on each machine. The uplink of node 2 is in the network namespace `switch`."""
    for machine in machines.lab.plan.node_machines:
        if machine.number == 2:
            machines.run(2, f"tc -n switch qdisc replace dev net-a root netem delay {delay_ms}ms loss {loss_percent}%")
        else:
            machines.lab.vm_backend.delay(machine, (CLUSTER_NETWORKS[0], STORAGE_NETWORKS[0]), delay_ms, loss_percent)


def test_delay_and_loss_stop_no_group_and_no_move(machines: Machines, beacons: Beacons) -> None:
    first, second = beacons.add("first", 1), beacons.add("second", 2)
    _delay(machines, 40, 5)
    assert float(machines.run(1, "ping -c 1 -w 10 10.77.2.2").split("time=")[1].split()[0]) >= 80
    beacons.keeps_running(first, 4 * WIDE_TIMINGS.takeover_bound_s)
    machines.quorate("group", "move", "first", "--to", "node2", "--wait")
    beacons.until_on("first", 2)
    beacons.keeps_running(second, 0)
    _delay(machines, 0, 0)


def _pull_all(machines: Machines, numbers: tuple[int, ...], *, up: bool) -> None:
    """Drop the frames of these machines in the switch, so that their links stay up."""
    for machine in map(machines.lab.machine, numbers):
        for network in (CLUSTER_NETWORKS[0], STORAGE_NETWORKS[0]):
            bridge = ("master", CLUSTER_NETWORKS[0].bridge) if up else ("nomaster",)
            machines.on_switch("ip", "link", "set", machine.port(network), *bridge)


def test_program_is_frozen_in_a_network_outage_and_killed_frozen_after_a_takeover(
    machines: Machines, beacons: Beacons
) -> None:
    def is_frozen() -> bool:
        events = "cat /sys/fs/cgroup$(cut -d: -f3 /proc/$(pgrep -f 'beacon froze[n]')/cgroup)/cgroup.events"
        return "frozen 1" in machines.run(1, events)

    started = beacons.add("frozen", 1)
    _pull_all(machines, (1, 2), up=False)
    machines.until("the kernel has frozen the program", is_frozen)
    _pull_all(machines, (1, 2), up=True)
    beacons.keeps_running(started, WIDE_TIMINGS.takeover_bound_s)

    _pull_all(machines, (1,), up=False)
    beacons.until_on("frozen", 2)
    assert is_frozen()
    _pull_all(machines, (1,), up=True)
    machines.until("the old program has ended", lambda: machines.attempt(1, "pgrep -f 'beacon froze[n]'").returncode)
