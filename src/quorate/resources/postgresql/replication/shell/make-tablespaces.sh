# shellcheck shell=sh
# Creates the directories of new tablespaces. If the directory of a known one is missing, a disk is probably not mounted.
# Arguments: DATA DIRECTORY...
data=$1; shift
for folder; do
    # shellcheck disable=SC2174 # only the last directory must be private
    [ -d "$folder" ] || readlink "$data"/pg_tblspc/* | grep -qxF -- "$folder" || mkdir -p -m 700 "$folder" || exit
done
