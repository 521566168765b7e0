# shellcheck shell=sh
# Succeeds if the directory has one of the names.
# Arguments: DIRECTORY NAME...
folder=$1; shift
for name; do [ ! -e "$folder/$name" ] || exit 0; done
exit 1
