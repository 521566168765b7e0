# shellcheck shell=sh
# Ends the processes whose clients have sent nothing yet. Only they still have the title of the main process.
#
# A server that stops ends its sessions. But it waits up to `authentication_timeout` for the clients that it will
# refuse: those above its limit, and those that have connected during the stop.
# Arguments: LOCK_FILE SERVER
read -r main < "$1" || exit
# shellcheck disable=SC2013,SC3013 # these paths have no blanks; dash and bash know -ef
for title in $(grep -lszxF "$2" /proc/[0-9]*/cmdline); do
    process=${title%/*}
    [ "$process/ns/pid" -ef /proc/self/ns/pid ] || continue # /proc shows the whole machine, with its numbers
    number=$(sed -n 's/^NSpid:.*\s//p' "$process/status")
    [ "$number" = "$main" ] || kill -TERM "$number"
done
