# shellcheck shell=sh
# Removes the lock file, unless a new server has replaced it since the search for servers.
# Arguments: DATA LOCK_VERSION
[ "$(stat -c "%i %.9Z" "$1/postmaster.pid" 2>/dev/null)" != "$2" ] || rm "$1/postmaster.pid"
