# shellcheck shell=sh
# Prints what is wrong with the options in BACKUP_OPTIONS. `help` checks names and values, but needs neither the secrets
# nor the repository.
# Arguments: PROGRAMS REPOSITORY
PATH=$1:@PROGRAM_PATH@ folder=$2
command -v pgbackrest >/dev/null || { echo 'ERROR: pgBackRest is not installed'; exit; }
file=$(mktemp) && trap 'rm "$file"' EXIT && printf %s "$BACKUP_OPTIONS" >"$file" || exit
for command in backup archive-push restore; do pgbackrest --config="$file" help $command 2>&1 | head -n 20; done
[ "$folder" ] || exit
while [ ! -e "$folder" ]; do folder=$(dirname "$folder"); done
[ -w "$folder" ] || [ -r "$2/backup" ] || echo "ERROR: $2 has no repository, and $(id -un) cannot create one there"
