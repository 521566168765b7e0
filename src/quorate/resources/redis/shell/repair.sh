# shellcheck shell=sh
# Removes the zeros that a power loss can leave at the end of the append-only file. Redis would never start with them.
# No complete command ends with a zero, and Redis itself drops a last command that is not complete.
# Arguments: APPEND_ONLY_DIRECTORY
for file in "$1"/*.incr.aof; do
  while [ -s "$file" ]; do
    zeros=$(tail -c 16384 "$file" | od -An -v -tu1 -w1 | awk '{ n = $1 ? 0 : n + 1 } END { print n }')
    [ "$zeros" -gt 0 ] || break
    truncate -s "-$zeros" "$file" || exit
  done
done
