# shellcheck shell=sh
# Makes a block device visible on a machine.
# Arguments: LINK DEVICE MAJOR MINOR
set -e
[ -b "$2" ] || mknod -m 660 "$2" b "$3" "$4"
mkdir -p "${1%/*}" && ln -sfn "$2" "$1"
