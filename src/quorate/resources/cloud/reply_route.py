"""Send the replies from an address through the network interface to which AWS has assigned it.

AWS drops a packet that leaves through another interface, and the default route uses the first one. So an address of a
second interface needs a routing rule. The rule may stay after a stop, because it matches only this source address.
"""

from ipaddress import ip_network
from typing import Final

from quorate.resources.cloud.providers import CloudError, CommandRunner, SecondInterface

RULE_PRIORITY: Final = 7400
"""The priority of the rule. The number of its routing table is this one plus the device number of the interface."""


async def route_replies(run_as_root: CommandRunner, address: str, interface: SecondInterface) -> None:
    """Add the rule and its routes, unless they exist. May raise CloudError."""

    async def ip(*argv: str) -> str:
        result = await run_as_root(("ip", *argv), {"LC_ALL": "C"})
        if result.exit_code != 0 and "File exists" not in result.output:
            raise CloudError(f"the replies from {address} cannot be routed: ip {result.failure()}")
        return result.output

    names = (line.split() for line in (await ip("-brief", "link")).splitlines())
    device = next((words[0].partition("@")[0] for words in names if interface.mac in words), "")
    if not device:
        raise CloudError(f"the replies from {address} cannot be routed: no network interface has {interface.mac}")
    table = ("table", str(RULE_PRIORITY + interface.number))
    router = ip_network(interface.subnet).network_address + 1  # AWS reserves this address for the router
    await ip("route", "replace", interface.subnet, "dev", device, *table)
    await ip("route", "replace", "default", "via", str(router), "dev", device, "onlink", *table)
    await ip("rule", "add", "from", address, "priority", str(RULE_PRIORITY), *table)
