# shellcheck shell=sh
# Kills the backends whose clients have sent nothing yet. Only they still have the title of the postmaster.
#
# A server that stops terminates its sessions. But it waits up to `authentication_timeout` for the clients that it will
# refuse: those above its limit, and those that have connected during the stop.
# Arguments: LOCK_FILE SERVER
read -r main < "$1" || exit
own_pid() { sed -n 's/^NSpid:.*\s//p' "$1/status"; } # /proc shows the whole machine, with its numbers
# shellcheck disable=SC2013,SC3013 # these paths have no blanks; dash and bash know -ef
for title in $(grep -lszxF "$2" /proc/[0-9]*/cmdline); do
    process=${title%/*}
    # The postmasters of other databases have this title, too.
    parent=/proc/$(sed -n 's/^PPid:\s*//p' "$process/status")
    [ "$parent/ns/pid" -ef /proc/self/ns/pid ] || continue
    [ "$(own_pid "$parent")" != "$main" ] || kill -TERM "$(own_pid "$process")"
done
