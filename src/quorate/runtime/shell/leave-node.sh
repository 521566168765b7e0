# shellcheck shell=sh
# Runs a command without the node's protection from the OOM killer. With an empty CGROUP, it stays in the current one.
# Arguments: CGROUP COMMAND...
{ [ -z "$1" ] || echo 0 >"$1/cgroup.procs"; echo 0 >/proc/self/oom_score_adj; } 2>&-; shift; exec "$@"
