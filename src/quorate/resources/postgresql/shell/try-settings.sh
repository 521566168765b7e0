# shellcheck shell=sh
# Lets a server in a scratch directory read the texts in SETTINGS, ACCESS and IDENT.
# Arguments: SERVER DATA OPTION...
server=$1 data=$2; shift 2
trial=$(mktemp -d) && cd "$trial" || exit
trap 'cd / && rm -rf "$trial"' EXIT
printf %s "$SETTINGS" > settings && printf %s "$ACCESS" > access && printf %s "$IDENT" > ident || exit
set -- -D "$trial" --config_file="$trial/settings" --hba_file="$trial/access" --ident_file="$trial/ident" "$@"
for folder in "$data"/*/; do folder=${folder%/}; [ "${folder##*/}" = pg_wal ] || mkdir "./${folder##*/}"; done
if cp "$data/PG_VERSION" . 2>/dev/null && cp "$data/global/pg_control" global/ 2>/dev/null; then
    "$server" --unix_socket_directories="$trial" "$@"
else
    "$server" -C port "$@" >/dev/null && echo 'required WAL directory'
fi 2>&1 </dev/null | sed "s|$trial/||g"
