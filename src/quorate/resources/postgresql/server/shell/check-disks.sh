# shellcheck shell=sh
# Writes to each disk of the database. Removes each file before it writes to it, so that a power loss seldom leaves one.
#
# Programs that copy the database leave out files whose names begin with pgsql_tmp. In a tablespace, the file lies in
# the subfolder of the database, because a new copy deletes nothing else.
# Arguments: DATA
cd "$1" || exit 0
for folder in . pg_wal pg_tblspc/*/PG_"$(cat PG_VERSION)"_*; do
    [ -d "$folder" ] || continue
    # shellcheck disable=SC2094 # the file is removed while it is open
    { rm -f "$folder/pgsql_tmp.quorate"; dd if=PG_VERSION conv=fsync status=none; } > "$folder/pgsql_tmp.quorate"
done
