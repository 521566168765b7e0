# shellcheck shell=sh
# Starts a server in the background. The filter selects the messages of the server that people should see.
# Arguments: PREPARATION LOG_FILTER COMMAND...
preparation=$1 filter=$2; shift 2
command -v "$1" >/dev/null || exit 127
eval "$preparation"
"$@" 2>&1 | sed -unE "$filter" &
