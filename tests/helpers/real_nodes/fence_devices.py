"""A management controller for each node of a lab, which Debian's agent fence_redfish calls over the network."""

from __future__ import annotations

import contextlib
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from servers.redfish import Controller, running_controller

from quorate.lab.cluster import Lab
from quorate.lab.plan import CLIENT_MACHINE_NAME, CLIENT_NETWORK, CONTROL_NETWORK, SHARED_DIRECTORY, SHARED_MOUNT_POINT
from quorate.lab.scenario import CLI_ARGV
from quorate.lab.shared_disks import SharedDisks


def listen_on_client(lab: Lab) -> socket.socket:
    """Return a socket that the nodes reach during a partition between them."""
    client, network = lab.machine(CLIENT_MACHINE_NAME), CONTROL_NETWORK if lab.plan.hardware else CLIENT_NETWORK
    script = f"""from socket import *
listener = create_server(("{network.address(client.host)}", 0))
send_fds(socket(fileno=0), [b"."], [listener.fileno()])"""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        subprocess.run(lab.backend.command(client, (sys.executable, "-c", script)), stdin=theirs.fileno(), check=True)
        return socket.socket(fileno=socket.recv_fds(ours, 1, 1)[1][0])


class Devices:
    """The power of the nodes. One thread switches it, for the controllers and for the test."""

    def __init__(self, lab: Lab, switch: ThreadPoolExecutor, disks: SharedDisks | None) -> None:
        self.lab, self._switch, self._disks = lab, switch, disks
        self.controllers: dict[int, Controller] = {}

    def is_on(self, node: int) -> bool:
        return self.lab.backend.is_on(self.lab.machine(node))

    def power_off(self, node: int) -> None:
        self._switch.submit(self._set_power, node, on=False).result()

    def power_on(self, node: int) -> None:
        self._switch.submit(self._set_power, node, on=True).result()

    def begin_boot(self, node: int) -> None:
        self._switch.submit(self._set_power, node, on=True)

    def _set_power(self, node: int, *, on: bool) -> None:
        if on and not self.is_on(node):
            self.controllers[node].power = "On"
            self.lab.power_on(node, program=CLI_ARGV)
            if self._disks:
                self._disks.attach(node)
        elif not on and self.is_on(node):
            (self._disks or self.lab).power_off(node)
            self.controllers[node].power = "Off"

    def fencings(self) -> dict[int, int]:
        """Return how often an agent has powered each node off."""
        return {node: one.resets.count("ForceOff") for node, one in self.controllers.items()}

    @contextlib.contextmanager
    def dead(self, node: int) -> Iterator[None]:
        """Let every call of a node's controller fail."""
        controller = self.controllers[node]
        password, controller.password = controller.password, "another one"
        try:
            yield
        finally:
            controller.password = password

    def create(self, run: Callable[..., object], *options: str) -> None:
        """Create the device `bmcN` for each node. `run` runs a command of Quorate."""
        shared = self.lab.directory / SHARED_DIRECTORY
        for node, controller in self.controllers.items():
            (shared / "password").write_text(controller.password)
            given = [f"--set={name}={value}" for name, value in controller.parameters.items()]
            given += ["--secret-file", f"password={shared if self.lab.plan.hardware else SHARED_MOUNT_POINT}/password"]
            run(
                "fence", "create", f"bmc{node}", "--agent", "fence_redfish", "--node", f"node{node}=1", *given, *options
            )


@contextlib.contextmanager
def fence_devices(lab: Lab, disks: SharedDisks | None = None) -> Iterator[Devices]:
    """Run the controllers. `disks` are attached now, and after each boot."""
    with contextlib.ExitStack() as stack:
        devices = Devices(lab, stack.enter_context(ThreadPoolExecutor(1)), disks)
        for node in (machine.number for machine in lab.plan.node_machines):
            (directory := lab.directory / f"controller{node}").mkdir()
            made = running_controller(directory, listen_on_client(lab), partial(devices.power_off, node))
            devices.controllers[node] = stack.enter_context(made)
            devices.controllers[node].switch_on = partial(devices.begin_boot, node)
            if disks:
                disks.attach(node)
        yield devices
