"""Maps the deprecated names of Quorate 1.x to their replacements. The old names still work, with a warning.

Stored records and network messages keep the old property names, so that 1.x nodes can read them (decision 0312).
`scripts/command-reference` generates the list in CHANGELOG.md from these tables.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

COMMANDS: Final = {
    "alert history": "alert list --history",
    "alert show": "alert list",
    "availability": "group availability",
    "check": "node check",
    "check show": "node check list",
    "cluster rename": "config rename cluster",
    "cluster set-certificate": "cluster certificate --replace",
    "cluster show-copy": "cluster backup --show-snapshot",
    "cluster show-snapshot": "cluster backup --show-snapshot",
    "export": "config export",
    "fault-domain": "cluster fault-domain",
    "fault-domain export": "cluster fault-domain list --json",
    "fault-domain import": "cluster fault-domain set --from-file",
    "fault-domain move": "cluster fault-domain set",
    "fault-domain rename": "config rename fault-domain",
    "fence show": "fence list",
    "forecast": "what-if",
    "group cancel-move": "group move --cancel",
    "group dependencies": "resource dependencies --group",
    "group destroy": "group delete --stop",
    "group rename": "config rename group",
    "group-set": "cluster group-set",
    "group-set show": "cluster group-set list",
    "history diff": "diff --history",
    "history runs": "logs --runs",
    "import": "config import",
    "interface": "network",
    "interface list": "network list --interfaces",
    "interface set": "network set --interface",
    "interface show": "network list --interfaces",
    "lab freeze": "lab power freeze",
    "lab heal": "lab cut --heal",
    "lab power-off": "lab power off",
    "lab power-on": "lab power on",
    "lab silence": "lab cut --all",
    "lab storage": "lab disk",
    "lab unfreeze": "lab power thaw",
    "network matrix": "network list --matrix",
    "network rename": "config rename network",
    "network show": "network list",
    "node clear-quarantine": "node resume --from-quarantine",
    "node rename": "config rename node",
    "operation": "cluster operations",
    "operation cancel": "cluster operations --cancel",
    "operation list": "cluster operations",
    "postgresql backups": "postgresql backup --list",
    "postgresql take-repository": "postgresql backup --take-repository",
    "postgresql verify": "postgresql backup --verify",
    "properties": "config show",
    "quorum would-hold": "quorum show --without",
    "resource add-dependency": "resource depends-on",
    "resource can-depend": "resource dependencies --check",
    "resource checkpoint": "resource checkpoints",
    "resource checkpoint add": "resource checkpoints --add",
    "resource checkpoint list": "resource checkpoints",
    "resource checkpoint remove": "resource checkpoints --remove",
    "resource impact": "resource dependencies --impact",
    "resource remove-dependency": "resource depends-on --remove",
    "resource rename": "config rename resource",
    "set": "config set",
    "support-bundle": "cluster support-bundle",
    "type": "resource type",
    "user sessions": "user list --sessions",
    "user sign-out": "user revoke --session",
    "what-if domain-loss": "what-if --domain-loss",
    "what-if drain": "node drain --dry-run",
    "what-if node-loss": "what-if --node-loss",
    "what-if quorum-loss": "what-if --quorum-loss",
    "what-if site-loss": "what-if --site-loss",
}
"""The first words of a command line. The longest match is replaced, and the remaining arguments stay unchanged."""

OPTIONS: Final = {
    "--copies": "--instances",
    "--folder": "--directory",
    "--folder-only": "--directory-only",
    "--pass-phrase": "--passphrase",
    "--pass-phrase-file": "--passphrase-file",
    "--preview": "--dry-run",
    "--time-limit": "--check-timeout",
    "--way": "--mode",
}
"""Options, in every command that has the new one."""

PROPERTIES: Final = {
    "cluster": {"backup_folder": "backup_directory"},
    "group": {"copies": "instances", "needs_copy_of": "needs_instance_of", "suspend_limit_s": "suspend_timeout_s"},
    "alert receiver": {"way": "mode"},
    "type cloud_address": {"call_limit_ms": "call_timeout_ms"},
    "type generic_application": {"finish_limit_ms": "finish_timeout_ms", "working_folder": "working_directory"},
    "type generic_script": {f"{call}_limit_ms": f"{call}_timeout_ms" for call in ("start", "status", "stop")},
    "type ip_address": {"probe_limit_ms": "probe_timeout_ms", "way": "mode"},
    "type lvm_volume_group": {"former_system_id": "previous_system_id"},
    "type nfs_share": {"folder": "directory"},
    "type postgresql": {
        "copy_from_backup": "rebuild_from_backup",
        "data_folder": "data_directory",
        "program_folder": "bin_directory",
        "stop_limit_ms": "stop_timeout_ms",
        "wal_folder": "wal_directory",
    },
    "type redis": {"data_folder": "data_directory"},
    "type replicated_disk": {"copy_rate_mib": "resync_rate_mib"},
    "type samba_share": {"folder": "directory"},
    "type scheduled_job": {"finish_limit_ms": "finish_timeout_ms", "late_limit_s": "max_delay_s"},
}
"""Properties, by their owner: a class of objects or a built-in resource type."""
_STORED: Final = {owner: {new: old for old, new in names.items()} for owner, names in PROPERTIES.items()}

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
"""Codes of the problems that raise alerts. A receiver that filters by an old code still gets these alerts."""


def current_property_name(owner: str, key: str) -> str:
    """Translate a deprecated property name in `key` to its current name: `way@n2` becomes `mode@n2`.

    Any other key is returned unchanged.
    """
    return _translate(PROPERTIES.get(owner, {}), key)


def with_current_names[V](type_name: str, stored: Mapping[str, V]) -> Mapping[str, V]:
    """Return a resource's stored properties, with the deprecated 1.x names replaced by the current ones."""
    names = PROPERTIES.get(f"type {type_name}")
    return {_translate(names, key): value for key, value in stored.items()} if names else stored


def with_stored_names[V](type_name: str, values: Mapping[str, V]) -> dict[str, V]:
    """Return a resource's properties under their 1.x names, which are still used in etcd and between nodes."""
    names = _STORED.get(f"type {type_name}")
    return {_translate(names, key): value for key, value in values.items()} if names else dict(values)


def _translate(names: Mapping[str, str], key: str) -> str:
    name, at, node = key.partition("@")
    return names.get(name.casefold().replace("-", "_"), name) + at + node
