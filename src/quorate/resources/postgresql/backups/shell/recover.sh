# shellcheck shell=sh
# Runs a recovery that accepts no client, and prints its last messages.
# Arguments: SERVER DATA OPTION...
server=$1 data=$2; shift 2
own=$(mktemp -d) && echo 'local all all reject' >"$own/access" && touch "$data/recovery.signal" || exit
trap 'rm -r "$own"' EXIT
"$server" -D "$data" --config_file=/dev/null --hba_file="$own/access" --ident_file=/dev/null \
    --unix_socket_directories="$own" "$@" 2>&1 </dev/null | grep -v 'restored log file' | tail -n 60
