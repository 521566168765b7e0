"""Explain the choices of a new two-node cluster, and lead through the setup of a fenced pair."""

from __future__ import annotations

import shlex
import socket
from collections.abc import Mapping, Sequence
from typing import Final

from quorate.cli import prompts
from quorate.cli.cluster_setup import RunOnMachine, run_checked
from quorate.cli.remote_hosts import echo_progress_line
from quorate.cli.terminal import echo
from quorate.cli.upgrade_commands import own_boot_id
from quorate.model.base import decode
from quorate.model.cluster.fencing import POWER_OFF_TEST_TIMEOUT_S
from quorate.model.security.secret_rule import is_secret_name
from quorate.schema.fencing import FenceDeviceList
from quorate.schema.objects import NodeView

STEP_TIMEOUT_S: Final = POWER_OFF_TEST_TIMEOUT_S + 60
CHOICES: Final = """
Two nodes need one of these to survive the loss of one (docs/howto/two-nodes.md):
  - A witness: a small third machine, a share or a bucket. Recommended, if you can have one.
  - A fenced pair: each node can power off the other, for example with IPMI. A takeover is slower,
    and waits for an operator if a node loses power together with its fence device.
"""
_OPTION: Final = "--yes"


def offer_two_node_choices(
    nodes: Sequence[NodeView], machines: Mapping[str, str], run: RunOnMachine, *, may_ask: bool
) -> bool:
    """Print the choices. On a terminal, set up a fenced pair if the user wants one. May raise SetupStepFailed.

    `machines` has the machine of each node, by node name. Return False if steps of the setup remain.
    """
    for line in CHOICES.split("\n"):
        echo(line)
    if not (may_ask and prompts.is_interactive() and machines.keys() == {node.name for node in nodes}):
        return True
    host, boot_id = socket.gethostname().partition(".")[0], own_boot_id()
    local = {node.name for node in nodes if node.name == host or (boot_id and node.boot_id == boot_id)}
    for name in local:
        echo(f"This command runs on {name}, so you would have to run the last steps on the other node.")
    if prompts.prompt("Set up a fenced pair now? (yes/no)", _OPTION, default="no").casefold() not in {"y", "yes"}:
        return True
    first, second = sorted(machines, key=lambda name: name in local)
    steps = [
        (peer, node, words)
        for node, peer in ((first, second), (second, first))
        for device in _unproven_devices(run, machines[peer], node)
        for words in (
            ("quorate", "fence", "test", device),
            ("quorate", "node", "drain", node, "--wait"),
            ("quorate", "fence", "test", device, "--power-off", node),
            ("quorate", "node", "resume", node),
        )
    ]
    steps.append((first, "", ("quorate", "quorum", "set", "fenced_pair", "--wait")))
    try:
        while steps:
            peer, node, words = steps[0]
            if words[2] == "drain" and not _may_power_off(node, is_local=node in local):
                return False
            echo_progress_line(f"on {peer}: {shlex.join(words)}")
            run_checked(run, machines[peer], (*words, "--yes") if "--power-off" in words else words)
            del steps[0]
    finally:
        echo("The fenced pair has not begun. These commands remain:" if steps else "The nodes are a fenced pair now.")
        for peer, _, words in steps:
            echo(f"  on {peer}: {shlex.join(words)}")
    return True


def _may_power_off(node: str, *, is_local: bool) -> bool:
    if is_local:
        echo(f"This command runs on {node}, so it would not survive the test of {node}.")
        return False
    return prompts.prompt(f"To drain {node}, and power it off and on, type its name", _OPTION, default="") == node


def _unproven_devices(run: RunOnMachine, machine: str, node: str) -> list[str]:
    """Return the node's fence devices that need a power-off test. If it has none at all, ask for one, and create it."""
    known = decode(run_checked(run, machine, ("quorate", "fence", "list", "--json")), FenceDeviceList, machine)
    if devices := [device for device in known.devices if node in device.plugs]:
        return [device.name for device in devices if node not in device.proven_for]
    while True:
        name = _create_device(run, machine, node)
        if (tested := run(machine, ("quorate", "fence", "test", name), b"")).status == 0:
            return [name]
        for line in (tested.output + tested.errors).decode(errors="replace").splitlines():
            echo(line)
        run_checked(run, machine, ("quorate", "fence", "delete", name))
        echo("This device does not work, and was deleted again. Correct your answers, or press Ctrl+C.")


def _create_device(run: RunOnMachine, machine: str, node: str) -> str:
    agent = prompts.prompt(f"Fence agent that powers off {node}", _OPTION, default="fence_ipmilan")
    plug = prompts.prompt(f"Plug or name of {node} at the device", _OPTION, default=node)
    while True:
        pairs = prompts.prompt("Parameters, such as ip=10.0.0.12 username=admin", _OPTION, default="").split()
        if all("=" in pair and not is_secret_name(pair.partition("=")[0]) for pair in pairs):
            break
        echo_progress_line("Write each as NAME=VALUE, and leave the password out.")
    password = prompts.prompt("Password (empty for none)", _OPTION, is_secret=True, default="")
    name, options = f"fence-{node}", [f"--agent={agent}", f"--node={node}={plug}", "--action=reboot"]
    options += [f"--set={pair}" for pair in pairs] + ["--secret-file=password=-"] * bool(password)
    run_checked(run, machine, ("quorate", "fence", "create", name, *options), password.encode())
    return name
