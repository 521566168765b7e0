# shellcheck shell=sh
# Runs LVM, and drops its warnings and errors.
# Arguments: ARGUMENT...
exec lvm "$@" 2>/dev/null
