# shellcheck shell=sh
# Runs a command in a cgroup.
# Arguments: CGROUP COMMAND...
echo $$ >"$1/cgroup.procs" || exit 125; shift; exec "$@"
