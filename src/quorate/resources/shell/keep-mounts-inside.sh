# shellcheck shell=sh
# Stop mounts from propagating out of this mount namespace. Do nothing if it is the node's, which is in $1.
[ "$(readlink /proc/self/ns/mnt)" = "$1" ] || mount --make-rslave --make-rshared /
