# shellcheck shell=sh
# Runs LVM.
# Arguments: ARGUMENT...
exec lvm "$@"
