"""The settings of PostgreSQL about which the cluster decides."""

from __future__ import annotations

from typing import Final

FIXED: Final = {
    "fsync": "on",
    "full_page_writes": "on",
    "hot_standby": "on",
    "recovery_min_apply_delay": "0",
    "recovery_target_timeline": "latest",
    "restart_after_crash": "off",  # `online` starts it again, and lets clients in when the members have everything
    "restore_command": "",  # an archive could bring changes to a sealed replica
    "synchronous_commit": "on",
    "wal_log_hints": "on",  # pg_rewind needs it
}
"""The settings that never change. They are on the command line of the server, so ALTER SYSTEM cannot replace them."""
OWN_SETTINGS: Final = frozenset(FIXED) | {
    *("config_file", "data_directory", "external_pid_file", "hba_file", "ident_file", "listen_addresses", "port"),
    *("primary_conninfo", "shared_preload_libraries", "synchronous_standby_names"),
    *("primary_slot_name", "sync_replication_slots", "synchronized_standby_slots", "wal_level"),
    *("recovery_target", "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_xid"),
    *("include", "include_dir", "include_if_exists", "unix_socket_directories"),
    "promote_trigger_file",  # only version 15 knows it
}
"""Settings that the administrator cannot change, because the promises of the cluster depend on them."""

SESSION: Final = {
    "client_encoding": "UTF8",
    "default_transaction_isolation": "read committed",  # a standby refuses `serializable`
    "default_transaction_read_only": "off",
    "exit_on_error": "off",
    "idle_in_transaction_session_timeout": "0",
    "idle_session_timeout": "0",
    "jit": "off",
    "lock_timeout": "0",
    "max_parallel_workers_per_gather": "0",
    "role": "none",
    "search_path": "pg_catalog,pg_temp",  # elsewhere, users could define functions and operators for us to run
    "standard_conforming_strings": "on",
    "statement_timeout": "0",
}
"""The settings of every session of the resource, also on other nodes. They replace the defaults that users have set."""
RECEIVER_SESSION: Final = {name: SESSION[name] for name in ("client_encoding", "idle_session_timeout", "role")}
"""The settings of the session that receives changes. It can run no SQL, and PostgreSQL cuts `primary_conninfo` after
1023 bytes without a warning."""
LOCAL_SESSION: Final = SESSION | {
    "client_min_messages": "error",
    "lc_messages": "C",
    "local_preload_libraries": "",
    "log_min_messages": "fatal",
    "session_preload_libraries": "",
    "synchronous_commit": "local",  # these sessions must never wait for another node
}
"""The settings of the sessions on the same node, which have the rights of an administrator."""
