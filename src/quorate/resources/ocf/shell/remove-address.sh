# shellcheck shell=sh
# Removes the address from the interfaces that are down. Fails if an interface other than `lo` has it afterwards.
# Arguments: ADDRESS
set -ef
found=$(ip -oneline address show to "$1")
echo "$found" | while read -r _ interface _; do
  case $interface in '' | lo) continue ;; esac
  is_up=$(ip -oneline link show dev "$interface" up)
  [ -z "$is_up" ] || exit 1
  ip address flush dev "$interface" to "$1"
done
