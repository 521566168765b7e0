# shellcheck shell=sh
# Ends the archiver, together with its command. A server that stops would wait for it without a limit.
# Arguments: DATA
# shellcheck disable=SC2013,SC3013 # these paths have no blanks; dash and bash know -ef
for title in $(grep -lszE '^postgres: (.*: )?archiver' /proc/[0-9]*/cmdline); do
    process=${title%/*}
    [ "$process/cwd" -ef "$1" ] || continue
    [ "$process/ns/pid" -ef /proc/self/ns/pid ] || continue
    kill -TERM "-$(sed -n 's/^NSpid:.*\s//p' "$process/status")"
done
