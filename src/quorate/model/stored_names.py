"""Translates between the names that users see and the names that records and messages have.

Never migrate the stored names of properties: `settings_digest` hashes them, so proven settings would be unproven again.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

PROPERTIES: Final = {
    "cloud_address": {"call_limit_ms": "call_timeout_ms"},
    "generic_application": {"finish_limit_ms": "finish_timeout_ms", "working_folder": "working_directory"},
    "generic_script": {f"{call}_limit_ms": f"{call}_timeout_ms" for call in ("start", "status", "stop")},
    "ip_address": {"probe_limit_ms": "probe_timeout_ms", "way": "mode"},
    "lvm_volume_group": {"former_system_id": "previous_system_id"},
    "nfs_share": {"folder": "directory"},
    "postgresql": {
        "copy_from_backup": "rebuild_from_backup",
        "data_folder": "data_directory",
        "program_folder": "bin_directory",
        "stop_limit_ms": "stop_timeout_ms",
        "wal_folder": "wal_directory",
    },
    "redis": {"data_folder": "data_directory"},
    "replicated_disk": {"copy_rate_mib": "resync_rate_mib"},
    "samba_share": {"folder": "directory"},
    "scheduled_job": {"finish_limit_ms": "finish_timeout_ms", "late_limit_s": "max_delay_s"},
}
"""For each built-in resource type: the stored name of a property, and the name that users see."""
_STORED: Final = {kind: {shown: stored for stored, shown in names.items()} for kind, names in PROPERTIES.items()}

ALERT_KINDS: Final = {
    "authorities_expire": "ca_certificates_expire",
    "copies_missing": "instances_missing",
    "copy_not_written": "snapshot_not_written",
    "database_silent": "store_unresponsive",
    "database_silent_and_lease_over": "store_unresponsive_and_lease_expired",
    "database_unread": "store_unread",
    "database_unread_and_no_lease": "store_unread_and_no_lease",
    "database_went_back": "store_went_back",
    "joining_node_silent": "joining_node_unreachable",
    "member_runs_former_etcd": "member_runs_previous_etcd",
    "node_of_former_release": "node_of_previous_release",
    "node_runs_former_version": "node_runs_previous_version",
}
"""The codes that stored alerts and receivers can hold, and the codes of the same problems today."""


def with_current_names[V](type_name: str, stored: Mapping[str, V]) -> Mapping[str, V]:
    """Return a resource's stored properties under the names that users see."""
    names = PROPERTIES.get(type_name)
    return {_translate(names, key): value for key, value in stored.items()} if names else stored


def with_stored_names[V](type_name: str, values: Mapping[str, V]) -> dict[str, V]:
    """Return a resource's properties under the names that they have in etcd and between nodes."""
    names = _STORED.get(type_name)
    return {_translate(names, key): value for key, value in values.items()} if names else dict(values)


def _translate(names: Mapping[str, str], key: str) -> str:
    name, at, node = key.partition("@")
    return names.get(name, name) + at + node
