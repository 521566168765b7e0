# shellcheck shell=sh
# Prints the inode and change time of the lock file, for remove-old-lock.sh.
# Arguments: DATA
stat -c "%i %.9Z" "$1/postmaster.pid" 2>/dev/null
