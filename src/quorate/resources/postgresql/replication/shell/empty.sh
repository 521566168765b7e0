# shellcheck shell=sh
# Deletes everything in the directories.
# Arguments: DIRECTORY...
for folder; do [ ! -e "$folder" ] || find "$folder/" -mindepth 1 -delete || exit; done
