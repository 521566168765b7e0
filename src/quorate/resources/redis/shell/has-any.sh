# shellcheck shell=sh
# Succeeds if the folder has one of the names.
# Arguments: FOLDER NAME...
folder=$1; shift
for name; do [ ! -e "$folder/$name" ] || exit 0; done
exit 1
