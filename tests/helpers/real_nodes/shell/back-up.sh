# shellcheck shell=sh
# Writes and syncs $1 MiB again and again, like a backup.
while dd if=/dev/zero of=/var/lib/backup bs=1M count="$1" conv=fsync status=none; do :; done
