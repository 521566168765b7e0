# shellcheck shell=sh
# Succeeds if the startup process sleeps. While it replays WAL or syncs files, it runs or waits for the disk.
# Arguments: DATA
# shellcheck disable=SC2013,SC3013 # these paths have no blanks; dash and bash know -ef
for title in $(grep -lszE '^postgres: (.*: )?startup' /proc/[0-9]*/cmdline); do
    process=${title%/*}
    [ "$process/cwd" -ef "$1" ] && grep -q '^State:.S' "$process/status" && exit
done
exit 1
