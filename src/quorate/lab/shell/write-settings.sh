# shellcheck shell=sh
# Writes the settings of a node.
# Arguments: DIRECTORY TEXT
mkdir -p "$1" && cd "$1" && printf "%s\n" "$2" >node.toml && sync node.toml .
