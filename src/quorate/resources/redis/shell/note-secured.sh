# shellcheck shell=sh
# Records that this replica never replicates without TLS.
# Arguments: DATA
cd "$1" && touch @SECURED@ && sync .
