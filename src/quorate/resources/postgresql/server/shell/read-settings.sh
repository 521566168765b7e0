# shellcheck shell=sh
# Prints the configured value of each named setting. It also reads the file of ALTER SYSTEM.
# Arguments: SERVER DATA CONFIGURATION NAME...
server=$1 data=$2 file=$3; shift 3
for name; do "$server" -D "$data" -c config_file="$file" -C "$name" 2>/dev/null || exit; done
