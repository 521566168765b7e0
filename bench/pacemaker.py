"""Measure Pacemaker with Corosync on three lab machines, for comparison with Quorate. Prints one line per figure.

    sudo .venv/bin/python bench/pacemaker.py [--runs 5] [--seconds 20] [--writes 400] [--groups 500]
    sudo .venv/bin/python bench/pacemaker.py --silences 2,10,50
    sudo .venv/bin/python bench/pacemaker.py --defaults [--runs 5]
    sudo .venv/bin/python bench/pacemaker.py --only-idle [--seconds 20]

Each figure has the name and the definition that it has in `cold_start.py`, `idle.py`, `writes.py`, `outages.py` or
`many_groups.py`. In these names, the node that "leads the store" is Pacemaker's designated controller (DC).

Corosync has two networks and a token time of 1 s. Pacemaker checks the web server every second, and fences a lost node.
A new cluster waits 20 s for a DC (`dc-deadtime`). These things are easier for Pacemaker than for Quorate:

- The fence agent reports success immediately.
- Pacemaker acknowledges a change before the change is on a disk.
- Each of the many groups is one Dummy resource, which starts no program and is not monitored.

With `--silences`, Corosync has its default settings, and the figures are those of `silences.py`. With `--defaults`,
it has them, too, and the web server is checked every 10 s, as most agents advise. Only the outages are measured then.
"""

from __future__ import annotations

import argparse
import ctypes
import itertools
import sys
import time
import xml.etree.ElementTree as ET
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import idle
import writes
from figures import report, report_runs, sized
from other_clusters import NODES, TIMEOUT_S, first_answer_ms, machines, outage_ms, pause_at_random, require, run, start
from quorate.lab import backends
from quorate.lab.plan import CLUSTER_NETWORKS, SHARED_DIRECTORY, SHARED_MOUNT_POINT
from quorate.lab.scenario import GROUP_NAME, VIRTUAL_IP, WEB_SERVER_ARGV, WEB_SERVER_PORT, Scenario
from quorate.runtime.shell_scripts import read_script, shell_command
from server_start import server_start_ms

LAB: Final = "bench-pacemaker"
GROUPS_TIMEOUT_S: Final = 600.0

COROSYNC: Final = """
totem {{
    version: 2
    cluster_name: bench
    {token}
    crypto_cipher: aes256
    crypto_hash: sha256
    keyfile: {shared}/key
}}
quorum {{
    provider: corosync_votequorum
    two_node: {two_node:d}
}}
system {{
    sched_rr: no
    move_to_root_cgroup: no
}}
nodelist {{
{nodes}}}
"""
"""The settings of Corosync. It must stay in the cgroup of its machine, so it gets no real-time priority."""

SHORT_TOKEN: Final = "token: 1000\n    token_coefficient: 0"

FENCE_AGENT: Final = read_script(__file__, "fence-agent")

SERVER_AGENT: Final = read_script(
    __file__, "server-agent", WEB_SERVER=" ".join(WEB_SERVER_ARGV), ADDRESS=VIRTUAL_IP, PORT=WEB_SERVER_PORT
)

BOOT: Final = read_script(__file__, "boot-pacemaker", SHARED_POINT=SHARED_MOUNT_POINT)

CONFIGURATION: Final = f"""
<configuration>
  <crm_config><cluster_property_set id="options">
    <nvpair id="fence-action" name="stonith-action" value="off"/>
  </cluster_property_set></crm_config>
  <rsc_defaults><meta_attributes id="defaults">
    <nvpair id="stickiness" name="resource-stickiness" value="100"/>
  </meta_attributes></rsc_defaults>
  <resources>
    <primitive id="fence" class="stonith" type="fence_bench"><instance_attributes id="fence-settings">
      <nvpair id="fence-nodes" name="pcmk_host_list" value="{" ".join(NODES)}"/>
    </instance_attributes></primitive>
    <group id="{GROUP_NAME}">
      <primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="address-settings">
          <nvpair id="address-ip" name="ip" value="{VIRTUAL_IP}"/>
          <nvpair id="address-prefix" name="cidr_netmask" value="24"/>
        </instance_attributes>
      </primitive>
      <primitive id="server" class="ocf" provider="bench" type="server">
        <operations><op id="server-monitor" name="monitor" interval="1s"/></operations>
      </primitive>
    </group>
  </resources>
</configuration>
"""


class Pacemaker:
    """A Pacemaker cluster on the machines of a lab."""

    def __init__(self, scenario: Scenario, token: str) -> None:
        self._scenario, self._lab = scenario, scenario.lab
        self._shared = self._lab.directory / SHARED_DIRECTORY
        self._names = [machine.name for machine in self._lab.plan.node_machines]
        nodes = ""
        for machine in self._lab.plan.node_machines:
            links = [f"ring{n}_addr: {network.address(machine.host)}" for n, network in enumerate(CLUSTER_NETWORKS)]
            nodes += "\n".join(("node {", f"name: {machine.name}", f"nodeid: {machine.number}", *links, "}\n"))
        (self._shared / "corosync.conf").write_text(
            COROSYNC.format(shared=SHARED_MOUNT_POINT, nodes=nodes, token=token, two_node=len(self._names) == 2)
        )
        for name, text in (("fence/fence_bench", FENCE_AGENT), ("ocf/bench/server", SERVER_AGENT)):
            (self._shared / name).parent.mkdir(parents=True)
            (self._shared / name).write_text(f"#!/bin/sh\n{text}\n")
            (self._shared / name).chmod(0o755)
        self._run("corosync-keygen", "--key-file", f"{SHARED_MOUNT_POINT}/key")

    def form(self, configuration: str = CONFIGURATION) -> float:
        """Start the nodes and the web server. Return the seconds until all nodes were online."""
        began_s = time.monotonic()
        for node in self._names:
            start(self._lab, node, *shell_command(BOOT))
        self._until_all_online()
        took_s = time.monotonic() - began_s
        self._add(configuration)
        return took_s

    def measure_idle(self, seconds: float) -> None:
        """Report what the programs use on a node that is neither the DC nor the owner of a group."""
        _, owner, node = self._nodes()
        self._place(owner)
        time.sleep(3.0)
        pids = self._lab.backend.processes(self._lab.machine(node))
        pids = [pid for pid in pids if Path(f"/proc/{pid}/comm").read_text().startswith(("corosync", "pacemaker"))]
        report("node3 (idle) [Pacemaker]: processor time", idle.cpu_percent(pids, seconds), "% of a core")
        report("node3 (idle) [Pacemaker]: resident memory", sum(map(idle.resident_mb, pids)), "MB")
        report("node3 (idle) [Pacemaker]: memory (PSS)", sum(map(idle.proportional_mib, pids)), "MiB")

    def measure_writes(self, count: int) -> None:
        """Report how long a change of the group's description takes."""
        median_ms = float(self._run(sys.executable, __file__, writes.ON_NODE, str(count)))
        report("a change over one connection [Pacemaker], median", median_ms, "ms", note="answered before it is stored")
        self._settle()

    def measure_outages(self, runs: int, label: str = "Pacemaker", check_interval_s: float = 1.0) -> None:
        """Report how long clients get no response after each kind of fault, without the start of the web server."""
        start_ms = server_start_ms()
        faults: dict[str, Callable[[], float]] = {
            "planned move": self._move,
            "crash of the web server": partial(self._crash, check_interval_s),
            "power loss, owner does not lead the store": partial(self._power_loss, is_dc=False),
            "power loss, owner leads the store": partial(self._power_loss, is_dc=True),
        }
        for name, fault in faults.items():
            report_runs(f"{name} [{label}]", [fault() - start_ms for _ in range(runs)], "ms")

    def measure_groups(self, count: int) -> None:
        """Report how long many resources need to start, and to start again after the loss of a third of them."""
        self._run("crm_attribute", "--name", "stop-all-resources", "--update", "true")
        nodes, resources, places = self._nodes(), "", ""
        for n in range(count):
            resources += f'<primitive id="r{n}" class="ocf" provider="pacemaker" type="Dummy"/>'
            places += f'<rsc_location id="place{n}" rsc="r{n}" node="{nodes[n % len(nodes)]}" score="50"/>'
        self._add(
            f"<configuration><resources>{resources}</resources><constraints>{places}</constraints></configuration>"
        )

        began_s = time.monotonic()
        self._run("crm_attribute", "--name", "stop-all-resources", "--delete")
        self._until_dummies_run(count, nodes)
        report(f"{count} groups: all started [Pacemaker]", time.monotonic() - began_s, "s")
        self._settle()

        lost, began_s = self._dummies(nodes[1]), time.monotonic()
        self._lab.power_off(nodes.pop(1))
        self._until_dummies_run(count, nodes)
        name = f"{lost} of {count} groups lose their node [Pacemaker]: all taken over"
        report(name, time.monotonic() - began_s, "s")

    def measure_silences(self, lengths_s: Sequence[float]) -> None:
        """Report what an outage of all networks does to the web server, and how long a takeover takes."""
        for length_s in lengths_s:
            owner = self._nodes()[1]
            self._place(owner)
            server = self._scenario.server_pid(self._lab.machine(owner))
            answer_ms = first_answer_ms(self._scenario, length_s)
            time.sleep(10.0)  # Pacemaker may stop the server after the network outage
            name = f"all networks are silent for {length_s:g} s [Pacemaker, default settings]"
            report(f"{name}: programs restarted", int(not Path(f"/proc/{server}").exists()), "of 1")
            report(f"{name}: first answer afterwards", answer_ms, "ms")
            self._boot_all()
        name = "power loss, owner does not lead the store [Pacemaker, default settings]"
        report_runs(name, [self._power_loss(is_dc=False) - server_start_ms()], "ms")

    def _boot_all(self) -> None:
        """Begin with a new cluster. The fence agent has switched nothing off, so a fenced node has left the cluster."""
        for node in NODES:
            self._lab.power_off(node)
            self._lab.power_on(node, program=None)
        self.form()

    # ---------------------------------------------------------------- faults

    def _move(self) -> float:
        _, first, second = self._nodes()
        self._place(first)
        return outage_ms(self._scenario, lambda: self._request_move(second))

    def _crash(self, check_interval_s: float) -> float:
        owner = self._nodes()[1]
        self._place(owner)
        pause_at_random(check_interval_s)
        server = self._scenario.server_pid(self._lab.machine(owner))
        return outage_ms(self._scenario, lambda: backends.kill([server]))

    def _power_loss(self, *, is_dc: bool) -> float:
        owner = self._nodes()[0 if is_dc else 1]
        return self.lose(owner, partial(self._lab.power_off, owner), partial(self._lab.power_on, owner, program=None))

    def lose(self, owner: str, fail: Callable[[], object], power_on: Callable[[], object]) -> float:
        """Let the owner fail so that it ends up off, and bring it back. Return the outage in milliseconds."""
        self._place(owner)
        found_ms = outage_ms(self._scenario, fail)
        power_on()
        start(self._lab, owner, *shell_command(BOOT))
        self._until_all_online()
        self._settle()
        return found_ms

    # ---------------------------------------------------------------- commands

    def _run(self, *words: str) -> str:
        return run(self._lab, NODES[0], *words, timeout_s=GROUPS_TIMEOUT_S)

    def _add(self, configuration: str) -> None:
        """Add objects to the configuration, and wait until Pacemaker has nothing left to do."""
        (self._shared / "added.xml").write_text(configuration)
        self._run("cibadmin", "--modify", "--scope", "configuration", "--xml-file", f"{SHARED_MOUNT_POINT}/added.xml")
        self._settle()

    def _settle(self) -> None:
        """Wait until Pacemaker has nothing left to do."""
        self._run("crm_resource", "--wait")

    def _request_move(self, node: str) -> None:
        self._run("crm_resource", "--resource", GROUP_NAME, "--move", "--node", node)

    def _place(self, node: str) -> None:
        """Move the group to this node if it is elsewhere, and remove the constraint that a move leaves."""
        if node not in self._run("crm_resource", "--resource", GROUP_NAME, "--locate"):
            self._request_move(node)
            self._settle()
        self._run("crm_resource", "--resource", GROUP_NAME, "--clear")
        time.sleep(0.7)

    def _nodes(self) -> list[str]:
        """Return the nodes that are online, the DC first. Return no nodes if Pacemaker does not respond yet."""
        try:
            status = ET.fromstring(self._run("crm_mon", "--output-as", "xml"))
        except RuntimeError:
            return []
        online = sorted(status.iterfind("nodes/node[@online='true']"), key=lambda node: node.get("is_dc") != "true")
        return [node.attrib["name"] for node in online if node.get("pending") == "false"]

    def _until_all_online(self) -> None:
        self._scenario.wait_until("all nodes are online", lambda: len(self._nodes()) == len(self._names), TIMEOUT_S)

    def _dummies(self, node: str) -> int:
        """Return how many Dummy resources run on a node. To count their files disturbs Pacemaker less than to ask."""
        init_process = self._lab.backend.execution_target(self._lab.machine(node)).first_process
        return len(list(Path(f"/proc/{init_process}/root/run").glob("Dummy-*.state")))

    def _until_dummies_run(self, count: int, nodes: list[str]) -> None:
        self._scenario.wait_until(
            "all resources run", lambda: sum(map(self._dummies, nodes)) == count, GROUPS_TIMEOUT_S
        )


def write_on_node(count: int) -> None:
    """Print the median time of a change in milliseconds. Only Pacemaker's library can keep a connection open."""
    library = ctypes.CDLL("libcib.so.27")
    library.cib_new.restype = library.string2xml.restype = ctypes.c_void_p
    for_commands, wait_for_answer = 0, 1 << 12  # cib_command and cib_sync_call
    connection = ctypes.c_void_p(library.cib_new())
    assert library.cib_native_signon(connection, b"bench", for_commands) == 0

    numbers = itertools.count()

    def change() -> None:
        number = next(numbers)
        group = ctypes.c_void_p(
            library.string2xml(f'<group id="{GROUP_NAME}" description="change {number}"/>'.encode())
        )
        code = library.cib_internal_op(
            connection, b"cib_modify", None, b"resources", group, None, wait_for_answer, None
        )
        assert code == 0, code

    print(*writes.medians_ms([change], count))


def main() -> None:
    """Run all measurements on one cluster."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    parser.add_argument("--seconds", type=float, default=sized(20.0, 1.0))
    parser.add_argument("--writes", type=int, default=sized(400, 5))
    parser.add_argument("--groups", type=int, default=sized(500, 3))
    parser.add_argument("--silences")
    parser.add_argument("--defaults", action="store_true")
    parser.add_argument("--only-idle", action="store_true")
    options = parser.parse_args()
    require("Pacemaker", ("pacemakerd", "crm_mon", "corosync"), "pacemaker pacemaker-cli-utils corosync")
    with machines(LAB) as scenario:
        cluster = Pacemaker(scenario, "" if options.silences or options.defaults else SHORT_TOKEN)
        if options.defaults:
            cluster.form(CONFIGURATION.replace('interval="1s"', 'interval="10s"'))
            return cluster.measure_outages(options.runs, "Pacemaker, default settings", 10.0)
        took_s = cluster.form()
        if options.silences:
            return cluster.measure_silences([float(one) for one in options.silences.split(",")])
        report("from nothing to three nodes that can run groups [Pacemaker], median", took_s, "s", note="1 run")
        cluster.measure_idle(options.seconds)
        if options.only_idle:
            return None
        cluster.measure_writes(options.writes)
        cluster.measure_outages(options.runs)
        return cluster.measure_groups(options.groups)


if __name__ == "__main__":
    if sys.argv[1:2] == [writes.ON_NODE]:
        write_on_node(int(sys.argv[2]))
    else:
        main()
