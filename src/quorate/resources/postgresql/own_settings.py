"""The settings of PostgreSQL about which the cluster decides."""

from __future__ import annotations

from typing import Final

FIXED: Final = {
    "fsync": "on",
    "full_page_writes": "on",
    "hot_standby": "on",
    "recovery_target_timeline": "latest",
    "restart_after_crash": "off",  # `online` starts it again, and lets clients in when the members have everything
    "restore_command": "",  # an archive could bring changes to a sealed replica
    "synchronous_commit": "on",
    "wal_level": "replica",
    "wal_log_hints": "on",  # pg_rewind needs it
}
OWN_SETTINGS: Final = frozenset(FIXED) | {
    *("config_file", "data_directory", "external_pid_file", "hba_file", "ident_file", "listen_addresses", "port"),
    *("primary_conninfo", "primary_slot_name", "shared_preload_libraries", "synchronous_standby_names"),
    *("recovery_target", "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_xid"),
    *("recovery_min_apply_delay", "unix_socket_directories"),
}
"""Settings that the administrator cannot change, because the promises of the cluster depend on them."""
