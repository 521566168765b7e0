# shellcheck shell=sh
# Succeeds if the directory exists, and this user cannot write to it.
# Arguments: DIRECTORY
[ -e "$1" ] && [ ! -w "$1" ]
