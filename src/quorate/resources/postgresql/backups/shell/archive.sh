# shellcheck shell=sh
# Archives one file. If it is from an earlier timeline, the archive keeps a file of this name that it has already.
#
# Another node can have archived that file with other bytes after its last entry. pgBackRest then fails with the status
# 45. The archiver would try this file for ever, and no other. A history file would be replaced without a warning.
# Arguments: PATH NAME
backrest() { /bin/sh "${0%/*}/@STARTER@" "$@"; }
export QUORATE_PGBACKREST="${0%/*}/@ARCHIVER_CONFIGURATION@"; tries=100
until read -r first <"$QUORATE_PGBACKREST"; do
    if [ $tries = 100 ] && [ -s "${0%/*}/@OVERFLOW@" ]; then
        said=$(QUORATE_PGBACKREST="${0%/*}/@OVERFLOW@"; backrest archive-push "$1" 2>&1) &&
            { echo "$said" >&2; exit 0; }
    fi
    [ $((tries -= 1)) != 0 ] || { echo 'the repository is not ready; see quorate status' >&2; exit 1; }
    sleep 0.1
done
[ "$first" != '@DISCARD@' ] || exit 0
# shellcheck disable=SC2010 # PostgreSQL chooses these names, and they have no blanks
newest=$(ls pg_wal | grep -x '[0-9A-F]*\.history' | tail -n 1)
[ $((0x$(printf %.8s "$2"))) -lt $((0x0$(printf %.8s "$newest"))) ] || { backrest archive-push "$1"; exit; }
case $2 in *.history)
    backrest --no-archive-async archive-get "$2" "${0%/*}/@SOCKET_FOLDER@/history"
    status=$?; [ $status = 1 ] || exit $status
esac
backrest archive-push "$1"
status=$?; [ $status = 45 ] || exit $status
