"""The SQL statements with which Quorate monitors and controls a PostgreSQL server."""

from __future__ import annotations

from typing import Final

from quorate.resources.postgresql.config.configuration import (
    REBUILD_APPLICATION_NAME,
    REPLICATION_PARAMETERS,
    REPLICATION_ROLE,
)
from quorate.resources.postgresql.config.managed_settings import MANAGED_SETTINGS
from quorate.resources.postgresql.server.positions import READER_BLOCKS_REPLAY

SYNC_WAIT_WARNING: Final = "canceling wait for synchronous replication"
"""Part of the warning that proves that a commit has waited for a synchronous standby."""


NO_TRANSACTION_TIMEOUT_SQL: Final = (
    "SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'transaction_timeout'"
)
"""Disables `transaction_timeout`. As a connection option, it would make logins fail before version 17."""

RELOAD_SQL: Final = "SELECT pg_reload_conf()"
LOADED_SETTINGS_QUERY: Final = "SELECT " + ", ".join(f"current_setting('{name}')" for name in REPLICATION_PARAMETERS)
"""The query for the replication settings that this session sees.

Each session reloads the files when the postmaster signals it. So once a session sees a new setting, the postmaster
has it too, and passes it on to all later sessions."""


IS_PRIMARY_QUERY: Final = "SELECT WHERE NOT pg_is_in_recovery()"
PENDING_RESTART_QUERY: Final = "SELECT name FROM pg_settings WHERE pending_restart"
TABLESPACE_PATHS_QUERY: Final = (
    "SELECT place FROM pg_tablespace, pg_tablespace_location(oid) AS place WHERE place LIKE '/%'"
)
BASE_BACKUP_PROGRESS_QUERY: Final = """SELECT backup_streamed, backup_total FROM pg_stat_progress_basebackup
JOIN pg_stat_activity USING (pid) WHERE client_addr = inet_client_addr() AND backup_total > 0"""
"""The query for the bytes of a base backup that the primary has sent to the calling node, and the expected total."""

IS_REPLAY_PAUSED_QUERY: Final = "SELECT WHERE CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END"


def promote_sql(generation: int) -> str:
    """Return the SQL that promotes a standby, and fails unless the new timeline ID equals `generation`."""
    return f"""DO $$ BEGIN
IF pg_is_in_recovery() THEN PERFORM pg_promote(false); END IF;
WHILE pg_is_in_recovery() LOOP PERFORM pg_sleep(0.002); END LOOP;
IF left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) <> '{generation:08X}' THEN
    RAISE 'the timeline is not {generation}'; END IF;
END $$"""


AWAIT_PROMOTION_SQL: Final = """DO $$ BEGIN FOR attempt IN 1..100 LOOP
EXIT WHEN NOT pg_is_in_recovery();
PERFORM pg_sleep(0.003);
END LOOP; END $$"""
"""Waits up to 0.3 s for the server to be promoted."""

TERMINATE_READERS_SQL: Final = f"""DO $$ BEGIN
FOR attempt IN 1..1000 LOOP
    PERFORM pg_stat_clear_snapshot();
    PERFORM pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE backend_type = 'client backend' AND usename <> '{REPLICATION_ROLE}'
        AND (client_addr IS NOT NULL OR usename <> current_user);
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM pg_sleep(0.002);
END LOOP;
RAISE 'sessions of clients do not end';
END $$"""
"""Terminates the sessions of read-only clients, which would otherwise become sessions of the new primary."""

_UNBLOCK_REPLAY: Final = f"""PERFORM pg_stat_clear_snapshot();
PERFORM pg_wal_replay_resume() WHERE pg_is_in_recovery();
PERFORM pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'client backend'
AND pid <> pg_backend_pid() AND EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
    AND {READER_BLOCKS_REPLAY});"""
UNBLOCK_REPLAY_SQL: Final = f"DO $$ BEGIN {_UNBLOCK_REPLAY} END $$"
"""Lets a standby replay the rest of its WAL: resumes replay, and terminates all clients if one of them blocks it."""

AWAIT_WAL_RECEIVER_EXIT_SQL: Final = f"""DO $$ BEGIN
FOR attempt IN 1..1000 LOOP
    {_UNBLOCK_REPLAY}
    IF NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walreceiver') THEN RETURN; END IF;
    PERFORM pg_sleep(0.002);
END LOOP;
RAISE 'the replica still receives changes';
END $$"""
"""Waits until a standby's WAL receiver has exited. It exits only once the WAL has been replayed."""


def create_replication_role_sql(generation: int) -> str:
    """Return the SQL that creates the replication role, with the privileges to copy data and read WAL state.

    A role that exists gets back what it lacks, for example after an audit or a restore of `pg_dumpall --roles-only`.
    Run it with `synchronous_commit = local`, because no standby can connect before the role exists.
    """
    return f"""DO $$ BEGIN
IF NOT EXISTS (SELECT FROM pg_authid WHERE rolname = '{REPLICATION_ROLE}') THEN
    CREATE ROLE {REPLICATION_ROLE};
    {record_archived_timeline_sql(generation)};
END IF;
IF NOT EXISTS (SELECT FROM pg_authid WHERE rolname = '{REPLICATION_ROLE}' AND rolcanlogin AND rolreplication
    AND coalesce(rolvaliduntil, 'infinity') = 'infinity' AND pg_has_role(oid, 'pg_checkpoint', 'USAGE')
    AND has_database_privilege(oid, 'postgres', 'CONNECT') AND has_language_privilege(oid, 'plpgsql', 'USAGE')
    AND has_function_privilege(oid, 'pg_ls_waldir()', 'EXECUTE')) THEN
    ALTER ROLE {REPLICATION_ROLE} LOGIN REPLICATION INHERIT VALID UNTIL 'infinity';
    GRANT pg_checkpoint TO {REPLICATION_ROLE};
    GRANT CONNECT ON DATABASE postgres TO {REPLICATION_ROLE};
    GRANT USAGE ON LANGUAGE plpgsql TO {REPLICATION_ROLE};
    GRANT EXECUTE ON FUNCTION pg_ls_waldir(), pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean),
        pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) TO {REPLICATION_ROLE};
END IF;
IF NOT pg_has_role('{REPLICATION_ROLE}', to_regrole('pg_use_reserved_connections'), 'USAGE') THEN
-- version 15 has no such role
    GRANT pg_use_reserved_connections TO {REPLICATION_ROLE};
END IF;
END $$"""  # noqa: S608 - all words are our own


SCRAM_VERIFIER_QUERY: Final = f"SELECT rolpassword FROM pg_authid WHERE rolname = '{REPLICATION_ROLE}'"  # noqa: S608 - our own words


def set_password_sql(verifier: str) -> tuple[str, str]:
    """Return statements that set the replication role's password to the SCRAM `verifier`; "" removes it.

    The verifier is passed through a session variable, to keep it out of PostgreSQL's statement statistics.
    """
    variable = f"SELECT set_config('quorate.password_check', '{verifier}', false)"
    statement = f"""DO $$ DECLARE wanted text := nullif(current_setting('quorate.password_check'), ''); BEGIN
IF ({SCRAM_VERIFIER_QUERY}) IS DISTINCT FROM wanted THEN
EXECUTE format('ALTER ROLE {REPLICATION_ROLE} PASSWORD %L', wanted); END IF;
END $$"""
    return variable, statement


_SESSIONS_OF_REPLICAS: Final = f"""pg_stat_activity JOIN pg_stat_ssl USING (pid)
WHERE usename = '{REPLICATION_ROLE}' AND client_addr IS NOT NULL"""


def terminate_untrusted_replicas_sql(issuers: tuple[str, ...]) -> str:
    """Return the statement that terminates standby sessions whose certificate is not signed by one of these CAs.

    PostgreSQL checks a certificate only at login, so an evicted node would keep receiving all WAL.
    """
    names = _names(tuple(f"/CN={issuer}" for issuer in issuers))
    return f"""SELECT host(client_addr), pg_terminate_backend(pid) FROM {_SESSIONS_OF_REPLICAS}
AND coalesce(issuer_dn, '') NOT IN ({names})"""  # noqa: S608 - the names are quoted


TERMINATE_SPOOFED_STANDBYS_SQL: Final = f"""SELECT usename, coalesce(host(client_addr), 'this node'),
coalesce(greatest(flush_lsn, replay_lsn) - '0/0', 0), pg_terminate_backend(pid, 1000)
FROM pg_stat_replication WHERE sync_priority > 0 AND usename IS DISTINCT FROM '{REPLICATION_ROLE}'"""  # noqa: S608 - our own words
"""Terminates sessions of other users that pose as synchronous standbys, and returns each user, address and confirmed
LSN.

Any user with the REPLICATION privilege can take a standby's name, and `pg_hba.conf` cannot tell it from a client."""


def record_archived_timeline_sql(timeline: int) -> str:
    """Return the SQL that records, in the database, the highest timeline whose history file is archived."""
    return (
        f"COMMENT ON ROLE {REPLICATION_ROLE} IS 'Used by Quorate. History files are archived up to timeline {timeline}'"
    )


def archiver_status_query(history_file: str) -> str:
    """Return the query for the WAL archiver's state. The query returns no row if archiving is off.

    The columns are: last archived timeline, success count, failure count, last failed file, archive status of all
    history files, and the contents of `history_file`.
    """
    return f"""SELECT substring(shobj_description('{REPLICATION_ROLE}'::regrole, 'pg_authid')
FROM 'timeline ([0-9]+)$'),
archived_count, failed_count, last_failed_wal,
(SELECT string_agg(name, ' ') FROM pg_ls_archive_statusdir() WHERE name LIKE '%.history.%'),
pg_read_file('pg_wal/{history_file}', 0, 1000000, true)
FROM pg_stat_archiver WHERE current_setting('archive_mode') <> 'off'"""  # noqa: S608 - all words are our own


ENABLE_SYNC_WAIT_SQL: Final = (
    "SET synchronous_commit = on; SET client_min_messages = warning; SET statement_timeout = '5ms'"
)
"""Makes this session's commits wait briefly for synchronous standbys. A warning then shows that one has waited."""

DUMMY_COMMIT_SQL: Final = "DO $$ BEGIN PERFORM pg_logical_emit_message(true, 'quorate', ''); COMMIT; END $$"

AWAIT_NO_SYNC_STANDBYS_SQL: Final = """DO $$ BEGIN
WHILE EXISTS (SELECT FROM pg_stat_get_wal_senders() WHERE sync_priority > 0) LOOP PERFORM pg_sleep(0.001); END LOOP;
END $$"""
"""Waits until no WAL sender treats its standby as synchronous.

WAL senders reload the configuration asynchronously, and until then would acknowledge commits under the previous
setting."""

FLUSH_LSN_QUERY: Final = "SELECT pg_current_wal_flush_lsn() - '0/0'"


def wait_for_standbys_sql(members: tuple[str, ...], num_sync: int, lsn: int) -> tuple[str, str]:
    """Return two SQL statements that wait for standbys to flush WAL up to `lsn`, and then count those that have.

    The wait ends when `num_sync` of the standbys named in `members` have done so, or after about one second.
    """
    names = _names(members)
    count = f"""SELECT count(DISTINCT application_name) FROM pg_stat_replication
WHERE usename = '{REPLICATION_ROLE}' AND application_name IN ({names}) AND flush_lsn >= '0/0'::pg_lsn + {lsn}"""  # noqa: S608 - the names are quoted
    return (
        f"""DO $$ BEGIN FOR attempt IN 1..500 LOOP
PERFORM pg_stat_clear_snapshot();
IF ({count}) >= {num_sync} THEN RETURN; END IF;
PERFORM pg_sleep(0.002);
END LOOP; END $$""",
        count,
    )


def connected_standbys_query(members: tuple[str, ...]) -> str:
    """Return the query that lists which of the standbys `members` are connected, whether or not they lag."""
    return f"""SELECT DISTINCT application_name FROM pg_stat_replication
WHERE usename = '{REPLICATION_ROLE}' AND application_name IN ({_names(members)})"""  # noqa: S608 - the names are quoted


def unblock_commits_sql(members: tuple[str, ...]) -> tuple[str, str]:
    """Return SQL that wakes the commits that are blocked after a change of `synchronous_standby_names`.

    PostgreSQL wakes these commits only when a standby replies, and an idle standby replies only once a second. So the
    SQL triggers a reply with a dummy commit, after waiting up to 0.1 s for `members` to become synchronous.
    """
    return (
        f"""DO $$ BEGIN FOR attempt IN 1..100 LOOP
PERFORM pg_stat_clear_snapshot();
EXIT WHEN NOT EXISTS (SELECT FROM pg_stat_replication WHERE sync_priority = 0 AND state = 'streaming'
    AND usename = '{REPLICATION_ROLE}' AND application_name IN ({_names(members)}));
PERFORM pg_sleep(0.001);
END LOOP; END $$""",
        DUMMY_COMMIT_SQL,
    )


def _names(nodes: tuple[str, ...]) -> str:
    return ", ".join("'{}'".format(name.replace("'", "''")) for name in nodes)


def newest_segment_query(lsn: int) -> str:
    """Return the query for the name of the WAL segment that contains `lsn`. The newest timeline is preferred."""
    return f"""SELECT max(name) FROM pg_ls_waldir(),
(SELECT {lsn} / size AS number, 4294967296 / size AS count
 FROM pg_size_bytes(current_setting('wal_segment_size')) AS size) AS file
WHERE substr(name, 9) = upper(lpad(to_hex(number / count), 8, '0') || lpad(to_hex(number % count), 8, '0'))"""  # noqa: S608 - a number


STREAMING_STANDBYS_QUERY: Final = f"""SELECT application_name, flush_lsn - '0/0', coalesce(replay_lsn - '0/0', 0)
FROM pg_stat_replication WHERE usename = '{REPLICATION_ROLE}' AND application_name <> '{REBUILD_APPLICATION_NAME}'
AND state = 'streaming' AND flush_lsn IS NOT NULL"""  # noqa: S608 - all words are our own

REPLAY_LSNS_QUERY: Final = f"""SELECT pg_current_wal_flush_lsn() - '0/0', application_name, replay_lsn - '0/0'
FROM pg_stat_replication RIGHT JOIN (SELECT) AS always ON usename = '{REPLICATION_ROLE}' AND replay_lsn IS NOT NULL"""  # noqa: S608 - our own
"""The query for the end of the WAL, and the name and replay LSN of each connected standby."""

SYNC_STANDBYS_QUERY: Final = f"""SELECT FROM pg_stat_replication
WHERE usename = '{REPLICATION_ROLE}' AND state = 'streaming' AND sync_priority > 0"""

_MANAGED_NAMES: Final = ", ".join(f"'{name}'" for name in sorted(MANAGED_SETTINGS))
ALTER_SYSTEM_OVERRIDES_QUERY: Final = f"""SELECT DISTINCT lower(name) FROM pg_file_settings
WHERE sourcefile LIKE '%/postgresql.auto.conf' AND lower(name) IN ({_MANAGED_NAMES})"""  # noqa: S608 - all words are our own
"""The query for cluster-managed settings that were set with ALTER SYSTEM, even if they are not loaded yet."""

IGNORED_TLS_SETTINGS_QUERY: Final = """SELECT DISTINCT lower(name) FROM pg_file_settings
    WHERE sourcefile LIKE '%/postgresql.auto.conf'
AND lower(name) IN ('ssl_cert_file', 'ssl_key_file', 'ssl_ca_file') AND setting <> current_setting(name) ORDER BY 1"""
"""The query for TLS file settings that were set with ALTER SYSTEM, and that the server does not use."""

ASYNC_COMMIT_OVERRIDES_QUERY: Final = """SELECT coalesce('user ' || rolname, 'database ' || datname, 'every user')
|| ' has ' || entry
FROM pg_db_role_setting CROSS JOIN unnest(setconfig) AS entry
LEFT JOIN pg_roles ON pg_roles.oid = setrole LEFT JOIN pg_database ON pg_database.oid = setdatabase
WHERE entry ~* '^synchronous_commit=(?!(on|true|yes|1|remote_apply)$)' ORDER BY 1"""
"""The query for users and databases whose commits are acknowledged before a standby has flushed them."""

HBA_ERRORS_QUERY: Final = (
    "SELECT 'line ' || line_number || ': ' || error FROM pg_hba_file_rules WHERE error IS NOT NULL"
)
