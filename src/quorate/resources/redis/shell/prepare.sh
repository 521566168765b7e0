# shellcheck shell=sh
# Checks the programs and the data directory before a start.
# Arguments: DATA
no_tls=@NO_TLS@ foreign_files=@FOREIGN_FILES@
if command -v redis-server >/dev/null || ! command -v valkey-server >/dev/null; then name=redis; else name=valkey; fi
"$name-cli" --tls --version >/dev/null; [ $? != 1 ] || exit "$no_tls"
# shellcheck disable=SC2174 # only the last directory must be private
mkdir -p -m 700 "$1" && cd "$1" || exit
# Version 1.x creates quorate.secured before any data.
if [ ! -e appendonlydir ] && [ -n "$(ls -A -I quorate.secured)" ]; then exit "$foreign_files"; fi
# Remove the zeros that a power loss can leave at the end of the append-only file. Redis would never start with them.
# No complete command ends with a zero, and Redis itself drops a last command that is not complete.
for file in appendonlydir/*.incr.aof; do
  while [ -s "$file" ]; do
    zeros=$(tail -c 16384 "$file" | od -An -v -tu1 -w1 | awk '{ n = $1 ? 0 : n + 1 } END { print n }')
    [ "$zeros" -gt 0 ] || break
    truncate -s "-$zeros" "$file" || exit
  done
done
