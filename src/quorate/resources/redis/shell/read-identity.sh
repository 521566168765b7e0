# shellcheck shell=sh
# Prints the identity of the data.
# Arguments: DATA
head -c 32 "$1/@REDIS_IDENTITY@"
