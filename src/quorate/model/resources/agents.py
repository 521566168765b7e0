"""Names for OCF resource agents, and the list of agents that Quorate does not support."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

OCF_TYPE_PREFIX: Final = "ocf:"
STOP_TIMEOUT_PROPERTY: Final = "stop_timeout_ms"

_NEEDS_CLONE: Final = "only works with an instance on each node, and Quorate would run one instance"
_REPLICATES: Final = "only works with instances on several nodes, and Quorate cannot run its replication"
_ATTRIBUTES: Final = "only sets attributes of nodes for the rules of Pacemaker; use a health check"
_REFUSED: Final = {
    **dict.fromkeys(("galera", "mariadb"), f"{_REPLICATES}; run the unit mariadb on a shared or replicated disk"),
    **dict.fromkeys(("conntrackd", "rabbitmq-cluster", "rabbitmq-server-ha"), _REPLICATES),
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
_STORAGE_AGENTS: Final = frozenset(
    {"Filesystem", "ZFS", "crypt", "LVM", "LVM-activate", "EvmsSCC", "Raid1", "mdraid", "ManageRAID"}
    | {"ServeRAID", "ICP", "vdo-vol", "oraasm", "gcp-pd-move", "openstack-cinder-volume"}
    | {"iscsi", "iSCSILogicalUnit", "nvmet-namespace", "AoEtarget", "LinuxSCSI"}
    | {"VirtualDomain", "Xen", "vmware", "ManageVE", "lxc"}
)


def is_ocf_agent_type(type_name: str) -> bool:
    """Return True if the resource type's name starts with `ocf:`, the prefix of non-promotable OCF agents."""
    return type_name.startswith(OCF_TYPE_PREFIX)


def may_manage_storage(type_name: str) -> bool:
    """Return True for an agent that attaches a disk or runs a guest, and for one that is not known."""
    provider, _, name = type_name.removeprefix(OCF_TYPE_PREFIX).partition(":")
    return provider not in {"heartbeat", "pacemaker"} or name in _STORAGE_AGENTS


def unsupported_agent_reason(name: str, actions: Collection[str] = ()) -> str:
    """Return the reason why Quorate does not support an OCF agent, or "" if the agent is supported.

    `name` excludes the provider. Agents with both a promote and a notify action are usually unsupported, because they
    need instances on several nodes.
    """
    has_replicas = "promote" in actions and "notify" in actions and name not in _WORK_ALONE
    return _REFUSED.get(name, _REPLICATES if has_replicas else "")


def ocf_instance_name(resource_id: str) -> str:
    """Return the `OCF_RESOURCE_INSTANCE` value for a resource.

    Agents name their pid files, state files and containers after this value, so it must be unique and stable. It is
    therefore based on the resource's ID, which survives a rename.
    """
    return f"quorate-{resource_id}"
