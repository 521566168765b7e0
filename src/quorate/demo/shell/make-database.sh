# shellcheck shell=bash
# Create a database, and print the directory with the newest programs of PostgreSQL.
cd / || exit
# shellcheck disable=SC2012 # the names are versions
binaries=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
install -d -o postgres @DATA@
setpriv --reuid postgres --regid postgres --clear-groups "$binaries"/initdb --no-sync -A trust -D @DATA@ >/dev/null
echo "host all all 10.77.9.0/24 trust" >>@DATA@/pg_hba.conf
echo "listen_addresses = '*'" >>@DATA@/postgresql.conf
echo "$binaries"
