# shellcheck shell=sh
# Starts the server in the background.
# Arguments: DATA RUN_FOLDER IS_STANDBY LOG_FILTER SETTINGS_FILTER PORT COMMAND...
data=$1 own=$2 standby=$3 filter=$4 decided=$5 socket=.s.PGSQL.$6; shift 6
usual=@USUAL_SOCKETS@/$socket # a link needs no lock file, and never replaces the socket of another server
if [ -L "$usual" ] || [ ! -e "$usual" ]; then ln -sfn "$own/@SOCKET_FOLDER@/$socket" "$usual" 2>/dev/null; fi
[ ! -e "$data/postmaster.pid" ] || { echo "another server has locked $data"; exit 1; }
cd "$data" || exit
rm -f "$own"/@SOCKET_FOLDER@/.s.PGSQL.*.lock # it has a process id, too
if [ "$standby" ]; then touch standby.signal @STANDBY_MARK@; fi
# Settings of ALTER SYSTEM replace those of the configuration files, also a previous primary.
auto=postgresql.auto.conf # sed does not sync, so a power loss could leave an empty file
sed -E "$decided" $auto | cmp -s - $auto ||
  { cp -p $auto $auto.tmp && sed -E -i "$decided" $auto.tmp && sync $auto.tmp && mv $auto.tmp $auto; }
# Left by a promotion that did not happen: the server would look for these generations.
# shellcheck disable=SC2010 # PostgreSQL chooses these names, and they have no blanks
for file in $(ls -r pg_wal | grep 'history$'); do [ -s "pg_wal/$file" ] && break; rm "pg_wal/$file"; done
# A standby streams the first segment of a new timeline from its start, and PostgreSQL prefers that file to the previous
# timeline's. After a crash, an incomplete one hides acknowledged commits. So copy the WAL that both timelines share.
# shellcheck disable=SC2010
new=$(ls pg_wal | grep -xE '[0-9A-F]{24}' | tail -n 1)
history=pg_wal/${new%????????????????}.history
if [ "$standby" ] && [ -s "$history" ]; then
  last=$(grep '^[0-9]' "$history" | tail -n 1) switch=$(echo "$last" | cut -f 2)
  old=pg_wal/$(printf %08X "${last%%[!0-9]*}")${new#????????}
  shared=$((0x${switch#*/} % $(stat -c %s "pg_wal/$new")))
  if [ -f "$old" ] && ! cmp -s -n "$shared" "$old" "pg_wal/$new" &&
    "${1%/*}/pg_waldump" --quiet --end "$switch" "$old" >/dev/null 2>&1; then
    dd if="$old" of="pg_wal/$new" bs=1M count="$shared" iflag=count_bytes conv=notrunc,fsync status=none || exit
    echo "completed the WAL segment $new, which a crash had left incomplete"
  fi
fi
"$@" </dev/null 2>&1 | sed -uE "$filter" &
