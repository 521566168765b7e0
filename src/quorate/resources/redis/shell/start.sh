# shellcheck shell=sh
# Starts the server in the background, with the settings in CONFIGURATION.
# Arguments: DATA LOG_FILTER
if command -v redis-server >/dev/null || ! command -v valkey-server >/dev/null; then name=redis; else name=valkey; fi
cd "$1" || exit
printf '%s\n' "$CONFIGURATION" | "$name-server" - 2>&1 | sed -uE "$2" &
