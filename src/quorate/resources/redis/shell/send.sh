# shellcheck shell=sh
# Runs the client. With `-x`, it reads the last word of the command from its input, which other users cannot see.
# Arguments: DATA ARGUMENT...
if command -v redis-server >/dev/null || ! command -v valkey-server >/dev/null; then name=redis; else name=valkey; fi
cd "$1" && shift && printf %s "$LAST_WORD" | "$name-cli" -e "$@"
