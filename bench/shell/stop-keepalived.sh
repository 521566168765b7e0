# shellcheck shell=sh
# Stops keepalived on this machine.
kill "$(cat /run/keepalived.pid)"
