# shellcheck shell=sh
# The commands that start a node. Only the machine sees these mounts and its changes in /etc and /var/lib.
set -e
mount -t tmpfs shm /dev/shm
mount -t overlay -o lowerdir=@SHARED_POINT@/fence:/usr/sbin overlay /usr/sbin
mount -t overlay -o lowerdir=@SHARED_POINT@/ocf:/usr/lib/ocf/resource.d overlay /usr/lib/ocf/resource.d
rm -f /var/lib/pacemaker/cib/* /var/lib/corosync/*
mkdir /run/resource-agents
cp @SHARED_POINT@/corosync.conf /etc/corosync/
corosync
exec pacemakerd
