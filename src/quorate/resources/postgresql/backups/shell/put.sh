# shellcheck shell=sh
# Writes a small file into the archive. Newer versions of pgBackRest have no `repo-put`.
# Arguments: STARTER NAME TEXT
own=$(mktemp -d) || exit
trap 'rm -r "$own"' EXIT
printf %s "$3" >"$own/$2" && /bin/sh "$1" --no-archive-async --reset-archive-push-queue-max archive-push "$own/$2"
