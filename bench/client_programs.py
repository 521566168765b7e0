"""The programs that benchmarks run on a node to make many changes: `client_programs.py NAME NUMBER...`."""

from __future__ import annotations

import sys
from collections.abc import Callable

from quorate.client import open_cluster
from quorate.model.resources.properties import PropertyValue
from quorate.schema import api
from quorate.schema.api_operation import ApiRequest
from quorate.schema.changes import ChangeResponse
from quorate.schema.groups import MoveRequest, NewGroup
from quorate.schema.resources import NewResource


def send(changes: list[ApiRequest[ChangeResponse]]) -> None:
    """Send as many changes as possible in each request, as the web console does."""
    with open_cluster() as cluster:
        for first in range(0, len(changes), 100):
            cluster.batch(*changes[first : first + 100])


def create_groups(count: int, nodes: int) -> None:
    program: dict[str, PropertyValue] = {"command_line": "/bin/sleep 86400", "user": "root"}
    changes = list[ApiRequest[ChangeResponse]]()
    for number in range(count):
        group = NewGroup(name=f"g{number}", preferred_owners=(f"node{1 + number % nodes}",))
        resource = NewResource(name=f"r{number}", group=group.name, type="generic_application", properties=program)
        changes += [api.CREATE_GROUP(body=group), api.CREATE_RESOURCE(body=resource)]
    send(changes)


def start_groups(count: int) -> None:
    send([api.START_GROUP(f"g{number}") for number in range(count)])


def move_back(count: int, nodes: int) -> None:
    send([api.MOVE_GROUP(f"g{number}", body=MoveRequest(to="node2")) for number in range(1, count, nodes)])


def create_addresses(count: int) -> None:
    with open_cluster() as cluster:
        cluster.groups.create("many")
        for number in range(count):
            address = f"10.77.{100 + number // 250}.{1 + number % 250}"
            values: dict[str, PropertyValue] = {"address": address, "prefix_length": 32, "network": "net-client"}
            new = NewResource(name=f"a{number:03}", group="many", type="ip_address", properties=values)
            cluster.resources.create(new)


def argv(program: Callable[..., None], *numbers: int) -> tuple[str, ...]:
    """Return the command line that runs one of these programs."""
    return (sys.executable, __file__, program.__name__, *map(str, numbers))


if __name__ == "__main__":
    globals()[sys.argv[1]](*map(int, sys.argv[2:]))
