"""Defines the names of the resource types of OCF agents, and the agents that cannot be resources (decision 0164)."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

TYPE_PREFIX: Final = "ocf:"

_NEEDS_CLONE: Final = "only works with an instance on each node, and Quorate would run one instance"
_REPLICATES: Final = "only works with instances on several nodes; with one instance, nothing would be replicated"
_ATTRIBUTES: Final = "only sets attributes of nodes for the rules of Pacemaker; use a health check"
_REFUSED: Final = {
    **dict.fromkeys(("galera", "mariadb", "conntrackd", "rabbitmq-cluster", "rabbitmq-server-ha"), _REPLICATES),
    **dict.fromkeys(("ovndb-servers", "SAPHana", "SAPHanaController"), _REPLICATES),
    "drbd": f"{_REPLICATES}; use the type replicated_disk",
    "pgsqlms": f"{_REPLICATES}; use the type postgresql",
    **dict.fromkeys(("controld", "o2cb", "clvm", "lvmlockd", "CTDB", "SAPHanaTopology"), _NEEDS_CLONE),
    **dict.fromkeys(("ping", "pingd", "ethmonitor", "ovsmonitor", "storage-mon", "SysInfo"), _ATTRIBUTES),
    **dict.fromkeys(("HealthCPU", "HealthIOWait", "HealthSMART"), _ATTRIBUTES),
    **dict.fromkeys(("lxd-info", "machine-info", "openstack-info"), _ATTRIBUTES),
}
"""Why an agent cannot be a resource, by its name. Several providers have shipped some of these agents."""
_WORK_ALONE: Final = frozenset({"db2", "mpathpersist", "mysql", "pgsql", "redis", "sg_persist"})
"""Promotable agents that also work as a single instance."""


def is_agent(type_name: str) -> bool:
    """Return True if an OCF agent runs the resources of this type, on one node at a time."""
    return type_name.startswith(TYPE_PREFIX)


def agent_refusal(name: str, actions: Collection[str] = ()) -> str:
    """Return why an agent cannot be a resource, as the end of a sentence about it, or "".

    `name` excludes the provider. An agent whose `actions` include promote and notify coordinates with its other
    instances.
    """
    has_replicas = "promote" in actions and "notify" in actions and name not in _WORK_ALONE
    return _REFUSED.get(name, _REPLICATES if has_replicas else "")


def agent_instance(resource_id: str) -> str:
    """Return the name by which an agent knows a resource (`OCF_RESOURCE_INSTANCE`).

    Agents name their pid files, state files and containers after it. So it must be unique on the node, and must not
    change while the resource runs. The name of a resource is neither.
    """
    return f"quorate-{resource_id}"
