# shellcheck shell=bash
# Write a database and an empty directory to the disks, as an administrator does once on one machine.
install -d /srv/orders /srv/files
mount @ORDERS@ /srv/orders
cp -a @DATA@ /srv/orders/data
mount @FILES@ /srv/files
install -d -m 777 /srv/files/public
umount /srv/orders /srv/files
