# shellcheck shell=sh
# Removes a setting from the file of ALTER SYSTEM.
# Arguments: DATA NAME
auto=$1/postgresql.auto.conf
cp -p "$auto" "$auto.tmp" && sed -E -i "/^\s*$2\b/Id" "$auto.tmp" && sync "$auto.tmp" && mv "$auto.tmp" "$auto"
