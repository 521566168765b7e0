# shellcheck shell=sh
# Promotes a scratch copy, reads all its tables, and checks the checksums of all pages.
# Arguments: PROGRAMS DATA SESSION_OPTIONS OPTION...
programs=$1 data=$2; export PGOPTIONS="$3" PGDATABASE=postgres; shift 3
own=$(mktemp -d) && cd "$data" && echo 'local all all trust' >"$own/access" || exit
trap 'rm -r "$own"' EXIT
export PGHOST="$own"
mv standby.signal recovery.signal && : >postgresql.auto.conf || exit
{ "$programs/postgres" -D "$data" --config_file=/dev/null --hba_file="$own/access" --ident_file=/dev/null \
    --unix_socket_directories="$own" "$@"; touch "$own/ended"; } >"$own/log" 2>&1 </dev/null &
until "$programs/pg_isready" --quiet; do
    [ ! -e "$own/ended" ] || { grep -E 'FATAL|PANIC' "$own/log" | grep -v 'the database system is'; exit 1; }
    sleep 0.2
done
"$programs/pg_dumpall" >/dev/null; status=$?
read -r main <postmaster.pid && kill -INT "$main"; wait
[ $status = 0 ] || exit $status
"$programs/pg_controldata" . | grep -q 'checksum version: *0' || "$programs/pg_checksums" --check . >/dev/null
