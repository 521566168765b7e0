# shellcheck shell=sh
# Switches duplicate address detection off, if the kernel has IPv6.
echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
echo 0 >/proc/sys/net/ipv6/conf/all/accept_dad
true
