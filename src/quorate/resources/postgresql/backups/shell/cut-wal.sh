# shellcheck shell=sh
# Removes the log after a place, and all later timelines. The next start would apply them.
# Arguments: DATA LAST_FILE BYTES_TO_KEEP FILE_SIZE
cd "$1/pg_wal" || exit
set -e; last=$2 bytes=$3 size=$4 place=${2#????????}
if [ "$bytes" != 0 ]; then
    # shellcheck disable=SC2010 # PostgreSQL chooses these names, and they have no blanks
    newest=$(ls | grep -x "[0-9A-F]\{8\}$place" | tail -n 1)
    mv "$newest" last
    truncate -s "$bytes" last
    truncate -s "$size" last
fi
# shellcheck disable=SC2012 # PostgreSQL chooses these names, and they have no blanks
ls | awk -v last="$last" '/^[0-9A-F]/ && (substr($0, 1, 8) > substr(last, 1, 8) ||
    (length($0) == 24 && substr($0, 9) >= substr(last, 9)))' | xargs rm -f RECOVERYXLOG RECOVERYHISTORY
rm -f archive_status/*.ready archive_status/"$last".done
[ "$bytes" = 0 ] || mv last "$last"
cd .. && rm recovery.signal && touch standby.signal @STANDBY_MARK@ && sync --file-system . pg_wal/.
