# shellcheck shell=sh
# Records where adopted data come from. Also lets data count that somebody has promoted by hand.
# Arguments: DATA TEXT
cd "$1" && printf %s "$2" >@ORIGIN@.new && sync @ORIGIN@.new && mv @ORIGIN@.new @ORIGIN@ &&
{ [ -e standby.signal ] || rm -f @STANDBY_MARK@; } && sync .
