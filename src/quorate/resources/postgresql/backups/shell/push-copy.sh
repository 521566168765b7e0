# shellcheck shell=sh
# Archives a copy of a file of the log, because the server can reuse the file at any time.
# Arguments: STARTER DATA FILE PAGE_ADDRESS
own=$(mktemp -d) && cd "$2/pg_wal" || exit
trap 'rm -r "$own"' EXIT
cp "$3" "$own" && [ -e "$3" ] && [ "$(od -An -tu8 -j8 -N8 "$own/$3" | tr -d ' ')" = "$4" ] || exit 200
/bin/sh "$1" --no-archive-async --reset-archive-push-queue-max archive-push "$own/$3"
