"""What the cluster knows about a Redis from the properties of its resource."""

import re
from collections.abc import Mapping
from typing import Final

from quorate.model.resources.local_state import REDIS_AGENT
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.units import unit_name_of_type

REDIS_AGENTS: Final = frozenset({REDIS_AGENT, "ocf-replicated:heartbeat:redis"})
REDIS_PROGRAMS: Final = frozenset({"keydb-server", "redis-server", "valkey-server"})
REDIS_PORT: Final = 6379
TLS_PORT_OFFSET: Final = 10_000
_REDIS_NAME: Final = re.compile(r"keydb|redis|valkey")


def redis_tls_port(port: int, replication_port: int) -> int:
    """Return the port at which the type Redis uses TLS."""
    higher = port + TLS_PORT_OFFSET
    return replication_port or (higher if higher < 1 << 16 else port - TLS_PORT_OFFSET)


def may_run_redis(type_name: str, values: Mapping[str, PropertyValue]) -> bool:
    """Return True if a resource may run a Redis with the user's own configuration. Only a node can be sure."""
    if type_name in {"generic_application", "container"}:
        return any(_REDIS_NAME.search(str(values.get(name))) for name in ("command_line", "command", "image"))
    return type_name in REDIS_AGENTS or bool(unit_name_of_type(type_name))
