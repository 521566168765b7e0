# shellcheck shell=sh
# Checks the programs and the data directory before a start.
# Arguments: DATA
no_tls=@NO_TLS@ foreign_files=@FOREIGN_FILES@
if command -v redis-server >/dev/null || ! command -v valkey-server >/dev/null; then name=redis; else name=valkey; fi
"$name-cli" --tls --version >/dev/null; [ $? != 1 ] || exit "$no_tls"
# shellcheck disable=SC2174 # only the last directory must be private
mkdir -p -m 700 "$1" && cd "$1" || exit
# Version 1.x creates quorate.secured before any data.
if [ ! -e appendonlydir ] && [ -n "$(ls -A -I quorate.secured)" ]; then exit "$foreign_files"; fi
