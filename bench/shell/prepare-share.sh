# shellcheck shell=sh
# Creates the shared directory on its disk.
# Arguments: DEVICE DIRECTORY
set -e
mkdir /run/files
mount "$1" /run/files
mkdir -m 777 "$2"
umount /run/files
