"""The commands `quorate lab`, which run real nodes on this machine and make them fail."""

from __future__ import annotations

import contextlib
import signal
import sys
from collections.abc import Callable
from dataclasses import asdict
from typing import NoReturn

import click

from quorate.cli.session import print_problem, refuse_options, require_argument
from quorate.cli.terminal import echo, echo_json
from quorate.lab.backends import PROCESS_ROLES
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.loopback import WEAK_ISOLATION_WARNING, describe_limitations
from quorate.lab.plan import (
    NETWORKS,
    QUORUM_STORAGE_CHOICES,
    STORAGE_NETWORKS,
    TIMING_PROFILES,
    LabError,
    VirtualMachineSettings,
    default_directory,
    parse_networks,
)
from quorate.lab.privileges import can_use_namespaces
from quorate.lab.qemu import DEFAULT_CLOCK_SLOWDOWN
from quorate.model.problems import Refused
from quorate.model.text.formatting import pluralize
from quorate.node.config.settings import Settings
from quorate.node.etcd.release_check import check_etcd

_NETWORK = click.Choice([network.name for network in (*NETWORKS, *STORAGE_NETWORKS)])


def _name_option[F: Callable[..., object]](command: F) -> F:
    option = click.option("--name", default="demo", show_default=True, metavar="LAB", help="Name of the lab.")
    return option(command)


@click.group()
def lab() -> None:
    """Run a test cluster on this machine, and make its nodes fail.

    If root creates the lab, every node has its own Linux namespaces, two cluster networks (a and b) and a client
    network. All files of the lab are in /var/tmp/quorate-lab/LAB, or in the directory that QUORATE_LAB names.

    NODE is the number or name of a node of the lab, such as 2 or node2.
    """


@lab.command()
@click.option("--nodes", type=int, default=3, show_default=True, metavar="1-64", help="Number of nodes.")
@click.option(
    "--profile",
    type=click.Choice(TIMING_PROFILES),
    help="How fast the cluster detects failed nodes. Without this option: default, and wide with --vm.",
)
@click.option(
    "--quorum",
    type=click.Choice(QUORUM_STORAGE_CHOICES),
    default=None,
    help="Also add a shared directory that has a vote (directory), or a light witness (share, only with two "
    "nodes). Default: only the nodes vote.",
)
@click.option("--bare", is_flag=True, help="Create only the machines. You can then create a cluster on them by hand.")
@click.option(
    "--loopback",
    is_flag=True,
    help="Run the nodes as ordinary processes with loopback addresses. This is the default without root, "
    "and in a container.",
)
@click.option(
    "--systemd",
    is_flag=True,
    help="Run a real systemd on every node. Each node then has a disk of its own, on which it can install packages.",
)
@click.option(
    "--vm",
    is_flag=True,
    help="Run every node as a virtual machine with Debian's kernel, a watchdog and two storage networks (san1, san2).",
)
@click.option(
    "--disk",
    "disks_mib",
    multiple=True,
    type=click.IntRange(1),
    metavar="MIB",
    help="Give every node an empty data disk of this size. Repeat the option for more disks. Implies --vm.",
)
@click.option(
    "--slow",
    type=click.IntRange(1, 100),
    metavar="FACTOR",
    help="Emulate the virtual machines, and let their clocks run up to FACTOR times more slowly. "
    f"Default: use KVM if it works, and otherwise {DEFAULT_CLOCK_SLOWDOWN}. Implies --vm.",
)
@_name_option
def up(
    *,
    name: str,
    nodes: int,
    profile: str | None,
    quorum: str | None,
    bare: bool,
    loopback: bool,
    systemd: bool,
    vm: bool,
    disks_mib: tuple[int, ...],
    slow: int | None,
) -> None:
    r"""Create a lab with a running cluster.

    The first node creates the cluster, and the other nodes join it.

    \b
    Example:
      quorate lab up --nodes 3
    """
    vm = vm or bool(disks_mib or slow)
    if not (bare or vm) and (problems := check_etcd(Settings()).problems):  # the nodes use the etcd of this machine
        raise Refused(problems)
    signal.signal(signal.SIGTERM, _interrupt)
    signal.signal(signal.SIGHUP, _interrupt)
    namespaces = can_use_namespaces() and not loopback
    if not namespaces:
        for limitation in describe_limitations():
            echo(limitation)
    made: Lab | None = None
    hardware, profile = (
        VirtualMachineSettings(disks_mib, slow or 0) if vm else None,
        profile or ("wide" if vm else "default"),
    )
    if vm and namespaces:
        echo("making the image and booting; this takes about a minute, and some minutes more the first time")
    try:
        made = Lab.create(
            name, nodes, profile, namespaces=namespaces, quorum=quorum or "", systemd=systemd, hardware=hardware
        )
        echo(f"{pluralize(nodes, 'machine')} started; all files of the lab are in {made.directory}")
        if made.plan.slow > 1:
            echo(f"the machines are emulated, and their clocks run up to {made.plan.slow} times more slowly")
        if not bare:
            _start_cluster(made)
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the lab is complete, so an interrupt must not remove it
    except LabError:
        raise
    except BaseException:
        if made is not None:
            destroy_lab(made.directory)
        raise


def _start_cluster(made: Lab) -> None:
    try:
        recipe = made.bootstrap(echo)
        recipe.bring_up()
        recipe.wait_until_up()
    except LabError as failure:
        print_problem(failure.problem)
        raise LabError("lab_incomplete", lab=made.plan.name, directory=made.directory) from failure


def _interrupt(number: int, _: object) -> NoReturn:
    sys.exit(128 + number)


@lab.command()
@_name_option
def down(name: str) -> None:
    r"""Stop and delete a lab with all its files.

    \b
    Example:
      quorate lab down
    """
    directory = default_directory(name)
    with contextlib.suppress(LabError):  # QUORATE_LAB can select a lab of another name
        name = Lab.find(name).plan.name
    current = destroy_lab(directory)
    echo(f"lab {name} is deleted" if current else f"there was no lab {name}")


@lab.command()
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON, with every field.")
@_name_option
def status(name: str, as_json: bool) -> None:
    r"""Show the nodes of a lab and its network partitions.

    The output contains the addresses and processes of each node.

    \b
    Example:
      quorate lab status
    """
    found = Lab.find(name)
    machines, cuts = found.status()
    if as_json:
        data = {"machines": [asdict(machine) for machine in machines], "cuts": [asdict(cut) for cut in cuts]}
        echo_json({**data, "weak_isolation": found.has_weak_isolation}, indent=1)
        return
    for machine in machines:
        addresses = " ".join(f"{network}={address}" for network, address in machine.addresses.items())
        running = " ".join(f"{role}:{','.join(map(str, pids))}" for role, pids in machine.processes.items())
        echo(f"{machine.name:8} {machine.state:7} {addresses}  {running or 'no processes'}")
    for cut_off in cuts:
        echo(f"cut on network {cut_off.network}: packets from {cut_off.sender} to {cut_off.receiver} are lost")
    if found.has_weak_isolation:
        echo(WEAK_ISOLATION_WARNING)


@lab.command()
@click.argument("state", type=click.Choice(["off", "on", "freeze", "thaw"]))
@click.argument("node")
@click.option("--bare", is_flag=True, help="With `on`: start the machine, but not its cluster node.")
@click.option(
    "--process",
    "role",
    type=click.Choice(PROCESS_ROLES),
    help="With `freeze`: freeze only this process of the node. The networks of the node stay connected.",
)
@_name_option
def power(name: str, state: str, node: str, bare: bool, role: str | None) -> None:
    r"""Power a node off or on, or freeze it.

    In a lab with namespaces, a node that is powered off loses the data that it has not synced to its disk.

    A frozen node is like a paused virtual machine: its processes stop running, and its networks are disconnected.

    \b
    Examples:
      quorate lab power off 2
      quorate lab power on 2
      quorate lab power freeze 2
      quorate lab power thaw 2
    """
    refuse_options(f"with `{state}`", *["bare"] * (state != "on"), *["role"] * (state != "freeze"))
    found = Lab.find(name)
    if state == "on":
        found.power_on(node, None if bare else ("quorate",))
    elif state == "off":
        found.power_off(node)
    elif state == "freeze":
        found.freeze(node, role)
    else:
        found.unfreeze(node)


@lab.command()
@click.argument("one", required=False)
@click.argument("other", required=False)
@click.option("--all", "cuts_all", is_flag=True, help="Cut all connections, like a switch that reboots.")
@click.option("--heal", is_flag=True, help="Restore all connections that were cut.")
@click.option("--one-way", is_flag=True, help="Drop only packets from ONE to OTHER.")
@click.option(
    "--delay", type=click.IntRange(0), metavar="MS", help="Only delay the packets that the virtual machine ONE sends."
)
@click.option("--loss", type=click.FloatRange(0, 100), metavar="PERCENT", help="With --delay: also drop packets.")
@click.option(
    "--network",
    "networks",
    multiple=True,
    type=_NETWORK,
    help="Cut the connection on this network only. Repeat the option for more networks. Default: all networks.",
)
@_name_option
def cut(
    name: str,
    one: str | None,
    other: str | None,
    cuts_all: bool,
    heal: bool,
    one_way: bool,
    delay: int | None,
    loss: float | None,
    networks: tuple[str, ...],
) -> None:
    r"""Partition the network, heal all partitions, or delay packets.

    All packets between ONE and OTHER are lost, without an error. OTHER is a node, `client` for the client machine, or
    `others` for all other machines. Only root can cut connections, in a lab that root has created.

    A delay lasts until the machine boots again, or until you set it to 0.

    \b
    Examples:
      quorate lab cut 1 2 --network a
      quorate lab cut --all
      quorate lab cut --heal
      quorate lab cut 2 --delay 50 --loss 5
    """
    if delay is not None:
        refuse_options("with --delay", "other", "cuts_all", "heal", "one_way")
        found = Lab.find(name)
        found.vm_backend.delay(found.machine(require_argument(one, "ONE")), parse_networks(networks), delay, loss or 0)
        return
    refuse_options("without --delay", "loss")
    if heal:
        refuse_options("with --heal", "one", "other", "cuts_all", "one_way", "networks")
        Lab.find(name).heal()
    elif cuts_all:
        refuse_options("with --all", "one", "other", "one_way")
        Lab.find(name).partition_all(networks)
    else:
        ends = require_argument(one, "ONE"), require_argument(other, "OTHER")
        Lab.find(name).partition(*ends, one_way=one_way, networks=networks)


@lab.command()
@click.argument("node")
@click.argument("disks", nargs=-1, metavar="[DISK]...")
@click.argument("what", type=click.Choice(["fail", "repair", "away", "back"]))
@_name_option
def disk(name: str, node: str, disks: tuple[str, ...], what: str) -> None:
    r"""Inject a storage fault on a node, or repair it.

    `fail` and `repair` apply to the data disks of a virtual machine: data1, data2 and so on. After `fail`, every read
    and write returns an error, also after a reboot. After `repair`, the disk works again, with its data.

    `away` unmounts the lab's shared directory on the node, and `back` mounts it again. Both need a lab that root has
    created.

    \b
    Examples:
      quorate lab disk 2 data1 fail
      quorate lab disk 2 away
    """
    found = Lab.find(name)
    if what in {"away", "back"}:
        refuse_options(f"with `{what}`", "disks")
        found.set_storage(node, available=what == "back")
        return
    for one in require_argument(disks or None, "DISK"):
        found.vm_backend.set_failing(found.machine(node), one, failing=what == "fail")


@lab.command()
@click.argument("node")
@click.argument("roles", nargs=-1, required=True, type=click.Choice([*PROCESS_ROLES, "all"]))
@_name_option
def kill(name: str, node: str, roles: tuple[str, ...]) -> None:
    r"""Kill processes of a node with SIGKILL.

    \b
    The processes are:
      sentinel  Sends heartbeats, and controls the other processes.
      daemon    Coordinates the cluster, and serves the API.
      host      Runs the resources.
      etcd      The node's member of the cluster database.
      storage   Controls the quorum storage.
      quorum    The etcd member on the quorum storage.
      all       All processes of the node.

    Several processes are killed at the same time.

    \b
    Example:
      quorate lab kill 2 daemon etcd
    """
    Lab.find(name).kill(node, roles)


@lab.command("exec", context_settings={"ignore_unknown_options": True, "allow_interspersed_args": False})
@_name_option
@click.argument("node")
@click.argument("words", nargs=-1, required=True, type=click.UNPROCESSED, metavar="COMMAND...")
def execute(name: str, node: str, words: tuple[str, ...]) -> None:
    r"""Run a command on a node.

    NODE can also be `client`, which is a machine on the client network. `quorate lab exec` exits with the exit status
    of this command.

    \b
    Example:
      quorate lab exec 1 -- quorate status
    """
    sys.exit(Lab.find(name).execute(node, words[1:] if words[0] == "--" else words))
