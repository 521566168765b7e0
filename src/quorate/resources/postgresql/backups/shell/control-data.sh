# shellcheck shell=sh
# Prints the control file of a database.
# Arguments: PROGRAMS DATA
"$1/pg_controldata" "$2"
