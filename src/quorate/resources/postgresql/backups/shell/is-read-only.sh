# shellcheck shell=sh
# Succeeds if the folder exists, and this user cannot write to it.
# Arguments: FOLDER
[ -e "$1" ] && [ ! -w "$1" ]
