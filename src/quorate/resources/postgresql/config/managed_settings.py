"""The PostgreSQL settings that Quorate sets itself, and that the administrator cannot override."""

from __future__ import annotations

from typing import Final

FIXED_SETTINGS: Final = {
    "fsync": "on",
    "full_page_writes": "on",
    "hot_standby": "on",
    "recovery_min_apply_delay": "0",
    "recovery_target_timeline": "latest",
    "restart_after_crash": "off",  # `online` restarts it, and admits clients once the standbys have caught up
    "restore_command": "",  # an archive could change a replica that was detached for a failover
    "synchronous_commit": "on",
    "wal_log_hints": "on",  # pg_rewind needs it
}
"""The settings that never change. They are on the server's command line, so ALTER SYSTEM cannot override them."""
MANAGED_SETTINGS: Final = frozenset(FIXED_SETTINGS) | {
    *("config_file", "data_directory", "external_pid_file", "hba_file", "ident_file", "listen_addresses", "port"),
    *("primary_conninfo", "shared_preload_libraries", "synchronous_standby_names"),
    *("primary_slot_name", "sync_replication_slots", "synchronized_standby_slots", "wal_level"),
    *("recovery_target", "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_xid"),
    *("include", "include_dir", "include_if_exists", "unix_socket_directories"),
    "promote_trigger_file",  # exists only in version 15
}
"""Settings that the administrator cannot change, because the cluster's guarantees depend on them."""

SESSION_SETTINGS: Final = {
    "client_encoding": "UTF8",
    "default_transaction_isolation": "read committed",  # a standby rejects `serializable`
    "default_transaction_read_only": "off",
    "exit_on_error": "off",
    "idle_in_transaction_session_timeout": "0",
    "idle_session_timeout": "0",
    "jit": "off",
    "lock_timeout": "0",
    "max_parallel_workers_per_gather": "0",
    "role": "none",
    "search_path": "pg_catalog,pg_temp",  # in other schemas, users could plant functions and operators for us to run
    "standard_conforming_strings": "on",
    "statement_timeout": "0",
}
"""The settings of all the resource's sessions, including remote ones. They override defaults that users have set."""
WAL_RECEIVER_SETTINGS: Final = {
    **{name: SESSION_SETTINGS[name] for name in ("client_encoding", "idle_session_timeout", "role")},
    "wal_sender_timeout": "5s",  # commits wait this long for a lost standby; subscribers and backup tools need more
}
"""The settings of the WAL receiver's session. They are few, because it cannot run SQL, and because PostgreSQL
silently truncates `primary_conninfo` to 1023 bytes."""
LOCAL_SESSION_SETTINGS: Final = SESSION_SETTINGS | {
    "client_min_messages": "error",
    "lc_messages": "C",
    "local_preload_libraries": "",
    "log_min_messages": "fatal",
    "session_preload_libraries": "",
    "synchronous_commit": "local",  # these sessions must never wait for another node
}
"""The settings of local sessions, which have superuser privileges."""
LOGIN_CHECK_SETTINGS: Final = {
    name: value for name, value in LOCAL_SESSION_SETTINGS.items() if name != "session_preload_libraries"
}
"""The settings of the session that tests if clients can log in. Only a superuser can name these libraries."""
