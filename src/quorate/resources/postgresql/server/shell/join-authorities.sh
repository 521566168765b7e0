# shellcheck shell=sh
# Joins two files of CA certificates.
# Arguments: DATA FIRST SECOND TARGET
cd "$1" && cat -- "$2" "$3" > "$4.new" && mv "$4.new" "$4"
