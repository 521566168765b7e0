# shellcheck shell=sh
# Removes files from a data directory that no server has locked.
# Arguments: DATA FILE...
data=$1; shift
[ ! -e "$data/postmaster.pid" ] || { echo "another server has locked $data"; exit 1; }
cd "$data" && rm -f "$@"
