# shellcheck shell=sh
# Keeps frames on bridges away from the IP filters, if the kernel allows it.
for file in /proc/sys/net/bridge/bridge-nf-call-*; do [ -e "$file" ] && echo 0 >"$file"; done
true
