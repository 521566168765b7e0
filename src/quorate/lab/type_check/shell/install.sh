# shellcheck shell=sh
# Copies a file, so that it survives a power loss.
# Arguments: SOURCE TARGET
install -D --mode=644 "$1" "$2" && sync --file-system "$2"
