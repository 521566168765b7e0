# shellcheck shell=sh
# Removes the marks of a standby. Also creates the history files of unused timelines. PostgreSQL takes the first number
# that has no such file.
# Arguments: DATA HISTORY_FILE...
cd "$1" && shift && rm -f @STANDBY_MARK@ @SLOTS_MARK@ && for file; do touch "pg_wal/$file"; done
