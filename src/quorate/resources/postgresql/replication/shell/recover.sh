# shellcheck shell=sh
# Lets PostgreSQL read its log to the end, and write a checkpoint.
# Arguments: DATA RUN_FOLDER SERVER
data=$1 own=$2
"$3" --single -D "$data" -c config_file="$own/@MAIN@" postgres </dev/null
