# shellcheck shell=sh
# Kills the processes of a cgroup until it is removed.
# Arguments: CGROUP
while [ -e "$1" ]; do echo 1 >"$1/cgroup.kill"; sleep 0.02; done 2>/dev/null
