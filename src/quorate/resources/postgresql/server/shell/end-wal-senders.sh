# shellcheck shell=sh
# Ends the WAL senders of clients that are no replicas of the cluster, and prints who they are.
#
# A server that stops waits until each client has confirmed all WAL. A sender whose client does not read needs a second
# signal, because it cannot send its last message.
# Arguments: DATA
# shellcheck disable=SC2013,SC3013 # these paths have no blanks; dash and bash know -ef
for title in $(grep -lszE '^postgres: (.*: )?walsender ' /proc/[0-9]*/cmdline); do
    process=${title%/*}
    [ "$process/cwd" -ef "$1" ] || continue
    [ "$process/ns/pid" -ef /proc/self/ns/pid ] || continue
    client=$(tr -d '\0' < "$title") && client=${client#*walsender }
    [ "${client%% *}" != @ROLE@ ] || continue
    kill -TERM "$(sed -n 's/^NSpid:.*\s//p' "$process/status")" && echo "$client"
done 2>/dev/null
