# shellcheck shell=sh
# Marks the data as those of a standby.
# Arguments: DATA
cd "$1" && touch @STANDBY_MARK@ && sync .
