"""Create the resource types `ocf-replicated:PROVIDER:NAME`."""

import functools
from typing import Final

from quorate.model.base import replace
from quorate.model.resources.replication import REPLICATED_OCF_TYPE_PREFIX
from quorate.model.resources.resource_type import Manifest
from quorate.resources.ocf.agent import PROMOTE_PROPERTY, OcfAgent, agent_type
from quorate.resources.ocf.metadata import AgentLoadError
from quorate.resources.ocf.redis_replica import RedisAgentReplica
from quorate.resources.ocf.replica import OcfReplica

TESTED_AGENTS: Final = {"heartbeat:Stateful": OcfReplica, "heartbeat:redis": RedisAgentReplica}
"""The agents that are known to work as clones with our Pacemaker shims, and that use only processes and files.

An agent with data needs its own class, which finds them and measures the lag. `Stateful` has none."""


def replicated_agent_type(type_name: str) -> type[OcfReplica]:
    """Return the resource type for a name such as `ocf-replicated:heartbeat:redis`. May raise AgentLoadError."""
    name = type_name.removeprefix(REPLICATED_OCF_TYPE_PREFIX)
    return _create_type(name, agent_type(f"ocf:{name}"))


@functools.lru_cache(maxsize=512)
def _create_type(name: str, single: type[OcfAgent]) -> type[OcfReplica]:
    if not {"promote", "demote"} <= single.metadata.actions:
        raise AgentLoadError(
            f"the agent {name} cannot promote a replica; use the type ocf:{name}, which has one instance"
        )
    if name not in TESTED_AGENTS:
        better = (
            "postgresql, which loses no commit" if name == "heartbeat:pgsql" else f"ocf:{name}, which has one instance"
        )
        raise AgentLoadError(
            f"the agent {name} was not tried with replicas: it can need more of Pacemaker, or leave more than "
            f"processes behind; use the type {better}"
        )
    manifest: Manifest = replace(
        single.manifest,
        name=f"{REPLICATED_OCF_TYPE_PREFIX}{name}",
        display_name=f"Replicated OCF agent {single.agent}",
        description=f"{single.manifest.description} (with a replica on each node)",
        properties=tuple(one for one in single.manifest.properties if one.name != PROMOTE_PROPERTY),
        is_replicated=True,
        keeps_acknowledged_changes=False,
    )
    own = {"manifest": manifest, "provider": single.provider, "agent": single.agent, "metadata": single.metadata}
    return type("OcfReplica", (TESTED_AGENTS[name],), own)
