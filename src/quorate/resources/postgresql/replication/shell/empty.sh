# shellcheck shell=sh
# Deletes everything in the folders.
# Arguments: FOLDER...
for folder; do [ ! -e "$folder" ] || find "$folder/" -mindepth 1 -delete || exit; done
