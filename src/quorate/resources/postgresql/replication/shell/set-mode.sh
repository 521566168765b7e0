# shellcheck shell=sh
# Gives a data directory the mode that belongs to its files. pg_basebackup keeps the mode of a directory that exists.
# Arguments: DATA
case $(stat -c %a "$1/PG_VERSION") in 640) chmod 750 "$1" ;; *) chmod 700 "$1" ;; esac
