"""Connects the machines of a lab to networks, and simulates network partitions.

The switch is a network namespace with one bridge per network. A partition is an nftables filter that drops every frame
from one bridge port to another. The sender gets no error, and all links stay up.
"""

from __future__ import annotations

import json
import subprocess
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from quorate.lab.backends import Partition, error_text
from quorate.lab.plan import LabError, Machine, Network
from quorate.runtime.shell_scripts import read_script, shell_command

CommandWrapper = Callable[[Sequence[str]], list[str]]

_RULES: Final = """
table bridge lab {
    set cut { type ifname . ifname; }
    chain forward {
        type filter hook forward priority 0; policy accept;
        iifname . oifname @cut drop
    }
}
"""
_UNFILTER_BRIDGES: Final = read_script(__file__, "unfilter-bridges")
_SKIP_DAD: Final = read_script(__file__, "skip-dad")


class Switch:
    """A lab's virtual network switch: a network namespace with one bridge per network."""

    def __init__(self, inside: CommandWrapper) -> None:
        self._inside = inside

    def build(self, networks: Iterable[Network]) -> None:
        """Create the bridges of all networks, and a packet filter that drops nothing yet."""
        # Some kernels also pass bridged frames through the host's IP filters. Disable that for the lab.
        _execute(self._inside(shell_command(_UNFILTER_BRIDGES)))
        lines = ["link set lo up"]
        for network in networks:
            lines.append(f"link add name {network.bridge} type bridge stp_state 0 forward_delay 0 mcast_snooping 0")
            lines.append(f"link set dev {network.bridge} up")
        self._ip(lines)
        _execute(self._inside(["nft", "-f", "-"]), _RULES)

    def connect(self, machine: Machine, pid: int, there: CommandWrapper) -> None:
        """Create a lab machine's veth interfaces, set their addresses, and connect them to the bridges.

        `pid` is the PID of the machine's init process. `there` wraps a command so that it runs on the machine.
        """
        self._ip(
            f"link add name {machine.port(network)} type veth"
            f" peer name {network.interface} address {network.mac_address(machine.host)} netns {pid}"
            for network in machine.networks
        )
        # Skip duplicate address detection for link-local addresses, which would delay a new machine by seconds.
        _execute(there(shell_command(_SKIP_DAD)))
        lines = ["link set lo up"]
        for network in machine.networks:
            lines.append(f"addr add {network.address(machine.host)}/24 dev {network.interface}")
            lines.append(f"link set dev {network.interface} up")
        _execute(there(["ip", "-batch", "-"]), _text(lines))
        self.plug(machine)

    def plug(self, machine: Machine) -> None:
        """Connect the machine's ports to the bridges."""
        self._ip(
            line
            for network in machine.networks
            for line in (
                f"link set dev {machine.port(network)} master {network.bridge}",
                f"link set dev {machine.port(network)} up",
            )
        )

    def unplug(self, machine: Machine) -> None:
        """Disconnect the machine's ports from the bridges. Its interfaces stay up, so it does not notice."""
        self._ip(f"link set dev {machine.port(network)} nomaster" for network in machine.networks)

    def remove(self, machine: Machine) -> None:
        """Delete the machine's ports, even if its namespace no longer exists."""
        self._ip((f"link del dev {machine.port(network)}" for network in machine.networks), force=True)

    def cut(self, partitions: Iterable[Partition]) -> None:
        """Start dropping all frames in each of the given one-way partitions."""
        elements = ", ".join(
            f'"{partition.sender}-{partition.network}" . "{partition.receiver}-{partition.network}"'
            for partition in partitions
        )
        if elements:
            _execute(self._inside(["nft", "-f", "-"]), f"add element bridge lab cut {{ {elements} }}\n")

    def heal(self) -> None:
        """Remove all partitions."""
        _execute(self._inside(["nft", "flush", "set", "bridge", "lab", "cut"]))

    def partitions(self) -> list[Partition]:
        """Return all current partitions, as the kernel reports them."""
        ruleset = json.loads(_execute(self._inside(["nft", "-j", "list", "set", "bridge", "lab", "cut"])))
        pairs = [
            element["concat"]
            for item in ruleset["nftables"]
            if "set" in item
            for element in item["set"].get("elem", [])
        ]
        found = []
        for port_in, port_out in pairs:
            sender, _, network = port_in.rpartition("-")
            found.append(Partition(sender, port_out.rpartition("-")[0], network))
        return sorted(found, key=lambda partition: (partition.network, partition.sender, partition.receiver))

    def _ip(self, lines: Iterable[str], *, force: bool = False) -> None:
        argv = ["ip", *(["-force"] if force else []), "-batch", "-"]
        _execute(self._inside(argv), _text(lines), ignore_errors=force)


def _text(lines: Iterable[str]) -> str:
    return "".join(line + "\n" for line in lines)


def _execute(argv: Sequence[str], text: str = "", *, ignore_errors: bool = False) -> str:
    done = subprocess.run(argv, input=text, capture_output=True, text=True, check=False)
    if done.returncode and not ignore_errors:
        command = " ".join((*argv[-3:], *text.split()))
        raise LabError("lab_program_failed", command=command, problem=error_text(done))
    return done.stdout
