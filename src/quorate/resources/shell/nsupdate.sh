# shellcheck shell=sh
# Sends a DNS update. Gives the key to `nsupdate` as standard input, because every user can see the arguments of a
# program.
# Arguments: COMMANDS
{ printf 'key %s\n' "$TSIG_KEY"; printf '%s\n' "$1"; } | nsupdate -t @UPDATE_LIMIT_S@
