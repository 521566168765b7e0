# shellcheck shell=sh
# Writes a history file if it is missing, and marks it for the archiver.
# Arguments: DATA NAME TEXT
cd "$1/pg_wal" || exit
if [ ! -s "$2" ]; then printf %s "$3" >"$2.new" && sync "$2.new" && mv "$2.new" "$2" || exit; fi
rm -f "archive_status/$2.done" && touch "archive_status/$2.ready"
